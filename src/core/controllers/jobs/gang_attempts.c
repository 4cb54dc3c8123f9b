#include "src/core/controllers/jobs/gang_attempts.h"

#include "base/array.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "src/core/controllers/failover/silent_node_pod_facts.h"
#include "src/core/controllers/jobs/gang.h"
#include "src/core/controllers/jobs/retries_and_policies.h"
#include "src/core/controllers/state/workloads.h"

/* When a *rank*, one pod of the gang, fails or is lost, the attempt ends only after this delay. The
 * rank may have failed merely because one of its peers had exited. That peer's node needs time to
 * report why, for example that the peer has succeeded. */
#define EXIT_SETTLE_MS 2000
/* When a gang that was completely placed lacks a node for some rank, the other ranks keep their
 * nodes and resources for this long. */
#define KEEP_MS 120000

static void advance_attempts(struct control_run *run, uint32_t begun, uint32_t ended)
{
    struct gang_attempts *gang = &run->progress.gang;
    gang->ended = (uint32_t)max_u64(gang->ended, ended);
    begun = (uint32_t)max_u64(begun, ended);
    if (begun <= gang->begun || run->has_succeeded)
        return;
    for (uint32_t i = 0; i < run->slots_count && begun > 1; i++)
        run->slots[i].succeeded = false;
    gang->begun = begun;
    gang->has_failed = false;
    gang->over_boot_ms = gang->keep_until_boot_ms = BOOT_MS_NEVER;
}

/* ---- The progress object */

bool attempts_merge(struct control_run *run, const struct kube_job_progress_gang *recorded,
                    boot_ms_t now_boot_ms)
{
    struct gang_attempts *gang = &run->progress.gang;
    advance_attempts(run, recorded->begun, recorded->ended);
    gang->counted = (uint32_t)max_u64(gang->counted, recorded->counted);
    if (recorded->failures > gang->outcome.failures) {
        gang->outcome.failures = recorded->failures;
        gang->outcome.failed_boot_ms = now_boot_ms;
    }
    /* Once the Job has finished, its progress object never changes again, so other nodes could not
     * learn of a higher local count. Use the recorded one, so that all nodes report the same. */
    if (run->progress.result[0] != '\0')
        gang->outcome.failures = recorded->failures;
    return !recorded->is_set || recorded->begun == gang->begun;
}

json_t *attempts_record(const struct gang_attempts *gang)
{
    if (gang->begun == 0)
        return NULL;
    return json_pack("{s:I, s:I, s:I, s:I}", "begun", (json_int_t)gang->begun, "ended",
                     (json_int_t)gang->ended, "counted", (json_int_t)gang->counted, "failures",
                     (json_int_t)gang->outcome.failures);
}

/* ---- The assignments */

/* The state of one slot in the gang's latest attempt. */
struct rank {
    uint32_t members_count; /* The slot's pods that run in that attempt, or are about to. */
    bool is_explained;      /* Its pod failed, or was stopped because another had. */
    /* The slot has a pod that is assigned and waiting to start; and that pod has joined the next
     * attempt. */
    bool is_reserved, has_joined;
};

struct roll_call {
    const struct control_view *view;
    const struct control_workload *workload;
    bool is_stale; /* The visited assignments are on dead nodes. */
    struct rank *ranks;
    wall_ms_t first_wall_ms; /* When the oldest pod that has not started was created. */
    bool has_running;        /* A rank of any attempt runs or is stopping. */
    bool has_stopping;       /* A rank of the last attempt is stopping. */
    /* The rank that failed first; `failed_node` is 0 if none has failed. */
    uint64_t failed_node;
    uint8_t failed_uid[16];
    wall_ms_t failed_wall_ms;
};

static void note_attempt(struct control_run *run, const struct store_assignment_brief *brief)
{
    const uint32_t attempt = brief->attempt;
    /* A pod joins an attempt only after the one before it is over. */
    const uint32_t ended = (uint32_t)max_u64(brief->ended_attempt, attempt > 0 ? attempt - 1 : 0);
    advance_attempts(run, brief->state != WIRE_ASSIGNMENT_STATE_INTENT ? attempt : 0, ended);
}

