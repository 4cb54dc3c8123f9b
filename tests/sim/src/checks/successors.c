/* The check covers the plain case: the failed node ran one replica of a workload without placement
 * constraints, the predicted nodes did not fill up with its other pods, and they did not all learn
 * of the failure late. */
#include "tests/sim/src/checks/successors.h"

#include <string.h>

#include "base/memory.h"
#include "shoal/successors.h"
#include "tests/sim/src/checks/eligibility.h"

/* All predictions together take O(slots * nodes^2). */
#define NODES_MAX 100
/* The core predicts nothing for pods that are younger than 10 s. It measures that in the cluster's
 * time as of its last step, which can lag behind the node's clock. */
#define POD_AGE_MS_MIN 13000
/* Later successors predict nothing. */
#define SUCCESSORS_MAX 3

struct lost_pod {
    struct wire_slot slot;
    json_t *template; /* Owned. */
    wall_ms_t created_wall_ms;
    uint32_t replicas_count; /* Replicas of the workload on the failed node. */
    /* The nodes that predicted a takeover of the workload, or that had no reason to. */
    bool is_prepared[NODES_MAX];
};

struct sim_forecast {
    struct core *observer;
    uint64_t victim;
    struct lost_pod *pods;
    size_t count, capacity;
    uint32_t node_index; /* The node that is being asked. */
};

static struct lost_pod *find(const struct sim_forecast *forecast, const struct wire_slot *slot)
{
    for (size_t i = 0; i < forecast->count; i++)
        if (memcmp(forecast->pods[i].slot.workload_uid, slot->workload_uid, 16) == 0)
            return &forecast->pods[i];
    return NULL;
}

static void note_prepared(const struct sim_forecast *forecast, const struct wire_slot *slot)
{
    struct lost_pod *lost = find(forecast, slot);
    if (lost != NULL)
        lost->is_prepared[forecast->node_index] = true;
}

static void note_takeover(void *context, const struct wire_assignment *pod, struct bytes body,
                          uint32_t rank)
{
    note_prepared(context, &pod->slot);
}

struct sim_forecast *check_successors_begin(struct sim *sim, uint64_t victim)
{
    struct sim_forecast *forecast = MEM_NEW(struct sim_forecast);
    forecast->victim = victim;
    forecast->observer = sim_any_core(sim, UINT32_MAX);
    if (sim->options.nodes <= NODES_MAX && !sim->result->broken)
        STORE_ASSIGNMENTS_FOREACH (each, core_store(forecast->observer)) {
            if (each->node != forecast->victim || jobs_has(each) || daemons_has(each) ||
                affinity_has(each) || volumes_has(each) || statefulset_has(each))
                continue;
            if (find(forecast, &each->slot) == NULL) {
                MEM_GROW(forecast->pods, forecast->count, forecast->capacity);
                forecast->pods[forecast->count++] = (struct lost_pod){
                    .slot = each->slot,
                    .template = sim_template_parse(core_assignment_body(forecast->observer, each)),
                    .created_wall_ms = each->created_wall_ms};
            }
            find(forecast, &each->slot)->replicas_count++;
        }
    if (forecast->count > 0)
        (void)sim_run_until(sim, sim->now_ms + POD_AGE_MS_MIN);
    for (uint32_t i = 0; i < sim->options.nodes && forecast->count > 0; i++) {
        struct sim_node *node = &sim->nodes[i];
        struct core_slot_cursor cursor = {.ordinal = 0};
        forecast->node_index = i;
        if (node->core == NULL)
            continue;
        while (!core_each_takeover(node->core, &cursor, note_takeover, forecast))
            continue;
        for (struct sim_pod *pod = sim_pods_first(node); pod != NULL; pod = sim_pods_next(pod))
            note_prepared(forecast, &pod->slot);
        for (size_t j = 0; j < forecast->count; j++)
            if (node_now(sim, node).wall_ms < forecast->pods[j].created_wall_ms + POD_AGE_MS_MIN)
                forecast->pods[j].is_prepared[i] = true;
    }
    return forecast;
}

static bool runs_slot(struct sim_node *node, const struct wire_slot *slot)
{
    for (struct sim_pod *pod = sim_pods_first(node); pod != NULL; pod = sim_pods_next(pod))
        if (!pod->stopping && pod->slot.ordinal == slot->ordinal &&
            memcmp(pod->slot.workload_uid, slot->workload_uid, 16) == 0)
            return true;
    return false;
}

static void check_pod(struct sim *sim, const struct lost_pod *lost)
{
    uint32_t surprised = UINT32_MAX, earlier_count = 0;
    for (uint32_t i = 0; i < sim->options.nodes; i++) {
        struct sim_node *node = &sim->nodes[i];
        if (node->core == NULL)
            continue;
        if (lost->is_prepared[i] && !sim_node_has_capacity(node, lost->template))
            return;
        if (!lost->is_prepared[i] && runs_slot(node, &lost->slot))
            surprised = i;
        else
            earlier_count += lost->is_prepared[i] || !sim_node_has_capacity(node, lost->template);
    }
    if (surprised == UINT32_MAX)
        return;
    uint32_t rank = 0;
    STORE_ASSIGNMENTS_FOREACH (pod, core_store(sim->nodes[surprised].core), .slot = &lost->slot)
        rank = pod->rank;
    /* A node's word that it is a late successor counts only if there were earlier ones. */
    if (rank < SUCCESSORS_MAX || earlier_count < SUCCESSORS_MAX)
        sim_break(sim, "invariant 88: m%u took over slot %u at rank %u without having predicted it",
                  surprised, lost->slot.ordinal, rank);
}

void check_successors(struct sim *sim, struct sim_forecast *forecast)
{
    for (size_t i = 0; i < forecast->count && !sim->result->broken; i++)
        if (forecast->pods[i].replicas_count == 1)
            check_pod(sim, &forecast->pods[i]);
    for (size_t i = 0; i < forecast->count; i++)
        json_decref(forecast->pods[i].template);
    mem_free(forecast->pods);
    mem_free(forecast);
}
