/* Sets up a simulation, and runs it in the chosen mode. */
#include "tests/sim/src/sim.h"
#include "tests/sim/src/workloads/every_kind.h"

#include <inttypes.h>

#include "base/array.h"
#include "base/assert.h"
#include "base/hash.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "tests/sim/src/blips/blips.h"
#include "tests/sim/src/causes/backoff.h"
#include "tests/sim/src/checks/coordinators.h"
#include "tests/sim/src/checks/identity.h"
#include "tests/sim/src/cluster/api_host.h"
#include "tests/sim/src/cluster/connections.h"
#include "tests/sim/src/cluster/nat.h"
#include "tests/sim/src/edits/edits.h"
#include "tests/sim/src/history/history.h"
#include "tests/sim/src/queue/queue.h"
#include "tests/sim/src/scenario/apps.h"
#include "tests/sim/src/scenario/script.h"
#include "tests/sim/src/scenario/stats.h"
#include "tests/sim/src/workloads/csi.h"
#include "tests/sim/src/workloads/gangs.h"

/* Interval for checking the reasons that a node gives for pending slots. */
#define CHECK_PERIOD_MS 250

static void plan(struct sim *sim)
{
    for (uint32_t i = 0; i < sim->options.nodes; i++) {
        struct sim_event boot = {.kind = SIM_BOOT, .to = i, .from = i};
        uint64_t after_ms = prng_between(&sim->prng, 1, 2000);
        bool at_once = i == 0 || sim_has_fault(sim, SIM_FAULT_MASS_START);
        boot.at_ms = sim->now_ms + (at_once ? 0 : after_ms);
        sim_schedule(sim, &boot);
    }
    for (uint64_t at_ms = 3000; at_ms < sim->options.duration_ms;
         at_ms += prng_between(&sim->write_prng, 300, 3000)) {
        struct sim_event write = {.kind = SIM_WRITE, .at_ms = sim->now_ms + at_ms};
        sim_schedule(sim, &write);
    }
    for (uint64_t at_ms = 5000; at_ms < sim->options.duration_ms; at_ms += CHECK_PERIOD_MS) {
        struct sim_event check = {.kind = SIM_CHECK, .at_ms = sim->now_ms + at_ms};
        sim_schedule(sim, &check);
    }
    if (!sim->options.run_once && !sim->options.admission)
        watchers_start(sim);
    phases_start(sim);
    if (sim->options.liar && sim->options.nodes > 2)
        liar_next(sim);
    if (sim->options.faults != 0) {
        struct sim_event fault = {.kind = SIM_FAULT, .at_ms = sim->now_ms + 4000};
        sim_schedule(sim, &fault);
    }
}

static void settle(struct sim *sim)
{
    static void (*const checks[])(struct sim *sim) = {
        check_settled,         leases_check,     check_watches,  check_one_death,
        check_rollouts,        check_priority,   check_undo,     check_canary,
        check_drains,          check_alone,      check_services, check_duplicates,
        check_copies,          check_counter,    check_clocks,   check_deletions,
        check_certificates,    check_floating,   check_quotas,   check_evictions,
        check_alerts,          check_scale_down, check_identity, check_reservations,
        check_status_over_time};
    uint64_t begin_ms = sim->now_ms;
    faults_end(sim);
    if (sim->options.run_once) {
        once_settle(sim);
        return;
    }
    statefulset_faults_end(sim);
    if (sim->options.admission) {
        admission_sim_settle(sim);
        return;
    }
    (void)sim_await_quiet(sim, "after the last fault");
    sim->result->settled_ms = sim->now_ms - begin_ms;
    for (size_t i = 0; i < ARRAY_LENGTH(checks) && !sim->result->broken; i++)
        checks[i](sim);
}

