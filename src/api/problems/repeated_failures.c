/* The problems that have a memory: workloads whose containers keep crashing, and schedules whose
 * runs do not succeed. The core decides when they start and end, and writes that into a failure
 * record (model/object/failure_record.h, docs/adr/0227). */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/minmax.h"
#include "base/text.h"
#include "model/kube/shoal.h"
#include "model/object/failure_record.h"
#include "model/units/timestamp.h"
#include "src/api/lookup/lookup.h"
#include "src/api/problems/scan.h"

/* Crashes that are further apart do not explain why a pod is down now. */
#define RAPID_CRASHES_MS 3600000
/* A restarted container has recovered once it has run this much longer than its earlier runs can
 * have lasted, or for the maximum. Crashes that are further apart are left to PodsRestarting. */
#define RECOVERY_MS_MIN 10000
#define RECOVERY_MS_MAX 60000
/* A Job of a Pipeline belongs to a PipelineRun, which belongs to the Pipeline. */
#define SCHEDULE_DEPTH_MAX 2

static const struct problem_type slow_crashes = {"PodsRestarting", PROBLEM_SEVERITY_WARNING,
                                                 HOLD_NODE_S, HINT_REPEATED_CRASHES};
/* This one takes the place of PodsNotReady, and so has its severity. */
static const struct problem_type rapid_crashes = {"PodsRestarting", PROBLEM_SEVERITY_ERROR,
                                                  HOLD_NODE_S, HINT_REPEATED_CRASHES};

static const struct problem_type recovering = {"PodsRecovering", PROBLEM_SEVERITY_NOTE, 0,
                                               HINT_EXITS};

static const struct scheduled_kind {
    const struct model_kind_info *kind;
    struct problem_type type;
    enum hint overdue_hint;
} scheduled_kinds[] = {
    {&model_kind_cronjob,
     {"CronJobFailing", PROBLEM_SEVERITY_ERROR, HOLD_NODE_S, HINT_CRONJOB_FAILED},
     HINT_RUN_OVERDUE},
    {&model_kind_pipeline,
     {"PipelineFailing", PROBLEM_SEVERITY_ERROR, HOLD_NODE_S, HINT_PIPELINE_FAILED},
     HINT_PIPELINE_FAILED},
};

static const struct kube_failure_record *
failures_of(const struct problem_scan *scan, const char *owner_key, const uint8_t uid[static 16])
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    return KUBE_OF(failure_record,
                   core_get(scan->api->host.core, model_failure_key(owner_key, uid, key)));
}

/* ---- Crashes */

/* Returns the workload's record if it is a problem now, or NULL. */
static const struct kube_failure_record *crashes_of(struct problem_scan *scan,
                                                    const struct wire_assignment *assignment)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    const wall_ms_t now_wall_ms = scan_now_wall_ms(scan);
    TEXT_FORMAT(key, "%.*s", BYTES_ARGS(assignment->workload_key));
    const struct kube_failure_record *record =
        failures_of(scan, key, assignment->slot.workload_uid);
    /* A time that is further ahead comes from a wrong clock. */
    return now_wall_ms < record->until_wall_ms &&
                   record->until_wall_ms < now_wall_ms + 2 * MODEL_CRASH_MEMORY_MS
               ? record
               : NULL;
}

