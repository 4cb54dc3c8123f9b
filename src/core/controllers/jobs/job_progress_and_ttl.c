/* Records a Job's progress, and deletes the Job when its time to live is over. */
#include <stdio.h>

#include "base/text.h"
#include "model/object/job.h"
#include "model/object/owner.h"
#include "model/object/status_register.h"
#include "src/core/controllers/jobs/cron_outcomes.h"
#include "src/core/controllers/jobs/gang_attempts.h"
#include "src/core/controllers/jobs/job_parallelism_and_backoff.h"
#include "src/core/controllers/jobs/retries_and_policies.h"
#include "src/core/controllers/reconcile/object_controller.h"
#include "src/core/controllers/state/workloads.h"

/* Delay for a Job's result to become readable after it is written. The TTL is checked afterward. */
#define RECORDED_MS 1000

static json_t *failures_of(const struct workload_view *workload)
{
    json_t *list = json_object();
    for (uint32_t i = 0; i < workload->slots_count; i++) {
        const struct slot_outcome *outcome = &workload->slots[i].outcome;
        char key[16];
        TEXT_FORMAT(key, "%u", i);
        if (outcome->failures > 0)
            json_object_set_new(list, key,
                                json_pack("[I, I, b]", (json_int_t)outcome->failures,
                                          (json_int_t)outcome->failed_wall_ms,
                                          outcome->failed_by_policy));
    }
    return list;
}

static json_t *met_of(const struct workload_view *workload, const struct job_run *run)
{
    const wall_ms_t met_wall_ms = workload->progress.met_wall_ms;
    if (run->success_rule == JOB_NO_RULE)
        return NULL;
    return json_pack("{s:I, s:I}", "at",
                     (json_int_t)(met_wall_ms != 0 ? met_wall_ms : workload->now.wall_ms), "rule",
                     (json_int_t)run->success_rule);
}

static json_t *document_of(const struct workload_view *workload, const struct job_run *run,
                           const char *name)
{
    const struct run_progress *progress = &workload->progress;
    wall_ms_t started = progress->started_wall_ms, ended = progress->ended_wall_ms;
    if (workload->spec->run.suspended && !run->is_decided)
        started = 0;
    else if (started == 0)
        started = workload->now.wall_ms;
    if (run->result != NULL && ended == 0)
        ended = workload->now.wall_ms;
    return json_pack("{s:s, s:s, s:{s:s, s:s}, s:I, s:I, s:s, s:o, s:o, s:o*, s:o*}", "apiVersion",
                     "shoal.dev/v1", "kind", "JobProgress", "metadata", "name", name, "namespace",
                     workload->spec->namespace_name, "started", (json_int_t)started, "ended",
                     (json_int_t)ended, "result", string_or_empty(run->result), "succeeded",
                     job_completed_indexes(workload), "failures", failures_of(workload), "met",
                     met_of(workload, run), "gang", attempts_record(&progress->gang));
}

/* Builds the headless Service through which the pods of a gang-scheduled Job reach its first pod.
 * It includes pods that are not Ready. */
static json_t *service_of(const struct model_workload *spec)
{
    return json_pack("{s:s, s:s, s:{s:s, s:s}, s:{s:s, s:b, s:{s:s}}}", "apiVersion", "v1", "kind",
                     "Service", "metadata", "name", spec->name, "namespace", spec->namespace_name,
                     "spec", "clusterIP", "None", "publishNotReadyAddresses", 1, "selector",
                     "batch.kubernetes.io/job-name", spec->name);
}

/* Returns the result that another controller has written to the Job's status, or NULL. */
static const char *external_result(const struct object_view *view)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    const struct store_object *stored =
        model_status_key_of(view->object->key, view->object->uid, key)
            ? store_object(view->store, key)
            : NULL;
    return model_job_result(KUBE_OF(job, stored)->status);
}

/* Writes the Job's progress object, and the Service of a gang. Returns true if the Job has
 * finished. */
static bool record_progress(const struct object_view *view, const struct object_writer *writer)
{
    const struct workload_view *workload = view->workload;
    const struct model_job *spec = &workload->spec->run;
    struct job_run run = job_run_of(workload);
    struct model_key key;
    /* Another controller runs an external Job, so its progress is not recorded. Only its result is,
     * because the time to live and a CronJob depend on that. */
    if (spec->is_external)
        run.result = external_result(view);
    if ((spec->is_external && run.result == NULL) || !model_key_parse(view->object->key, &key))
        return false;
    const struct model_key job = key;
    model_progress_key(&key, MODEL_KIND_JOBPROGRESS, view->object->uid);
    json_t *service = spec->gang && !spec->is_external ? service_of(workload->spec) : NULL;
    json_t *document = document_of(workload, &run, key.name);
    if (run.result != NULL)
        termination_write_last(view->store, view->object->uid,
                               string_equal(run.result, RESULT_COMPLETE), document);
    if (spec->has_results)
        termination_write_all(view->store, &job, view->object->uid, document);
    object_write(writer, document, false);
    if (service != NULL)
        object_write(writer, service, false);
    return run.result != NULL;
}

static boot_ms_t reconcile(const struct object_view *view, const struct object_writer *writer)
{
    const struct workload_view *workload = view->workload;
    if (workload == NULL)
        return BOOT_MS_NEVER;
    int64_t ttl_seconds = workload->spec->run.ttl_seconds;
    wall_ms_t ended_wall_ms = workload->progress.ended_wall_ms;
    if (ended_wall_ms == 0)
        return record_progress(view, writer) && ttl_seconds >= 0 ? view->now.boot_ms + RECORDED_MS
                                                                 : BOOT_MS_NEVER;
    if (ttl_seconds < 0)
        return BOOT_MS_NEVER;
    wall_ms_t over_wall_ms = ended_wall_ms + (uint64_t)ttl_seconds * 1000;
    if (over_wall_ms > view->now.wall_ms)
        return view->now.boot_ms + (over_wall_ms - view->now.wall_ms);
    if (run_outcomes_await(view, ended_wall_ms))
        return view->now.boot_ms + RECORDED_MS;
    object_expire(writer);
    return BOOT_MS_NEVER;
}

const struct object_controller object_controller_job = {.kind = &model_kind_job,
                                                        .reconcile = reconcile};
