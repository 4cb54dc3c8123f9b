#include "tests/sim/src/scenario/extras.h"

#include "base/array.h"
#include "base/memory.h"
#include "tests/sim/src/scenario/apps.h"

/* Numbers of the workloads that are deleted, and that have a node selector. */
#define DELETED   1
#define SELECTIVE 2
#define REPLICAS  10

static void put(struct sim *sim, uint32_t number)
{
    char *body = users_body(sim, number, REPLICAS, NULL);
    users_put(sim, number, body, REPLICAS);
    mem_free(body);
}

void extras_create(struct sim *sim)
{
    struct sim_node *node = apps_pick_writer(sim);
    if (node == NULL)
        return;
    put(sim, DELETED);
    put(sim, SELECTIVE);
    jobs_create_pair(sim, node);
    statefulset_apply(sim, node);
    volumes_apply_all(sim, node);
    affinity_apply_all(sim, node);
}

void extras_change(struct sim *sim)
{
    struct sim_node *node = apps_pick_writer(sim);
    if (node == NULL)
        return;
    users_delete(sim, node, DELETED, CORE_ACK_MAJORITY);
    put(sim, SELECTIVE);
    jobs_create_pair(sim, node);
    leases_start(sim);
}

typedef bool kind_fn(const struct wire_assignment *assignment);

static bool runs_kind(struct sim_node *node, kind_fn *is_kind)
{
    for (struct sim_pod *pod = sim_pods_first(node); pod != NULL; pod = sim_pods_next(pod)) {
        const struct wire_assignment *assignment =
            node->core != NULL ? core_assignment_of_pod(node->core, pod->uid) : NULL;
        if (assignment != NULL && !pod->finished && is_kind(assignment))
            return true;
    }
    return false;
}

uint32_t extras_mark_nodes(struct sim *sim, bool *marked, uint32_t count_max)
{
    static kind_fn *const kinds[] = {statefulset_has, volumes_has, jobs_has, affinity_has};
    uint32_t count = 0;
    for (size_t k = 0; k < ARRAY_LENGTH(kinds) && count < count_max; k++)
        for (uint32_t i = 0; i < sim->options.nodes; i++)
            if (runs_kind(&sim->nodes[i], kinds[k])) {
                count += !marked[i];
                marked[i] = true;
                break;
            }
    return count;
}
