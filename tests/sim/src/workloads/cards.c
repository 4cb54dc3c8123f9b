/* The `--cards` mode: the pods of two namespaces come and go, and preempt each other, on two nodes
 * with two GPUs each. Some share a GPU by memory, and some take a whole one. In half of the
 * seeds, the GPUs differ, and fail. Invariant 321. */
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
#define SMALL_GIB      8
#define CARDS_NODES    2
#define CARDS_APPS     8
#define CARDS_STEP_MS  100

struct cards {
    bool are_listed; /* Otherwise the nodes only count their GPUs, as those of 0.4.0 do. */
    bool differ;     /* The first GPU of each node is small. */
    struct wire_gpu gpus[CARDS_NODES][CARDS_PER_NODE];
    struct wire_device_count counts[CARDS_NODES][2];
};

static void count_gpus(struct sim *sim, uint32_t node)
{
    struct wire_gpu *gpus = sim->cards->gpus[node];
    struct wire_device_count *counts = sim->cards->counts[node];
    counts[0] = (struct wire_device_count){.name = bytes_of_string(MODEL_GPU)};
    counts[1] = (struct wire_device_count){.name = bytes_of_string(MODEL_GPU_MEMORY)};
    for (size_t i = 0; i < CARDS_PER_NODE; i++) {
        counts[0].count += gpus[i].healthy;
        counts[1].count += gpus[i].healthy ? gpus[i].memory_mib : 0;
    }
    sim->gpus[node] =
        (struct wire_resources){.devices = counts,
                                .devices_count = 2,
                                .gpus = gpus,
                                .gpus_count = sim->cards->are_listed ? CARDS_PER_NODE : 0};
}

static void set_gpu_health(struct sim *sim, struct sim_node *node, size_t number, bool is_healthy)
{
    buf_auto_t encoded = BUF_INIT;
    struct core_member self;
    sim_trace(sim, "GPU %zu of m%u %s", number, node->index, is_healthy ? "works" : "fails");
    sim->cards->gpus[node->index][number].healthy = is_healthy;
    count_gpus(sim, node->index);
    if (node->core == NULL || !core_member(node->core, node->node_id, &self))
        return;
    struct wire_member record = *self.record;
    record.capacity = sim->gpus[node->index]; /* The core takes only the devices. */
    wire_member_encode(&record, &encoded);
    node_step(sim, node,
              &(struct event){.kind = EVENT_NODE_METADATA, .payload = bytes_of_buf(&encoded)});
}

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

static void check_counted_cards(struct sim *sim, struct sim_node *node)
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

/* Gives a new pod the GPU that the core has reserved, and reports it, as the agent does. */
static void grant_gpu(struct sim *sim, struct sim_node *node, struct sim_pod *pod)
{
    if (pod->held_gpus != 0 || pod->stopping || node->core == NULL || node->stalled)
        return;
    pod->held_gpus = core_gpus_of_pod(node->core, pod->uid).held;
    if (pod->held_gpus == 0)
        return;
    if (!sim->cards->gpus[node->index][(size_t)__builtin_ctz(pod->held_gpus)].healthy)
        sim_break(sim, "invariant 321: a pod of m%u gets a GPU that has failed", node->index);
    sim_pods_probe(sim, node, pod, pod->ready);
}

static void check_listed_cards(struct sim *sim, struct sim_node *node)
{
    struct card_usage cards[CARDS_PER_NODE] = {};
    for (struct sim_pod *pod = sim_pods_first(node); pod != NULL; pod = sim_pods_next(pod)) {
        const struct card_app app = app_of_pod(pod);
        grant_gpu(sim, node, pod);
        if (pod->held_gpus == 0)
            continue;
        const size_t at = (size_t)__builtin_ctz(pod->held_gpus);
        const struct card_app other = cards[at].first;
        if (other.namespace_name != NULL &&
            (other.gib == 0 || app.gib == 0 ||
             !string_equal(other.namespace_name, app.namespace_name)))
            sim_break(sim, "invariant 321: pods that may not share have one GPU of m%u",
                      node->index);
        cards[at].first = app;
        if ((cards[at].gib += app.gib) << 10 > sim->cards->gpus[node->index][at].memory_mib)
            sim_break(sim, "invariant 321: the memory of a GPU of m%u is overcommitted",
                      node->index);
    }
}

static bool run_cards(struct sim *sim, uint64_t duration_ms)
{
    for (uint64_t ms = 0; ms < duration_ms && sim_run_until(sim, sim->now_ms + CARDS_STEP_MS);
         ms += CARDS_STEP_MS)
        for (uint32_t i = 0; i < sim->options.nodes; i++)
            (sim->cards->are_listed ? check_listed_cards : check_counted_cards)(sim,
                                                                                &sim->nodes[i]);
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

static uint32_t gpu_nodes_count(const struct sim *sim)
{
    return (uint32_t)min_u64(sim->options.nodes, CARDS_NODES);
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
        if (!sim->cards->differ || prng_below(&prng, 4) > 0)
            continue;
        struct sim_node *node = &sim->nodes[prng_below(&prng, gpu_nodes_count(sim))];
        const size_t gpu = prng_below(&prng, CARDS_PER_NODE);
        if (!node->stalled)
            set_gpu_health(sim, node, gpu, prng_below(&prng, 3) > 0);
    }
}

