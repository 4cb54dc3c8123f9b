/* Invariants 278 to 282, which the `--models` mode checks as pods start and stop. */
#include <stdio.h>
#include <stdlib.h>

#include "base/minmax.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "src/sim/workloads/models.h"
#include "store/loops.h"
#include "store/pods.h"

/* Covers the reports of use and of requests, and an assignment's round. */
#define SLACK_MS 2000

/* In odd seeds, the first model needs two GPUs, which only the first node has to spare. */
uint32_t models_gpus_of_work(const struct sim *sim, int work)
{
    return work == 0 ? 1 + sim->options.seed % 2 : 1;
}

uint32_t models_gpus_of_node(const struct sim *sim, const struct sim_node *node)
{
    return node->index == 0 ? 2 + models_gpus_of_work(sim, 0) : node->index < MODELS_NODES;
}

int models_work_of(const struct sim_pod *pod)
{
    return field_text(json_array_get(field_at(pod->template, "spec.containers"), 0), "name")[0] -
           'a';
}

int models_work_of_assignment(const struct wire_assignment *pod)
{
    return (int)strtol((const char *)pod->pod_name.data + 1, NULL, 10); /* As in "w12-x7k2p". */
}

/* In every fourth seed, the slowest models load for a minute. */
uint64_t models_load_ms(const struct sim *sim, int work)
{
    return work < MODELS_COUNT ? (uint64_t)work % 4 * (sim->options.seed % 4 == 2 ? 20000 : 1500)
                               : 0;
}

uint64_t models_turn_ms(const struct models *models, int work)
{
    const uint64_t load_ms = models_load_ms(models->sim, work) + 1000;
    if (work < MODELS_COUNT)
        return load_ms + max_u64(10000, 2 * load_ms);
    const uint32_t count = work == WORK_TRAINING ? models->training_starts_count : 0;
    return min_u64(UINT64_C(20000) << min_u64(count - (count > 0), 4), 300000);
}

static void check_model_stop(const struct models *models, const struct sim_pod *pod)
{
    struct sim *sim = models->sim;
    const int work = models_work_of(pod);
    if (work == WORK_PINNED || work == WORK_ONCE)
        sim_break(sim, "invariant 279: w%d is displaced", work);
    else if (work >= WORK_TRAINING && sim->now_ms < pod->model.started_ms + 19000)
        sim_break(sim, "invariant 278: the Job is displaced during its turn");
    else if (pod->model.must_serve && pod->model.busy_until_ms == 0)
        sim_break(sim, "invariant 278: w%d stops without having served a request", work);
    else if (pod->model.busy_until_ms > sim->now_ms)
        sim_break(sim, "invariant 279: w%d stops with an open request", work);
    else if (models->is_updating &&
             (pod->model.fetched_ms == 0 || pod->model.fetched_ms > sim->now_ms))
        sim_break(sim, "invariant 279: w%d stops before its update is fetched", work);
    else if (!models->is_updating &&
             sim->now_ms < pod->model.started_ms + 2 * models_load_ms(sim, work))
        sim_break(sim, "invariant 282: w%d was loading for more than half of its time", work);
}

static bool lacks_files(const struct models *models, const struct sim_node *node, int work)
{
    const uint64_t fetched_ms = models->fetched_ms[node->index][work];
    return fetched_ms == 0 || models->sim->now_ms < fetched_ms;
}

void models_check_pods(struct models *models, struct sim_node *node)
{
    struct sim *sim = models->sim;
    uint32_t used_count = 0;
    for (struct sim_pod *pod = sim_pods_first(node); pod != NULL; pod = sim_pods_next(pod)) {
        const int work = models_work_of(pod);
        used_count += pod->finished ? 0 : models_gpus_of_work(sim, work);
        if (pod->model.started_ms == 0) {
            pod->model.started_ms = sim->now_ms;
            pod->model.must_serve = models->is_exact && work < WORK_URGENT;
            models->training_starts_count += work == WORK_TRAINING;
            if (lacks_files(models, node, work))
                sim_break(sim, "invariant 280: w%d gets a GPU of m%u without its files", work,
                          node->index);
        }
        if (pod->stopping && !pod->model.has_stopped && models->is_exact)
            check_model_stop(models, pod);
        pod->model.has_stopped = pod->stopping;
    }
    if (used_count > models_gpus_of_node(sim, node))
        sim_break(sim, "invariant 279: a GPU of m%u is held twice", node->index);
}

/* A pod keeps its reservation only for as long as its node needs to look for the files. */
static void check_nominated(const struct models *models, const struct sim_node *node)
{
    const wall_ms_t now_wall_ms = node_now(models->sim, node).wall_ms;
    STORE_NODE_PODS_FOREACH (pod, core_store(node->core), node->node_id) {
        const int work = models_work_of_assignment(pod);
        if (pod->requests.devices_count > 0 && lacks_files(models, node, work) &&
            now_wall_ms > pod->created_wall_ms + SLACK_MS)
            sim_break(models->sim, "invariant 280: w%d reserves a GPU of m%u without its files",
                      work, node->index);
    }
}

static bool is_unplaced(const struct models *models, int model)
{
    const struct sim *sim = models->sim;
    char key[64];
    TEXT_FORMAT(key, "deployments.apps/default/w%d", model);
    const struct store_object *object = core_get(sim->nodes[0].core, key);
    bool waits = false;
    for (uint32_t i = 0; i < sim->options.nodes; i++)
        waits |= object != NULL && models->routes[i][model].waits_ms != 0;
    if (waits)
        STORE_BRIEFS_FOREACH (pod, core_store(sim->nodes[0].core), .workload_uid = object->uid)
            waits = false;
    return waits;
}

/* On a node with one GPU, no earlier request can need a pod of lower priority to stay. */
static void check_lower_pods(const struct models *models, int model, struct sim_node *node)
{
    struct sim *sim = models->sim;
    for (struct sim_pod *pod = sim_pods_first(node); pod != NULL; pod = sim_pods_next(pod)) {
        const int work = models_work_of(pod);
        const bool is_lower = work >= WORK_TRAINING || (model == WORK_URGENT && work < WORK_URGENT);
        const uint64_t due_ms = max_u64(models->unplaced_ms[model],
                                        pod->model.started_ms + models_turn_ms(models, work));
        if (is_lower && !pod->finished && sim->now_ms > due_ms + SLACK_MS + MODELS_DRAIN_MS)
            sim_break(sim, "invariant 281: w%d waits longer than a turn and a drain for w%d", model,
                      work);
    }
}

void models_check_waits(struct models *models)
{
    struct sim *sim = models->sim;
    if (!models->is_exact)
        return;
    for (uint32_t i = 0; i < MODELS_NODES && i < sim->options.nodes; i++)
        check_nominated(models, &sim->nodes[i]);
    for (int model = 0; model < MODELS_COUNT; model++) {
        uint64_t *since_ms = &models->unplaced_ms[model];
        *since_ms = !is_unplaced(models, model) ? 0 : *since_ms != 0 ? *since_ms : sim->now_ms;
        for (uint32_t i = 1; i < MODELS_NODES && i < sim->options.nodes; i++)
            if (*since_ms != 0 && models_gpus_of_work(sim, model) == 1)
                check_lower_pods(models, model, &sim->nodes[i]);
    }
}
