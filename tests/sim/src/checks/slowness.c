/* Invariant 189, the `--slow` mode: slowness is not failure. All disks become slow at once, CPUs
 * are slow, and agents restart. No pod that has a lease may be stopped, no running node may be
 * declared dead, and leases must still be granted. Invariant 45 covers the CronJob's runs. */
#include "base/hash.h"
#include "base/minmax.h"
#include "tests/sim/src/scenario/stats.h"
#include "tests/sim/src/workloads/replicas.h"

/* A commit has two flushes, of up to 2 s each. */
#define COMMIT_MS_MAX 4000
/* A step of half a millisecond, on a CPU that is shared with 20 busy processes. */
#define STEP_US_MAX 10000
/* The shortest lease lasts 15 s. Less 1% for clock drift, 1 s since its last extension, and 1 s for
 * the shim to kill the pod, this is left to restart the agent and to renew the lease. */
#define UNRENEWED_MS_MAX 12000
/* What docs/reference/consistency.md allows for that renewal, normally and under overload. */
#define RENEWAL_MS_MAX            1000
#define OVERLOADED_RENEWAL_MS_MAX 6000
/* A sole voter's restart must be shorter, because the other node's agent stops its pods
 * gracefully. */
#define SOLE_VOTER_RESTART_MS_MAX 6000
#define FAST_COMMIT_MS            4U
#define PHASE_MS                  30000
/* Covers a run of the CronJob, the wait for the next one, and its start on slow disks. */
#define START_MS_MAX 240000

static void slow_down(struct sim *sim, struct prng *prng, uint32_t commit_ms)
{
    sim_trace(sim, "all disks take up to %u ms per commit", commit_ms);
    for (uint32_t i = 0; i < sim->options.nodes; i++) {
        struct sim_node *node = &sim->nodes[i];
        node->slow_sync_ms = (uint32_t)prng_between(prng, commit_ms * 3 / 4, commit_ms);
        node->slow_sync_until_ms = UINT64_MAX;
        node->slow_step_us = (uint32_t)prng_below(prng, STEP_US_MAX);
        node->slow_cpu_until_ms = prng_below(prng, 2) == 0 ? UINT64_MAX : 0;
    }
}

static void restart_agent(struct sim *sim, struct prng *prng)
{
    struct sim_node *node = &sim->nodes[prng_below(prng, sim->options.nodes)];
    const bool is_overloaded = node->slow_sync_ms > FAST_COMMIT_MS || node->slow_cpu_until_ms != 0;
    const uint64_t renewal_ms = is_overloaded ? OVERLOADED_RENEWAL_MS_MAX : RENEWAL_MS_MAX;
    const uint64_t down_ms = prng_between(
        prng, 1, sim->options.nodes == 2 ? SOLE_VOTER_RESTART_MS_MAX : UNRENEWED_MS_MAX);
    fault_crash(sim, node, min_u64(down_ms, UNRENEWED_MS_MAX - renewal_ms));
}

static void run_phase(struct sim *sim, struct prng *prng)
{
    const uint64_t deaths = sim->stats->deaths;
    const bool restarts = prng_below(prng, 3) == 0;
    slow_down(sim, prng,
              prng_below(prng, 4) == 0 ? FAST_COMMIT_MS
                                       : (uint32_t)COMMIT_MS_MAX >> prng_below(prng, 2));
    (void)replicas_run_for(sim, prng_below(prng, 1000));
    if (restarts)
        restart_agent(sim, prng);
    if (replicas_run_for(sim, PHASE_MS) && !restarts && sim->stats->deaths != deaths)
        sim_break(sim, "invariant 189: a slow node was declared dead");
}

static bool runs_leased_pods(struct sim *sim)
{
    bool has_member = false, has_cron_run = false;
    for (uint32_t i = 0; i < sim->options.nodes; i++)
        for (struct sim_pod *pod = sim_pods_first(&sim->nodes[i]); pod != NULL;
             pod = sim_pods_next(pod)) {
            has_member = has_member || pod->in_statefulset;
            has_cron_run = has_cron_run || (pod->is_cron_run && !pod->finished);
        }
    return has_member && has_cron_run && replica_disks_writer(sim, 0) != NULL &&
           replica_disks_writer(sim, 2) != NULL;
}

/* The release may have to wait for a write that is under way. */
static void check_release(struct sim *sim, struct prng *prng)
{
    (void)replicas_run_for(sim, prng_below(prng, PHASE_MS));
    struct sim_node *writer = replica_disks_writer(sim, 2);
    if (writer != NULL && !outage_stop_agent(sim, writer))
        sim_break(sim, "invariant 189: m%u exits before it has released its leases", writer->index);
    if (writer != NULL)
        replicas_boot_later(sim, writer, 100);
}

void slowness_check_stop(struct sim *sim, const struct sim_node *node, const struct sim_pod *pod,
                         const char *reason)
{
    if (sim->options.slow && !pod->finished)
        sim_break(sim, "invariant 189: m%u stops pod %02x%02x: %s", node->index, pod->uid[0],
                  pod->uid[1], reason);
}

void slowness_run(struct sim *sim)
{
    const uint64_t end_ms = sim->now_ms + sim->options.duration_ms;
    struct prng prng;
    prng_seed(&prng, hash64_pair(sim->options.seed, 189));
    statefulset_apply(sim, &sim->nodes[0]);
    /* Without retries, a restart may fail a pod that is about to start, and so end its Job. */
    const uint32_t parallelism = (uint32_t)prng_between(&prng, 1, 2);
    once_create_cronjob(sim, &sim->nodes[0], "Forbid", parallelism,
                        (uint32_t)prng_between(&prng, parallelism - 1, 1));
    (void)requests_await(sim);
    while (!sim->result->broken && sim->now_ms < end_ms)
        run_phase(sim, &prng);
    slow_down(sim, &prng, COMMIT_MS_MAX);
    (void)replicas_run_for(sim, 3 * PHASE_MS); /* The current run of the CronJob ends. */
    if (replicas_await(sim, runs_leased_pods, START_MS_MAX,
                       "invariant 189: pods do not start on slow disks"))
        check_release(sim, &prng);
}