static void clear_cards(struct sim *sim)
{
    (void)run_cards(sim, 60000);
    for (uint32_t i = 0; i < CARDS_APPS; i++)
        write_card_app(sim, sim->nodes, i,
                       (struct card_app){.namespace_name = i % 4 == 0 ? "kube-public" : "default"});
    expect_card_pods(sim, UINT32_MAX, 0, "all apps are scaled to zero");
}

/* Fills all GPUs. A small pod then displaces one pod, and a whole GPU only the pods of one card. */
static void pack_cards(struct sim *sim)
{
    const uint32_t full_count = 3 * CARDS_PER_NODE * gpu_nodes_count(sim);
    write_card_app(sim, sim->nodes, 1, (struct card_app){"default", 8, full_count + 1, false});
    expect_card_pods(sim, 8, full_count, "three pods fit on each GPU");
    write_card_app(sim, sim->nodes, 2, (struct card_app){"default", 7, 1, true});
    expect_card_pods(sim, 7, 1, "an urgent pod can displace another");
    expect_card_pods(sim, 8, full_count - 1, "it needs the place of one pod");
    write_card_app(sim, sim->nodes, 4, (struct card_app){"kube-public", 1, 1, true});
    expect_card_pods(sim, 1, 1, "an urgent pod of another namespace can empty a GPU");
    expect_card_pods(sim, 8, full_count - 4, "it needs the place of three pods");
}

/* Returns a digest of the pods that run on the small GPUs. */
static uint64_t small_holders(struct sim *sim)
{
    uint64_t digest = 0;
    for (uint32_t i = 0; i < gpu_nodes_count(sim); i++)
        for (struct sim_pod *pod = sim_pods_first(&sim->nodes[i]); pod != NULL;
             pod = sim_pods_next(pod))
            digest += pod->held_gpus == 1 ? hash64(pod->uid, sizeof(pod->uid), 0) : 0;
    return digest;
}

/* More urgent pods wait than there are large GPUs, and then one of those GPUs fails under its pod.
 * Neither may keep the small GPUs from being used. */
static void contest_large_cards(struct sim *sim)
{
    const uint32_t count = gpu_nodes_count(sim);
    for (uint32_t i = 0; i < count * CARDS_PER_NODE; i++)
        set_gpu_health(sim, &sim->nodes[i / CARDS_PER_NODE], i % CARDS_PER_NODE, true);
    write_card_app(sim, sim->nodes, 1, (struct card_app){"default", 0, 2 * count, false});
    expect_card_pods(sim, 0, 2 * count, "an ordinary pod can use any GPU");
    (void)run_cards(sim, 10000);
    const uint64_t holders = small_holders(sim);
    write_card_app(sim, sim->nodes, 2, (struct card_app){"default", 16, count + 1, true});
    expect_card_pods(sim, 16, count, "urgent pods can take the large GPUs");
    if (run_cards(sim, 60000) && small_holders(sim) != holders)
        sim_break(sim, "invariant 321: a pod was displaced from a GPU that is too small");
    write_card_app(sim, sim->nodes, 1, (struct card_app){.namespace_name = "default"});
    expect_card_pods(sim, 0, 0, "the app is scaled to zero");
    set_gpu_health(sim, sim->nodes, 1, false);
    write_card_app(sim, sim->nodes, 3, (struct card_app){"default", 5, 2 * count, false});
    expect_card_pods(sim, 5, 2 * count - 1, "one pod fits on each GPU that works");
}

void cards_run(struct sim *sim)
{
    static struct cards cards;
    cards = (struct cards){.are_listed = sim->options.seed % 4 != 3,
                           .differ = sim->options.seed % 2 == 0};
    for (uint32_t i = 0; i < CARDS_NODES * CARDS_PER_NODE; i++) {
        const uint8_t number = i % CARDS_PER_NODE;
        cards.gpus[i / CARDS_PER_NODE][number] = (struct wire_gpu){
            .number = number,
            .index = number,
            .memory_mib = (uint32_t)(cards.differ && number == 0 ? SMALL_GIB : CARD_GIB) << 10,
            .healthy = true};
    }
    sim->cards = &cards;
    for (uint32_t i = 0; i < CARDS_NODES; i++)
        count_gpus(sim, i);
    for (uint32_t i = 0; i < sim->options.nodes; i++)
        node_boot(sim, &sim->nodes[i]);
    (void)run_cards(sim, 10000);
    if (sim->options.faults != 0)
        sim_schedule(sim, &(struct sim_event){.kind = SIM_FAULT, .at_ms = sim->now_ms});
    churn_cards(sim);
    faults_end(sim);
    clear_cards(sim);
    (cards.differ ? contest_large_cards : pack_cards)(sim);
}
