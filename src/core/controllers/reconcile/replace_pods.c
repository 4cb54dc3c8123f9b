/* Replaces local pods of old templates, as the workload's controller requests. A node whose disk is
 * stuck waits, because it could not start the replacement. */
#include "control_internal.h"
#include "scheduling/scheduling.h"

/* A standalone Pod is down while it restarts. Edits within this time cause a single restart, and
 * the client that made them can still read and update the running pod. */
#define EDIT_DELAY_MS 1000
/* Retry delay if an adopted Pod cannot be deleted, such as when this node's clock is ahead. */
#define DELETE_RETRY_MS 1000

/* Returns true if the pod must be replaced. Its version may be newer than any that this node knows,
 * such as after a disk loss. To avoid a downgrade, such a pod is replaced only after this node has
 * caught up with its peers. */
static bool is_old(const struct reconcile_context *ctx, const struct control_workload *workload,
                   const struct pod_info *own)
{
    bool known = own->object_generation <= workload->generation || ctx->view->may_heal;
    bool differs = own->template_hash != workload->spec->template_hash;
    return own->present && (own->moves || (differs && known));
}

static bool must_advance(const struct reconcile_context *ctx,
                         const struct control_workload *workload,
                         const struct slot_assignments *slot)
{
    return is_old(ctx, workload, &slot->own) && !slot->current &&
           (!pod_info_is_finished(&slot->own) || pod_has_completed(workload, &slot->own));
}

static void stop_old(const struct reconcile_context *ctx, struct control_workload *workload,
                     const struct slot_assignments *slot)
{
    struct control_pod *pod = pod_find(ctx->control, slot->own.pod_uid);
    if (pod == NULL || pod_is_stopping(pod))
        return;
    if (pod->edited_boot_ms == 0 && model_kind_info(workload->controller->kind)->standalone)
        pod->edited_boot_ms = ctx->view->now.boot_ms;
    if (pod->edited_boot_ms != 0 && ctx->view->now.boot_ms < pod->edited_boot_ms + EDIT_DELAY_MS)
        workload_schedule(ctx->control, workload, pod->edited_boot_ms + EDIT_DELAY_MS);
    else
        pod_stop(ctx, pod, "the template changed", !workload->spec->strategy.recreate);
}

/* Stops an outdated pod that never became available. If the slot has two outdated pods, only the
 * newer one is stopped. */
static void stop_failed(const struct reconcile_context *ctx,
                        const struct control_workload *workload,
                        const struct slot_assignments *slot, const struct pod_info *own)
{
    bool idle = is_old(ctx, workload, own) && !own->available && !pod_info_is_finished(own);
    struct control_pod *pod = idle ? pod_find(ctx->control, own->pod_uid) : NULL;
    if (pod != NULL && (slot->old_node != 0 || own->object_generation > slot->idle_first))
        pod_stop(ctx, pod, "replaced by a newer version before it became available", false);
}

/* Moves a pod off this node. If only one pod may run at a time, the pod stops first and a successor
 * fills the slot. */
static void move_slot(const struct reconcile_context *ctx, struct control_workload *workload,
                      struct candidates *candidates, uint32_t ordinal,
                      const struct slot_assignments *slot)
{
    uint32_t surge, unavailable;
    struct control_pod *pod = pod_find(ctx->control, slot->own.pod_uid);
    model_strategy_resolve(&workload->spec->strategy, workload->spec->replicas, &surge,
                           &unavailable);
    if (pod != NULL && pod->offered_boot_ms != 0)
        return; /* Already offered to one specific node (scheduling/rebalance.c). */
    /* No other node can attach an exclusive volume while this pod uses it. */
    const bool holds_volume = pod != NULL && attachments_until(ctx->control, pod) != BOOT_MS_NEVER;
    if (surge > 0 && !workload->controller->has_stable_names && !workload->controller->per_node &&
        !holds_volume)
        offer_elsewhere(ctx, workload, candidates, ordinal);
    else if (pod != NULL)
        pod_stop(ctx, pod, "the node is leaving the cluster", false);
}

