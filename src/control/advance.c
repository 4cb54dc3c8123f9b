/* Replaces local pods of old templates, as the workload's controller requests. A node whose disk is
 * stuck waits, because it could not start the replacement. */
#include "control_internal.h"
#include "where.h"

/* Returns true if the pod must be replaced. A pod may be newer than any version known here, because
 * the record was lost with the disk or has not arrived. A slot's generation must never decrease, so
 * such a pod counts as old only after this node has caught up with its peers. */
static bool is_old(const struct reconcile_context *scene, const struct control_workload *workload,
                   const struct held *own)
{
    bool known = own->object_generation <= workload->generation || scene->view->may_heal;
    bool differs = own->template_hash != workload->spec->template_hash;
    return own->present && (own->moves || (differs && known));
}

static bool must_advance(const struct reconcile_context *scene,
                         const struct control_workload *workload, const struct slot_claims *slot)
{
    return is_old(scene, workload, &slot->own) && !slot->current && !held_finished(&slot->own);
}

static void stop_old(const struct reconcile_context *scene, const struct control_workload *workload,
                     const struct slot_claims *slot)
{
    struct control_pod *pod = pod_find(scene->control, slot->own.pod_uid);
    if (pod != NULL && !pod->stopping)
        pod_stop(scene, pod, "the template changed", !workload->spec->strategy.recreate);
}

/* Stops an old pod that never became available. Of two old pods in one slot, the newer was meant to
 * replace the older, which would have stopped had the newer ever been available. */
static void stop_failed(const struct reconcile_context *scene,
                        const struct control_workload *workload, const struct slot_claims *slot,
                        const struct held *own)
{
    bool idle = is_old(scene, workload, own) && !own->available && !held_finished(own);
    struct control_pod *pod = idle ? pod_find(scene->control, own->pod_uid) : NULL;
    if (pod != NULL && (slot->old_node != 0 || own->object_generation > slot->idle_first))
        pod_stop(scene, pod, "replaced by a newer version before it became available", false);
}

/* Moves a pod off this node. If only one pod may run at a time, the pod stops first and a successor
 * fills the slot. */
static void move_slot(const struct reconcile_context *scene, struct control_workload *workload,
                      struct candidates *candidates, uint32_t ordinal,
                      const struct slot_claims *slot)
{
    uint32_t surge, unavailable;
    struct control_pod *pod = pod_find(scene->control, slot->own.pod_uid);
    spec_strategy_resolve(&workload->spec->strategy, workload->spec->replicas, &surge,
                          &unavailable);
    if (pod != NULL && pod->given_boot_ms != 0)
        return; /* Already offered to one specific node (balance.c). */
    if (surge > 0 && !workload->controller->names_fixed && !workload->controller->everywhere)
        offer_elsewhere(scene, workload, candidates, ordinal);
    else if (pod != NULL)
        pod_stop(scene, pod, "the node is leaving the cluster", false);
}

static void stop_ended(const struct reconcile_context *scene, const struct held *own,
                       const char *why)
{
    bool runs = own->present && !held_finished(own);
    struct control_pod *pod = runs ? pod_find(scene->control, own->pod_uid) : NULL;
    if (pod != NULL)
        pod_stop(scene, pod, why, false);
}

static void advance_slot(const struct reconcile_context *scene, struct control_workload *workload,
                         struct candidates *candidates, uint32_t ordinal,
                         const struct slot_claims *slot, const struct slot_wish *wish)
{
    const struct claim_terms terms = {.rank = slot->own.rank};
    if (wish->stop != NULL) {
        stop_ended(scene, &slot->own, wish->stop);
        stop_ended(scene, &slot->own_other, wish->stop);
        return;
    }
    if (wish->tidy) {
        stop_failed(scene, workload, slot, &slot->own_other);
        stop_failed(scene, workload, slot, &slot->own);
        return;
    }
    if ((!wish->beside && !wish->instead) || !must_advance(scene, workload, slot) ||
        offer_is_out(scene, workload, ordinal))
        return;
    if (slot->own.moves) {
        move_slot(scene, workload, candidates, ordinal, slot);
        return;
    }
    if (wish->beside && candidates_allow_self(scene, workload, candidates, ordinal) &&
        pod_claim_current(scene, workload, ordinal, &terms)) {
        candidates_add_replica(candidates, scene->control->config.node);
        return;
    }
    if (wish->instead)
        stop_old(scene, workload, slot);
    else if (!workload->controller->everywhere)
        offer_elsewhere(scene, workload, candidates, ordinal);
}

void slots_advance(const struct reconcile_context *scene, struct control_workload *workload,
                   struct candidates *candidates, const struct slot_claims *claims,
                   const struct slot_wish *wishes)
{
    boot_ms_t pause_end_boot_ms = deaths_pause_end(workload, scene->view->now.boot_ms);
    if (scene->view->leaving || disk_is_stuck(scene))
        return;
    if (scene->view->now.boot_ms < pause_end_boot_ms) {
        workload_due(scene->control, workload, pause_end_boot_ms);
        return;
    }
    for (uint32_t i = 0; i < workload->slots_count; i++)
        advance_slot(scene, workload, candidates, i, &claims[i], &wishes[i]);
}
