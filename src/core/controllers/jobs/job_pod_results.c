/* Tracks the slot results of run-to-completion workloads (Jobs). A finished pod's assignment
 * disappears with its node, but finished work must not be repeated. Every node therefore remembers
 * the results, and jobs/job_progress_and_ttl.c writes them to a replicated object for restarted and
 * new nodes. */
#include <string.h>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "base/text.h"
#include "controllers/finished.h"
#include "model/encoding/json_slice.h"
#include "src/core/controllers/jobs/gang_attempts.h"
#include "src/core/controllers/jobs/job_parallelism_and_backoff.h"
#include "src/core/controllers/jobs/retries_and_policies.h"
#include "src/core/controllers/pods/lifecycle.h"
#include "src/core/controllers/state/index_ranges.h"
#include "src/core/controllers/state/progress_records.h"
#include "src/core/controllers/state/workloads.h"
#include "src/core/controllers/workloads/workload.h"

void run_free(struct control_workload *workload)
{
    if (workload->run != NULL)
        mem_free(workload->run->slots);
    mem_free(workload->run);
    workload->run = NULL;
}

static void resize(struct control_run *run, uint32_t slots_count)
{
    if (slots_count <= run->slots_count)
        return;
    run->slots = mem_realloc(run->slots, slots_count, sizeof(run->slots[0]));
    memset(run->slots + run->slots_count, 0,
           (slots_count - run->slots_count) * sizeof(run->slots[0]));
    run->slots_count = slots_count;
}

/* ---- From the progress object */

struct merging {
    struct control_run *run;
    const struct model_job *spec;
    const struct store *store;
    boot_ms_t now_boot_ms;
    bool node_is_dead; /* The visited assignments are on dead nodes, and failover is allowed. */
};

static void note_done(void *context, uint32_t ordinal)
{
    struct merging *merging = context;
    merging->run->slots[ordinal].succeeded = true;
}

static void merge_failures(struct merging *merging, const struct kube_job_progress *recorded)
{
    struct control_run *run = merging->run;
    KUBE_FOREACH (failure, recorded->failures) {
        json_auto_t *value = slice_parse(failure.value);
        uint32_t ordinal = 0;
        const char *digit = failure.key;
        for (; *digit >= '0' && *digit <= '9' && ordinal < run->slots_count; digit++)
            ordinal = ordinal * 10 + (uint32_t)(*digit - '0');
        uint32_t count = (uint32_t)json_integer_value(json_array_get(value, 0));
        if (*digit != '\0' || ordinal >= run->slots_count || run->slots[ordinal].failures >= count)
            continue;
        run->slots[ordinal].failures = count;
        run->slots[ordinal].failed_by_policy = json_is_true(json_array_get(value, 2));
        run->slots[ordinal].failed_wall_ms =
            (wall_ms_t)json_integer_value(json_array_get(value, 1));
        run->slots[ordinal].failed_boot_ms = merging->now_boot_ms;
    }
}

static void merge_object(struct merging *merging, const struct control_workload *workload)
{
    struct control_run *run = workload->run;
    struct model_key key;
    if (!model_key_parse(workload->key, &key))
        return;
    const struct store_object *object =
        progress_of_object(merging->store, MODEL_KIND_JOBPROGRESS, &key, workload->uid);
    if (object == NULL || object->version.hlc == run->progress_hlc)
        return;
    run->progress_hlc = object->version.hlc;
    const struct kube_job_progress *recorded = KUBE_OF(job_progress, object);
    run->progress.started_wall_ms = recorded->started_wall_ms;
    run->progress.ended_wall_ms = recorded->ended_wall_ms;
    TEXT_COPY(run->progress.result, recorded->result);
    if (recorded->met->is_set) {
        run->progress.met_wall_ms = recorded->met->wall_ms;
        run->progress.met_rule = recorded->met->rule;
    }
    const bool is_latest = attempts_merge(run, recorded->gang, merging->now_boot_ms);
    const bool has_succeeded =
        run->progress.met_wall_ms != 0 || string_equal(run->progress.result, RESULT_COMPLETE);
    if (is_latest || has_succeeded)
        ranges_read(recorded->succeeded, run->slots_count, note_done, merging);
    run->has_succeeded = run->has_succeeded || has_succeeded;
    merge_failures(merging, recorded);
}

