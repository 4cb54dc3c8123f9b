/* The Job controller. Each completion is a slot, and `parallelism` slots run at a time, lowest
 * first. A failed pod is retried with exponential backoff until the failures exceed backoffLimit.
 *
 * Progress is recorded in a JobProgress object. The pods of a finished Job stop only after that
 * object records the result, so that all nodes agree on it. */
#include <stdio.h>

#include "base/array.h"
#include "base/backoff.h"
#include "base/minmax.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "src/core/controllers/jobs/gang.h"
#include "src/core/controllers/jobs/job_parallelism_and_backoff.h"
#include "src/core/controllers/jobs/retries_and_policies.h"
#include "src/core/controllers/state/index_ranges.h"
#include "src/core/controllers/state/workloads.h"

/* Initial retry delay after a pod fails, as in Kubernetes. It doubles with each failure. */
#define RETRY_MS     10000
#define RETRY_MS_MAX 360000

/* A surplus pod is stopped only after this age, by which time this node knows which other pods have
 * finished. */
#define SURPLUS_MS 3000

/* The reasons and messages of the Failed condition. */
static const struct {
    const char *reason, *message;
} failures[] = {
    {"BackoffLimitExceeded", "Job has reached the specified backoff limit"},
    {"DeadlineExceeded", "Job was active longer than specified deadline"},
    {"FailedIndexes", "Job has failed indexes"},
    {"MaxFailedIndexesExceeded", "Job has exceeded the specified maximal number of failed indexes"},
    {"PodFailurePolicy", "a pod failure matched a FailJob rule of podFailurePolicy"},
};

static uint32_t slots(const struct model_workload *spec)
{
    return spec->replicas;
}

static bool runs_once(const struct model_workload *spec)
{
    return !spec->run.is_external && job_runs_once(&spec->run);
}

/* Appends job-x8k2p, or job-3-x8k2p for an Indexed Job. */
static void name_pod(const struct model_workload *spec, uint32_t ordinal,
                     const uint8_t uid[static 16], struct buf *name)
{
    name_prefix(spec, spec->run.indexed ? 12 : 6, name);
    if (spec->run.indexed)
        buf_printf(name, "-%u", ordinal);
    name_suffix(uid, name);
}

/* ---- Job state */

static bool index_failed(const void *context, uint32_t ordinal)
{
    const struct workload_view *workload = context;
    const struct slot_outcome *outcome = &workload->slots[ordinal].outcome;
    return !outcome->succeeded &&
           (outcome->failed_by_policy || outcome->failures > workload->spec->run.retries_per_index);
}

static bool has_succeeded(const void *context, uint32_t ordinal)
{
    const struct workload_view *workload = context;
    return workload->slots[ordinal].outcome.succeeded;
}

/* Returns true if the slot needs no further pod. A gang's next attempt runs all ranks again. */
static bool slot_is_done(const struct workload_view *workload, const struct slot_assignments *slot)
{
    const struct gang_attempts *gang = &workload->progress.gang;
    return slot->outcome.succeeded &&
           (!gang->applies || gang_is_running(gang, workload->now.boot_ms));
}

static uint32_t count_terminating(const struct workload_view *workload)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < workload->slots_count; i++)
        count += workload->slots[i].count - workload->slots[i].running;
    return count;
}

static const char *failure_of(const struct workload_view *workload, const struct job_run *run)
{
    const struct model_job *spec = &workload->spec->run;
    /* A failed attempt of a gang counts for each of its indexes. */
    const bool is_gang_out_of_retries =
        spec->gang && workload->progress.gang.outcome.failures > spec->retries_per_index;
    if (workload->progress.failed_by_policy)
        return "PodFailurePolicy";
    if (run->failures + workload->pods.restarts > spec->retries || is_gang_out_of_retries)
        return "BackoffLimitExceeded";
    if (run->failed_indexes > spec->failed_indexes_max)
        return "MaxFailedIndexesExceeded";
    if (run->failed_indexes > 0 && run->succeeded + run->failed_indexes >= spec->completions)
        return "FailedIndexes";
    return run->deadline_boot_ms <= workload->now.boot_ms ? "DeadlineExceeded" : NULL;
}

/* Sets the Job's result in `run`, if it has one. As in Kubernetes, if the Job has both failed and
 * met its successPolicy, the failure wins, unless the success was recorded first. */
