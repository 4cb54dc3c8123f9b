/* The `--models` mode: eight models and Jobs of lower priority share the GPUs of the first three
 * nodes. Two more GPUs belong to pods that must never yield. models_checks.c has the invariants. */
#include "tests/sim/src/workloads/models.h"

#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/hash.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "base/text.h"
#include "shoal/autoscaling.h"

#define MODELS_REPORT_MS 15000

/* A request waits for the downloads, for one turn of a Job, and for one of every other model. */
static uint64_t wait_ms_max(const struct models *models)
{
    uint64_t sum_ms = 3 * MODELS_FETCH_MS + models_turn_ms(models, WORK_TRAINING);
    for (int model = 0; model < WORK_URGENT; model++)
        sum_ms += models_turn_ms(models, model) + MODELS_DRAIN_MS;
    return sum_ms;
}

static bool has_loaded(const struct sim *sim, const struct sim_pod *pod)
{
    return pod->ready && !pod->stopping && pod->model.started_ms != 0 &&
           sim->now_ms >= pod->model.started_ms + models_load_ms(sim, models_work_of(pod));
}

/* Returns a pod that serves, and has this UID unless that is NULL. */
static struct sim_pod *serving_pod(struct sim *sim, int work, const uint8_t *uid)
{
    for (uint32_t i = 0; i < sim->options.nodes; i++)
        for (struct sim_pod *pod = sim_pods_first(&sim->nodes[i]); pod != NULL;
             pod = sim_pods_next(pod))
            if (models_work_of(pod) == work && has_loaded(sim, pod) &&
                (uid == NULL || memcmp(uid, pod->uid, 16) == 0))
                return pod;
    return NULL;
}

/* ---- The pods */

struct watched_pods {
    struct pod_watch items[16];
    size_t count;
};

static void add_watched(void *context, const struct pod_watch *watch)
{
    struct watched_pods *pods = context;
    if (pods->count < ARRAY_LENGTH(pods->items))
        pods->items[pods->count++] = *watch;
}

static void measure_use(const struct sim *sim, struct sim_pod *pod, struct pod_use *use)
{
    use->listens = has_loaded(sim, pod);
    use->is_busy = pod->model.busy_until_ms + POD_USE_INTERVAL_MS > sim->now_ms;
    if (use->update_hash != 0 && pod->model.fetched_ms == 0)
        pod->model.fetched_ms = sim->now_ms + MODELS_FETCH_MS;
    if (sim->now_ms < pod->model.fetched_ms)
        TEXT_FORMAT(use->missing, "not \xff UTF-8");
}

static void report_uses(struct sim *sim, struct sim_node *node)
{
    struct watched_pods pods = {.count = 0};
    core_each_watched_pod(node->core, add_watched, &pods);
    for (size_t i = 0; i < pods.count && node->core != NULL; i++) {
        const struct pod_watch *watch = &pods.items[i];
        struct sim_pod *pod = sim_pods_find(node, watch->pod_uid);
        struct pod_use use = {.is_draining = watch->is_draining,
                              .needs_files = watch->needs_files,
                              .update_hash = watch->update_hash};
        memcpy(use.pod_uid, watch->pod_uid, sizeof(use.pod_uid));
        if (watch->needs_files)
            models_fetch(sim, node, &use);
        else if (pod != NULL)
            measure_use(sim, pod, &use);
        else
            continue;
        node_step(sim, node, &(struct event){.kind = EVENT_POD_USE, .pod_use = &use});
    }
}

/* ---- The proxies */