/* Returns when the pod's first container failed, or UINT64_MAX if that is unknown. */
static wall_ms_t failure_wall_ms(const struct wire_assignment *assignment)
{
    wall_ms_t wall_ms = UINT64_MAX;
    for (size_t i = 0; i < assignment->containers_count; i++) {
        const struct wire_container_status *container = &assignment->containers[i];
        if (container->exit_code != 0 && container->finished_wall_ms != 0)
            wall_ms = min_u64(wall_ms, container->finished_wall_ms);
    }
    return wall_ms;
}

static void note_failed_rank(struct roll_call *call, const struct store_assignment_brief *brief)
{
    const struct wire_assignment *assignment =
        store_assignment(call->view->store, brief->node, brief->pod_uid);
    if (assignment == NULL || assignment_was_lost(assignment))
        return;
    const wall_ms_t wall_ms = failure_wall_ms(assignment);
    call->ranks[brief->ordinal].is_explained = call->workload->run->progress.gang.has_failed = true;
    if (call->failed_node != 0 && wall_ms >= call->failed_wall_ms)
        return;
    call->failed_node = brief->node;
    call->failed_wall_ms = wall_ms;
    ARRAY_COPY(call->failed_uid, brief->pod_uid);
}

static void note_rank(struct roll_call *call, const struct store_assignment_brief *brief)
{
    struct control_run *run = call->workload->run;
    if (brief->ordinal >= call->workload->slots_count)
        return;
    struct rank *rank = &call->ranks[brief->ordinal];
    const uint32_t begun = run->progress.gang.begun;
    const uint32_t attempt = brief->attempt;
    const bool is_member = begun > 0 && attempt == begun;
    if (brief->ended_attempt == begun && brief->ended_by_failure)
        rank->is_explained = run->progress.gang.has_failed = true;
    if (brief->state == WIRE_ASSIGNMENT_STATE_SUCCEEDED) {
        run->slots[brief->ordinal].succeeded |= is_member;
    } else if (brief->state == WIRE_ASSIGNMENT_STATE_FAILED) {
        if (is_member)
            note_failed_rank(call, brief);
    } else if (!call->is_stale) {
        const bool is_waiting = brief->state == WIRE_ASSIGNMENT_STATE_INTENT;
        const bool is_stopping = brief->state == WIRE_ASSIGNMENT_STATE_STOPPING;
        rank->members_count += is_member && !is_stopping;
        rank->is_reserved = rank->is_reserved || (is_waiting && !brief->awaited);
        if (is_waiting && !brief->awaited)
            call->first_wall_ms = min_u64(call->first_wall_ms, brief->created_wall_ms);
        rank->has_joined = rank->has_joined || (attempt > begun && !brief->awaited);
        call->has_running = call->has_running || !is_waiting;
        call->has_stopping |= is_member && is_stopping && !run->slots[brief->ordinal].succeeded;
    }
}

/* ---- The end of an attempt */

/* Returns how long the attempt may continue as it is, or UINT64_MAX if it has all of its ranks. */
static uint64_t patience_ms(const struct roll_call *call)
{
    const struct control_workload *workload = call->workload;
    bool is_missing = false, is_doubled = false;
    for (uint32_t i = 0; i < workload->slots_count; i++) {
        const uint32_t count = call->ranks[i].members_count;
        is_missing = is_missing || (count == 0 && !workload->run->slots[i].succeeded);
        is_doubled = is_doubled || count > 1; /* Both sides of a partition started it. */
    }
    if (call->has_stopping)
        return 0;
    return call->failed_node != 0 || is_doubled || is_missing ? EXIT_SETTLE_MS : UINT64_MAX;
}

static void watch_ranks(const struct roll_call *call, struct gang_attempts *gang)
{
    const boot_ms_t now_boot_ms = call->view->now.boot_ms;
    const uint64_t left_ms = patience_ms(call);
    const bool is_certain =
        call->failed_node != 0 || wait_end_of_unseen(call->view, call->workload) <= now_boot_ms;
    if (left_ms == UINT64_MAX)
        gang->over_boot_ms = BOOT_MS_NEVER;
    else if (call->view->may_heal && is_certain)
        gang->over_boot_ms = min_u64(gang->over_boot_ms, now_boot_ms + left_ms);
    /* A rank may only seem to be missing because this node has not received its assignment. Keep
     * postponing the end of the attempt until this node can be sure. */
    else
        gang->over_boot_ms = now_boot_ms + left_ms;
}

