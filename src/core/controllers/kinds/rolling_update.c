/* Rolling updates without a coordinator. Every node reads the same list of slots, by ordinal, and
 * acts on its own pods (proto/placement.md 5). There are three rules:
 *
 * - Surge: the first maxSurge outdated slots start the new pod next to the old one, or on another
 *   node if both do not fit. Later slots that already have two pods count against this limit.
 * - Stop first: a serving old pod stops while the missing pods, plus the earlier pods that may be
 *   stopping now, number fewer than maxUnavailable.
 * - Renew: a slot that is not serving gets the new template, but at most maxSurge + maxUnavailable
 *   at a time, so that a broken template cannot spread by attrition. Other slots keep their
 *   template.
 *
 * Before any of these, an old pod that never served is stopped if its slot has another old pod
 * (`prune`). It uses up surge and may hold a port or capacity that the new pod needs. The next
 * rollout thus repairs any number of failed ones.
 *
 * Each node counts what others may be doing at the same moment, so late updates make it wait rather
 * than overshoot. */
#include "kinds/controller.h"

struct rollout {
    uint32_t surge, unavailable;
    uint32_t starting; /* Slots whose current-template pod is not serving yet. */
    uint32_t missing;  /* Slots without a serving pod. */
    uint32_t doubled;  /* Outdated slots with two pods, even if both are old. */
};

static bool is_doubled(const struct slot_assignments *slot)
{
    return !slot->done && slot->running > 1;
}

static struct rollout rollout_of(const struct workload_view *workload)
{
    struct rollout rollout = {.starting = 0};
    model_strategy_resolve(&workload->spec->strategy, workload->spec->replicas, &rollout.surge,
                           &rollout.unavailable);
    for (uint32_t i = 0; i < workload->slots_count; i++) {
        rollout.starting += workload->slots[i].current && !workload->slots[i].done;
        rollout.missing += !workload->slots[i].serves && !workload->slots[i].given_up;
        rollout.doubled += is_doubled(&workload->slots[i]);
    }
    return rollout;
}

/* Returns true if the serving old pod and the new pod are on the same node. Only then is the old
 * pod's node certain to know of the new pod and to wait until it serves. */
static bool stands_beside(const struct slot_assignments *slot)
{
    return slot->current && slot->current_node != NODES_DIFFER &&
           slot->current_node == slot->old_node;
}

bool slot_has_failed(const struct slot_assignments *slot)
{
    return slot->idle_count > 0 && (slot->old_node != 0 || slot->idle_last > slot->idle_first);
}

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

/* Under Recreate, no new pod starts while any old pod remains. */
static bool waits_for_old(const struct workload_view *workload)
{
    for (uint32_t i = 0; i < workload->slots_count && workload->spec->strategy.recreate; i++)
        if (workload->slots[i].old)
            return true;
    return false;
}

/* Returns how to fill the slot. With `renew`, a slot that is not serving may get the current
 * template now. */
static enum slot_fill fill_of(const struct workload_view *workload,
                              const struct slot_assignments *slot, bool renew)
{
    bool ran_other =
        slot->history_template != 0 && slot->history_template != workload->spec->template_hash;
    return ran_other && !renew ? SLOT_FILL_HISTORY : SLOT_FILL;
}

boot_ms_t rolling_decide(const struct workload_view *workload, struct slot_action *actions)
{
    const struct rollout rollout = rollout_of(workload);
    bool paused = workload->spec->paused, waits = waits_for_old(workload);
    /* Index of the slot among those that are outdated or still have two pods. */
    uint32_t place = 0;
    uint32_t serving_before = 0; /* Old pods of earlier slots that may be stopping now. */
    /* Number of earlier slots that are outdated and have no serving pod. */
    uint32_t broken_before = 0;
    uint32_t doubled_behind = rollout.doubled;
    for (uint32_t i = 0; i < workload->slots_count; i++) {
        const struct slot_assignments *slot = &workload->slots[i];
        struct slot_action *action = &actions[i];
        bool renew =
            !paused && rollout.starting + broken_before < rollout.surge + rollout.unavailable;
        action->fill = waits ? SLOT_FILL_WAIT : fill_of(workload, slot, renew);
        if (slot->done || slot->given_up) {
            /* The slot still uses surge until its old pod has stopped. */
            place += slot->running > 1;
            continue;
        }
        action->prune = !paused && slot_has_failed(slot);
        doubled_behind -= is_doubled(slot);
        action->start_first =
            !paused && slot->serves && !is_doubled(slot) && place + doubled_behind < rollout.surge;
        action->stop_first = slot->serves
                                 ? !paused && rollout.missing + serving_before < rollout.unavailable
                                 : renew;
        place++;
        serving_before += slot->serves && !stands_beside(slot);
        broken_before += !slot->serves && !slot->current;
    }
    return BOOT_MS_NEVER;
}
