/* Invariant 14: a node that loses all peers stops none of its pods, though it may start more as a
 * successor. The check isolates one node, or powers off all others, for longer than the suspicion
 * timeout and the wait of a minority. StatefulSet pods are exempt, because other nodes may start
 * pods with the same names (workloads/statefulset.c). */
#include <string.h>

#include "base/hash.h"
#include "base/memory.h"
#include "tests/sim/src/sim_internal.h"

#define ALONE_MS 70000

struct uids {
    uint8_t (*items)[16];
    size_t count, capacity;
};

static struct uids running(struct sim_node *node)
{
    struct uids uids = {.items = NULL};
    for (struct sim_pod *pod = sim_pods_first(node); pod != NULL; pod = sim_pods_next(pod)) {
        if (pod->stopping || pod->finished || pod->in_statefulset)
            continue;
        MEM_GROW(uids.items, uids.count, uids.capacity);
        memcpy(uids.items[uids.count++], pod->uid, sizeof(pod->uid));
    }
    return uids;
}

static void lose_peers(struct sim *sim, const struct sim_node *node, bool power)
{
    for (uint32_t i = 0; i < sim->options.nodes; i++) {
        if (i == node->index)
            continue;
        if (power)
            node_power_off(sim, &sim->nodes[i]);
        else
            sim->side[i] = 1;
    }
    sim_trace(sim, "m%u is alone: the others are %s", node->index, power ? "off" : "partitioned");
}

static void get_peers_back(struct sim *sim)
{
    fault_heal(sim);
    for (uint32_t i = 0; i < sim->options.nodes; i++) {
        struct sim_event boot = {.kind = SIM_BOOT, .to = i, .from = i, .at_ms = sim->now_ms + 1};
        boot.incarnation = sim->nodes[i].incarnation;
        if (sim->nodes[i].core == NULL)
            sim_schedule(sim, &boot);
    }
}

void check_alone(struct sim *sim)
{
    struct prng prng;
    prng_seed(&prng, hash64_pair(sim->options.seed, 17));
    struct sim_node *node = &sim->nodes[prng_below(&prng, sim->options.nodes)];
    bool power = prng_below(&prng, 2) == 0;
    if (sim->options.nodes < 2 || !sim_await_quiet(sim, "before a node is isolated"))
        return;
    struct uids before = running(node);
    lose_peers(sim, node, power);
    (void)sim_run_until(sim, sim->now_ms + ALONE_MS);
    struct uids after = running(node);
    for (size_t i = 0; i < before.count; i++) {
        bool runs = false;
        for (size_t k = 0; k < after.count && !runs; k++)
            runs = memcmp(before.items[i], after.items[k], sizeof(after.items[k])) == 0;
        if (!runs && !sim->result->broken)
            sim_break(sim, "invariant 14: m%u lost all peers, and stopped pod %02x%02x",
                      node->index, before.items[i][0], before.items[i][1]);
    }
    mem_free(before.items);
    mem_free(after.items);
    get_peers_back(sim);
    (void)sim_await_quiet(sim, "after a node was isolated");
}
