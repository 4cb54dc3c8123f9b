/* Invariant 11: a node's death moves only its own slots, and pods do not move back and forth.
 * A move that spreads the replicas of a workload is allowed at any time. */
#include <stdio.h>
#include <string.h>

#include "base/memory.h"
#include "base/minmax.h"
#include "tests/sim/src/causes/backoff.h"
#include "tests/sim/src/checks/eligibility.h"
#include "tests/sim/src/checks/successors.h"

/* The time to detect a death and to replace its pods, apart from a backoff. */
#define REPLACE_MS_MAX 20000

struct placement {
    uint8_t workload_uid[16];
    uint32_t ordinal;
    uint64_t node;
};

struct placements {
    struct placement *items;
    size_t count, capacity;
};

static void note_placement(struct placements *placements, const struct wire_assignment *assignment)
{
    if (jobs_has(assignment) || daemons_has(assignment) || affinity_has(assignment) ||
        volumes_has(assignment) || statefulset_has(assignment))
        return; /* Skip pods that finish, have placement constraints, or wait for a lease. */
    MEM_GROW(placements->items, placements->count, placements->capacity);
    struct placement *placement = &placements->items[placements->count++];
    memcpy(placement->workload_uid, assignment->slot.workload_uid, sizeof(placement->workload_uid));
    placement->ordinal = assignment->slot.ordinal;
    placement->node = assignment->node;
}

static bool is_same_workload(const struct placement *a, const struct placement *b)
{
    return memcmp(a->workload_uid, b->workload_uid, sizeof(a->workload_uid)) == 0;
}

static uint64_t node_of_slot(const struct placements *placements, const struct placement *slot)
{
    for (size_t i = 0; i < placements->count; i++)
        if (is_same_workload(&placements->items[i], slot) &&
            placements->items[i].ordinal == slot->ordinal)
            return placements->items[i].node;
    return 0;
}

static size_t count_on_node(const struct placements *placements, const struct placement *slot,
                            uint64_t node)
{
    size_t count = 0;
    for (size_t i = 0; i < placements->count; i++)
        count += is_same_workload(&placements->items[i], slot) && placements->items[i].node == node;
    return count;
}

/* Returns true if the slot may have left a node that had two replicas more than its new one. Other
 * slots may have moved before or after it. */
static bool was_spread(const struct placements *before, const struct placements *after,
                       const struct placement *slot)
{
    uint64_t node = node_of_slot(after, slot);
    size_t from_before = count_on_node(before, slot, slot->node);
    size_t from_after = count_on_node(after, slot, slot->node) + 1;
    size_t to_before = count_on_node(before, slot, node);
    size_t to_after = count_on_node(after, slot, node) - 1;
    return node != 0 && (from_before > from_after ? from_before : from_after) >=
                            (to_before < to_after ? to_before : to_after) + 2;
}

/* Checks that the slots of node `dead` (0 for none) have moved and that no others have. Otherwise
 * sets `reason`. */
static void compare_placements(struct sim *sim, const struct placements *before, uint64_t dead,
                               char *reason)
{
    struct placements after = {.items = NULL};
    reason[0] = '\0';
    STORE_ASSIGNMENTS_FOREACH (assignment, core_store(sim_any_core(sim, UINT32_MAX)))
        note_placement(&after, assignment);
    for (size_t i = 0; i < before->count && reason[0] == '\0'; i++) {
        uint64_t node = node_of_slot(&after, &before->items[i]);
        bool was_dead = before->items[i].node == dead;
        if (was_dead
                ? node == dead || node == 0
                : node != before->items[i].node && !was_spread(before, &after, &before->items[i]))
            snprintf(reason, SIM_REASON_BYTES, "slot %u was on %016llx and is on %016llx",
                     before->items[i].ordinal, (unsigned long long)before->items[i].node,
                     (unsigned long long)node);
    }
    /* The dead node's assignment stays visible until this node also considers it dead. */
    for (size_t i = 0; i < after.count && dead != 0 && reason[0] == '\0'; i++)
        if (after.items[i].node == dead)
            snprintf(reason, SIM_REASON_BYTES, "slot %u is still on %016llx",
                     after.items[i].ordinal, (unsigned long long)dead);
    mem_free(after.items);
}

/* Returns by how much a backoff can delay the replacements for the node's pods. */
static uint64_t delay_ms_max(const struct sim *sim, const struct placements *before, uint64_t dead,
                             uint64_t died_ms)
{
    uint64_t ms = 0;
    for (size_t i = 0; i < before->count; i++)
        if (before->items[i].node == dead)
            ms = max_u64(ms, backoff_delay_ms(sim, before->items[i].workload_uid, died_ms));
    return ms;
}