/* Every route also gets requests without credentials. */
static void report_route(struct sim *sim, struct sim_node *node, int model, bool is_active,
                         bool is_early)
{
    struct wire_request_rate rate = {.requests_milli = 9000,
                                     .rejected_milli = 9000,
                                     .concurrent_milli = is_active,
                                     .is_early = is_early};
    const struct store_object *service = NULL;
    char key[32];
    TEXT_FORMAT(key, "services/default/w%d", model);
    if (node->core == NULL || (service = core_get(node->core, key)) == NULL)
        return;
    if (is_early)
        rate.requests_milli = rate.rejected_milli = 0;
    memcpy(rate.object_uid, service->uid, sizeof(rate.object_uid));
    node_step(sim, node,
              &(struct event){.kind = EVENT_USAGE,
                              .usage = &(struct wire_usage){.rates = &rate, .rates_count = 1}});
}

static void forward_requests(struct models *models, struct sim_node *node, int model)
{
    struct sim *sim = models->sim;
    struct model_route *route = &models->routes[node->index][model];
    const char name[] = {'w', (char)('0' + model), '\0'};
    const struct service *service = services_find(core_services(node->core), "default", name);
    const struct service_endpoint *endpoint =
        service != NULL ? service_lasting_endpoint(service, 0) : NULL;
    struct sim_pod *pod = endpoint != NULL ? serving_pod(sim, model, endpoint->pod_uid) : NULL;
    if (pod != NULL ? route->open_until_ms + MODELS_REPORT_MS < sim->now_ms
                    : sim->now_ms >= route->repeat_ms) {
        route->repeat_ms = sim->now_ms + 1000;
        report_route(sim, node, model, true, true);
    }
    if (pod != NULL) {
        const uint64_t end_ms = sim->now_ms + 1 + prng_below(&models->prng, 4000);
        sim_trace(sim, "w%d gets a request after %u ms", model,
                  (unsigned)(sim->now_ms - route->waits_ms));
        pod->model.busy_until_ms = max_u64(pod->model.busy_until_ms, end_ms);
        *route = (struct model_route){.open_until_ms = max_u64(route->open_until_ms, end_ms)};
    } else if (models->is_calm && sim->now_ms > route->waits_ms + wait_ms_max(models)) {
        sim_break(sim, "invariant 277: a request for w%d starves at m%u", model, node->index);
    }
}

static void run_routes(struct models *models, struct sim_node *node)
{
    struct sim *sim = models->sim;
    const bool reports =
        (models->ticks_count + 7 * node->index) % (MODELS_REPORT_MS / POD_USE_INTERVAL_MS) == 0;
    for (int model = 0; model < MODELS_COUNT && node->core != NULL; model++) {
        struct model_route *route = &models->routes[node->index][model];
        if (route->waits_ms == 0 &&
            prng_below(&models->prng, 100 * sim->options.nodes) < models->percents[model])
            route->waits_ms = sim->now_ms;
        if (route->waits_ms != 0)
            forward_requests(models, node, model);
        if (reports)
            report_route(sim, node, model,
                         route->waits_ms != 0 ||
                             route->open_until_ms + MODELS_REPORT_MS > sim->now_ms,
                         false);
    }
}

/* ---- The run */

static bool serve_for(struct models *models, uint64_t duration_ms)
{
    struct sim *sim = models->sim;
    for (const uint64_t end_ms = sim->now_ms + duration_ms;
         sim->now_ms < end_ms && !sim->result->broken; models->ticks_count++) {
        for (int part = 0; part < 10 && sim_run_until(sim, sim->now_ms + POD_USE_INTERVAL_MS / 10);
             part++)
            for (uint32_t i = 0; i < sim->options.nodes; i++)
                models_check_pods(models, &sim->nodes[i]);
        models_check_waits(models);
        for (struct sim_node *node = sim->nodes; node < sim->nodes + sim->options.nodes; node++) {
            if (node->core == NULL || node->stalled)
                continue;
            report_uses(sim, node);
            run_routes(models, node);
        }
    }
    return !sim->result->broken;
}

