/* Updates the trees of one round: copies while the pods run, runs the hooks, freezes the pods,
 * copies what is left, and thaws them. This code runs on a job's thread, except for the functions
 * that it passes to jobs_call(). */
#include <inttypes.h>
#include <unistd.h>

#include "model/object/volume_policy.h"
#include "os/clock.h"
#include "pool/pool.h"
#include "runtime/freeze.h"
#include "src/agent/agent_internal.h"
#include "src/agent/jobs.h"
#include "src/agent/volumes/capture_hooks.h"
#include "src/agent/volumes/capture_internal.h"
#include "src/agent/volumes/capture_report.h"

/* A pass that writes less than this is so short that the next one will find little to write. */
#define QUIET_BYTES     ((uint64_t)32 << 20)
#define LARGE_BYTES     ((uint64_t)1 << 30)
#define PRECOPIES_MAX   8
#define ATTEMPTS_MAX    5
#define RETRY_MS        1000
#define CANCEL_CHECK_MS 50

/* ---- Copying */

/* Makes one pass over every tree, and adds up the costs. */
static int update_trees(struct capture_round *round, struct dirtree_pass pass,
                        struct dirtree_pass_cost *ret_cost)
{
    int result = 0;
    *ret_cost = (struct dirtree_pass_cost){.cpu_ms = 0};
    pass.cancelled = &round->cancelled;
    for (size_t i = 0; i < round->trees_count && result == 0; i++) {
        struct dirtree_pass_cost cost = {.cpu_ms = 0};
        result = capture_copy_update(round->trees[i], pass, &cost, &round->error);
        ret_cost->compared_bytes += cost.compared_bytes;
        ret_cost->written_bytes += cost.written_bytes;
        ret_cost->cpu_ms += cost.cpu_ms;
        round->trees[i]->cpu_ms = cost.cpu_ms;
    }
    return result;
}

static int tidy_trees(struct capture_round *round)
{
    for (size_t i = 0; i < round->trees_count; i++)
        if (round->trees[i]->mirror != NULL &&
            dirtree_mirror_tidy(round->trees[i]->mirror, &round->error) < 0)
            return -1;
    return 0;
}

/* Copies while the pods run, until a pass is cheap or passes stop getting cheaper. The cost of the
 * last one predicts that of the pass under the freeze. */
static int precopy(struct capture_round *round, struct dirtree_pass_cost *ret_cost)
{
    uint64_t settled_ms = monotonic_ms() + DIRTREE_MIRROR_SETTLE_MS, previous_cpu_ms = UINT64_MAX;
    for (unsigned i = 0; i < PRECOPIES_MAX; i++) {
        /* Files that were written just before the round are compared until they have settled. */
        const uint64_t began_ms = monotonic_ms();
        bool is_settled = began_ms > settled_ms;
        if (update_trees(round, (struct dirtree_pass){.is_final = false}, ret_cost) < 0 ||
            tidy_trees(round) < 0)
            return -1;
        round->precopy_ms = monotonic_ms() - began_ms;
        if ((ret_cost->cpu_ms <= round->freeze_ms_max / 2 &&
             ret_cost->written_bytes <= QUIET_BYTES) ||
            ret_cost->cpu_ms > previous_cpu_ms / 4 * 3)
            break;
        if (is_settled)
            previous_cpu_ms = ret_cost->cpu_ms;
    }
    return 0;
}

/* ---- Steps on the event loop */

static void on_step_done(void *context)
{
    struct capture_round *round = context;
    uv_sem_post(&round->step_done);
}

static void run_step(struct capture_round *round, void (*begin)(void *agent, void *round))
{
    jobs_call(round->agent->jobs, begin, round);
    uv_sem_wait(&round->step_done);
}

static void begin_pre_hooks(void *agent, void *context)
{
    struct capture_round *round = context;
    capture_hooks_free(round->hooks);
    round->hooks = capture_hooks_new(agent, round->paths, round->trees_count);
    capture_hooks_run_pre(round->hooks, &round->error, on_step_done, round);
}

static void begin_post_hooks(void *agent, void *context)
{
    struct capture_round *round = context;
    capture_hooks_run_post(round->hooks, &round->error, on_step_done, round);
}

static void begin_freeze(void *owner, void *context)
{
    const struct agent *agent = owner;
    struct capture_round *round = context;
    const struct runtime_freeze_options options = {.host_paths = round->paths,
                                                   .host_paths_count = round->trees_count,
                                                   .duration_ms_max = round->freeze_ms_max,
                                                   .on_requested = on_step_done,
                                                   .user = round};
    round->instant = agent_now();
    if (runtime_freeze_begin(agent->runtime, &options, &round->freeze, &round->error) < 0)
        on_step_done(round);
}

static void end_freeze(void *agent, void *context)
{
    struct capture_round *round = context;
    struct error error = ERROR_INIT;
    if (runtime_freeze_deadline(round->freeze) != 0)
        capture_report_freeze(agent, round->freeze_ms);
    if (runtime_freeze_end(round->freeze, &error) < 0 && round->error.code == ERROR_NONE)
        round->error = error;
    round->freeze = NULL;
}

/* ---- The freeze */

