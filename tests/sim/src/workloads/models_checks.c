/* Invariants 278 to 282, which the `--models` mode checks as pods start and stop. */
#include <stdio.h>

#include "base/minmax.h"
#include "base/text.h"
#include "tests/sim/src/workloads/models.h"

/* Covers the reports of use and of requests, and an assignment's round. */
#define SLACK_MS 2000

/* Returns from when a model's pod is idle, unless it gets another request. */
static uint64_t idle_from_ms(const struct sim *sim, const struct sim_pod *pod)
{
    const uint64_t load_ms = models_load_ms(sim, models_work_of(pod));
    const uint64_t pause_ms = max_u64(2000, load_ms / 10);
    return pod->model.busy_until_ms != 0
               ? pod->model.busy_until_ms + pause_ms
               : pod->model.started_ms + load_ms + max_u64(pause_ms, 10000);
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
    else if (!models->is_updating && sim->now_ms > pod->model.idle_ms + MODELS_DRAIN_MS &&
             sim->now_ms < pod->model.started_ms + 2 * models_load_ms(sim, work))
        sim_break(sim,
                  "invariant 282: w%d is in use, but was loading for more than half of its time",
                  work);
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
        if (sim->now_ms >= idle_from_ms(sim, pod))
            pod->model.idle_ms = sim->now_ms;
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
    STORE_NODE_ASSIGNMENTS_FOREACH (pod, core_store(node->core), node->node_id) {
        const int work = models_work_of_assignment(pod);
        if (pod->state != WIRE_ASSIGNMENT_STATE_RELEASED && pod->requests.devices_count > 0 &&
            lacks_files(models, node, work) && now_wall_ms > pod->created_wall_ms + SLACK_MS)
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

/* On a node with one GPU, no earlier request can need an idle model or a pod of lower priority
 * to stay. */
static void check_yielding_pods(const struct models *models, int model, struct sim_node *node)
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
        const uint64_t idle_ms = max_u64(models->unplaced_ms[model], idle_from_ms(sim, pod));
        if (work < MODELS_COUNT && !pod->finished &&
            sim->now_ms > idle_ms + SLACK_MS + MODELS_DRAIN_MS)
            sim_break(sim, "invariant 281: w%d waits for w%d, which is idle", model, work);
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
                check_yielding_pods(models, model, &sim->nodes[i]);
    }
}
