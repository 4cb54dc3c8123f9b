/*
 * Rolling update without a coordinator: every holder reads the same list of slots, by ordinal, and
 * acts for its own (proto/placement.md 5; invariant 9 of the design). Three rules:
 *
 *   beside     the first maxSurge slots that are not done start the new pod beside the old one, or,
 *              without the room for two, on another node; fewer while later slots have two pods
 *   instead    an old pod that serves stops first while those that are missing, and those before it
 *              that may stop just now, are fewer than maxUnavailable
 *   renew      a slot that serves nobody loses nothing: it gets the new template, but no more than
 *              maxSurge + maxUnavailable of these may be on their way, so that a template that does
 *              not work cannot spread by attrition; the others keep the template that they had
 *
 * Before these, an old pod that never served goes if another old pod of its slot is there (`tidy`):
 * it takes a place of the surge, and may hold the port or the room that the new pod needs. So a
 * rollout that does not work is repaired by the next one, however many failed in a row.
 *
 * Each counts what others may do at the same moment, so knowledge that comes late makes a holder
 * wait, not overshoot.
 */
#include "controller.h"

struct rollout {
    uint32_t surge, unavailable;
    uint32_t starting; /* slots whose pod of the current template does not serve yet */
    uint32_t missing;  /* slots without a serving pod */
    uint32_t doubled;  /* slots that are not done and have two pods, also of two old templates */
};

static bool is_doubled(const struct slot_claims *slot)
{
    return !slot->done && slot->running > 1;
}

static struct rollout rollout_of(const struct workload_view *workload)
{
    struct rollout rollout = {.starting = 0};
    spec_strategy_resolve(&workload->spec->strategy, workload->spec->replicas, &rollout.surge,
                          &rollout.unavailable);
    for (uint32_t i = 0; i < workload->slots_count; i++) {
        rollout.starting += workload->slots[i].current && !workload->slots[i].done;
        rollout.missing += !workload->slots[i].serves;
        rollout.doubled += is_doubled(&workload->slots[i]);
    }
    return rollout;
}

/* The serving old pod and the new one are on one node, which knows of both: the old one does not
 * stop before the new one serves. The holder of an old one may not have heard yet of a new one
 * elsewhere. */
static bool stands_beside(const struct slot_claims *slot)
{
    return slot->current && slot->current_node != NODES_DIFFER &&
           slot->current_node == slot->old_node;
}

bool slot_has_failed(const struct slot_claims *slot)
{
    return slot->idle_count > 0 && (slot->old_node != 0 || slot->idle_last > slot->idle_first);
}

bool rollout_complete(const struct workload_view *workload)
{
    const struct pod_counts *pods = &workload->pods;
    uint32_t replicas = workload->spec->replicas;
    return pods->available >= replicas && pods->updated == pods->active && pods->active == replicas;
}

/* Recreate: nothing of the new template starts while anything of the old one is left. */
static bool waits_for_old(const struct workload_view *workload)
{
    for (uint32_t i = 0; i < workload->slots_count && workload->spec->strategy.recreate; i++)
        if (workload->slots[i].old)
            return true;
    return false;
}

/* `renew`: a slot that serves nobody may get the current template now. */
static enum slot_fill fill_of(const struct workload_view *workload, const struct slot_claims *slot,
                              bool renew)
{
    bool ran_other =
        slot->past_template != 0 && slot->past_template != workload->spec->template_hash;
    return ran_other && !renew ? SLOT_FILL_PAST : SLOT_FILL;
}

boot_ms_t rolling_decide(const struct workload_view *workload, struct slot_wish *wishes)
{
    const struct rollout rollout = rollout_of(workload);
    bool paused = workload->spec->paused, waits = waits_for_old(workload);
    uint32_t place = 0;          /* among the slots that are not done, or have two pods still */
    uint32_t serving_before = 0; /* old ones that may stop just now */
    uint32_t broken_before = 0;  /* slots that serve nobody, without the current template */
    uint32_t doubled_behind = rollout.doubled;
    for (uint32_t i = 0; i < workload->slots_count; i++) {
        const struct slot_claims *slot = &workload->slots[i];
        struct slot_wish *wish = &wishes[i];
        bool renew =
            !paused && rollout.starting + broken_before < rollout.surge + rollout.unavailable;
        wish->fill = waits ? SLOT_FILL_WAIT : fill_of(workload, slot, renew);
        if (slot->done) {
            place += slot->running > 1; /* the old pod, elsewhere, has not heard of it yet */
            continue;
        }
        wish->tidy = !paused && slot_has_failed(slot);
        doubled_behind -= is_doubled(slot);
        wish->beside =
            !paused && slot->serves && !is_doubled(slot) && place + doubled_behind < rollout.surge;
        wish->instead = slot->serves
                            ? !paused && rollout.missing + serving_before < rollout.unavailable
                            : renew;
        place++;
        serving_before += slot->serves && !stands_beside(slot);
        broken_before += !slot->serves && !slot->current;
    }
    return BOOT_MS_NEVER;
}
