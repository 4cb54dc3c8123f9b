/* The demand of a rolling update (proto/placement.md 5). A slot is *outdated* until a pod of its
 * target serves. There are two rules:
 *
 * - The first maxUnavailable outdated slots give up their base template.
 * - Of the slots that have or want an old pod, the first maxSurge also run their target.
 *
 * All other slots run only their base, so failures cannot spread a broken template. A node whose
 * view is late finds more outdated slots ahead of its own, and waits. */
#include "src/core/controllers/kinds/controller.h"

uint32_t replicas_to_run(const struct workload_view *workload)
{
    const uint32_t replicas = workload->spec->replicas, completed = workload->pods.completed;
    return replicas > completed ? replicas - completed : 0;
}

bool rollout_complete(const struct workload_view *workload)
{
    const struct pod_counts *pods = &workload->pods;
    uint32_t replicas = replicas_to_run(workload);
    return pods->available >= replicas && pods->updated == pods->active && pods->active == replicas;
}

/* Returns what the slot would run if there were no limits. Only an outdated slot has a base. */
static struct slot_action unlimited_action(const struct workload_view *workload,
                                           const struct slot_assignments *slot, bool is_held)
{
    const uint64_t base = slot->base_template;
    uint64_t target = workload->spec->template_hash;
    if (is_held && base != 0)
        target = slot->next_template != 0 ? slot->next_template : base;
    return (struct slot_action){
        .base = base != target ? base : 0, .target = target, .restores = true};
}

static uint32_t count_old_pods(const struct slot_assignments *slot, uint64_t target)
{
    return slot->running - slot_count_pods(slot, target);
}

/* What a slot loses with its base, from least to most. */
enum base_value { BASE_REPLACED, BASE_MISSING, BASE_UNAVAILABLE, BASE_SERVING };

static enum base_value base_value_of(const struct slot_assignments *slot,
                                     const struct slot_action *action)
{
    if (slot_count_pods(slot, action->base) > 0)
        return slot->serves ? BASE_SERVING : BASE_UNAVAILABLE;
    return slot->running > 0 ? BASE_REPLACED : BASE_MISSING;
}

static void drop_bases(const struct workload_view *workload, uint32_t unavailable,
                       struct slot_action *actions)
{
    const enum base_value last = workload->spec->paused ? BASE_MISSING : BASE_SERVING;
    uint32_t used = 0, failing = 0, outdated = 0;
    for (uint32_t i = 0; i < workload->slots_count; i++) {
        outdated += actions[i].base != 0;
        failing +=
            actions[i].base == 0 && !workload->slots[i].serves && !workload->slots[i].given_up;
    }
    const bool has_excess =
        workload->old_max != 0 && outdated > (uint64_t)workload->old_max + unavailable;
    for (enum base_value value = BASE_REPLACED; value <= last; value++) {
        /* An updated pod that fails halts the rollout, but does not reverse it. */
        used += value == BASE_SERVING ? failing : 0;
        const uint32_t limit =
            has_excess && value <= BASE_MISSING ? outdated - workload->old_max : unavailable;
        for (uint32_t i = 0; i < workload->slots_count && used < limit; i++) {
            if (actions[i].base == 0 || base_value_of(&workload->slots[i], &actions[i]) != value)
                continue;
            actions[i].base = 0;
            used++;
        }
    }
}

/* Returns true if the slot has a pod besides the one that it is entitled to, or will have. */
static bool uses_surge(const struct slot_assignments *slot, const struct slot_action *action)
{
    if (action->base != 0)
        return count_old_pods(slot, action->base) > 0;
    return count_old_pods(slot, action->target) > 0 && slot->running > 1;
}

static bool has_both_pods(const struct slot_assignments *slot, const struct slot_action *action)
{
    return action->base != 0 && slot_count_pods(slot, action->base) > 0 &&
           slot_count_pods(slot, action->target) > 0;
}

/* Slots that have both pods keep their surge first, because any other would add a pod. */
static void limit_surge(const struct workload_view *workload, uint32_t surge,
                        struct slot_action *actions)
{
    uint32_t used = 0, kept = 0, doubled = 0;
    for (uint32_t i = 0; i < workload->slots_count; i++) {
        used += uses_surge(&workload->slots[i], &actions[i]);
        kept += has_both_pods(&workload->slots[i], &actions[i]);
    }
    for (uint32_t i = 0; i < workload->slots_count; i++) {
        const struct slot_assignments *slot = &workload->slots[i];
        struct slot_action *action = &actions[i];
        if (has_both_pods(slot, action))
            action->surges = doubled++ < surge;
        else if (uses_surge(slot, action))
            action->surges =
                action->base != 0 && slot_count_pods(slot, action->target) > 0 && kept++ < surge;
        else if (action->base != 0 || count_old_pods(slot, action->target) > 0)
            action->surges = used++ < surge;
        if (action->base != 0 && !action->surges)
            action->target = 0;
    }
}

/* As in Kubernetes, a Pending pod outlasts an undo while too many replicas have no node. It moves
 * to one of their slots, so that it runs only in place of a missing pod. */
static void keep_undone(const struct workload_view *workload, uint32_t unavailable,
                        struct slot_action *actions)
{
    uint32_t waiting = 0, from = 0, to = 0;
    uint64_t undone = 0;
    for (uint32_t i = 0; i < workload->slots_count; i++) {
        const struct slot_assignments *slot = &workload->slots[i];
        if (slot->base_template != 0 && slot->base_template != workload->spec->template_hash)
            return;
        if (slot->has_pending && waiting++ == 0)
            to = i;
        if (slot->undone_template != 0 && (undone == 0 || slot->has_pending)) {
            undone = slot->undone_template;
            from = i;
        }
    }
    if (undone == 0 || waiting <= unavailable)
        return;
    to = workload->slots[from].has_pending ? from : to;
    actions[from].base = actions[to].base = undone;
    actions[from].restores = from == to; /* It keeps the Pending pod only until `to` has one. */
    actions[to].surges = true;
}

/* Under Recreate, no pod starts while an old one remains, unless a pause keeps that running. */
static bool waits_for_old(const struct workload_view *workload)
{
    for (uint32_t i = 0; i < workload->slots_count && workload->spec->strategy.recreate; i++)
        if (workload->slots[i].old && (!workload->spec->paused || workload->slots[i].running == 0))
            return true;
    return false;
}

boot_ms_t rolling_decide(const struct workload_view *workload, struct slot_action *actions)
{
    const bool waits = waits_for_old(workload);
    bool is_held = false; /* A pause holds nothing once the current template serves everywhere. */
    uint32_t surge, unavailable;
    for (uint32_t i = 0; i < workload->slots_count && workload->spec->paused; i++)
        is_held |= !workload->slots[i].done && !workload->slots[i].given_up;
    model_strategy_resolve(&workload->spec->strategy, workload->spec->replicas, &surge,
                           &unavailable);
    for (uint32_t i = 0; i < workload->slots_count; i++) {
        actions[i] = unlimited_action(workload, &workload->slots[i], is_held);
        actions[i].waits = waits;
    }
    drop_bases(workload, unavailable, actions);
    limit_surge(workload, surge, actions);
    if (surge > 0 && !workload->spec->paused)
        keep_undone(workload, unavailable, actions);
    return BOOT_MS_NEVER;
}
