/* The DaemonSet controller: one pod on each eligible node. Each node is one slot. Updates follow
 * `rollingUpdate` in Kubernetes' pkg/controller/daemon/update.go.
 *
 * Each node acts only on its own pod, but all of them visit the nodes in the same order. One whose
 * view is late finds more outdated nodes ahead of itself, and waits. */
#include "base/minmax.h"
#include "src/core/controllers/workloads/controller.h"

static uint32_t slots(const struct model_workload *spec)
{
    return 1; /* One slot on each node. */
}

/* Converts maxUnavailable or maxSurge to a number of nodes. Percentages round up, as in
 * Kubernetes. */
static uint64_t nodes_of(const struct workload_view *workload, struct model_int_or_percent share)
{
    return model_int_or_percent_resolve(share, workload->slots_count, true);
}

static void replace_old_pod(const struct workload_view *workload, struct slot_action *action)
{
    action->old_template = 0;
    action->new_template = workload->spec->template_hash;
}

/* ---- Rolling updates. In both kinds, an unavailable old pod is replaced at once. */

/* An available old pod stops while fewer than maxUnavailable nodes lack an available pod. */
static void update_in_place(const struct workload_view *workload, struct slot_action *actions)
{
    const uint64_t max_unavailable =
        max_u64(nodes_of(workload, workload->spec->strategy.unavailable), 1);
    /* A broken new pod may get its node tainted, so that the node no longer has a slot. That pod
     * still counts as unavailable, or else the rollout would continue and break the next node. */
    uint64_t unavailable = workload->misplaced_unavailable_count;
    for (uint32_t i = 0; i < workload->slots_count; i++)
        unavailable += !workload->slots[i].available;
    for (uint32_t i = 0; i < workload->slots_count; i++) {
        if (actions[i].old_template == 0)
            continue;
        if (!workload->slots[i].available || unavailable++ < max_unavailable)
            replace_old_pod(workload, &actions[i]);
        else
            actions[i].new_template = 0;
    }
}

/* At most maxSurge nodes run a new pod beside an available old one. A node starts its new pod if
 * the earlier outdated nodes and the later surges leave room for it. */
static void update_with_surge(const struct workload_view *workload, uint64_t max_surge,
                              struct slot_action *actions)
{
    uint64_t outdated_before = 0, surges_before = 0, surges_after = 0;
    for (uint32_t i = 0; i < workload->slots_count; i++)
        surges_after += workload->slots[i].running > 1;
    for (uint32_t i = 0; i < workload->slots_count; i++) {
        const struct slot_assignments *slot = &workload->slots[i];
        struct slot_action *action = &actions[i];
        surges_after -= slot->running > 1;
        if (action->old_template != 0 && !slot->available) {
            replace_old_pod(workload, action);
        } else if (action->old_template != 0) {
            action->surges = slot->current
                                 ? surges_before++ < max_surge
                                 : slot->running == 1 && outdated_before + surges_after < max_surge;
            action->new_template = action->surges ? workload->spec->template_hash : 0;
        }
        outdated_before += (slot->old && !slot->updated) || slot->running > 1;
    }
}

/* Decides the action for this node if it has a pod but would get no new one, for example because of
 * a taint. The old pod stops after all other nodes are updated, or waits for a replacement that has
 * already been created. Other nodes do not count a second pod on this node against maxSurge, so
 * until they are all updated, only one pod runs here. */
static void update_misplaced(const struct workload_view *workload, bool may_surge,
                             struct slot_action *action)
{
    const struct slot_assignments *slot = &workload->slots[workload->slots_count];
    bool others_are_updated = true;
    for (uint32_t i = 0; i < workload->slots_count; i++)
        others_are_updated &= workload->slots[i].updated && workload->slots[i].running <= 1;
    action->surges = may_surge && action->old_template != 0 && slot->available &&
                     (slot->current ? others_are_updated : slot->pending_template != 0);
    if (action->surges)
        action->new_template = workload->spec->template_hash;
    else if (others_are_updated)
        action->old_template = 0;
    else if (action->old_template != 0 && slot->current)
        action->new_template = 0;
}

static boot_ms_t decide(const struct workload_view *workload, struct slot_action *actions)
{
    const uint64_t max_surge = nodes_of(workload, workload->spec->strategy.surge);
    if (workload->spec->strategy.on_delete) { /* An earlier strategy may have left a surge. */
        for (uint32_t i = 0; i <= workload->slots_count; i++) /* Includes a misplaced pod. */
            if (actions[i].old_template != 0)
                actions[i].new_template = 0;
        return BOOT_MS_NEVER;
    }
    if (max_surge > 0)
        update_with_surge(workload, max_surge, actions);
    else
        update_in_place(workload, actions);
    update_misplaced(workload, max_surge > 0, &actions[workload->slots_count]);
    return BOOT_MS_NEVER;
}

/* ---- Status */

static void status(const struct workload_view *workload, json_t *status)
{
    const json_int_t desired = workload->slots_count;
    json_int_t current = 0, ready = 0, updated = 0, available = 0;
    for (uint32_t i = 0; i < workload->slots_count; i++) {
        const struct slot_assignments *slot = &workload->slots[i];
        current += slot->running > 0;
        /* During a surge, the old pod stands for its node. */
        ready += slot->best.ready || (slot->kept != NULL && slot->kept->ready);
        updated += slot->current && !slot->old;
        available += slot->available;
    }
    json_auto_t *counts = json_pack(
        "{s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:I}", "observedGeneration",
        (json_int_t)workload->generation, "desiredNumberScheduled", desired,
        "currentNumberScheduled", current, "numberMisscheduled",
        (json_int_t)workload->misplaced_count, "numberReady", ready, "updatedNumberScheduled",
        updated, "numberAvailable", available, "numberUnavailable", desired - available);
    json_object_update(status, counts);
}

const struct controller controller_daemonset = {
    .kind = MODEL_KIND_DAEMONSET,
    .per_node = true,
    .slots = slots,
    .decide = decide,
    .name_pod = name_from_workload,
    .status = status,
};
