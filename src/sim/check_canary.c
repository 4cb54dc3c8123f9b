/* Invariant 24: a canary reaches its last step, but not before its pauses have elapsed. A partition
 * or restart does not stop it, but a pod that fails its probe does. */
#include <string.h>

#include "base/hash.h"
#include "sim_internal.h"
#include "spec/ingress.h"

#define KEY         "ingresses.networking.k8s.io/default/canary"
#define STEPS       "10:3s, 30:3s, 60"
#define LAST_WEIGHT 60
/* Both pauses, minus a possible clock jump. Not checked with drift, which exceeds the pauses by
 * now. */
#define PAUSES_MS_MIN 4000
/* Much longer than healing and all steps together. */
#define WAIT_MS_MAX 60000
/* An interval without new pods that spans several controller polls, and how often to wait for
 * one. */
#define REST_MS   3000
#define RESTS_MAX 20
/* Runs for one seed in this many, because it takes 30 s of virtual time. */
#define SEEDS_JUDGED 4

struct seen {
    uint32_t weight;
    bool stopped;
};

static struct seen look(struct sim *sim)
{
    const struct brain *brain = sim_any_brain(sim, UINT32_MAX);
    struct error error = ERROR_INIT;
    char text[SPEC_KEY_TEXT_BYTES_MAX];
    struct seen seen = {.weight = 0};
    struct brain_object object;
    struct spec_ingress ingress;
    if (!brain_object(brain, KEY, &object) ||
        spec_ingress_decode(object.body, &ingress, &error) < 0)
        return seen;
    seen.stopped = ingress.canary.stopped[0] != '\0';
    spec_ingress_fini(&ingress);
    const struct spec_key key = spec_canary_progress_key("default", object.uid);
    if (brain_object(brain, spec_key_format(&key, text), &object))
        seen.weight = spec_canary_progress_weight(object.body);
    return seen;
}

static void write_canary(struct sim *sim, struct sim_machine *machine, uint32_t number)
{
    char text[512];
    (void)snprintf(text, sizeof(text),
                   "apiVersion: networking.k8s.io/v1\n"
                   "kind: Ingress\n"
                   "metadata: {name: canary, annotations: {%scanary: 'true', %s: '%s'}}\n"
                   "spec: {defaultBackend: {service: {name: s%u, port: {number: 80}}}}\n",
                   SPEC_INGRESS_ANNOTATION, SPEC_ANNOTATION_CANARY_STEPS, STEPS, number);
    sim_trace(sim, "user creates a canary of w%u at m%u", number, machine->index);
    users_write_service(sim, machine, number);
    jobs_create(sim, machine, KEY, text);
}

static void trouble(struct sim *sim, struct prng *prng)
{
    struct sim_machine *machine = &sim->machines[prng_below(prng, sim->options.nodes)];
    uint64_t for_ms = prng_between(prng, 100, 6000);
    if (prng_below(prng, 2) == 0)
        fault_crash(sim, machine, for_ms);
    else
        sim->side[machine->index] = 1;
    (void)sim_run_until(sim, sim->now_ms + for_ms);
    fault_heal(sim);
}

/* Runs until the canary stops or reaches `weight`, for at most `WAIT_MS_MAX`. */
static struct seen await(struct sim *sim, uint32_t weight)
{
    uint64_t end_ms = sim->now_ms + WAIT_MS_MAX;
    struct seen seen = look(sim);
    while (!seen.stopped && seen.weight != weight && sim->now_ms < end_ms &&
           sim_run_until(sim, sim->now_ms + 500))
        seen = look(sim);
    return seen;
}

static void probe_all(struct sim *sim, const uint8_t workload_uid[static 16], bool ready)
{
    for (uint32_t i = 0; i < sim->options.nodes; i++)
        for (struct sim_pod *pod = sim_pods_first(&sim->machines[i]); pod != NULL;
             pod = sim_pods_next(pod))
            if (memcmp(pod->slot.workload_uid, workload_uid, 16) == 0 && !pod->stopping)
                sim_pods_probe(sim, &sim->machines[i], pod, ready);
}

static void check_failure(struct sim *sim, const uint8_t workload_uid[static 16])
{
    /* All pods must be seen Ready first, including those that move to a returning node. */
    uint64_t started_count = UINT64_MAX;
    for (int i = 0; i < RESTS_MAX && started_count != sim->result->pods_started; i++) {
        if (!sim_await_quiet(sim, "after the steps of a canary"))
            return;
        started_count = sim->result->pods_started;
        (void)sim_run_until(sim, sim->now_ms + REST_MS);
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
    struct brain_object workload;
    prng_seed(&prng, hash64_pair(sim->options.seed, 24));
    uint32_t number = (uint32_t)prng_below(&prng, sim->workloads_count);
    if (prng_below(&prng, SEEDS_JUDGED) != 0 || !sim_await_quiet(sim, "before a canary"))
        return;
    struct sim_machine *machine = users_pick(sim);
    if (machine == NULL || !brain_object(machine->brain, sim->workloads[number].key, &workload))
        return;
    write_canary(sim, machine, number);
    (void)sim_run_until(sim, sim->now_ms + prng_between(&prng, 1000, PAUSES_MS_MIN));
    if (look(sim).weight == LAST_WEIGHT && !sim_has_fault(sim, SIM_FAULT_DRIFT))
        sim_break(sim, "invariant 24: a canary reached its last step before its pauses elapsed");
    if (sim->options.faults != 0 && sim->options.nodes > 2)
        trouble(sim, &prng);
    struct seen seen = await(sim, LAST_WEIGHT);
    if (seen.stopped || seen.weight != LAST_WEIGHT)
        sim_break(sim, "invariant 24: a canary with healthy pods %s at weight %u",
                  seen.stopped ? "is stopped" : "stays", seen.weight);
    check_failure(sim, workload.uid);
}