static void add_crashes(struct problem_scan *scan, const struct kube_failure_record *record,
                        struct finding finding)
{
    buf_auto_t label = BUF_INIT, message = BUF_INIT;
    char time[TIMESTAMP_TEXT_BYTES_MAX];
    const char *reason = record->reason;
    const bool is_oom = string_equal(reason, "OOMKilled");
    finding.container = record->container;
    finding.other = record->pod;
    buf_printf(&label, "%s/%s", finding.kind->singular, finding.name);
    buf_printf(&message, "restarted at least %" PRIu64 " times; container %s of pod %s last ",
               record->count, finding.container, finding.other);
    if (is_oom)
        buf_append_text(&message, "ran out of memory (OOMKilled)");
    else if (string_equal(reason, "Unhealthy"))
        buf_append_text(&message, "failed its liveness probe");
    else
        buf_printf(&message, "exited with code %" PRId64, record->exit_code);
    buf_printf(&message, " at %s", timestamp_format(record->last_wall_ms, time));
    finding.label = buf_text(&label);
    finding.message = buf_text(&message);
    finding.hint = is_oom ? HINT_REPEATED_OOM : HINT_NONE;
    finding.other_kind = &model_kind_pod;
    finding.is_muted = record->loops; /* PodsNotReady has the alert. */
    scan_add(scan, &finding);
}

static bool has_ended_run(const struct wire_assignment *assignment)
{
    for (size_t i = 0; i < assignment->containers_count; i++)
        if (assignment->containers[i].last_reason.size_bytes > 0)
            return true;
    return false;
}

const char *diagnose_crashes(struct problem_scan *scan, const struct wire_assignment *assignment,
                             struct finding base)
{
    char template[17];
    const struct kube_failure_record *record = crashes_of(scan, assignment);
    if (record == NULL)
        return NULL;
    TEXT_FORMAT(template, "%016" PRIx64, assignment->template_hash);
    if (assignment->state == WIRE_ASSIGNMENT_STATE_RELEASED ||
        assignment->phase > WIRE_POD_PHASE_RUNNING || !string_equal(record->template, template))
        return NULL;
    const bool is_rapid =
        !record->loops && record->until_wall_ms <= record->last_wall_ms + RAPID_CRASHES_MS;
    base.type = is_rapid ? &rapid_crashes : &slow_crashes;
    if (scan_find(scan, &base) == NULL)
        add_crashes(scan, record, base);
    const struct problem *problem = scan_find(scan, &base);
    return problem != NULL && is_rapid && has_ended_run(assignment) ? problem->key : NULL;
}

static bool is_recovering(const struct wire_assignment *assignment,
                          const struct wire_container_status *container, wall_ms_t now_wall_ms)
{
    const struct bytes reason = container->last_reason;
    if (container->state != WIRE_CONTAINER_STATE_RUNNING ||
        !(bytes_equal_string(reason, "Error") || bytes_equal_string(reason, "OOMKilled") ||
          bytes_equal_string(reason, "Completed")))
        return false;
    const uint64_t earlier_ms = container->finished_wall_ms -
                                min_u64(assignment->created_wall_ms, container->finished_wall_ms);
    return now_wall_ms < container->started_wall_ms + RECOVERY_MS_MIN +
                             min_u64(earlier_ms, RECOVERY_MS_MAX - RECOVERY_MS_MIN);
}

void diagnose_recovery(struct problem_scan *scan, const struct wire_assignment *assignment,
                       struct finding base)
{
    char pod[MODEL_NAME_CHARS_MAX + 1], name[MODEL_NAME_CHARS_MAX + 1];
    for (size_t i = 0; i < assignment->containers_count; i++) {
        const struct wire_container_status *container = &assignment->containers[i];
        buf_auto_t label = BUF_INIT, message = BUF_INIT;
        if (!is_recovering(assignment, container, scan_now_wall_ms(scan)))
            continue;
        TEXT_FORMAT(pod, "%.*s", BYTES_ARGS(assignment->pod_name));
        TEXT_FORMAT(name, "%.*s", BYTES_ARGS(container->name));
        buf_printf(&label, "pod/%s", pod);
        buf_printf(&message, "container %s has just restarted after it exited with code %" PRId64,
                   name, container->last_exit_code);
        base.type = &recovering;
        base.pod = pod;
        base.container = name;
        base.label = buf_text(&label);
        base.message = buf_text(&message);
        base.other_kind = &model_kind_pod;
        base.outlook = OUTLOOK_PROGRESSING;
        scan_add(scan, &base);
    }
}

