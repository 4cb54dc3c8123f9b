#include "src/core/controllers/jobs/cron_scheduling.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/object/owner.h"
#include "model/units/cron.h"
#include "model/units/timestamp.h"
#include "src/core/controllers/failover/silence.h"
#include "src/core/controllers/jobs/cron_outcomes.h"
#include "src/core/controllers/reconcile/object_writer.h"
#include "src/core/controllers/state/owner_index.h"
#include "src/core/controllers/state/progress_records.h"

#define MINUTE_DIGITS_MAX 10
#define MINUTE_MS         60000
/* Maximum time between checks of a schedule, so that a clock change is noticed. */
#define AHEAD_MINUTES 10
/* Poll interval for active runs, whose deletion raises no event. */
#define ACTIVE_POLL_MS 10000
/* Poll interval while a due Job is waiting for a majority of the voters. */
#define MAJORITY_POLL_MS 1000

/* ---- Runs */

/* An object that was created for a scheduled time. */
struct scheduled_run {
    char *key;
    uint8_t uid[16];
    uint64_t minute;
    struct schedule_end end;
};

struct scheduled {
    const struct schedule_kind *kind;
    struct model_key key;
    uint8_t uid[16];
    const struct store *store;
    struct scheduled_run *runs; /* Newest first. */
    size_t runs_count, runs_capacity;
    uint64_t last_minute; /* The last scheduled minute that had a run; 0 if none. */
    wall_ms_t succeeded_wall_ms;
    struct run_outcomes outcomes;
    wall_ms_t now_wall_ms;
    bool was_ahead; /* A run is dated in the future, because a clock was wrong. */
};

/* Parses the minute from a name such as "nightly-29459520". Returns false for other names, such as
 * those from `kubectl create job --from`. */
static bool read_minute(const char *name, const char *owner, uint64_t *ret_minute)
{
    size_t length = strlen(owner), digits = 0;
    if (strncmp(name, owner, length) != 0 || name[length] != '-')
        return false;
    name += length + 1;
    *ret_minute = 0;
    for (; name[digits] >= '0' && name[digits] <= '9' && digits < MINUTE_DIGITS_MAX; digits++)
        *ret_minute = *ret_minute * 10 + (uint64_t)(name[digits] - '0');
    return digits > 0 && name[digits] == '\0';
}

/* Returns `minute`, or 0 if it is in the future, since a future run would stall the schedule. */
static uint64_t history_minute(struct scheduled *scheduled, uint64_t minute)
{
    bool is_future = hlc_is_future(minute * MINUTE_MS, scheduled->now_wall_ms);
    scheduled->was_ahead = scheduled->was_ahead || is_future;
    return is_future ? 0 : minute;
}

static void note_run(struct scheduled *scheduled, const char *text)
{
    struct model_owner owners[MODEL_OWNERS_MAX];
    struct scheduled_run run = {.end = {.state = SCHEDULE_ACTIVE}};
    struct model_key key;
    const struct store_object *object = store_object(scheduled->store, text);
    if (object == NULL || !model_key_parse(text, &key) || key.kind != scheduled->kind->run_kind ||
        model_owners_of(object->body, owners) == 0 || !ARRAY_EQUAL(scheduled->uid, owners[0].uid))
        return;
    ARRAY_COPY(run.uid, object->uid);
    scheduled->kind->read_end(scheduled->store, &key, run.uid, &run.end);
    /* A run that a user started by hand has no scheduled minute in its name. Its result counts
     * toward whether the schedule is reported as failing, but it is otherwise ignored. */
    if (run.end.state != SCHEDULE_ACTIVE)
        run_outcomes_note(&scheduled->outcomes, object, run.end.state == SCHEDULE_SUCCEEDED,
                          run.end.ended_wall_ms);
    if (!read_minute(key.name, scheduled->key.name, &run.minute))
        return;
    run.minute = history_minute(scheduled, run.minute);
    run.key = mem_strdup(text);
    MEM_GROW(scheduled->runs, scheduled->runs_count, scheduled->runs_capacity);
    scheduled->runs[scheduled->runs_count++] = run;
}

static int compare_runs(const void *a, const void *b)
{
    const struct scheduled_run *x = a, *y = b;
    return x->minute != y->minute ? (x->minute > y->minute ? -1 : 1) : strcmp(x->key, y->key);
}

static void forget_runs(struct scheduled *scheduled)
{
    for (size_t i = 0; i < scheduled->runs_count; i++)
        mem_free(scheduled->runs[i].key);
    scheduled->runs_count = 0;
}

