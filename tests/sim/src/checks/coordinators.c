/* Invariant 318: a rollout needs no particular node. It finishes within maxSurge and maxUnavailable
 * although each node that records a step dies, and each side of a partition keeps those bounds on
 * its own. Pods are counted where they run, once in every millisecond. */
#include "tests/sim/src/checks/coordinators.h"

#include "base/array.h"
#include "base/hash.h"
#include "base/minmax.h"
#include "tests/sim/src/edits/edits.h"

#define DEPLOYMENT     "deployments.apps/default/r"
#define PLAN_PREFIX    "jobprogresses.shoal.dev/default/r."
#define REPLICAS_MAX   8
#define ROLLOUT_MS_MAX 300000
/* By then, each side has replaced the pods that it has lost. */
#define HEALED_MS 15000
#define ALL_SIDES UINT32_MAX

#define TOLERATES_SILENCE(seconds)                                                                 \
    "tolerations: [{key: node.kubernetes.io/unreachable, operator: Exists, effect: NoExecute, "    \
    "tolerationSeconds: " seconds "}], "
#define NODE_NAMED(name) "{matchFields: [{key: metadata.name, operator: In, values: [" name "]}]}"

/* Coordinators die without taking pods with them: two nodes run all pods, only their agents crash,
 * and no spares start. Any change in the number of pods is then the rollout's. */
static const char on_two_nodes[] = TOLERATES_SILENCE(
    "3600") "affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: "
            "{nodeSelectorTerms: [" NODE_NAMED("m0") ", " NODE_NAMED("m1") "]}}}, ";
/* Even a minority replaces its lost pods at once. */
static const char impatient[] = TOLERATES_SILENCE("0");

struct rollout_trial {
    struct sim *sim;
    struct prng prng;
    const char *placement; /* YAML. */
    uint32_t replicas, surge, unavailable;
    uint32_t version; /* Of the last template. */
};

struct side_census {
    uint32_t pods, ready; /* Two pods of one slot and template count as one pod. */
    uint32_t updated;     /* Ready pods of the version that the census asked for. */
};

static uint32_t apply_next(struct rollout_trial *trial, struct sim_node *node, bool works)
{
    buf_auto_t text = BUF_INIT;
    buf_printf(&text,
               "{apiVersion: apps/v1, kind: Deployment, metadata: {name: r}, spec: {replicas: %u, "
               "minReadySeconds: 1, strategy: {rollingUpdate: {maxSurge: %u, maxUnavailable: %u}}, "
               "selector: {matchLabels: {app: r}}, template: {metadata: {labels: {app: r, "
               "version: '%u'}}, spec: {%scontainers: [{name: c, image: %s}]}}}}",
               trial->replicas, trial->surge, trial->unavailable, ++trial->version,
               trial->placement, works ? "i" : SIM_BROKEN_IMAGE);
    request_write(trial->sim, node, CORE_APPLY, DEPLOYMENT, buf_text(&text));
    return trial->version;
}

static struct side_census census_of_side(struct sim *sim, uint32_t side, uint32_t version)
{
    struct side_census census = {.pods = 0};
    uint64_t versions[2 * REPLICAS_MAX] = {0}; /* For each slot, a bit for each version. */
    for (struct sim_node *node = sim->nodes; node < sim->nodes + sim->options.nodes; node++)
        for (struct sim_pod *pod = sim_pods_first(node); pod != NULL; pod = sim_pods_next(pod)) {
            if (pod->stopping || (side != ALL_SIDES && sim->side[node->index] != side))
                continue;
            const uint32_t own = edits_version_of(pod->template);
            versions[pod->slot.ordinal % ARRAY_LENGTH(versions)] |= UINT64_C(1) << own;
            census.ready += pod->ready;
            census.updated += pod->ready && own == version;
        }
    for (size_t i = 0; i < ARRAY_LENGTH(versions); i++)
        census.pods += (uint32_t)__builtin_popcountll(versions[i]);
    return census;
}

static void check_floor(const struct rollout_trial *trial, struct side_census census,
                        const char *when)
{
    if (census.ready + trial->unavailable < trial->replicas)
        sim_break(trial->sim, "invariant 318: %u of %u pods are Ready %s, but maxUnavailable is %u",
                  census.ready, trial->replicas, when, trial->unavailable);
}

static void check_ceiling(const struct rollout_trial *trial, struct side_census census,
                          const char *when)
{
    if (census.pods > trial->replicas + trial->surge)
        sim_break(trial->sim, "invariant 318: %u pods run for %u replicas %s, but maxSurge is %u",
                  census.pods, trial->replicas, when, trial->surge);
}

static bool has_finished(const struct rollout_trial *trial, struct side_census census)
{
    return census.updated == trial->replicas && census.pods == trial->replicas;
}

/* Without a surge, each new pod waits until an old one has terminated. Returns how much longer a
 * rollout can therefore take if pods ignore SIGTERM. */
static uint64_t lingering_ms_max(const struct rollout_trial *trial)
{
    const bool waits = trial->sim->options.linger && trial->surge == 0;
    return waits ? (uint64_t)trial->replicas * SIM_LINGER_MS_MAX : 0;
}

/* Rolls out a template without faults. */
static bool begin_with(struct rollout_trial *trial, const char *placement)
{
    struct sim *sim = trial->sim;
    trial->placement = placement;
    (void)apply_next(trial, &sim->nodes[0], true);
    if (requests_await(sim) && sim_run_until(sim, sim->now_ms + 40000 + lingering_ms_max(trial)) &&
        !has_finished(trial, census_of_side(sim, ALL_SIDES, trial->version)))
        sim_break(sim, "invariant 318: a rollout without faults does not finish");
    return !sim->result->broken;
}