/* ---- Schedules */

/* Returns NULL if the object with this key is of no such kind. */
static const struct scheduled_kind *scheduled_kind_of(const char *key)
{
    const struct model_kind_info *kind = model_key_kind(key);
    for (size_t i = 0; i < ARRAY_LENGTH(scheduled_kinds); i++)
        if (scheduled_kinds[i].kind == kind)
            return &scheduled_kinds[i];
    return NULL;
}

void schedule_find(struct problem_scan *scan, struct finding *finding)
{
    const struct core *core = scan->api->host.core;
    struct model_owner owners[MODEL_OWNERS_MAX];
    const struct store_object *object = NULL;
    if (!finding->kind->runs_to_completion ||
        (object = lookup_get(core, finding->kind, finding->namespace_name, finding->name)) == NULL)
        return;
    for (int depth = 0; depth < SCHEDULE_DEPTH_MAX; depth++) {
        if (model_owners_of(object->body, owners) == 0 ||
            (object = core_get(core, owners[0].key)) == NULL ||
            !ARRAY_EQUAL(object->uid, owners[0].uid))
            return;
        const struct scheduled_kind *scheduled = scheduled_kind_of(object->key);
        if (scheduled != NULL && failures_of(scan, object->key, object->uid)->is_set) {
            finding->schedule.reason = scheduled->type.reason;
            finding->schedule.kind = scheduled->kind;
            TEXT_COPY(finding->schedule.name, model_key_name(object->key));
            return;
        }
    }
}

void diagnose_schedule(struct problem_scan *scan, const struct store_object *object,
                       struct finding base)
{
    buf_auto_t label = BUF_INIT, message = BUF_INIT;
    char time[TIMESTAMP_TEXT_BYTES_MAX], retry[32];
    const struct scheduled_kind *scheduled = scheduled_kind_of(object->key);
    if (scheduled == NULL)
        return;
    const struct kube_failure_record *record = failures_of(scan, object->key, object->uid);
    const wall_ms_t succeeded_wall_ms = record->succeeded_wall_ms;
    const wall_ms_t failed_wall_ms = record->failed_wall_ms;
    const wall_ms_t overdue_wall_ms = record->overdue_wall_ms;
    const bool is_overdue = overdue_wall_ms != 0 && scan_now_wall_ms(scan) >= overdue_wall_ms;
    if (failed_wall_ms <= succeeded_wall_ms && !is_overdue)
        return;
    /* A suspension acknowledges the earlier failures, but not those of later manual runs. */
    const struct kube_cron_job_spec *spec =
        KUBE_OF(cron_job, object)->spec; /* Also fits a Pipeline. */
    if (spec->schedule[0] == '\0' || (spec->suspend && failed_wall_ms <= object->version.hlc >> 16))
        return;
    if (failed_wall_ms > succeeded_wall_ms) {
        buf_printf(&message, "run %s failed at %s", record->failed_run,
                   timestamp_format(failed_wall_ms, time));
    } else {
        buf_printf(&message, "the run that was due at %s has not finished or not started",
                   timestamp_format(record->due_wall_ms, time));
        base.hint = scheduled->overdue_hint;
    }
    if (succeeded_wall_ms != 0)
        buf_printf(&message, "; the last success was at %s",
                   timestamp_format(succeeded_wall_ms, time));
    buf_printf(&label, "%s/%s", base.kind->singular, base.name);
    TEXT_FORMAT(retry, "retry-%" PRIu64, failed_wall_ms);
    base.type = &scheduled->type;
    base.label = buf_text(&label);
    base.message = buf_text(&message);
    base.other = retry;
    base.other_kind = &model_kind_pod; /* The problems of its pods are merged into this one. */
    if (!is_overdue && scan_is_near_outage(scan, failed_wall_ms))
        base.down_node = scan_outage_after(scan, object);
    scan_add(scan, &base);
}
