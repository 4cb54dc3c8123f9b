/* Makes the CPU or the disk of a node slow for a while. Unlike a paused node, a slow one keeps
 * responding, but late, and works through a backlog. */
#include "tests/sim/src/sim_internal.h"

/* Each kind is injected at one in this many fault times. */
#define RARITY     12
#define FOR_MS_MIN 500
#define FOR_MS_MAX 12000

/* Draws from `low` to 256 times `low`, so that each order of magnitude is equally likely. */
static uint32_t draw_cost(struct prng *prng, uint32_t low)
{
    uint64_t scaled = (uint64_t)low << prng_below(prng, 8);
    return (uint32_t)prng_between(prng, scaled, 2 * scaled);
}

void fault_slow_cpu(struct sim *sim, struct sim_node *node, struct prng *prng, uint64_t for_ms)
{
    node->slow_step_us = draw_cost(prng, 200);
    node->slow_cpu_until_ms = sim->now_ms + for_ms;
    sim_trace(sim, "m%u's steps take %u us for %u ms", node->index, node->slow_step_us,
              (unsigned)for_ms);
}

void fault_slow_sync(struct sim *sim, struct sim_node *node, struct prng *prng, uint64_t for_ms)
{
    node->slow_sync_ms = draw_cost(prng, 8);
    node->slow_sync_until_ms = sim->now_ms + for_ms;
    sim_trace(sim, "m%u's disk takes %u ms per sync for %u ms", node->index, node->slow_sync_ms,
              (unsigned)for_ms);
}

void slowdowns_next(struct sim *sim)
{
    struct prng *prng = &sim->slowdown_prng;
    struct sim_node *node = &sim->nodes[prng_below(prng, sim->options.nodes)];
    const uint64_t choice = prng_below(prng, RARITY);
    const uint64_t for_ms = prng_between(prng, FOR_MS_MIN, FOR_MS_MAX);
    if (choice == 0 && sim_has_fault(sim, SIM_FAULT_SLOW_CPU))
        fault_slow_cpu(sim, node, prng, for_ms);
    else if (choice == 1 && sim_has_fault(sim, SIM_FAULT_SLOW_SYNC))
        fault_slow_sync(sim, node, prng, for_ms);
    else
        return;
    sim->result->faults++;
}

void slowdowns_end(struct sim *sim)
{
    for (uint32_t i = 0; i < sim->options.nodes; i++)
        sim->nodes[i].slow_cpu_until_ms = sim->nodes[i].slow_sync_until_ms = 0;
}
