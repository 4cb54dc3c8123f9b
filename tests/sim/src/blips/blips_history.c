/* Follows the absences of each node from the simulator's own faults, to know which may flap. */
#include "tests/sim/src/blips/blips.h"

/* Users are told that a node may count as flapping after repeated absences of half a minute in
 * total, over more than a short blip, and until it has been present for a few minutes. */
#define FLAPPING_ABSENT_MS 28000
#define FLAPPING_MEMORY_MS 165000

static bool is_on_large_side(const struct sim *sim, uint32_t index)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < sim->options.nodes; i++)
        count +=
            sim->nodes[i].core != NULL && sim_reaches(sim, index, i) && sim_reaches(sim, i, index);
    return sim->nodes[index].core != NULL && !sim->nodes[index].stalled &&
           2 * count >= sim->options.nodes;
}

void blips_note_absences(struct sim *sim, uint64_t elapsed_ms)
{
    bool is_any_present = false;
    for (uint32_t i = 0; i < sim->options.nodes; i++)
        is_any_present |= is_on_large_side(sim, i);
    for (uint32_t i = 0; i < sim->options.nodes; i++) {
        struct blip_history *history = &sim->blips->histories[i];
        const bool is_absent = !is_on_large_side(sim, i);
        if (sim->blips->is_chaotic) {
            *history = (struct blip_history){.count = 2, .absent_ms = FLAPPING_ABSENT_MS};
        } else if (is_absent && is_any_present) {
            history->first_ms = history->count == 0 ? sim->now_ms : history->first_ms;
            history->count += history->count == 0 || history->present_ms > 0;
            history->absent_ms += elapsed_ms;
            history->present_ms = 0;
        } else if (!is_absent && (history->present_ms += elapsed_ms) > FLAPPING_MEMORY_MS) {
            *history = (struct blip_history){.count = 0};
        }
    }
}

bool blips_may_flap(const struct sim *sim, const struct sim_node *node)
{
    const struct blip_history *history = &sim->blips->histories[node->index];
    return history->count > 1 && history->absent_ms >= FLAPPING_ABSENT_MS &&
           sim->now_ms - history->present_ms > history->first_ms + BLIP_SHORT_MS;
}