static void init(struct sim *sim, const struct sim_options *options, struct sim_result *result)
{
    *sim = (struct sim){.options = *options, .result = result, .now_ms = 1000, .hash = 1};
    ASSERT(sim->options.nodes > 0 && sim->options.nodes <= SIM_NODES_MAX);
    sim->loss_ppm = options->loss_ppm;
    sim->writes_left = options->writes_max;
    prng_seed(&sim->prng, options->seed);
    prng_seed(&sim->fault_prng, hash64_pair(options->seed, 13));
    prng_seed(&sim->liar_prng, hash64_pair(options->seed, 15));
    prng_seed(&sim->write_prng, hash64_pair(options->seed, 14));
    prng_seed(&sim->job_prng, hash64_pair(options->seed, 18));
    prng_seed(&sim->daemon_prng, hash64_pair(options->seed, 19));
    prng_seed(&sim->affinity_prng, hash64_pair(options->seed, 20));
    prng_seed(&sim->volume_prng, hash64_pair(options->seed, 21));
    prng_seed(&sim->statefulset_prng, hash64_pair(options->seed, 22));
    prng_seed(&sim->api_prng, hash64_pair(options->seed, 175));
    prng_seed(&sim->slowdown_prng, hash64_pair(options->seed, 176));
    TAILQ_INIT(&sim->woken);
    effects_init(&sim->effects);
    /* The first node is everyone's seed. */
    sim->options.nat_count = (uint32_t)min_u64(options->nat_count, sim->options.nodes - 1);
    sim->shared = intern_new();
    sim->nodes = MEM_NEW_ARRAY(struct sim_node, sim->options.nodes);
    sim->side = MEM_NEW_ARRAY(uint32_t, sim->options.nodes);
    sim->mappings =
        MEM_NEW_ARRAY(struct nat_mapping, (size_t)options->nat_count * sim->options.nodes + 1);
    for (uint32_t i = 0; i < sim->options.nodes; i++)
        node_init(sim, i);
    mix_init(sim);
    fault_heal(sim);
    users_init(sim);
    backoff_init(sim);
    durability_init(sim);
    leases_init(sim);
    stats_init(sim);
    if (options->admission)
        admission_sim_init(sim);
}

static void run_scenario(struct sim *sim)
{
    sim->quiet = true;
    script_run(sim, sim->options.script);
    for (uint32_t i = 0; i < sim->options.nodes; i += 1 + sim->options.nodes / SIM_SMALL_NODES)
        if (sim->nodes[i].core != NULL)
            core_validate(sim->nodes[i].core);
}

/* Runs the simulation with random user writes and faults, and then the final checks. */
static void run_swarm(struct sim *sim)
{
    uint64_t end_ms = sim->now_ms + sim->options.duration_ms;
    bool samples = sim->options.svg != NULL;
    plan(sim);
    while (samples && sim->now_ms + STATS_SAMPLE_MS < end_ms) {
        if (!sim_run_until(sim, sim->now_ms + STATS_SAMPLE_MS))
            return;
        stats_sample(sim);
    }
    if (sim_run_until(sim, end_ms))
        settle(sim);
}

static void write_csv(struct sim *sim, FILE *csv)
{
    for (size_t i = 0; stats_metric_names[i] != NULL; i++) {
        double value = 0;
        (void)stats_metric(sim, stats_metric_names[i], &value);
        fprintf(csv, "%" PRIu64 ",%" PRIu64 ",0,%s,%.6g\n", sim->options.seed, sim->now_ms,
                stats_metric_names[i], value);
    }
}

void sim_run(const struct sim_options *options, struct sim_result *ret_result)
{
    struct sim *sim = MEM_NEW(struct sim);
    *ret_result = (struct sim_result){.broken = false};
    init(sim, options, ret_result);
    every_kind_start(sim);
    if (options->script != NULL)
        run_scenario(sim);
    else if (options->replicas || options->slow)
        replicas_run(sim);
    else if (options->history)
        history_run(sim);
    else if (options->csi)
        csi_run(sim);
    else if (options->on_demand)
        on_demand_run(sim);
    else if (options->models)
        models_run(sim);
    else if (options->cards)
        cards_run(sim);
    else if (options->edits)
        edits_run(sim);
    else if (options->rollouts)
        coordinators_run(sim);
    else if (options->gangs)
        gangs_run(sim);
    else if (options->blips)
        blips_run(sim);
    else if (options->queue)
        queue_mode_run(sim);
    else if (options->cron_runs > 0)
        soak_run(sim);
    else
        run_swarm(sim);
    every_kind_check(sim, "at the end");
    every_kind_stop(sim);
    if (options->csv != NULL)
        write_csv(sim, options->csv);
    if (options->svg != NULL)
        plot_write(sim, options->svg);
    ret_result->trace_hash = sim->hash;
    ret_result->virtual_ms = sim->now_ms;
    watchers_stop(sim);
    phases_stop(sim);
    requests_free(sim);
    for (uint32_t i = 0; i < sim->options.nodes; i++)
        node_fini(sim, &sim->nodes[i]);
    ASSERT(RB_EMPTY(&sim->connections));
    sim_events_free(sim);
    leases_fini(sim);
    effects_fini(&sim->effects);
    mem_free(sim->nodes);
    mem_free(sim->side);
    mem_free(sim->mappings);
    mem_free(sim->pending);
    mem_free(sim->volumes);
    mem_free(sim->once);
    apps_free(sim);
    admission_sim_free(sim);
    backoff_free(sim);
    durability_free(sim);
    finished_rollouts_free(sim);
    intern_free(sim->shared);
    stats_free(sim);
    mem_free(sim);
}