/* Waits for the expected placement, and checks that it is stable. */
static void expect_placements(struct sim *sim, const struct placements *before, uint64_t dead,
                              const char *when)
{
    char reason[SIM_REASON_BYTES] = "";
    const uint64_t died_ms = sim->now_ms;
    do {
        if (!sim_run_until(sim, sim->now_ms + 1000))
            return;
        compare_placements(sim, before, dead, reason);
    } while (reason[0] != '\0' &&
             sim->now_ms < died_ms + REPLACE_MS_MAX + delay_ms_max(sim, before, dead, died_ms));
    if (reason[0] == '\0' && sim_run_until(sim, sim->now_ms + 4000))
        compare_placements(sim, before, dead, reason);
    if (reason[0] != '\0')
        sim_break(sim, "invariant 11: %s, %s", when, reason);
}

/* Checks that pods move only to the returning node, that it gets at most 1.3 times its share, and
 * that placement is then stable. */
static void expect_return(struct sim *sim, const struct placements *before, uint64_t back)
{
    char reason[SIM_REASON_BYTES] = "";
    struct placements after = {.items = NULL};
    size_t moved_count = 0, pods_count = 0;
    if (!sim_run_until(sim, sim->now_ms + 30000) || !sim_await_quiet(sim, "after a node returned"))
        return;
    STORE_ASSIGNMENTS_FOREACH (assignment, core_store(sim_any_core(sim, UINT32_MAX)))
        note_placement(&after, assignment);
    STORE_ASSIGNMENTS_FOREACH (each, core_store(sim_any_core(sim, UINT32_MAX)))
        pods_count += each->state == WIRE_ASSIGNMENT_STATE_RUNNING;
    for (size_t i = 0; i < before->count; i++) {
        uint64_t node = node_of_slot(&after, &before->items[i]);
        if (node == before->items[i].node || was_spread(before, &after, &before->items[i]))
            continue;
        moved_count++;
        if (node != back)
            sim_break(sim,
                      "invariant 11: after a node returned, slot %u moved from %016llx to %016llx",
                      before->items[i].ordinal, (unsigned long long)before->items[i].node,
                      (unsigned long long)node);
    }
    if (10 * moved_count * sim->options.nodes > 13 * pods_count + 10 * sim->options.nodes)
        sim_break(sim, "invariant 11: after a node returned, %zu of %zu pods moved to it",
                  moved_count, pods_count);
    if (!sim->result->broken && sim_run_until(sim, sim->now_ms + 30000)) {
        compare_placements(sim, &after, 0, reason);
        if (reason[0] != '\0')
            sim_break(sim, "invariant 11: long after a node returned, %s", reason);
    }
    mem_free(after.items);
}

/* Placement avoids a node that was often absent during the faults, for up to two minutes
 * (docs/adr/0306). The checks that follow make no exception for a node that is avoided longer. */
static bool await_end_of_flapping(struct sim *sim)
{
    for (uint32_t i = 0; i < sim->options.nodes; i++)
        if (sim->nodes[i].core != NULL && sim_node_record(&sim->nodes[i])->flapping)
            return sim_run_until(sim, sim->now_ms + 120000);
    return true;
}

void check_one_death(struct sim *sim)
{
    uint32_t victim = (uint32_t)prng_below(&sim->prng, sim->options.nodes);
    uint64_t dead = sim->nodes[victim].node_id;
    struct placements before = {.items = NULL};
    struct placements healed = {.items = NULL};
    if (sim->options.nodes < 3 || !await_end_of_flapping(sim))
        return;
    /* Wait for rebalancing onto nodes that returned during the faults. */
    if (!sim_run_until(sim, sim->now_ms + 40000) || !sim_await_quiet(sim, "before a node dies"))
        return;
    uint32_t spread = check_spread_begin(sim);
    struct sim_forecast *forecast = check_successors_begin(sim, dead);
    STORE_ASSIGNMENTS_FOREACH (assignment, core_store(sim_any_core(sim, victim)))
        note_placement(&before, assignment);
    node_power_off(sim, &sim->nodes[victim]);
    expect_placements(sim, &before, dead, "after a node died");
    check_successors(sim, forecast);
    check_spread(sim, spread, "after a node died");
    STORE_ASSIGNMENTS_FOREACH (assignment, core_store(sim_any_core(sim, victim)))
        note_placement(&healed, assignment);
    struct sim_event boot = {
        .kind = SIM_BOOT, .to = victim, .from = victim, .at_ms = sim->now_ms + 1};
    boot.incarnation = sim->nodes[victim].incarnation;
    sim_schedule(sim, &boot);
    if (!sim->result->broken)
        expect_return(sim, &healed, dead);
    mem_free(before.items);
    mem_free(healed.items);
}
