/* The `--cards` mode: the pods of two namespaces come and go, and preempt each other, on two nodes
 * with two GPUs each. Some share a GPU by memory, and some take a whole one. Invariant 321. */
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/hash.h"
#include "base/minmax.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/pod/gpu_sharing.h"
#include "tests/sim/src/sim_internal.h"

#define CARDS_PER_NODE 2
#define CARD_GIB       24
#define CARDS_APPS     8
#define CARDS_STEP_MS  100

/* Each pod's container is named after its app: the namespace, a dash, and its GiB or 0. */
struct card_app {
    const char *namespace_name;
    uint32_t gib, replicas;
    bool is_urgent;
};

static struct card_app app_of_pod(const struct sim_pod *pod)
{
    const char *name =
        field_text(json_array_get(field_at(pod->template, "spec.containers"), 0), "name");
    return (struct card_app){.namespace_name = name[0] == 'd' ? "default" : "kube-public",
                             .gib = (uint32_t)strtoul(strrchr(name, '-') + 1, NULL, 10)};
}

static void write_card_app(struct sim *sim, struct sim_node *node, uint32_t number,
                           struct card_app app)
{
    buf_auto_t key = BUF_INIT, text = BUF_INIT, memory = BUF_INIT;
    if (app.gib > 0)
        buf_printf(&memory, ", " MODEL_GPU_MEMORY ": %uGi", app.gib);
    buf_printf(&key, "deployments.apps/%s/a%u", app.namespace_name, number);
    buf_printf(&text,
               "{apiVersion: apps/v1, kind: Deployment, metadata: {name: a%u, namespace: %s}, "
               "spec: {replicas: %u, strategy: {type: Recreate}, "
               "selector: {matchLabels: {app: a%u}}, template: {metadata: {labels: {app: a%u}}, "
               "spec: {%scontainers: [{name: %s-%u, image: i, "
               "resources: {limits: {" MODEL_GPU ": 1%s}}}]}}}}",
               number, app.namespace_name, app.replicas, number, number,
               app.is_urgent ? "priorityClassName: system-cluster-critical, " : "",
               app.namespace_name, app.gib, buf_text(&memory));
    if (node->core != NULL && !node->stalled)
        request_write(sim, node, CORE_APPLY, buf_text(&key), buf_text(&text));
}

/* A GPU as the node's running pods use it. */
struct card_usage {
    uint64_t card; /* 0 for a whole GPU. */
    struct card_app first;
    uint32_t gib;
};

static void check_cards(struct sim *sim, struct sim_node *node)
{
    struct card_usage cards[CARDS_PER_NODE + 1];
    size_t count = 0;
    for (struct sim_pod *pod = sim_pods_first(node); pod != NULL && count <= CARDS_PER_NODE;
         pod = sim_pods_next(pod)) {
        const struct card_app app = app_of_pod(pod);
        const struct wire_assignment *assignment =
            node->core != NULL ? core_assignment_of_pod(node->core, pod->uid) : NULL;
        if (pod->gpu_card == 0 && assignment != NULL) /* The agent reads it once, at the start. */
            pod->gpu_card = assignment->gpu_card;
        if (app.gib > 0 && pod->gpu_card == 0 && assignment == NULL)
            continue;
        size_t at = 0;
        while (at < count && (pod->gpu_card == 0 || cards[at].card != pod->gpu_card))
            at++;
        if (at == count)
            cards[count++] = (struct card_usage){pod->gpu_card, app, 0};
        if ((cards[at].gib += app.gib) > CARD_GIB)
            sim_break(sim, "invariant 321: the memory of a GPU of m%u is overcommitted",
                      node->index);
        if (!string_equal(cards[at].first.namespace_name, app.namespace_name))
            sim_break(sim, "invariant 321: two namespaces share a GPU of m%u", node->index);
    }
    if (count > CARDS_PER_NODE)
        sim_break(sim, "invariant 321: the pods of m%u need more GPUs than it has", node->index);
}

static bool run_cards(struct sim *sim, uint64_t duration_ms)
{
    for (uint64_t ms = 0; ms < duration_ms && sim_run_until(sim, sim->now_ms + CARDS_STEP_MS);
         ms += CARDS_STEP_MS)
        for (uint32_t i = 0; i < sim->options.nodes; i++)
            check_cards(sim, &sim->nodes[i]);
    return !sim->result->broken;
}