static bool rank_has_succeeded(const void *context, uint32_t ordinal)
{
    const struct control_run *run = context;
    return run->slots[ordinal].succeeded;
}

/* Counts the end of an attempt, once, and applies the podFailurePolicy to it. When one rank
 * disappears, the others usually fail too, so a failed rank need not be the cause. The first
 * failure is taken as the cause only if every rank has succeeded, has failed, or was stopped
 * because of a failure. Otherwise some rank was lost before its node knew of any failure, and the
 * attempt counts as disrupted. */
static void count_end(const struct roll_call *call, struct control_run *run)
{
    const struct model_job *spec = &call->workload->spec->run;
    const uint32_t slots_count = call->workload->slots_count;
    struct gang_attempts *gang = &run->progress.gang;
    bool is_explained = true;
    for (uint32_t i = 0; i < slots_count; i++)
        is_explained = is_explained && (call->ranks[i].is_explained || run->slots[i].succeeded);
    if (spec->suspended ||
        job_success_rule(spec, slots_count, rank_has_succeeded, run) != JOB_NO_RULE) {
        gang->counted = gang->begun;
        return;
    }
    enum kube_failure_action action = job_attempt_disruption_action(spec);
    if (is_explained && call->failed_node != 0)
        action = job_failure_action(
            spec, store_assignment(call->view->store, call->failed_node, call->failed_uid));
    /* Do not count a disruption yet. The remaining ranks may still report that a failure was the
     * cause. */
    else if (action == KUBE_FAILURE_ACTION_IGNORE || call->has_running || !call->view->may_heal)
        return;
    gang->counted = gang->begun;
    gang->outcome.failures += action != KUBE_FAILURE_ACTION_IGNORE;
    gang->outcome.ignored += action == KUBE_FAILURE_ACTION_IGNORE;
    gang->outcome.failed_boot_ms = call->view->now.boot_ms;
    run->progress.failed_by_policy |=
        action == KUBE_FAILURE_ACTION_FAIL_JOB || action == KUBE_FAILURE_ACTION_FAIL_INDEX;
}

static void watch_reservations(const struct roll_call *call, struct gang_attempts *gang)
{
    gang->is_placed = gang->is_joined = !call->has_running;
    for (uint32_t i = 0; i < call->workload->slots_count; i++) {
        gang->is_placed = gang->is_placed && call->ranks[i].is_reserved;
        gang->is_joined = gang->is_joined && call->ranks[i].has_joined;
    }
    if (gang->is_placed || call->has_running)
        gang->keep_until_boot_ms = BOOT_MS_NEVER;
    else if (gang->keep_until_boot_ms == BOOT_MS_NEVER)
        gang->keep_until_boot_ms = call->view->now.boot_ms + KEEP_MS;
}

void attempts_refresh(const struct control_view *view, const struct control_workload *workload)
{
    struct control_run *run = workload->run;
    struct gang_attempts *gang = &run->progress.gang;
    MEM_AUTO struct rank *ranks = MEM_NEW_ARRAY(struct rank, workload->slots_count + 1);
    struct roll_call call = {
        .view = view, .workload = workload, .ranks = ranks, .first_wall_ms = UINT64_MAX};
    STORE_BRIEFS_FOREACH (brief, view->store, .workload_uid = workload->uid)
        note_attempt(run, brief);
    STORE_BRIEFS_FOREACH (brief, view->store, .workload_uid = workload->uid, .is_stale = true)
        note_attempt(run, brief);
    STORE_BRIEFS_FOREACH (brief, view->store, .workload_uid = workload->uid)
        note_rank(&call, brief);
    call.is_stale = true;
    STORE_BRIEFS_FOREACH (brief, view->store, .workload_uid = workload->uid, .is_stale = true)
        note_rank(&call, brief);
    watch_ranks(&call, gang);
    watch_reservations(&call, gang);
    gang_note_round(gang, workload->spec, call.first_wall_ms, view->now);
    if (gang->counted < gang->begun && !gang_is_running(gang, view->now.boot_ms) &&
        !run->has_succeeded && run->progress.result[0] == '\0')
        count_end(&call, run);
}
