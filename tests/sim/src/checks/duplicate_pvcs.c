/* Invariant 40: a PVC that is created several times and never deleted has one volume. The same
 * manifests are applied on all nodes at once, or on both sides of a partition in either order. Only
 * one PVC of each name gets data, and it ends up current. Previously deleted PVCs do not
 * reappear. */
#include <string.h>

#include "base/hash.h"
#include "tests/sim/src/sim_internal.h"

/* The check takes 30 s of virtual time, so it runs for one in SEEDS_CHECKED seeds. */
#define SEEDS_CHECKED 2
/* Time to bind a PVC and start its pods. */
#define BIND_MS 6000

static void apply_on_side(struct sim *sim, uint32_t side, bool everywhere)
{
    for (uint32_t i = 0; i < sim->options.nodes; i++) {
        if (sim->side[i] != side || sim->nodes[i].core == NULL)
            continue;
        volumes_apply_all(sim, &sim->nodes[i]);
        if (!everywhere)
            return;
    }
}

/* Isolates one or two nodes, each on its own, so that every side of the partition creates its own
 * PVC. */
static void apply_in_partition(struct sim *sim, struct prng *prng)
{
    uint32_t first = (uint32_t)prng_below(prng, sim->options.nodes);
    uint32_t few_count = sim->options.nodes < 5 ? 1 : 2;
    bool few_first = prng_below(prng, 3) == 0;
    for (uint32_t i = 0; i < few_count; i++)
        sim->side[(first + i) % sim->options.nodes] = 1 + i;
    for (uint32_t i = 0; i <= few_count; i++) {
        apply_on_side(sim, few_first ? few_count - i : i, false);
        (void)sim_run_until(sim, sim->now_ms + BIND_MS);
    }
    fault_heal(sim);
}

static bool is_current(const struct sim_node *node, const struct sim_volume *volume)
{
    const struct store_object *pvc = core_get(node->core, volume->pvc_key);
    return pvc != NULL && memcmp(pvc->uid, volume->pvc_uid, sizeof(pvc->uid)) == 0;
}

/* Checks invariant 40. Entries of `sim->volumes` from index `first` on belong to PVCs that were
 * never deleted. */
static void check(struct sim *sim, size_t first)
{
    const struct sim_node *node = users_pick(sim);
    for (size_t i = 0; i < sim->volumes_count && node != NULL && !sim->result->broken; i++) {
        const struct sim_volume *volume = &sim->volumes[i];
        bool current = is_current(node, volume);
        if (current != (i >= first))
            sim_break(sim, "invariant 40: %s %s the volume of PVC %02x%02x", volume->pvc_key,
                      current ? "was deleted but regained" : "was never deleted but lost",
                      volume->pvc_uid[0], volume->pvc_uid[1]);
    }
}

/* Deletes the PVCs. Returns false if the node rejected a deletion because its clock ran ahead. */
static bool delete_pvcs(struct sim *sim, struct sim_node *node)
{
    volumes_delete_all(sim, node);
    (void)requests_await(sim);
    for (size_t i = 0; i < sim->volumes_count; i++)
        if (is_current(node, &sim->volumes[i])) {
            if (!sim_has_fault(sim, SIM_FAULT_CLOCK) && !sim_has_fault(sim, SIM_FAULT_DRIFT))
                sim_break(sim, "invariant 40: %s is not deleted", sim->volumes[i].pvc_key);
            return false;
        }
    return true;
}

void check_duplicates(struct sim *sim)
{
    struct prng prng;
    prng_seed(&prng, hash64_pair(sim->options.seed, 40));
    struct sim_node *node = users_pick(sim);
    /* Skip the check if disks were lost, because the voters may lack a majority. */
    if (prng_below(&prng, SEEDS_CHECKED) != 0 || sim->options.nodes < 2 || node == NULL ||
        durability_lost_disks(sim) || !sim_await_quiet(sim, "before PVCs are deleted"))
        return;
    if (!delete_pvcs(sim, node) || !sim_run_until(sim, sim->now_ms + BIND_MS) ||
        !sim_await_quiet(sim, "before duplicate creation"))
        return;
    size_t first = sim->volumes_count;
    if (prng_below(&prng, 3) == 0)
        apply_on_side(sim, 0, true);
    else
        apply_in_partition(sim, &prng);
    if (sim_await_quiet(sim, "after duplicate creation"))
        check(sim, first);
}