static void stop_ended(const struct reconcile_context *ctx, const struct pod_info *own,
                       const char *why)
{
    bool runs = own->present && !pod_info_is_finished(own);
    struct control_pod *pod = runs ? pod_find(ctx->control, own->pod_uid) : NULL;
    if (pod != NULL)
        pod_stop(ctx, pod, why, false);
}

/* Deletes the slot's adopted Pod when a pod of the workload's own would stop. */
static void advance_adopted(const struct reconcile_context *ctx, struct control_workload *workload,
                            uint32_t ordinal, const struct slot_assignments *slot,
                            const struct slot_action *action)
{
    struct control_pod *pod = pod_find(ctx->control, slot->adopted.pod_uid);
    const bool is_outdated = !slot->current;
    const bool is_surplus =
        slot->best.available && memcmp(slot->best.pod_uid, slot->adopted.pod_uid, 16) != 0;
    if (pod == NULL || store_object_by_uid(ctx->view->store, pod->workload->uid) == NULL)
        return;
    if (is_outdated && action->start_first &&
        pod_assign_current(ctx, workload, ordinal, &(struct assign_options){.rank = 0}))
        return;
    if ((action->stop != NULL || (is_outdated && action->stop_first) || is_surplus ||
         pod_is_finished(pod)) &&
        !ctx->output->write_object(ctx->output->context,
                                   &(struct control_write){.key = pod->workload->key}))
        workload_schedule(ctx->control, workload, ctx->view->now.boot_ms + DELETE_RETRY_MS);
}

/* After a partition, the slot's new pod may be on another node, where it waits for the volume of
 * the old one. The old pod must then stop without waiting for the new one to be available. */
static void yield_volume(const struct reconcile_context *ctx,
                         const struct control_workload *workload,
                         const struct slot_assignments *slot)
{
    if (!slot->current || !is_old(ctx, workload, &slot->own) ||
        !(workload->spec->strategy.recreate || slot->own.moves))
        return;
    struct control_pod *pod = pod_find(ctx->control, slot->own.pod_uid);
    if (pod != NULL && attachments_until(ctx->control, pod) != BOOT_MS_NEVER)
        pod_stop(ctx, pod, "its replacement needs its volume", false);
}

static void advance_slot(const struct reconcile_context *ctx, struct control_workload *workload,
                         struct candidates *candidates, uint32_t ordinal,
                         const struct slot_assignments *slot, const struct slot_action *action)
{
    const struct assign_options options = {.rank = slot->own.rank};
    if (slot->adopted.present)
        advance_adopted(ctx, workload, ordinal, slot, action);
    yield_volume(ctx, workload, slot);
    if (action->stop != NULL) {
        stop_ended(ctx, &slot->own, action->stop);
        stop_ended(ctx, &slot->own_other, action->stop);
        return;
    }
    if (action->prune) {
        stop_failed(ctx, workload, slot, &slot->own_other);
        stop_failed(ctx, workload, slot, &slot->own);
        return;
    }
    if ((!action->start_first && !action->stop_first) || !must_advance(ctx, workload, slot) ||
        offer_is_outstanding(ctx, workload, ordinal))
        return;
    if (slot->own.moves) {
        move_slot(ctx, workload, candidates, ordinal, slot);
        return;
    }
    if (action->start_first && candidates_allow_self(ctx, workload, candidates, ordinal) &&
        pod_assign_current(ctx, workload, ordinal, &options)) {
        candidates_add_replica(candidates, ctx->control->config.node);
        return;
    }
    if (action->stop_first)
        stop_old(ctx, workload, slot);
    else if (!workload->controller->per_node)
        offer_elsewhere(ctx, workload, candidates, ordinal);
}

void slots_advance(const struct reconcile_context *ctx, struct control_workload *workload,
                   struct candidates *candidates, const struct slot_assignments *assignments,
                   const struct slot_action *actions)
{
    boot_ms_t pause_end_boot_ms = deaths_pause_end(workload, ctx->view->now.boot_ms);
    if (ctx->view->leaving || disk_is_stuck(ctx))
        return;
    if (ctx->view->now.boot_ms < pause_end_boot_ms) {
        workload_schedule(ctx->control, workload, pause_end_boot_ms);
        return;
    }
    for (uint32_t i = 0; i < workload->slots_count; i++)
        advance_slot(ctx, workload, candidates, i, &assignments[i], &actions[i]);
}