static void decide_result(const struct workload_view *workload, struct job_run *run)
{
    const struct model_job *spec = &workload->spec->run;
    const struct run_progress *progress = &workload->progress;
    const bool is_complete = spec->any_completes ? run->succeeded > 0 && workload->pods.active == 0
                                                 : run->succeeded >= spec->completions;
    run->success_rule = progress->met_wall_ms != 0 ? progress->met_rule : JOB_NO_RULE;
    if (progress->result[0] != '\0') {
        run->result = progress->result;
        return;
    }
    if (run->success_rule == JOB_NO_RULE && !is_complete)
        run->result = failure_of(workload, run);
    if (run->success_rule == JOB_NO_RULE && run->result == NULL)
        run->success_rule = job_success_rule(spec, workload->slots_count, has_succeeded, workload);
    if (is_complete || (run->success_rule != JOB_NO_RULE &&
                        workload->pods.active + count_terminating(workload) == 0))
        run->result = RESULT_COMPLETE;
}

struct job_run job_run_of(const struct workload_view *workload)
{
    const struct run_progress *progress = &workload->progress;
    uint64_t deadline_ms = (uint64_t)workload->spec->run.deadline_seconds * 1000;
    struct job_run run = {.deadline_boot_ms = BOOT_MS_NEVER};
    for (uint32_t i = 0; i < workload->slots_count; i++) {
        run.succeeded += workload->slots[i].outcome.succeeded;
        run.failures += workload->slots[i].outcome.failures;
        run.failed_indexes += index_failed(workload, i);
    }
    run.failures += progress->gang.outcome.failures;
    if (workload->spec->run.has_deadline && progress->started_wall_ms > 0) {
        wall_ms_t end_wall_ms = progress->started_wall_ms + deadline_ms;
        run.deadline_boot_ms =
            workload->now.boot_ms +
            (end_wall_ms > workload->now.wall_ms ? end_wall_ms - workload->now.wall_ms : 0);
    }
    decide_result(workload, &run);
    run.is_decided = run.result != NULL || run.success_rule != JOB_NO_RULE;
    return run;
}

/* ---- Desired actions */

static boot_ms_t retry_at(const struct slot_outcome *outcome)
{
    const uint32_t count = outcome->failures + outcome->ignored;
    return count > 0 ? outcome->failed_boot_ms + backoff_ms(count, RETRY_MS, RETRY_MS_MAX) : 0;
}

static const char *why_stop(const struct workload_view *workload,
                            const struct slot_assignments *slot, bool too_many)
{
    bool settled = slot->own.created_wall_ms + SURPLUS_MS <= workload->now.wall_ms;
    if (!slot->own.present)
        return NULL;
    if (workload->progress.result[0] != '\0')
        return "the Job has finished";
    if (workload->progress.met_wall_ms != 0)
        return "the Job has met its successPolicy";
    if (workload->spec->run.suspended)
        return "the Job is suspended";
    if (slot_is_done(workload, slot))
        return "another pod has completed this index";
    /* Never stop a started run-once pod for exceeding the parallelism. This node may not know yet
     * that other pods have finished, and the pod could not be run again. */
    if (runs_once(workload->spec) && slot->own.state != WIRE_ASSIGNMENT_STATE_INTENT)
        return NULL;
    return too_many && settled ? "the Job exceeds its parallelism" : NULL;
}

static const char *why_idle(const struct workload_view *workload, const struct job_run *run,
                            uint32_t ordinal, bool too_many)
{
    const struct model_job *spec = &workload->spec->run;
    const struct slot_assignments *slot = &workload->slots[ordinal];
    if (run->is_decided)
        return "the Job has finished";
    if (spec->suspended)
        return "the Job is suspended";
    if (slot_is_done(workload, slot) || (spec->any_completes && run->succeeded > 0))
        return "the index is complete";
    if (index_failed(workload, ordinal))
        return "the index has failed";
    if (too_many)
        return "the Job runs as many pods as its parallelism allows";
    return retry_at(&slot->outcome) > workload->now.boot_ms ? "backing off after a failure" : NULL;
}

static bool is_finished(const struct workload_view *workload)
{
    return job_run_of(workload).is_decided;
}

/* Returns when the gang may begin its next attempt. It backs off only once the end of its last
 * attempt has been counted. */
static boot_ms_t gang_retry_at(const struct gang_attempts *gang)
{
    return gang->counted == gang->begun ? retry_at(&gang->outcome) : 0;
}

static bool may_start(const struct workload_view *workload)
{
    return !workload->spec->run.gang ||
           (gang_may_start(workload, gang_retry_at(&workload->progress.gang)) &&
            !workload->spec->run.suspended && !job_run_of(workload).is_decided);
}