static void find_runs(struct scheduled *scheduled, const struct object_writer *writer)
{
    forget_runs(scheduled);
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    model_key_format(&scheduled->key, key);
    OWNED_FOREACH (owned, &writer->ctx->control->tasks, key)
        note_run(scheduled, owned->child);
    if (scheduled->runs_count == 0)
        return;
    ARRAY_SORT(scheduled->runs, scheduled->runs_count, compare_runs);
    if (scheduled->runs[0].minute > scheduled->last_minute)
        scheduled->last_minute = scheduled->runs[0].minute;
    for (size_t i = 0; i < scheduled->runs_count; i++) {
        const struct schedule_end *end = &scheduled->runs[i].end;
        if (end->state == SCHEDULE_SUCCEEDED && end->ended_wall_ms > scheduled->succeeded_wall_ms &&
            !hlc_is_future(end->ended_wall_ms, scheduled->now_wall_ms))
            scheduled->succeeded_wall_ms = end->ended_wall_ms;
    }
}

static bool is_active(const struct scheduled *scheduled)
{
    for (size_t i = 0; i < scheduled->runs_count; i++)
        if (scheduled->runs[i].end.state == SCHEDULE_ACTIVE)
            return true;
    return false;
}

/* ---- The progress object */

static void read_progress(struct scheduled *scheduled)
{
    const struct store_object *object = progress_of_object(
        scheduled->store, MODEL_KIND_CRONJOBPROGRESS, &scheduled->key, scheduled->uid);
    const struct kube_cron_job_status *status = KUBE_OF(cron_job_progress, object)->status;
    scheduled->last_minute =
        history_minute(scheduled, status->last_schedule_time_wall_ms / MINUTE_MS);
    scheduled->succeeded_wall_ms = status->last_successful_time_wall_ms;
    if (hlc_is_future(scheduled->succeeded_wall_ms, scheduled->now_wall_ms))
        scheduled->succeeded_wall_ms = 0;
}

/* Writes the status that users see. */
static void write_progress(const struct scheduled *scheduled, const struct object_writer *writer)
{
    const struct model_kind_info *created = model_kind_info(scheduled->kind->run_kind);
    struct model_key progress = scheduled->key, key;
    char uid[MODEL_UID_TEXT_BYTES];
    if (scheduled->last_minute == 0)
        return;
    json_t *status = json_object(), *active = json_array();
    model_progress_key(&progress, MODEL_KIND_CRONJOBPROGRESS, scheduled->uid);
    for (size_t i = 0; i < scheduled->runs_count; i++)
        if (scheduled->runs[i].end.state == SCHEDULE_ACTIVE &&
            model_key_parse(scheduled->runs[i].key, &key))
            json_array_append_new(active,
                                  json_pack("{s:s, s:s, s:s, s:s, s:s}", "apiVersion",
                                            created->api_version, "kind", created->name, "name",
                                            key.name, "namespace", key.namespace_name, "uid",
                                            model_uid_format(scheduled->runs[i].uid, uid)));
    if (json_array_size(active) > 0)
        json_object_set(status, "active", active);
    json_decref(active);
    field_set_time(status, "lastScheduleTime", scheduled->last_minute * MINUTE_MS);
    field_set_time(status, "lastSuccessfulTime", scheduled->succeeded_wall_ms);
    object_write(writer,
                 json_pack("{s:s, s:s, s:{s:s, s:s}, s:o}", "apiVersion", "shoal.dev/v1", "kind",
                           "CronJobProgress", "metadata", "name", progress.name, "namespace",
                           progress.namespace_name, "status", status),
                 false);
}

/* ---- Starting runs */

static void create_run(const struct scheduled *scheduled, const struct object_writer *writer,
                       const struct store_object *object, uint64_t minute)
{
    char name[MODEL_NAME_CHARS_MAX + 1], time[TIMESTAMP_TEXT_BYTES_MAX];
    struct error error = ERROR_INIT;
    TEXT_FORMAT(name, "%.200s-%" PRIu64, scheduled->key.name, minute);
    json_t *run =
        scheduled->kind->build(object, name, timestamp_format(minute * MINUTE_MS, time), &error);
    if (run != NULL)
        object_write(writer, run, true);
    else
        object_report(writer, error.message);
}

/* Returns the latest due time that has had no run, or 0. Earlier missed times are skipped, as in
 * Kubernetes. */
static uint64_t due_minute(const struct object_view *view, const struct scheduled *scheduled,
                           const struct model_schedule *schedule,
                           const struct kube_cron_job_spec *spec)
{
    uint64_t after = view->object->created_wall_ms / MINUTE_MS;
    /* The object or one of its runs is dated in the future, so some clock was wrong, and it is
     * unknown which past times have had a run. Consider only the current minute. */
    if (hlc_is_future(view->object->created_wall_ms, view->now.wall_ms) || scheduled->was_ahead)
        after = view->now.wall_ms / MINUTE_MS - 1;
    if (scheduled->last_minute > after)
        after = scheduled->last_minute;
    uint64_t minute = model_schedule_last(schedule, after, view->now.wall_ms / MINUTE_MS);
    if (spec->has_starting_deadline_seconds &&
        minute * MINUTE_MS + spec->starting_deadline_seconds * 1000 < view->now.wall_ms)
        return 0;
    return minute;
}