/* Sends no more requests, and waits until all have a pod. */
static void finish_requests(struct models *models)
{
    struct sim *sim = models->sim;
    const uint64_t end_ms = sim->now_ms + wait_ms_max(models) + SIM_BACK_OFF_MS_MAX;
    memset(models->percents, 0, sizeof(models->percents));
    for (uint32_t i = 0; i < sim->options.nodes; i++)
        for (int model = 0; model < MODELS_COUNT; model++)
            while (models->routes[i][model].waits_ms != 0 && serve_for(models, 1))
                if (sim->now_ms > end_ms)
                    sim_break(sim, "invariant 277: w%d gets no pod after the faults", model);
}

/* Every 20 s, each model becomes busy with this chance, and otherwise gets few requests or none. */
static void send_bursts(struct models *models, uint32_t busy_percent, uint64_t duration_ms)
{
    for (uint64_t sent_ms = 0; sent_ms < duration_ms; sent_ms += 20000) {
        for (int model = 0; model < WORK_URGENT; model++)
            models->percents[model] = prng_below(&models->prng, 100) < busy_percent
                                          ? 100
                                          : prng_below(&models->prng, 3) == 0;
        (void)serve_for(models, 20000);
    }
}

static const char *placement_of(int work)
{
    if (work == WORK_PINNED || work == WORK_ONCE)
        return "priorityClassName: system-cluster-critical, nodeName: m0, ";
    if (work == WORK_URGENT)
        return "priorityClassName: system-cluster-critical, ";
    return work < MODELS_COUNT ? "" : "priorityClassName: shoal-preemptible, ";
}

/* The models have three shapes, which compete for the same GPUs. */
static void write_work(struct sim *sim, int work, int version)
{
    buf_auto_t key = BUF_INIT, text = BUF_INIT;
    buf_printf(&key, "%s/default/w%d", work >= WORK_ONCE ? "jobs.batch" : "deployments.apps", work);
    buf_printf(&text, "{metadata: {name: w%d}, ", work);
    if (work >= WORK_ONCE)
        buf_printf(&text,
                   "apiVersion: batch/v1, kind: Job, spec: {backoffLimit: %d, template: {spec: "
                   "{restartPolicy: Never, ",
                   work == WORK_TRAINING || work == WORK_MISTYPED);
    else
        buf_printf(&text,
                   "apiVersion: apps/v1, kind: Deployment, spec: {strategy: {type: %s}, selector: "
                   "{matchLabels: {app: w%d}}, template: {metadata: {labels: {app: w%d}}, spec: {",
                   work % 2 == 1 ? "Recreate" : "RollingUpdate", work, work);
    buf_printf(
        &text,
        "%scontainers: [{name: '%c', image: 'i%d:%d', resources: {limits: {cpu: %dm, " MODELS_GPU
        ": %u}}}]}}}}",
        placement_of(work), 'a' + work, work < MODELS_COUNT ? work % 3 : work, version,
        10 + work % 3, models_gpus_of_work(sim, work));
    request_write(sim, &sim->nodes[0], CORE_APPLY, buf_text(&key), buf_text(&text));
}

static void write_autoscaler(struct sim *sim, int model)
{
    char key[64], text[512];
    TEXT_FORMAT(key, "services/default/w%d", model);
    TEXT_FORMAT(text,
                "{apiVersion: v1, kind: Service, metadata: {name: w%d}, spec: {clusterIP: "
                "10.96.1.%d, selector: {app: w%d}, ports: [{port: 80}]}}",
                model, model + 1, model);
    request_write(sim, &sim->nodes[0], CORE_APPLY, key, text);
    TEXT_FORMAT(key, "horizontalpodautoscalers.autoscaling/default/w%d", model);
    TEXT_FORMAT(
        text,
        "{apiVersion: autoscaling/v2, kind: HorizontalPodAutoscaler, metadata: {name: w%d}, spec: "
        "{scaleTargetRef: {kind: Deployment, name: w%d}, minReplicas: 0, maxReplicas: 2, metrics: "
        "[{type: Object, object: {describedObject: {kind: Service, name: w%d}, metric: {name: "
        "requests-per-second}, target: {type: AverageValue, averageValue: 1}}}]}}",
        model, model, model);
    request_write(sim, &sim->nodes[0], CORE_APPLY, key, text);
}

