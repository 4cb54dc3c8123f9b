/* Invariant 24: a canary rollout reaches its last step, but not before its pauses have elapsed. It
 * continues through partitions and restarts, and stops if a pod fails its readiness probe. */
#include <string.h>

#include "base/hash.h"
#include "base/text.h"
#include "model/decode/ingress.h"
#include "tests/sim/src/sim_internal.h"

#define KEY         "ingresses.networking.k8s.io/default/canary"
#define STEPS       "10:3s, 30:3s, 60"
#define LAST_WEIGHT 60
/* Minimum duration of the canary: its two pauses, minus a possible clock jump. It is not checked if
 * clocks drift, because the drift can exceed the pauses. */
#define PAUSES_MS_MIN 4000
/* Timeout for the canary. It is much longer than healing a partition plus all canary steps. */
#define WAIT_MS_MAX 60000
/* The cluster counts as stable after STABLE_MS without a new pod. The check waits at most
 * STABLE_TRIES_MAX such periods. */
#define STABLE_MS        3000
#define STABLE_TRIES_MAX 20
/* The check takes 30 s of virtual time, so it runs for one in SEEDS_CHECKED seeds. */
#define SEEDS_CHECKED 4

struct seen {
    uint32_t weight;
    bool stopped;
};

static struct seen observe(struct sim *sim)
{
    const struct core *core = sim_any_core(sim, UINT32_MAX);
    struct error error = ERROR_INIT;
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    struct seen seen = {.weight = 0};
    struct model_ingress ingress;
    const struct store_object *object = core_get(core, KEY);
    if (object == NULL || model_ingress_decode(object->body, &ingress, &error) < 0)
        return seen;
    seen.stopped = ingress.canary.stopped[0] != '\0';
    model_ingress_fini(&ingress);
    const struct model_key key = model_canary_progress_key("default", object->uid);
    if ((object = core_get(core, model_key_format(&key, text))) != NULL)
        seen.weight = model_canary_progress_weight(object->body);
    return seen;
}

static void write_canary(struct sim *sim, struct sim_node *node, uint32_t number)
{
    char text[512];
    TEXT_FORMAT(text,
                "apiVersion: networking.k8s.io/v1\n"
                "kind: Ingress\n"
                "metadata: {name: canary, annotations: {%scanary: 'true', %s: '%s'}}\n"
                "spec: {defaultBackend: {service: {name: s%u, port: {number: 80}}}}\n",
                MODEL_INGRESS_ANNOTATION, MODEL_ANNOTATION_CANARY_STEPS, STEPS, number);
    sim_trace(sim, "user creates a canary of w%u at m%u", number, node->index);
    users_write_service(sim, node, number);
    request_write(sim, node, CORE_CREATE, KEY, text);
}

static void inject_fault(struct sim *sim, struct prng *prng)
{
    struct sim_node *node = &sim->nodes[prng_below(prng, sim->options.nodes)];
    uint64_t for_ms = prng_between(prng, 100, 6000);
    if (prng_below(prng, 2) == 0)
        fault_crash(sim, node, for_ms);
    else
        sim->side[node->index] = 1;
    (void)sim_run_until(sim, sim->now_ms + for_ms);
    fault_heal(sim);
}

/* Runs until the canary stops or reaches `weight`, for at most `WAIT_MS_MAX`. */
static struct seen await(struct sim *sim, uint32_t weight)
{
    uint64_t end_ms = sim->now_ms + WAIT_MS_MAX;
    struct seen seen = observe(sim);
    while (!seen.stopped && seen.weight != weight && sim->now_ms < end_ms &&
           sim_run_until(sim, sim->now_ms + 500))
        seen = observe(sim);
    return seen;
}

static void probe_all(struct sim *sim, const uint8_t workload_uid[static 16], bool ready)
{
    for (uint32_t i = 0; i < sim->options.nodes; i++)
        for (struct sim_pod *pod = sim_pods_first(&sim->nodes[i]); pod != NULL;
             pod = sim_pods_next(pod))
            if (memcmp(pod->slot.workload_uid, workload_uid, 16) == 0 && !pod->stopping)
                sim_pods_probe(sim, &sim->nodes[i], pod, ready);
}

static void check_failure(struct sim *sim, const uint8_t workload_uid[static 16])
{
    /* First wait until all pods are Ready, including pods that move to a node that has returned. */
    uint64_t started_count = UINT64_MAX;
    for (int i = 0; i < STABLE_TRIES_MAX && started_count != sim->result->pods_started; i++) {
        if (!sim_await_quiet(sim, "after the steps of a canary"))
            return;
        started_count = sim->result->pods_started;
        (void)sim_run_until(sim, sim->now_ms + STABLE_MS);
    }
    probe_all(sim, workload_uid, false);
    if (!await(sim, UINT32_MAX).stopped)
        sim_break(sim, "invariant 24: a canary with failing pods is not stopped");
    probe_all(sim, workload_uid, true);
    (void)sim_await_quiet(sim, "after a canary was stopped");
}

void check_canary(struct sim *sim)
{
    struct prng prng;
    const struct store_object *workload = NULL;
    prng_seed(&prng, hash64_pair(sim->options.seed, 24));
    uint32_t number = (uint32_t)prng_below(&prng, sim->workloads_count);
    if (prng_below(&prng, SEEDS_CHECKED) != 0 || !sim_await_quiet(sim, "before a canary"))
        return;
    struct sim_node *node = users_pick(sim);
    if (node == NULL || (workload = core_get(node->core, sim->workloads[number].key)) == NULL)
        return;
    uint8_t uid[16];
    memcpy(uid, workload->uid, sizeof(uid));
    write_canary(sim, node, number);
    (void)sim_run_until(sim, sim->now_ms + prng_between(&prng, 1000, PAUSES_MS_MIN));
    if (observe(sim).weight == LAST_WEIGHT && !sim_has_fault(sim, SIM_FAULT_DRIFT))
        sim_break(sim, "invariant 24: a canary reached its last step before its pauses elapsed");
    if (sim->options.faults != 0 && sim->options.nodes > 2)
        inject_fault(sim, &prng);
    struct seen seen = await(sim, LAST_WEIGHT);
    if (seen.stopped || seen.weight != LAST_WEIGHT)
        sim_break(sim, "invariant 24: a canary with healthy pods %s at weight %u",
                  seen.stopped ? "is stopped" : "stays", seen.weight);
    check_failure(sim, uid);
}