static boot_ms_t decide(const struct workload_view *workload, struct slot_action *actions)
{
    const struct model_job *spec = &workload->spec->run;
    const struct job_run run = job_run_of(workload);
    boot_ms_t next_boot_ms = run.is_decided ? BOOT_MS_NEVER : run.deadline_boot_ms;
    bool none = spec->suspended || run.is_decided || (spec->any_completes && run.succeeded > 0);
    uint32_t before = 0; /* The number of earlier unfinished slots. */
    for (uint32_t i = 0; i < workload->slots_count; i++) {
        const struct slot_assignments *slot = &workload->slots[i];
        bool over = slot_is_done(workload, slot) || index_failed(workload, i);
        bool too_many = !over && before >= spec->parallelism;
        boot_ms_t retry_boot_ms = retry_at(&slot->outcome);
        bool pauses = retry_boot_ms > workload->now.boot_ms;
        actions[i].idle = why_idle(workload, &run, i, too_many);
        actions[i].waits = actions[i].idle != NULL;
        actions[i].stop = why_stop(workload, slot, too_many);
        if (pauses && !over)
            next_boot_ms = min_u64(next_boot_ms, retry_boot_ms);
        if (too_many && slot->own.present && actions[i].stop == NULL)
            next_boot_ms = min_u64(next_boot_ms, workload->now.boot_ms + SURPLUS_MS);
        before += !over;
    }
    if (spec->gang && !none)
        next_boot_ms = min_u64(
            next_boot_ms, gang_decide(workload, gang_retry_at(&workload->progress.gang), actions));
    return next_boot_ms;
}

/* ---- Status */

json_t *job_completed_indexes(const struct workload_view *workload)
{
    return ranges_write(workload->slots_count, has_succeeded, workload);
}

static void add_condition(json_t *status, const char *type, const char *reason, const char *message,
                          wall_ms_t since_wall_ms)
{
    field_set_time(status_condition(status, type, true, reason, message, since_wall_ms),
                   "lastProbeTime", since_wall_ms);
}

/* Sets the conditions of a finished Job: `early_type` and then `type`, as Kubernetes does. Clients
 * may wait for either. */
static void set_end(json_t *status, const struct run_progress *progress, const char *type,
                    const char *early_type, const char *reason, const char *message)
{
    add_condition(status, type, reason, message, progress->ended_wall_ms);
    add_condition(status, early_type, reason, message, progress->ended_wall_ms);
}

static void set_success(json_t *status, const struct run_progress *progress, bool is_complete)
{
    char message[48];
    TEXT_FORMAT(message, "Matched rules at index %u", progress->met_rule);
    add_condition(status, "SuccessCriteriaMet", "SuccessPolicy", message, progress->met_wall_ms);
    if (is_complete)
        add_condition(status, "Complete", "SuccessPolicy", message, progress->ended_wall_ms);
}

static void status(const struct workload_view *workload, json_t *status)
{
    const struct job_run run = job_run_of(workload);
    const struct run_progress *progress = &workload->progress;
    if (workload->spec->run.is_external)
        return;
    bool complete = string_equal(progress->result, RESULT_COMPLETE);
    bool suspended = workload->spec->run.suspended && progress->result[0] == '\0';
    json_auto_t *counts =
        json_pack("{s:I, s:I, s:I, s:I, s:I, s:{}}", "active", (json_int_t)workload->pods.active,
                  "ready", (json_int_t)workload->pods.ready, "succeeded", (json_int_t)run.succeeded,
                  "failed", (json_int_t)run.failures, "terminating",
                  (json_int_t)(progress->result[0] == '\0' ? count_terminating(workload) : 0),
                  "uncountedTerminatedPods");
    json_object_update(status, counts);
    field_set_time(status, "startTime", progress->started_wall_ms);
    if (complete)
        field_set_time(status, "completionTime", progress->ended_wall_ms);
    if (progress->gang.begun > 0)
        json_object_set_new(status, "attempt", json_integer(progress->gang.begun));
    if (workload->spec->run.indexed)
        json_object_set_new(status, "completedIndexes", job_completed_indexes(workload));
    if (workload->spec->run.retries_per_index != UINT32_MAX)
        json_object_set_new(status, "failedIndexes",
                            ranges_write(workload->slots_count, index_failed, workload));
    if (suspended)
        add_condition(status, "Suspended", "JobSuspended", "Job suspended",
                      workload->generation > 1 ? workload->written_wall_ms
                                               : workload->created_wall_ms);
    if (progress->met_wall_ms != 0)
        set_success(status, progress, complete);
    else if (complete)
        set_end(status, progress, "Complete", "SuccessCriteriaMet", "CompletionsReached",
                "Reached expected number of succeeded pods");
    for (size_t i = 0; i < ARRAY_LENGTH(failures); i++)
        if (string_equal(progress->result, failures[i].reason))
            set_end(status, progress, "Failed", "FailureTarget", failures[i].reason,
                    failures[i].message);
}

const struct controller controller_job = {
    .kind = MODEL_KIND_JOB,
    .runs_to_completion = true,
    .slots = slots,
    .runs_once = runs_once,
    .decide = decide,
    .is_finished = is_finished,
    .may_start = may_start,
    .name_pod = name_pod,
    .status = status,
};
