#include "tests/sim/src/causes/disturbances.h"

/* A shorter fault cannot cause a death. */
#define SAMPLE_MS 100
/* The longest suspicion has ended by then, and its outcome has spread. */
#define VERDICT_MS_MAX 30000
/* As long as a cluster may take to converge. */
#define RECOVERY_MS_MAX 120000
/* Probes are repeated through other nodes and over TCP, so they outlast this much loss. */
#define HARMLESS_LOSS_PPM 50000

static bool is_node_disturbed(const struct sim *sim, const struct sim_node *node)
{
    return node->core == NULL || node->stalled || sim->side[node->index] != sim->side[0] ||
           sim->now_ms < node->slow_cpu_until_ms || node->link.bytes_per_ms != 0;
}

static bool is_disturbed(const struct sim *sim)
{
    if (sim->firewall != NULL || sim->options.nat_count > 0 || sim->loss_ppm > HARMLESS_LOSS_PPM ||
        (sim->options.liar && !sim->quiet))
        return true;
    for (uint32_t i = 0; i < sim->options.nodes; i++)
        if (is_node_disturbed(sim, &sim->nodes[i]))
            return true;
    return false;
}

void disturbances_sample(struct sim *sim)
{
    if (sim->now_ms < sim->sampled_ms + SAMPLE_MS)
        return;
    sim->sampled_ms = sim->now_ms;
    if (is_disturbed(sim))
        sim->disturbed_ms = sim->now_ms;
}

void disturbances_note_start(struct sim *sim, struct sim_node *node)
{
    sim->disturbed_ms = sim->now_ms;
    node->was_lost |= node->incarnation > 0;
}

static bool is_calm_for(const struct sim *sim, uint64_t duration_ms)
{
    return sim->now_ms > sim->disturbed_ms + duration_ms && !is_disturbed(sim);
}

void disturbances_check_death(struct sim *sim, const struct sim_node *observer,
                              struct sim_node *node, uint64_t node_id)
{
    node->was_lost = true;
    if (node->node_id == node_id && is_calm_for(sim, VERDICT_MS_MAX))
        sim_break(sim, "invariant 330: m%u declares m%u dead without a cause", observer->index,
                  node->index);
}

void disturbances_expect(struct sim *sim, const char *problem)
{
    if (is_calm_for(sim, RECOVERY_MS_MAX))
        sim_break(sim, "invariant 330: %s, long after the last fault", problem);
}
