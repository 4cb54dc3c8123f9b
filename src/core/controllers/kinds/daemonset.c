/* The DaemonSet controller: one pod on each eligible node. Each node is one slot. */
#include "src/core/controllers/kinds/controller.h"

static uint32_t slots(const struct model_workload *spec)
{
    return 1; /* One slot on each node. */
}

/* Returns how many nodes may lack an available pod. Rounds up, as Kubernetes does for
 * DaemonSets. */
static uint64_t unavailable_max(const struct workload_view *workload)
{
    uint64_t count = model_int_or_percent_resolve(workload->spec->strategy.unavailable,
                                                  workload->slots_count, true);
    return count > 0 ? count : 1;
}

/* An old pod on a node that would get no new one goes last, and waits for a replacement that it
 * already has. No other node counts a surge there, so until then only one of its pods runs. */
static void decide_misplaced(const struct workload_view *workload, bool may_surge,
                             bool others_are_updated, struct slot_action *action)
{
    const struct slot_assignments *slot = &workload->slots[workload->slots_count];
    action->surges = may_surge && action->base != 0 && slot->serves &&
                     (slot->current ? others_are_updated : slot->pending_template != 0);
    if (action->surges)
        action->target = workload->spec->template_hash;
    else if (others_are_updated)
        action->base = 0;
    else if (action->base != 0 && slot->current)
        action->target = 0;
}

/* Decides which pods to replace. Each node acts only on its own pod, but all count slots in the
 * same order, which limits concurrent replacements. An old pod that is not serving is replaced
 * immediately. */
static boot_ms_t decide(const struct workload_view *workload, struct slot_action *actions)
{
    /* If maxSurge is nonzero, that many nodes may run an old and a new pod at once, and
     * maxUnavailable is 0. */
    const uint64_t surge =
        model_int_or_percent_resolve(workload->spec->strategy.surge, workload->slots_count, true);
    const uint64_t unavailable = surge > 0 ? 0 : unavailable_max(workload);
    /* A broken pod may get its node tainted, which must not pass the rollout on to the next. */
    uint64_t missing = workload->misplaced_unavailable_count;
    /* `place` is the position among the nodes that have an old pod. */
    uint64_t place = 0, doubled_before = 0, doubled_after = 0;
    bool is_updated = true;
    if (workload->spec->strategy.on_delete) { /* An earlier strategy may have left a surge. */
        for (uint32_t i = 0; i <= workload->slots_count; i++) /* Includes a misplaced pod. */
            actions[i].target = actions[i].base != 0 ? 0 : actions[i].target;
        return BOOT_MS_NEVER;
    }
    for (uint32_t i = 0; i < workload->slots_count; i++) {
        missing += !workload->slots[i].serves;
        doubled_after += workload->slots[i].running > 1;
    }
    for (uint32_t i = 0; i < workload->slots_count; i++) {
        const struct slot_assignments *slot = &workload->slots[i];
        struct slot_action *action = &actions[i];
        doubled_after -= slot->running > 1;
        const uint64_t used = place + doubled_after;
        place += (slot->old && !slot->done) || slot->running > 1;
        is_updated &= slot->done && slot->running <= 1;
        if (action->base == 0)
            continue;
        if (!slot->serves || missing < unavailable)
            action->base = 0;
        else
            action->surges =
                slot->current ? doubled_before++ < surge : slot->running == 1 && used < surge;
        action->target = action->base == 0 || action->surges ? workload->spec->template_hash : 0;
        missing += slot->serves; /* Later slots count this pod as already stopped. */
    }
    decide_misplaced(workload, surge > 0, is_updated, &actions[workload->slots_count]);
    return BOOT_MS_NEVER;
}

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
        available += slot->serves;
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