/* ---- The coordinator dies at every step */

/* Returns a node that has itself written a plan after `*written_hlc`, and advances that. */
static struct sim_node *find_new_writer(struct sim *sim, uint64_t *written_hlc)
{
    for (struct sim_node *node = sim->nodes; node < sim->nodes + sim->options.nodes; node++) {
        if (node->core == NULL)
            continue;
        CORE_OBJECTS_FOREACH (plan, node->core, PLAN_PREFIX)
            if (plan->version.node == node->node_id && plan->version.hlc > *written_hlc) {
                *written_hlc = plan->version.hlc;
                return node;
            }
    }
    return NULL;
}

static void kill_every_coordinator(struct rollout_trial *trial)
{
    struct sim *sim = trial->sim;
    const uint64_t end_ms = sim->now_ms + ROLLOUT_MS_MAX;
    uint64_t written_hlc = 0;
    uint64_t unmanaged_until_ms = 0; /* No plan can stop the pods of a node without an agent. */
    uint32_t deaths_count = 0;
    (void)find_new_writer(sim, &written_hlc);
    (void)apply_next(trial, users_pick(sim), true);
    while (sim_run_until(sim, sim->now_ms + 1)) {
        const struct side_census census = census_of_side(sim, ALL_SIDES, trial->version);
        check_floor(trial, census, "while coordinators die");
        if (sim->now_ms >= unmanaged_until_ms)
            check_ceiling(trial, census, "while coordinators die");
        if (has_finished(trial, census))
            break;
        if (sim->now_ms > end_ms)
            sim_break(sim, "invariant 318: a rollout stalls after %u coordinators died",
                      deaths_count);
        struct sim_node *writer = find_new_writer(sim, &written_hlc);
        if (writer == NULL)
            continue;
        /* The step may have reached no other node yet, some, or all. */
        (void)sim_run_until(sim, sim->now_ms + prng_below(&trial->prng, 60));
        const uint64_t down_ms = prng_between(&trial->prng, 500, 20000);
        if (writer->index >= 2)
            node_power_off(sim, writer);
        else
            unmanaged_until_ms = max_u64(unmanaged_until_ms, sim->now_ms + down_ms + 3000);
        fault_crash(sim, writer, down_ms);
        deaths_count++;
    }
    if (deaths_count == 0)
        sim_break(sim, "invariant 318: a rollout recorded no step");
    (void)sim_run_until(sim, sim->now_ms + 30000);
}

/* ---- Partitions */

static void watch_sides(struct rollout_trial *trial, uint64_t for_ms, bool checks_floor)
{
    struct sim *sim = trial->sim;
    for (uint64_t end_ms = sim->now_ms + for_ms;
         sim->now_ms < end_ms && sim_run_until(sim, sim->now_ms + 1);)
        for (uint32_t side = 0; side < 2; side++) {
            const struct side_census census = census_of_side(sim, side, 0);
            check_ceiling(trial, census, "on one side of a partition");
            if (checks_floor)
                check_floor(trial, census, "on one side of a partition");
        }
}

/* The partition begins during one rollout. Each side then gets another, which may be broken. */
static void partition_rollouts(struct rollout_trial *trial)
{
    struct sim *sim = trial->sim;
    struct sim_node *ends[] = {&sim->nodes[0], &sim->nodes[sim->options.nodes - 1]};
    uint32_t versions[2];
    (void)apply_next(trial, users_pick(sim), true);
    (void)requests_await(sim);
    (void)sim_run_until(sim, sim->now_ms + prng_between(&trial->prng, 100, 3000));
    const uint64_t first_count = prng_between(&trial->prng, 1, sim->options.nodes - 1);
    for (uint32_t i = 0; i < sim->options.nodes; i++)
        sim->side[i] = i >= first_count;
    watch_sides(trial, HEALED_MS, false);
    watch_sides(trial, 15000, true);
    for (uint32_t side = 0; side < 2; side++) {
        const bool works = prng_below(&trial->prng, 3) != 0;
        versions[side] = apply_next(trial, ends[side], works) * works;
    }
    watch_sides(trial, 30000 + lingering_ms_max(trial), true);
    for (uint32_t side = 0; side < 2; side++)
        if (versions[side] != 0 && !has_finished(trial, census_of_side(sim, side, versions[side])))
            sim_break(sim, "invariant 318: a rollout stalls on one side of a partition");
    fault_heal(sim);
    for (uint64_t end_ms = sim->now_ms + 40000;
         sim->now_ms < end_ms && sim_run_until(sim, sim->now_ms + 1);)
        check_floor(trial, census_of_side(sim, ALL_SIDES, 0), "after a partition");
    check_ceiling(trial, census_of_side(sim, ALL_SIDES, 0), "after a partition");
}

void coordinators_run(struct sim *sim)
{
    struct rollout_trial trial = {.sim = sim};
    prng_seed(&trial.prng, hash64_pair(sim->options.seed, 318));
    trial.replicas = (uint32_t)prng_between(&trial.prng, 3, REPLICAS_MAX);
    trial.surge = (uint32_t)prng_below(&trial.prng, 3);
    trial.unavailable = (uint32_t)prng_between(&trial.prng, trial.surge == 0, 2);
    for (uint32_t i = 0; i < sim->options.nodes; i++)
        node_boot(sim, &sim->nodes[i]);
    if (sim_run_until(sim, sim->now_ms + 5000) && begin_with(&trial, on_two_nodes))
        kill_every_coordinator(&trial);
    if (!sim->result->broken && begin_with(&trial, impatient))
        partition_rollouts(&trial);
    if (!sim->result->broken)
        (void)begin_with(&trial, "");
}
