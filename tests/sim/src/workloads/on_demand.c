/* The `--on-demand` mode. Invariant 120: a Deployment that scales to zero has a pod for every
 * request, and none while it is idle. Each node has a stand-in for its ingress proxy, which holds
 * requests until it knows a Ready pod and reports them as the agent does. */
#include <string.h>

#include "base/hash.h"
#include "base/memory.h"
#include "service/service.h"
#include "tests/sim/src/sim_internal.h"

#define SERVICE_KEY "services/default/model"
#define TICK_MS     10
#define REPORT_MS   15000
#define REPEAT_MS   1000 /* Between early reports while requests wait. */
#define ROUNDS      3
/* A simulated pod takes up to 300 ms to become Ready, and waking it may add as much. Packet loss
 * and some faults last for the whole run, so such runs get more time. */
#define WAKE_MS_MAX        600
#define FAULTY_WAKE_MS_MAX 20000
/* The last report of a request, the stabilization window and the next decision take 75 s. */
#define IDLE_MS_MAX   120000
#define SETTLE_MS_MAX (120000 + SIM_BACK_OFF_MS_MAX)

/* A proxy has at most one request. */
struct proxy {
    uint64_t arrived_ms; /* 0 without a request. */
    uint64_t ends_ms;    /* 0 while the request waits for a pod. */
    uint64_t report_ms, repeat_ms;
    bool was_active; /* Since the last periodic report. */
};

struct on_demand {
    struct sim *sim;
    struct prng prng;
    struct proxy *proxies;
    bool is_calm; /* The cluster has converged, and no more faults are injected. */
};

static bool is_flawless(const struct sim *sim)
{
    return sim->options.faults == 0 && sim->options.loss_ppm == 0;
}

/* Returns the first node with a pod that is or is not stopping, or NULL. */
static const struct sim_node *node_with_pod(struct sim *sim, bool is_stopping)
{
    for (uint32_t i = 0; i < sim->options.nodes; i++)
        for (struct sim_pod *pod = sim_pods_first(&sim->nodes[i]); pod != NULL;
             pod = sim_pods_next(pod))
            if (pod->stopping == is_stopping)
                return &sim->nodes[i];
    return NULL;
}

/* ---- The proxies */

static void report(struct sim *sim, struct sim_node *node, bool is_active, bool is_early)
{
    struct wire_request_rate rate = {.concurrent_milli = is_active ? 1000 : 0,
                                     .is_early = is_early};
    const struct wire_usage usage = {.rates = &rate, .rates_count = 1};
    const struct store_object *service = core_get(node->core, SERVICE_KEY);
    if (service == NULL)
        return;
    memcpy(rate.object_uid, service->uid, sizeof(rate.object_uid));
    node_step(sim, node, &(struct event){.kind = EVENT_USAGE, .usage = &usage});
}

static bool knows_ready_pod(struct sim_node *node)
{
    const struct service *service = services_find(core_services(node->core), "default", "model");
    for (size_t i = 0; service != NULL && i < service->endpoints_count; i++)
        if (service->endpoints[i].ready && !service->endpoints[i].terminating)
            return true;
    return false;
}

static void follow_request(struct on_demand *state, struct sim_node *node, struct proxy *proxy)
{
    struct sim *sim = state->sim;
    if (proxy->ends_ms == 0 && node_with_pod(sim, true) != NULL)
        proxy->arrived_ms = sim->now_ms; /* The last pod keeps its slot until it has exited. */
    const uint64_t wait_ms = sim->now_ms - proxy->arrived_ms;
    if (sim->now_ms >= proxy->repeat_ms) {
        report(sim, node, true, true);
        proxy->repeat_ms = sim->now_ms + REPEAT_MS;
    }
    if (!knows_ready_pod(node)) {
        if (state->is_calm && wait_ms > (is_flawless(sim) ? WAKE_MS_MAX : FAULTY_WAKE_MS_MAX))
            sim_break(sim, "invariant 120: a request at m%u %s", node->index,
                      proxy->ends_ms == 0 ? "waits too long for a pod" : "has lost its pod");
    } else if (proxy->ends_ms == 0) {
        sim_trace(sim, "m%u forwards a request after %u ms", node->index, (unsigned)wait_ms);
        /* A quarter of the requests outlast the stabilization window. */
        proxy->ends_ms = sim->now_ms + 1 +
                         prng_below(&state->prng, prng_below(&state->prng, 4) == 0 ? 90000 : 100);
        proxy->repeat_ms = UINT64_MAX;
    }
}

static void run_proxy(struct on_demand *state, struct sim_node *node, struct proxy *proxy)
{
    struct sim *sim = state->sim;
    if (!node->powered || (proxy->ends_ms != 0 && sim->now_ms >= proxy->ends_ms))
        proxy->arrived_ms = proxy->ends_ms = 0;
    proxy->was_active = proxy->was_active || proxy->arrived_ms != 0;
    if (node->core == NULL || node->stalled)
        return;
    if (proxy->arrived_ms != 0)
        follow_request(state, node, proxy);
    if (sim->now_ms >= proxy->report_ms) {
        report(sim, node, proxy->was_active, false);
        proxy->was_active = false;
        proxy->report_ms = sim->now_ms + REPORT_MS;
    }
}

