#include "src/core/controllers/pods/crash_records.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/bytes.h"
#include "base/minmax.h"
#include "base/status/cause.h"
#include "base/text.h"
#include "model/object/failure_record.h"
#include "src/core/controllers/reconcile/object_writer.h"
#include "src/core/controllers/state/workloads.h"

/* A container that exits sooner than this has failed to start, for example because its database is
 * not up yet. Unless it was OOM-killed, that is not recorded as a crash. It is reported as a pod
 * that is not Ready, a problem that ends as soon as the pod is. */
#define STARTED_RUN_MS 10000
/* A run of at least this length counts as long. The problem PodsNotReady ends during such a run, so
 * it does not reveal a container that keeps crashing at longer intervals. */
#define LONG_RUN_MS 60000
/* A series of crashes is reported as a problem once it has this many crashes, or this many OOM
 * kills. */
#define CRASHES_REPEATED   3
#define OOM_KILLS_REPEATED 2
/* The problem ends after twice the time between its crashes, and at least this long. */
#define CRASH_QUIET_MS_MIN 600000
/* Crashes that are closer together count as one. The second value applies once the series is a
 * problem, and limits the writes for a workload of any size. */
#define CRASH_SPACING_MS          5000
#define REPORTED_CRASH_SPACING_MS 60000

static const struct wire_container_status *container_named(const struct wire_assignment *assignment,
                                                           struct bytes name)
{
    for (size_t i = 0; assignment != NULL && i < assignment->containers_count; i++)
        if (bytes_equal(assignment->containers[i].name, name))
            return &assignment->containers[i];
    return NULL;
}

/* Returns why the previous run failed, or NULL if it did not. A container may handle the signal
 * that follows a failed probe, and exit with 0. */
static const char *crash_reason(const struct wire_container_status *container)
{
    if (bytes_equal_string(container->last_reason, "OOMKilled"))
        return "OOMKilled";
    if (container->cause == CAUSE_LIVENESS_FAILED)
        return "Unhealthy";
    return bytes_equal_string(container->last_reason, "Error") ? "Error" : NULL;
}

struct crash crashes_find(const struct wire_assignment *before, const struct wire_assignment *after)
{
    for (size_t i = 0; i < after->containers_count; i++) {
        const struct wire_container_status *now = &after->containers[i];
        const struct wire_container_status *then = container_named(before, now->name);
        if (then == NULL || now->last_reason.size_bytes == 0 ||
            now->finished_wall_ms <= then->finished_wall_ms)
            continue;
        const char *reason = crash_reason(now);
        const uint64_t run_ms = then->state == WIRE_CONTAINER_STATE_RUNNING &&
                                        now->finished_wall_ms > then->started_wall_ms
                                    ? now->finished_wall_ms - then->started_wall_ms
                                    : 0;
        if (reason == NULL || (run_ms < STARTED_RUN_MS && !string_equal(reason, "OOMKilled")))
            continue;
        struct crash crash = {
            .reason = reason, .exit_code = now->last_exit_code, .is_long = run_ms >= LONG_RUN_MS};
        TEXT_FORMAT(crash.pod, "%.*s", BYTES_ARGS(after->pod_name));
        TEXT_FORMAT(crash.container, "%.*s", BYTES_ARGS(now->name));
        TEXT_FORMAT(crash.template, "%016" PRIx64, after->template_hash);
        return crash;
    }
    return (struct crash){.reason = NULL};
}

/* Returns the record after a crash. `series` is unset for the first one. */
static json_t *extend_series(const struct kube_failure_record *series, const struct crash *crash,
                             wall_ms_t now_wall_ms)
{
    const bool is_oom = string_equal(crash->reason, "OOMKilled");
    const uint64_t count = series->count + 1;
    const uint64_t long_count = series->long_count + crash->is_long;
    const uint64_t oom_count = series->oom_count + is_oom;
    const uint64_t gap_ms = series->is_set ? now_wall_ms - series->last_wall_ms : 0;
    const uint64_t longest_ms = max_u64(gap_ms, series->longest_gap_ms);
    const uint64_t second_ms =
        max_u64(min_u64(gap_ms, series->longest_gap_ms), series->second_gap_ms);
    const bool repeats_oom = is_oom && oom_count >= OOM_KILLS_REPEATED;
    /* The problem lasts until the workload has gone without a crash for twice the usual gap between
     * its crashes. That gap is taken to be the second longest, unless OOM kills are repeating. With
     * the longest, a single crash yesterday would make a brief series today last for days. */
    const uint64_t quiet_ms =
        min_u64(max_u64(2 * (repeats_oom ? longest_ms : second_ms), CRASH_QUIET_MS_MIN),
                MODEL_CRASH_MEMORY_MS);
    wall_ms_t until_wall_ms = repeats_oom || count >= CRASHES_REPEATED ? now_wall_ms + quiet_ms : 0;
    const bool continues =
        series->until_wall_ms > now_wall_ms && string_equal(series->template, crash->template);
    if (continues)
        until_wall_ms = max_u64(until_wall_ms, series->until_wall_ms);
    return json_pack("{s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:b, s:s, s:s, s:s, s:I, s:s}", "count",
                     (json_int_t)count, "longCount", (json_int_t)long_count, "oomCount",
                     (json_int_t)oom_count, "longestGap", (json_int_t)longest_ms, "secondGap",
                     (json_int_t)second_ms, "last", (json_int_t)now_wall_ms, "until",
                     (json_int_t)until_wall_ms, "loops",
                     !repeats_oom && long_count < CRASHES_REPEATED && (!continues || series->loops),
                     "pod", crash->pod, "container", crash->container, "reason", crash->reason,
                     "exitCode", (json_int_t)crash->exit_code, "template", crash->template);
}

void crashes_record(const struct reconcile_context *ctx, const struct control_workload *workload,
                    const struct crash *crash)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    const wall_ms_t now_wall_ms = ctx->view->now.wall_ms;
    const struct store_object *owner = workload_object(ctx->view->store, workload);
    /* Jobs are skipped, because they count and report their own failures. */
    if (crash->reason == NULL || owner == NULL || workload->controller->runs_to_completion)
        return;
    const struct store_object *stored =
        store_object(ctx->view->store, model_failure_key(owner->key, workload->uid, key));
    const struct kube_failure_record *series = KUBE_OF(failure_record, stored);
    const wall_ms_t last_wall_ms = series->last_wall_ms;
    const bool is_reported =
        series->until_wall_ms > now_wall_ms && string_equal(series->template, crash->template);
    const bool is_new = now_wall_ms > last_wall_ms + MODEL_CRASH_MEMORY_MS ||
                        hlc_is_future(last_wall_ms, now_wall_ms);
    if (is_new ||
        now_wall_ms >= last_wall_ms + (is_reported ? REPORTED_CRASH_SPACING_MS : CRASH_SPACING_MS))
        object_create_owned(
            ctx, owner,
            model_failure_document(key, extend_series(is_new ? &kube_failure_record_unset : series,
                                                      crash, now_wall_ms)));
}