static int copy_frozen(struct capture_round *round)
{
    struct dirtree_pass_cost cost;
    /* The pods wait for this thread now, so suspend the low priority of jobs. */
    pool_set_low_priority(false);
    run_step(round, begin_freeze);
    if (round->freeze != NULL) {
        const struct dirtree_pass pass = {
            .is_final = true, .deadline_boot_ms = runtime_freeze_deadline(round->freeze)};
        if (pass.deadline_boot_ms == 0)
            pool_set_low_priority(true);
        if (runtime_freeze_wait(round->freeze, &round->error) == 0)
            (void)update_trees(round, pass, &cost);
        round->freeze_ms = runtime_freeze_thaw(round->freeze);
        jobs_call(round->agent->jobs, end_freeze, round);
    }
    pool_set_low_priority(true);
    if (round->error.code == ERROR_TIMEOUT)
        error_prefix(&round->error, "the pods may be frozen for only %" PRIu32 " ms",
                     round->freeze_ms_max);
    return round->error.code == ERROR_NONE ? 0 : -1;
}

static int reject_cost(struct capture_round *round, const struct dirtree_pass_cost *cost)
{
    round->is_too_large = true;
    return error_set(&round->error, ERROR_TIMEOUT,
                     "the pods would be frozen for over %" PRIu64 " ms, and the limit is %" PRIu32
                     " ms. %s; annotate the PVC with " MODEL_VOLUME_FILESYSTEM
                     "=dedicated, or raise " MODEL_VOLUME_SNAPSHOT_FREEZE,
                     cost->cpu_ms, round->freeze_ms_max,
                     cost->compared_bytes > QUIET_BYTES
                         ? "Large files are being written"
                         : "The volume has too many files or extents");
}

/* Without a freeze, the snapshot of one file system is still what a power failure could leave. That
 * is better than none if the disk is too slow, or pods keep starting. */
static bool skips_freeze(const struct capture_round *round, unsigned attempt)
{
    return round->trees_count == 1 && round->trees[0]->method == CAPTURE_SNAPSHOT &&
           (attempt > 1 || round->precopy_ms > 2 * (uint64_t)round->freeze_ms_max);
}

static void pause_before_retry(const struct capture_round *round)
{
    for (unsigned ms = 0; ms < RETRY_MS && !atomic_load(&round->cancelled); ms += CANCEL_CHECK_MS)
        usleep(CANCEL_CHECK_MS * 1000);
}

/* Retries after a passing condition, such as a slow fsync(2) or a pod that is starting. `cost` is
 * that of the latest pass. */
static int freeze_and_copy(struct capture_round *round, struct dirtree_pass_cost cost)
{
    for (unsigned attempt = 1;; attempt++) {
        if (cost.cpu_ms > round->freeze_ms_max && capture_hooks_pods_count(round->hooks) > 0)
            return reject_cost(round, &cost);
        if (skips_freeze(round, attempt)) {
            round->instant = agent_now();
            return update_trees(round, (struct dirtree_pass){.is_final = true}, &cost);
        }
        if (copy_frozen(round) == 0)
            return 0;
        /* A small volume runs out of time only while the node is overloaded. */
        round->is_too_large =
            round->error.code == ERROR_TIMEOUT && attempt == ATTEMPTS_MAX &&
            (cost.compared_bytes > LARGE_BYTES || cost.cpu_ms > round->freeze_ms_max / 2);
        if (attempt == ATTEMPTS_MAX ||
            (round->error.code != ERROR_TIMEOUT && round->error.code != ERROR_UNAVAILABLE))
            return -1;
        round->error = ERROR_INIT;
        pause_before_retry(round);
        if (precopy(round, &cost) < 0)
            return -1;
    }
}

static void capture_trees(struct capture_round *round)
{
    struct dirtree_pass_cost cost;
    for (size_t i = 0; i < round->trees_count; i++)
        if (capture_copy_begin(round->trees[i], &round->error) < 0)
            return;
    round->instant = agent_now();
    if (round->trees[0]->method == CAPTURE_IN_PLACE || precopy(round, &cost) < 0)
        return;
    run_step(round, begin_pre_hooks);
    /* A hook usually makes the application write its buffers. */
    if (round->error.code == ERROR_NONE &&
        (!capture_hooks_have_run(round->hooks) || precopy(round, &cost) == 0))
        (void)freeze_and_copy(round, cost);
    run_step(round, begin_post_hooks);
    if (round->error.code == ERROR_NONE)
        (void)tidy_trees(round);
}

/* Pods can use up the space that was freed for a snapshot before it is taken. */
static bool has_lost_headroom(const struct capture_round *round)
{
    for (size_t i = 0; i < round->trees_count; i++)
        if (round->trees[i]->method == CAPTURE_SNAPSHOT && round->trees[i]->fd < 0)
            return round->error.code == ERROR_NO_SPACE && round->trees[i]->had_headroom;
    return false;
}

void capture_round_run(void *context)
{
    struct capture_round *round = context;
    for (unsigned attempt = 1;; attempt++) {
        capture_trees(round);
        if (attempt == ATTEMPTS_MAX || atomic_load(&round->cancelled) || !has_lost_headroom(round))
            return;
        round->error = ERROR_INIT;
    }
}