static uint32_t count_card_pods(struct sim *sim, uint32_t gib)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < sim->options.nodes; i++)
        for (struct sim_pod *pod = sim_pods_first(&sim->nodes[i]); pod != NULL;
             pod = sim_pods_next(pod))
            count += !pod->stopping && (gib == UINT32_MAX || app_of_pod(pod).gib == gib);
    return count;
}

static void expect_card_pods(struct sim *sim, uint32_t gib, uint32_t count, const char *what)
{
    const uint64_t end_ms = sim->now_ms + SIM_BACK_OFF_MS_MAX + 60000;
    while (run_cards(sim, 5000) && count_card_pods(sim, gib) != count)
        if (sim->now_ms > end_ms)
            sim_break(sim, "invariant 321: %s, but %u pods run instead of %u", what,
                      count_card_pods(sim, gib), count);
}

static void churn_cards(struct sim *sim)
{
    static const uint32_t sizes_gib[] = {0, 4, 6, 10, 14, 24};
    struct prng prng;
    prng_seed(&prng, hash64_pair(sim->options.seed, 321));
    for (const uint64_t end_ms = sim->now_ms + sim->options.duration_ms;
         sim->now_ms < end_ms && run_cards(sim, 1000);) {
        struct card_app app;
        const uint32_t number = (uint32_t)prng_below(&prng, CARDS_APPS);
        app.namespace_name = number % 4 == 0 ? "kube-public" : "default";
        app.gib = sizes_gib[prng_below(&prng, ARRAY_LENGTH(sizes_gib))];
        app.replicas = (uint32_t)prng_below(&prng, 4);
        app.is_urgent = prng_below(&prng, 3) == 0;
        write_card_app(sim, &sim->nodes[prng_below(&prng, sim->options.nodes)], number, app);
    }
}

/* Fills all GPUs. A small pod then displaces one pod, and a whole GPU only the pods of one card. */
static void pack_cards(struct sim *sim)
{
    const uint32_t full_count = 3 * CARDS_PER_NODE * (uint32_t)min_u64(sim->options.nodes, 2);
    (void)run_cards(sim, 60000);
    for (uint32_t i = 0; i < CARDS_APPS; i++)
        write_card_app(sim, sim->nodes, i,
                       (struct card_app){.namespace_name = i % 4 == 0 ? "kube-public" : "default"});
    expect_card_pods(sim, UINT32_MAX, 0, "all apps are scaled to zero");
    write_card_app(sim, sim->nodes, 1, (struct card_app){"default", 8, full_count + 1, false});
    expect_card_pods(sim, 8, full_count, "three pods fit on each GPU");
    write_card_app(sim, sim->nodes, 2, (struct card_app){"default", 7, 1, true});
    expect_card_pods(sim, 7, 1, "an urgent pod can displace another");
    expect_card_pods(sim, 8, full_count - 1, "it needs the place of one pod");
    write_card_app(sim, sim->nodes, 4, (struct card_app){"kube-public", 1, 1, true});
    expect_card_pods(sim, 1, 1, "an urgent pod of another namespace can empty a GPU");
    expect_card_pods(sim, 8, full_count - 4, "it needs the place of three pods");
}

void cards_run(struct sim *sim)
{
    static struct wire_device_count devices[2];
    devices[0] =
        (struct wire_device_count){.name = bytes_of_string(MODEL_GPU), .count = CARDS_PER_NODE};
    devices[1] = (struct wire_device_count){.name = bytes_of_string(MODEL_GPU_MEMORY),
                                            .count = CARDS_PER_NODE * CARD_GIB << 10};
    sim->gpus = (struct wire_resources){.devices = devices, .devices_count = ARRAY_LENGTH(devices)};
    for (uint32_t i = 0; i < sim->options.nodes; i++)
        node_boot(sim, &sim->nodes[i]);
    (void)run_cards(sim, 10000);
    if (sim->options.faults != 0)
        sim_schedule(sim, &(struct sim_event){.kind = SIM_FAULT, .at_ms = sim->now_ms});
    churn_cards(sim);
    faults_end(sim);
    pack_cards(sim);
}