/* ---- From assignments */

static bool is_disrupted(const struct merging *merging, const struct wire_assignment *assignment)
{
    if (assignment->state == WIRE_ASSIGNMENT_STATE_FAILED)
        return assignment_was_lost(assignment);
    if (assignment->state == WIRE_ASSIGNMENT_STATE_STOPPING)
        return bytes_equal_string(assignment->reason, REASON_DISRUPTED);
    return merging->node_is_dead && assignment->state != WIRE_ASSIGNMENT_STATE_INTENT;
}

static void note_failure(struct control_run *run, uint32_t ordinal, wall_ms_t created_wall_ms,
                         boot_ms_t now_boot_ms, enum kube_failure_action action)
{
    struct slot_outcome *slot = &run->slots[ordinal];
    /* A failure must not be counted twice. */
    ASSERT(created_wall_ms > slot->failed_wall_ms);
    slot->failed_wall_ms = created_wall_ms;
    slot->failed_boot_ms = now_boot_ms;
    slot->failures += action != KUBE_FAILURE_ACTION_IGNORE;
    slot->ignored += action == KUBE_FAILURE_ACTION_IGNORE;
    slot->failed_by_policy |= action == KUBE_FAILURE_ACTION_FAIL_INDEX;
    run->progress.failed_by_policy |= action == KUBE_FAILURE_ACTION_FAIL_JOB;
}

static void note_assignment(const struct merging *merging,
                            const struct store_assignment_brief *brief)
{
    if (brief->ordinal >= merging->run->slots_count)
        return;
    struct slot_outcome *slot = &merging->run->slots[brief->ordinal];
    slot->succeeded = slot->succeeded || brief->state == WIRE_ASSIGNMENT_STATE_SUCCEEDED;
    enum kube_failure_action on_disruption = job_disruption_action(merging->spec);
    bool failed = brief->state == WIRE_ASSIGNMENT_STATE_FAILED;
    bool disruption_counts = on_disruption != KUBE_FAILURE_ACTION_IGNORE && !slot->succeeded;
    if ((!failed && !disruption_counts) || brief->created_wall_ms <= slot->failed_wall_ms)
        return;
    const struct wire_assignment *assignment =
        store_assignment(merging->store, brief->node, brief->pod_uid);
    if (assignment == NULL)
        return;
    bool disrupted = is_disrupted(merging, assignment);
    if (disrupted ? disruption_counts : failed)
        note_failure(merging->run, brief->ordinal, brief->created_wall_ms, merging->now_boot_ms,
                     disrupted ? on_disruption : job_failure_action(merging->spec, assignment));
}

static void count_restarts(struct control_run *run, const struct wire_assignment *assignment)
{
    bool ended = state_is_finished(assignment->state);
    for (size_t i = 0; i < assignment->containers_count && !ended; i++)
        run->restarts += assignment->containers[i].restarts;
}

/* As in Kubernetes, an index that a resize removes runs again if it is added back. */
static void forget_removed_indexes(const struct control_workload *workload)
{
    if (!workload->spec->run.indexed || workload->runs_once)
        return;
    for (uint32_t i = workload->spec->run.completions; i < workload->run->slots_count; i++)
        workload->run->slots[i] = (struct slot_outcome){.succeeded = false};
}