static void create_models(struct models *models)
{
    struct sim *sim = models->sim;
    for (uint32_t i = 0; i < sim->options.nodes; i++)
        node_boot(sim, &sim->nodes[i]);
    (void)serve_for(models, 10000);
    write_work(sim, WORK_PINNED, 1);
    write_work(sim, WORK_ONCE, 1);
    (void)serve_for(models, 10000);
    for (int model = 0; model < WORK_URGENT; model++) {
        write_work(sim, model, 1);
        write_autoscaler(sim, model);
    }
    write_work(sim, WORK_MISTYPED, 1);
    write_work(sim, WORK_TRAINING, 1);
}

static void expect_training(struct models *models)
{
    finish_requests(models);
    if (serve_for(models, 50000 + 4 * models_load_ms(models->sim, 3)) &&
        serving_pod(models->sim, WORK_TRAINING, NULL) == NULL)
        sim_break(models->sim, "invariant 277: the Job waits while the models are idle");
}

static void update_model(struct models *models)
{
    struct sim *sim = models->sim;
    models->percents[1] = 100;
    const uint64_t start_ms = MODELS_FETCH_MS + models_load_ms(sim, 1);
    const struct sim_pod *pod = serve_for(models, models_turn_ms(models, WORK_TRAINING) + start_ms)
                                    ? serving_pod(sim, 1, NULL)
                                    : NULL;
    const uint64_t old_hash = pod != NULL ? pod->template_hash : 0;
    (void)serve_for(models, 5000);
    models->is_updating = true;
    write_work(sim, 1, 2);
    if (serve_for(models, 20000 + start_ms) &&
        (old_hash == 0 || (pod = serving_pod(sim, 1, NULL)) == NULL ||
         pod->template_hash == old_hash))
        sim_break(sim, "invariant 277: w1 is not started and updated");
}

/* A model of higher priority arrives while all others are busy, and then falls idle. */
static void send_urgent(struct models *models)
{
    models->is_updating = models->is_calm = false;
    send_bursts(models, 100, 40000);
    write_work(models->sim, WORK_URGENT, 1);
    write_autoscaler(models->sim, WORK_URGENT);
    models->percents[WORK_URGENT] = 100;
    send_bursts(models, 100, 2 * models_turn_ms(models, 3));
    models->percents[WORK_URGENT] = 0;
    send_bursts(models, 100, 40000);
}

/* A Job without retries gets a GPU that no model holds, and loses it to the next requests. */
static void add_fragile_job(struct models *models)
{
    write_work(models->sim, WORK_FRAGILE, 1);
    (void)serve_for(models, 30000);
}

void models_run(struct sim *sim)
{
    struct models models = {.sim = sim,
                            .routes = mem_alloc(sim->options.nodes, sizeof(*models.routes))};
    prng_seed(&models.prng, hash64_pair(sim->options.seed, 277));
    sim->models = &models;
    create_models(&models);
    expect_training(&models);
    models.is_exact = sim->options.faults == 0 && sim->options.loss_ppm == 0;
    if (models.is_exact &&
        (serving_pod(sim, WORK_PINNED, NULL) == NULL || serving_pod(sim, WORK_ONCE, NULL) == NULL))
        sim_break(sim, "invariant 279: a new model has displaced a pod that must stay");
    add_fragile_job(&models);
    if (sim->options.faults != 0)
        sim_schedule(sim, &(struct sim_event){.kind = SIM_FAULT, .at_ms = sim->now_ms});
    send_bursts(&models, 15, sim->options.duration_ms);
    faults_end(sim);
    finish_requests(&models);
    models.is_calm = true;
    send_bursts(&models, 100, wait_ms_max(&models) + 20000);
    expect_training(&models);
    if (models.is_exact) {
        update_model(&models);
        send_urgent(&models);
    }
    sim->models = NULL;
    mem_free(models.routes);
}