bool schedule_needs_majority(const struct kube_cron_job_spec *spec)
{
    const struct kube_job_spec *job = spec->job_template->spec;
    return spec->concurrency_policy == KUBE_CONCURRENCY_FORBID ||
           (job->has_backoff_limit && job->backoff_limit == 0) ||
           (job->has_backoff_limit_per_index && job->backoff_limit_per_index == 0);
}

static void start(struct scheduled *scheduled, const struct object_writer *writer,
                  const struct store_object *object, uint64_t minute)
{
    const enum kube_concurrency policy = KUBE_OF(cron_job, object)->spec->concurrency_policy;
    if (policy == KUBE_CONCURRENCY_FORBID && is_active(scheduled))
        return;
    for (size_t i = 0; i < scheduled->runs_count; i++)
        if (policy == KUBE_CONCURRENCY_REPLACE && scheduled->runs[i].end.state == SCHEDULE_ACTIVE)
            object_delete(writer, scheduled->runs[i].key);
    create_run(scheduled, writer, object, minute);
    find_runs(scheduled, writer); /* Reread, so that a failed write leaves the run due. */
}

/* Deletes the runs in `state`, except the newest `kept`. */
static void delete_old(const struct scheduled *scheduled, const struct object_writer *writer,
                       enum schedule_state state, int64_t kept)
{
    for (size_t i = 0; i < scheduled->runs_count; i++)
        if (scheduled->runs[i].end.state == state && kept-- <= 0)
            object_delete(writer, scheduled->runs[i].key);
}

/* ---- Reconciliation */

/* Returns true if the cluster is partitioned, and the other side is likely to start the runs. A
 * minority never starts them. If the two sides are equally large, the one with most of the voters
 * does. The other side does so only after a wait, in case the first is down. */
static bool leaves_runs_to_others(const struct control_view *view)
{
    const struct control_node others = silence_of_others(view, view->halved_boot_ms);
    const struct silence_cost cost = {.action = SILENCE_RESTART, .toleration_s = TOLERATION_UNSET};
    return view->is_minority ||
           (view->halved_boot_ms != 0 && view->now.boot_ms < silence_deadline(view, &others, cost));
}

static boot_ms_t next_check(const struct scheduled *scheduled,
                            const struct model_schedule *schedule, struct instant now)
{
    uint64_t minute = now.wall_ms / MINUTE_MS, until = minute + AHEAD_MINUTES;
    uint64_t next = model_schedule_first(schedule, minute, until);
    uint64_t wait_ms = (next > 0 ? next : until) * MINUTE_MS - now.wall_ms;
    return now.boot_ms +
           (is_active(scheduled) && wait_ms > ACTIVE_POLL_MS ? ACTIVE_POLL_MS : wait_ms);
}

boot_ms_t schedule_reconcile(const struct schedule_kind *kind, const struct object_view *view,
                             const struct object_writer *writer, uint32_t succeeded_limit,
                             uint32_t failed_limit)
{
    struct scheduled scheduled = {
        .kind = kind, .store = view->store, .now_wall_ms = view->now.wall_ms};
    struct model_schedule schedule;
    struct error error = ERROR_INIT;
    const struct kube_cron_job_spec *spec = KUBE_OF(cron_job, view->object)->spec;
    boot_ms_t next_boot_ms = BOOT_MS_NEVER;
    /* Without a schedule, runs start only on demand. */
    if (spec->schedule[0] == '\0')
        return BOOT_MS_NEVER;
    if (!model_key_parse(view->object->key, &scheduled.key) ||
        model_schedule_parse(spec->schedule, &schedule, &error) < 0 ||
        model_schedule_set_zone(&schedule, spec->time_zone, &error) < 0) {
        object_report(writer, error.message); /* For example, an unknown time zone. */
    } else {
        ARRAY_COPY(scheduled.uid, view->object->uid);
        read_progress(&scheduled);
        run_outcomes_read(view, &scheduled.outcomes);
        find_runs(&scheduled, writer);
        uint64_t minute = spec->suspend ? 0 : due_minute(view, &scheduled, &schedule, spec);
        const bool waits =
            minute > 0 &&
            (leaves_runs_to_others(view->cluster) ||
             (view->lacks_majority && kind->is_leased && schedule_needs_majority(spec)));
        if (minute > 0 && !waits)
            start(&scheduled, writer, view->object, minute);
        run_outcomes_write(&scheduled.outcomes, writer, &schedule, spec);
        delete_old(&scheduled, writer, SCHEDULE_SUCCEEDED, succeeded_limit);
        delete_old(&scheduled, writer, SCHEDULE_FAILED, failed_limit);
        write_progress(&scheduled, writer);
        next_boot_ms = waits ? view->now.boot_ms + MAJORITY_POLL_MS
                             : next_check(&scheduled, &schedule, view->now);
    }
    forget_runs(&scheduled);
    mem_free(scheduled.runs);
    return next_boot_ms;
}
