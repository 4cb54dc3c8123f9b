/* Invariant 48: a CronJob that runs every minute misses no run, and leaks nothing in memory or on
 * disk. Only tombstones remain, and their number is bounded. */
#include <inttypes.h>
#include <malloc.h>

#include "tests/sim/src/sim_internal.h"

#define MINUTE_MS     60000
#define SAMPLES_COUNT 8
/* Allowed heap growth, for buffers and tables that vary with the work in progress. */
#define HEAP_SLACK_BYTES (UINT64_C(384) << 10)
/* Allowed growth in the record count. It covers the objects, versions and assignment of one CronJob
 * run. */
#define RECORDS_SLACK 16
/* Number of CronJob runs after which the tombstone count must stop growing. Nodes reach their
 * tombstone limit halfway there. */
#define TOMBSTONES_FLAT_RUNS 80000

/* Totals over all nodes. */
struct usage {
    uint64_t heap_bytes, disk_bytes, disk_records, objects, assignments, tombstones;
};

static struct usage measure(struct sim *sim)
{
    struct usage usage = {.heap_bytes = 0};
    for (uint32_t i = 0; i < sim->options.nodes; i++) {
        struct sim_node *node = &sim->nodes[i];
        struct core_stats stats;
        check_starts_free(node); /* Exclude the simulator's own record of pods. */
        core_validate(node->core);
        core_stats(node->core, &stats);
        const struct core_member_details self = core_member_details(node->core, node->node_id);
        if (self.problems_count > 0)
            sim_break(sim, "invariant 48: m%u reports a problem: %.*s", i,
                      (int)self.problems[0].message.size_bytes,
                      (const char *)self.problems[0].message.data);
        usage.objects += stats.objects;
        usage.assignments += stats.assignments;
        usage.tombstones += stats.tombstones;
        sim_disk_measure(node, &usage.disk_records, &usage.disk_bytes);
    }
    const struct mallinfo2 heap = mallinfo2();
    usage.heap_bytes = heap.uordblks + heap.hblkhd;
    return usage;
}

static void expect_flat(struct sim *sim, const char *what, uint64_t half, uint64_t end,
                        uint64_t slack)
{
    if (end > half + slack && !sim->result->broken)
        sim_break(sim, "invariant 48: %s grew from %" PRIu64 " to %" PRIu64 " in the second half",
                  what, half, end);
}

static void check(struct sim *sim, const struct usage *half, const struct usage *end)
{
    uint64_t nodes = sim->options.nodes, slack = RECORDS_SLACK * nodes;
    expect_flat(sim, "tombstones", half->tombstones, end->tombstones, slack);
    expect_flat(sim, "objects", half->objects, end->objects, slack);
    expect_flat(sim, "assignments", half->assignments, end->assignments, slack);
    expect_flat(sim, "records on disk", half->disk_records, end->disk_records, slack);
    expect_flat(sim, "bytes of heap", half->heap_bytes, end->heap_bytes,
                half->heap_bytes / 50 + HEAP_SLACK_BYTES * nodes);
}

/* Lowers the tombstone limit for short soak tests, so that they reach the same steady state. */
void soak_configure(const struct sim *sim, struct core_config *config)
{
    if (sim->options.cron_runs > 0 && sim->options.cron_runs < TOMBSTONES_FLAT_RUNS)
        config->tombstones_max = RECORDS_SLACK + sim->options.cron_runs / 8;
}

void soak_run(struct sim *sim)
{
    struct usage half = {.heap_bytes = 0}, usage = half;
    sim->quiet = true;
    for (uint32_t i = 0; i < sim->options.nodes; i++)
        node_boot(sim, &sim->nodes[i]);
    /* Samples are taken in the middle of a minute, between two runs. */
    uint64_t begin_ms = MINUTE_MS + MINUTE_MS / 2 - SIM_EPOCH_WALL_MS % MINUTE_MS;
    if (!sim_run_until(sim, begin_ms))
        return;
    once_create_cronjob(sim, &sim->nodes[0], sim->options.cron_forbids ? "Forbid" : "Allow", 1, 0);
    for (uint64_t sample = 1; sample <= SAMPLES_COUNT; sample++) {
        uint64_t runs = sim->options.cron_runs * sample / SAMPLES_COUNT;
        if (!sim_run_until(sim, begin_ms + runs * MINUTE_MS))
            return;
        usage = measure(sim);
        half = sample == SAMPLES_COUNT / 2 ? usage : half;
        printf("%" PRIu64 " runs: heap %" PRIu64 " KiB, disk %" PRIu64 " KiB in %" PRIu64
               " records, %" PRIu64 " objects, %" PRIu64 " assignments, %" PRIu64 " tombstones\n",
               sim->result->pods_started, usage.heap_bytes >> 10, usage.disk_bytes >> 10,
               usage.disk_records, usage.objects, usage.assignments, usage.tombstones);
        (void)fflush(stdout);
        if (sim->result->pods_started < runs)
            sim_break(sim, "invariant 48: only %" PRIu64 " of %" PRIu64 " runs have started",
                      sim->result->pods_started, runs);
    }
    check(sim, &half, &usage);
}