/* Sends requests to one node, or to several at once. */
static void send_requests(struct on_demand *state)
{
    do {
        const uint32_t index = (uint32_t)prng_below(&state->prng, state->sim->options.nodes);
        struct proxy *proxy = &state->proxies[index];
        if (proxy->arrived_ms != 0)
            continue;
        sim_trace(state->sim, "a request arrives at m%u", index);
        proxy->arrived_ms = proxy->repeat_ms = state->sim->now_ms;
    } while (prng_below(&state->prng, 2) == 0);
}

/* ---- The run */

static bool run_for(struct on_demand *state, uint64_t duration_ms)
{
    struct sim *sim = state->sim;
    const uint64_t end_ms = sim->now_ms + duration_ms;
    while (sim->now_ms < end_ms && sim_run_until(sim, sim->now_ms + TICK_MS))
        for (uint32_t i = 0; i < sim->options.nodes; i++)
            run_proxy(state, &sim->nodes[i], &state->proxies[i]);
    return !sim->result->broken;
}

static bool await(struct on_demand *state, bool (*holds)(struct on_demand *state),
                  uint64_t wait_ms_max, const char *failure)
{
    const uint64_t give_up_ms = state->sim->now_ms + wait_ms_max;
    while (run_for(state, TICK_MS) && !holds(state))
        if (state->sim->now_ms > give_up_ms)
            sim_break(state->sim, "invariant 120: %s", failure);
    return !state->sim->result->broken;
}

static bool has_no_requests(struct on_demand *state)
{
    for (uint32_t i = 0; i < state->sim->options.nodes; i++)
        if (state->proxies[i].arrived_ms != 0)
            return false;
    return true;
}

static bool has_no_pod(struct on_demand *state)
{
    return node_with_pod(state->sim, false) == NULL;
}

/* Requests arrive while the last pod is still stopping, or later. */
static void check_round(struct on_demand *state)
{
    struct sim *sim = state->sim;
    const struct sim_node *warm = node_with_pod(sim, false);
    if (!await(state, has_no_pod, IDLE_MS_MAX, "an idle Deployment keeps its pod") ||
        !run_for(state, prng_below(&state->prng, prng_below(&state->prng, 2) == 0 ? 300 : 20000)))
        return;
    send_requests(state);
    if (await(state, has_no_requests, SETTLE_MS_MAX, "a request does not end") &&
        is_flawless(sim) && warm != NULL && node_with_pod(sim, false) != warm)
        sim_break(sim, "invariant 120: the pod does not start on m%u, which has its image",
                  warm->index);
}

static void create_objects(struct sim *sim)
{
    request_write(sim, &sim->nodes[0], CORE_APPLY, "deployments.apps/default/model",
                  "{apiVersion: apps/v1, kind: Deployment, metadata: {name: model}, spec: {"
                  "selector: {matchLabels: {app: model}}, template: {metadata: {labels: {app: "
                  "model}}, spec: {containers: [{name: main, image: model}]}}}}");
    request_write(sim, &sim->nodes[0], CORE_APPLY, SERVICE_KEY,
                  "{apiVersion: v1, kind: Service, metadata: {name: model}, spec: {clusterIP: "
                  "10.96.1.1, selector: {app: model}, ports: [{port: 80}]}}");
    request_write(sim, &sim->nodes[0], CORE_APPLY,
                  "horizontalpodautoscalers.autoscaling/default/model",
                  "{apiVersion: autoscaling/v2, kind: HorizontalPodAutoscaler, metadata: {name: "
                  "model}, spec: {scaleTargetRef: {kind: Deployment, name: model}, minReplicas: 0, "
                  "maxReplicas: 1, behavior: {scaleDown: {stabilizationWindowSeconds: 0}}, "
                  "metrics: [{type: Object, object: {describedObject: {kind: Service, name: "
                  "model}, metric: {name: concurrent-requests}, target: {type: AverageValue, "
                  "averageValue: 1}}}]}}");
}

static bool run_faults(struct on_demand *state)
{
    struct sim *sim = state->sim;
    const uint64_t end_ms = sim->now_ms + sim->options.duration_ms;
    if (sim->options.faults != 0)
        sim_schedule(sim, &(struct sim_event){.kind = SIM_FAULT, .at_ms = sim->now_ms});
    while (sim->now_ms < end_ms && sim->options.faults != 0 &&
           run_for(state, prng_below(&state->prng, IDLE_MS_MAX)))
        send_requests(state);
    faults_end(sim);
    /* This request outlasts any backoff of a workload whose nodes kept dying. */
    if (run_for(state, 2000))
        send_requests(state);
    return await(state, has_no_requests, SETTLE_MS_MAX, "a request gets no pod after the faults");
}

void on_demand_run(struct sim *sim)
{
    struct on_demand state = {.sim = sim,
                              .proxies = MEM_NEW_ARRAY(struct proxy, sim->options.nodes)};
    prng_seed(&state.prng, hash64_pair(sim->options.seed, 120));
    for (uint32_t i = 0; i < sim->options.nodes; i++)
        node_boot(sim, &sim->nodes[i]);
    if (sim_run_until(sim, sim->now_ms + 10000))
        create_objects(sim);
    for (uint32_t i = 0; i < sim->options.nodes; i++)
        state.proxies[i].report_ms = sim->now_ms + prng_below(&state.prng, REPORT_MS);
    state.is_calm = sim_await_quiet(sim, "after the Deployment was created") &&
                    run_faults(&state) && sim_await_quiet(sim, "after the last fault");
    for (int i = 0; i < ROUNDS && !sim->result->broken; i++)
        check_round(&state);
    mem_free(state.proxies);
}