void run_refresh(const struct control_view *view, struct control_workload *workload)
{
    if (!workload->controller->runs_to_completion || workload->spec == NULL)
        return;
    if (workload->run == NULL)
        workload->run = MEM_NEW(struct control_run);
    struct merging merging = {.run = workload->run,
                              .spec = &workload->spec->run,
                              .store = view->store,
                              .now_boot_ms = view->now.boot_ms};
    resize(workload->run, workload->slots_count);
    merge_object(&merging, workload);
    workload->run->restarts = 0;
    workload->run->progress.gang.applies = workload->is_gang;
    if (workload->is_gang) {
        attempts_refresh(view, workload);
        return;
    }
    STORE_BRIEFS_FOREACH (brief, view->store, .workload_uid = workload->uid)
        note_assignment(&merging, brief);
    /* A started pod on a dead node normally counts as disrupted. A pod that runs at most once does
     * not, because its node may return, and only a verdict ends that wait (jobs/run_once.h). */
    merging.node_is_dead = view->may_heal && !workload->runs_once;
    STORE_BRIEFS_FOREACH (brief, view->store, .workload_uid = workload->uid, .is_stale = true)
        note_assignment(&merging, brief);
    forget_removed_indexes(workload);
    if (workload->spec->restart_policy == MODEL_RESTART_ON_FAILURE)
        STORE_ASSIGNMENTS_FOREACH (assignment, view->store, .workload_uid = workload->uid)
            count_restarts(workload->run, assignment);
}

struct slot_outcome run_outcome(const struct control_workload *workload, uint32_t ordinal)
{
    const struct control_run *run = workload->run;
    return run != NULL && ordinal < run->slots_count ? run->slots[ordinal]
                                                     : (struct slot_outcome){.succeeded = false};
}

bool run_has_ended(const struct control_workload *workload, uint32_t ordinal)
{
    const struct slot_outcome outcome = run_outcome(workload, ordinal);
    if (workload->is_gang)
        return run_is_finished(workload);
    return outcome.succeeded || outcome.failed_by_policy;
}

bool run_is_latest_attempt(const struct control_workload *workload, uint32_t attempt)
{
    const struct control_run *run = workload->run;
    return workload->is_gang && attempt > 0 &&
           (run == NULL || (attempt >= run->progress.gang.begun && !run->has_succeeded &&
                            !run_is_finished(workload)));
}

bool run_is_finished(const struct control_workload *workload)
{
    return workload->run != NULL && workload->run->progress.result[0] != '\0';
}

bool control_is_passive(const struct control *control, const uint8_t uid[static 16])
{
    const struct control_workload *workload = workload_find(control, uid);
    if (workload == NULL || workload->is_mirror)
        return workload == NULL || workload->is_finished;
    return workload->run != NULL && string_equal(workload->run->progress.result, RESULT_COMPLETE);
}

bool control_job_has_ended(const struct control *control, const uint8_t uid[static 16])
{
    const struct control_workload *workload = workload_find(control, uid);
    return workload != NULL && run_is_finished(workload);
}

bool run_ignores_failure(const struct control_workload *workload,
                         const struct wire_assignment *assignment)
{
    return assignment != NULL && assignment->state == WIRE_ASSIGNMENT_STATE_FAILED &&
           !assignment_was_lost(assignment) &&
           job_failure_action(&workload->spec->run, assignment) == KUBE_FAILURE_ACTION_IGNORE;
}

void run_note_lost(struct control_workload *workload, uint32_t ordinal, struct instant now)
{
    const struct slot_outcome outcome = run_outcome(workload, ordinal);
    if (workload->run != NULL && outcome.failures == 0)
        note_failure(workload->run, ordinal, max_u64(now.wall_ms, outcome.failed_wall_ms + 1),
                     now.boot_ms, job_disruption_action(&workload->spec->run));
}

void run_show(const struct control_workload *workload, struct workload_view *view)
{
    const struct control_run *run = workload->run;
    if (run == NULL)
        return;
    view->progress = run->progress;
    view->pods.restarts = run->restarts;
    for (uint32_t i = 0; i < view->slots_count && i < run->slots_count; i++)
        view->slots[i].outcome = run->slots[i];
}
