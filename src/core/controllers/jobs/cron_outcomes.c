#include "src/core/controllers/jobs/cron_outcomes.h"

#include <string.h>

#include "base/minmax.h"
#include "base/text.h"
#include "model/object/failure_record.h"
#include "model/object/owner.h"
#include "src/core/controllers/jobs/job_parallelism_and_backoff.h"
#include "src/core/controllers/state/workloads.h"
#include "src/features/alerts/model/receiver.h"
#include "store/count.h"

#define OUTCOME_MINUTE_MS 60000
/* How far the next scheduled time is searched. */
#define PERIOD_MINUTES_MAX (400 * 24 * 60)
/* The time that a run gets to start, in addition to its expected duration. */
#define OVERDUE_GRACE_MS 60000
/* The deletion of a finished Job waits at most this long for its CronJob to record the result. The
 * limit is needed because the CronJob's coordinator may be unreachable. */
#define OUTCOME_WAIT_MS_MAX 10000
/* A failed Job without a CronJob is kept at least this long, so that its alert can be sent. This
 * covers the hold time of the JobFailed alert, and a change of the node that sends alerts. */
#define ALERT_WAIT_MS 60000

/* Returns `wall_ms`, or 0 if it is so far in the future that a wrong clock wrote it. No later run
 * could replace such a time, because each would seem to be older. */
static wall_ms_t past_time(wall_ms_t wall_ms, wall_ms_t now_wall_ms)
{
    return hlc_is_future(wall_ms, now_wall_ms) ? 0 : wall_ms;
}

void run_outcomes_read(const struct object_view *view, struct run_outcomes *ret_outcomes)
{
    const wall_ms_t now_wall_ms = view->now.wall_ms;
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    const struct kube_failure_record *record = KUBE_OF(
        failure_record,
        store_object(view->store, model_failure_key(view->object->key, view->object->uid, key)));
    *ret_outcomes = (struct run_outcomes){
        .now_wall_ms = now_wall_ms,
        .edited_wall_ms = view->object->version.hlc >> 16,
        .succeeded_wall_ms = past_time(record->succeeded_wall_ms, now_wall_ms),
        .failed_wall_ms = past_time(record->failed_wall_ms, now_wall_ms),
        .due_wall_ms = past_time(record->due_wall_ms, now_wall_ms),
        .duration_ms = record->duration_ms};
    memcpy(ret_outcomes->key, key, sizeof(key));
    TEXT_COPY(ret_outcomes->failed_run, record->failed_run);
}

void run_outcomes_note(struct run_outcomes *outcomes, const struct store_object *run,
                       bool has_succeeded, wall_ms_t ended_wall_ms)
{
    wall_ms_t *latest = has_succeeded ? &outcomes->succeeded_wall_ms : &outcomes->failed_wall_ms;
    if (ended_wall_ms <= *latest || hlc_is_future(ended_wall_ms, outcomes->now_wall_ms))
        return;
    *latest = ended_wall_ms;
    if (has_succeeded)
        outcomes->duration_ms = ended_wall_ms - min_u64(run->created_wall_ms, ended_wall_ms);
    else
        TEXT_COPY(outcomes->failed_run, model_key_name(run->key));
}

/* Returns the scheduled time since which a successful run has been due, or 0. Times before the last
 * edit do not count, because the schedule may have been suspended or different then. But a due time
 * that is already recorded stays until a run succeeds, so that frequent edits cannot hide a
 * schedule that never succeeds. */
static wall_ms_t find_due(const struct run_outcomes *outcomes,
                          const struct model_schedule *schedule)
{
    const wall_ms_t after_wall_ms = max_u64(outcomes->succeeded_wall_ms, outcomes->edited_wall_ms);
    if (outcomes->due_wall_ms > outcomes->succeeded_wall_ms)
        return outcomes->due_wall_ms;
    return model_schedule_last(schedule, after_wall_ms / OUTCOME_MINUTE_MS,
                               outcomes->now_wall_ms / OUTCOME_MINUTE_MS) *
           OUTCOME_MINUTE_MS;
}

/* Returns when the run for `due_wall_ms` becomes overdue. A run has until the next scheduled time
 * to succeed. If twice the duration of the last successful run, or its activeDeadlineSeconds, is
 * longer, it gets that instead. A grace period is added in each case. */
static wall_ms_t find_overdue(const struct run_outcomes *outcomes, wall_ms_t due_wall_ms,
                              const struct model_schedule *schedule,
                              const struct kube_cron_job_spec *spec)
{
    const uint64_t due_minute = due_wall_ms / OUTCOME_MINUTE_MS;
    const uint64_t until_minute = due_minute + PERIOD_MINUTES_MAX;
    const uint64_t next_minute = model_schedule_first(schedule, due_minute, until_minute);
    const uint64_t deadline_s = spec->job_template->spec->active_deadline_seconds;
    return max_u64((next_minute != 0 ? next_minute : until_minute) * OUTCOME_MINUTE_MS,
                   due_wall_ms + max_u64(2 * outcomes->duration_ms, deadline_s * 1000)) +
           OVERDUE_GRACE_MS;
}

void run_outcomes_write(const struct run_outcomes *outcomes, const struct object_writer *writer,
                        const struct model_schedule *schedule,
                        const struct kube_cron_job_spec *spec)
{
    const wall_ms_t due_wall_ms = spec->suspend ? 0 : find_due(outcomes, schedule);
    const wall_ms_t overdue_wall_ms =
        due_wall_ms != 0 ? find_overdue(outcomes, due_wall_ms, schedule, spec) : 0;
    if (due_wall_ms == 0 && outcomes->due_wall_ms == 0 && outcomes->succeeded_wall_ms == 0 &&
        outcomes->failed_wall_ms == 0)
        return;
    json_t *fields = json_pack(
        "{s:I, s:I, s:I, s:s, s:I, s:I}", "succeeded", (json_int_t)outcomes->succeeded_wall_ms,
        "duration", (json_int_t)outcomes->duration_ms, "failed",
        (json_int_t)outcomes->failed_wall_ms, "failedRun", outcomes->failed_run, "due",
        (json_int_t)due_wall_ms, "overdue", (json_int_t)overdue_wall_ms);
    object_write(writer, model_failure_document(outcomes->key, fields), false);
}

/* Returns true if a failed Job must be kept a little longer, so that an alert about it can be sent.
 * A Job without a CronJob has no failure record, so only the Job itself shows that it has
 * failed. */
static bool awaits_alert(const struct object_view *view, wall_ms_t ended_wall_ms)
{
    return view->now.wall_ms < ended_wall_ms + ALERT_WAIT_MS &&
           !string_equal(view->workload->progress.result, RESULT_COMPLETE) &&
           store_count_objects(view->store, ALERTS_RECEIVER_PREFIX, 1) > 0;
}

bool run_outcomes_await(const struct object_view *view, wall_ms_t ended_wall_ms)
{
    struct model_owner owners[MODEL_OWNERS_MAX];
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    const struct model_kind_info *kind =
        model_owners_of(view->object->body, owners) > 0 ? model_key_kind(owners[0].key) : NULL;
    if (kind == NULL || !kind->has_indirect_pods)
        return awaits_alert(view, ended_wall_ms);
    const struct kube_failure_record *record =
        KUBE_OF(failure_record,
                store_object(view->store, model_failure_key(owners[0].key, owners[0].uid, key)));
    return view->now.wall_ms < ended_wall_ms + OUTCOME_WAIT_MS_MAX &&
           record->succeeded_wall_ms < ended_wall_ms && record->failed_wall_ms < ended_wall_ms;
}
