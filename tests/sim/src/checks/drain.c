/* Invariant 25: every node removes a pod from its endpoints before the pod is told to stop, even
 * while agents restart. The check uses the table that each node last wrote to the kernel, because
 * that table forwards traffic while the agent is down or not yet synced. */
#include <string.h>

#include "base/hash.h"
#include "base/memory.h"
#include "base/text.h"
#include "service/service.h"
#include "tests/sim/src/sim_internal.h"

/* The check takes 10 s of virtual time, so it runs for one in SEEDS_CHECKED seeds. */
#define SEEDS_CHECKED 4
#define CHANGES       4
#define REPLICAS_MAX  8
/* Maximum agent downtime. After 2 s, peers would consider the node dead and stop waiting for it
 * (proto/gossip.md 7.1). */
#define DOWN_MS_MAX 1500
/* Largest cluster to check. In larger ones, a node does not query all members (proto/placement.md
 * 5.2). */
#define NODES_MAX_CHECKED 64

/* The pods to which one node forwards new connections. */
struct table {
    uint8_t (*pod_uids)[16];
    size_t count, capacity;
};

struct sim_drain {
    char service_name[16];
    struct table *tables; /* One table per node. */
};

/* Refreshes the node's table, unless its agent is down or not synced. */
static const struct table *table_of(struct sim *sim, const struct sim_node *node)
{
    struct table *table = &sim->drain->tables[node->index];
    if (node->core == NULL || !core_synced(node->core))
        return table;
    const struct service *service =
        services_find(core_services(node->core), "default", sim->drain->service_name);
    table->count = 0;
    for (size_t i = 0; service != NULL && i < service->endpoints_count; i++) {
        /* Skip terminating pods, which get traffic only while no other pod is ready. */
        if (!service->endpoints[i].ready || service->endpoints[i].terminating)
            continue;
        MEM_GROW(table->pod_uids, table->count, table->capacity);
        memcpy(table->pod_uids[table->count++], service->endpoints[i].pod_uid, 16);
    }
    return table;
}

void check_drained(struct sim *sim, const struct sim_node *node, const uint8_t uid[static 16])
{
    for (uint32_t i = 0; sim->drain != NULL && i < sim->options.nodes; i++) {
        const struct table *table = table_of(sim, &sim->nodes[i]);
        for (size_t j = 0; j < table->count; j++)
            if (memcmp(table->pod_uids[j], uid, 16) == 0)
                sim_break(sim, "invariant 25: m%u stops pod %02x%02x, to which m%u still forwards",
                          node->index, uid[0], uid[1], i);
    }
}

/* Restarts an agent during a rollout. */
static void change_and_restart(struct sim *sim, struct prng *prng, uint32_t number)
{
    struct sim_node *node = &sim->nodes[prng_below(prng, sim->options.nodes)];
    uint32_t replicas = (uint32_t)prng_between(prng, 1, REPLICAS_MAX);
    uint64_t down_ms = prng_between(prng, 1, DOWN_MS_MAX);
    char *body = users_body(sim, number, replicas, NULL);
    users_put(sim, number, body, replicas);
    mem_free(body);
    (void)sim_run_until(sim, sim->now_ms + prng_between(prng, 1, 400));
    (void)table_of(sim, node);
    fault_crash(sim, node, down_ms);
    (void)sim_run_until(sim, sim->now_ms + down_ms + prng_between(prng, 200, 1500));
}

void check_drains(struct sim *sim)
{
    struct prng prng;
    prng_seed(&prng, hash64_pair(sim->options.seed, 25));
    uint32_t number = (uint32_t)prng_below(&prng, sim->workloads_count);
    uint32_t loss_ppm = sim->loss_ppm;
    if (prng_below(&prng, SEEDS_CHECKED) != 0 || sim->options.nodes > NODES_MAX_CHECKED)
        return;
    struct sim_node *node = users_pick(sim);
    if (node == NULL)
        return;
    users_write_service(sim, node, number);
    if (!sim_await_quiet(sim, "before agents restart in a rollout"))
        return;
    struct sim_drain drain = {.tables = MEM_NEW_ARRAY(struct table, sim->options.nodes)};
    TEXT_FORMAT(drain.service_name, "s%u", number);
    sim->drain = &drain;
    sim->loss_ppm = 0;
    for (int i = 0; i < CHANGES && !sim->result->broken; i++)
        change_and_restart(sim, &prng, number);
    (void)sim_await_quiet(sim, "after agents restarted in rollouts");
    sim->loss_ppm = loss_ppm;
    sim->drain = NULL;
    for (uint32_t i = 0; i < sim->options.nodes; i++)
        mem_free(drain.tables[i].pod_uids);
    mem_free(drain.tables);
}
