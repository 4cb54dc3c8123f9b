/* The CronJob controller, which creates one Job for each scheduled time. */
#include "base/text.h"
#include "model/encoding/json_slice.h"
#include "src/core/controllers/jobs/cron_scheduling.h"
#include "src/core/controllers/state/progress_records.h"

#define ANNOTATION_TIME "batch.kubernetes.io/cronjob-scheduled-timestamp"

static json_t *build_job(const struct store_object *object, const char *name, const char *time,
                         struct error *error)
{
    const struct kube_cron_job *cronjob = KUBE_OF(cron_job, object);
    const struct kube_job_template_spec *template = cronjob->spec->job_template;
    json_t *annotations = model_pairs_json(&template->metadata->annotations);
    json_object_set_new(annotations, ANNOTATION_TIME, json_string(time));
    if (cronjob->spec->concurrency_policy == KUBE_CONCURRENCY_FORBID)
        json_object_set_new(annotations, SCHEDULE_ANNOTATION_LEASED, json_string("true"));
    const struct model_pairs *labels = &template->metadata->labels;
    return json_pack("{s:s, s:s, s:{s:s, s:s, s:o, s:o*}, s:o}", "apiVersion", "batch/v1", "kind",
                     "Job", "metadata", "name", name, "namespace",
                     cronjob->metadata->namespace_name, "annotations", annotations, "labels",
                     labels->count > 0 ? model_pairs_json(labels) : NULL, "spec",
                     slice_parse(template->spec->json));
}

static void read_end(const struct store *store, const struct model_key *job,
                     const uint8_t uid[static 16], struct schedule_end *ret_end)
{
    const struct kube_job_progress *progress =
        KUBE_OF(job_progress, progress_of_object(store, MODEL_KIND_JOBPROGRESS, job, uid));
    ret_end->ended_wall_ms = progress->ended_wall_ms;
    if (progress->ended_wall_ms > 0)
        ret_end->state =
            string_equal(progress->result, "Complete") ? SCHEDULE_SUCCEEDED : SCHEDULE_FAILED;
}

static const struct schedule_kind schedule = {
    .run_kind = MODEL_KIND_JOB,
    .is_leased = true,
    .build = build_job,
    .read_end = read_end,
};

static boot_ms_t reconcile(const struct object_view *view, const struct object_writer *writer)
{
    const struct kube_cron_job_spec *spec = KUBE_OF(cron_job, view->object)->spec;
    return schedule_reconcile(&schedule, view, writer, spec->successful_jobs_history_limit,
                              spec->failed_jobs_history_limit);
}

const struct object_controller object_controller_cronjob = {.kind = &model_kind_cronjob,
                                                            .reconcile = reconcile};

const char *control_leased_cronjob(const struct store *store)
{
    STORE_OBJECTS_FOREACH (object, store, MODEL_KEY_PREFIX(&model_kind_cronjob, NULL)) {
        const struct kube_cron_job_spec *spec = KUBE_OF(cron_job, object)->spec;
        if (schedule_needs_majority(spec) && !spec->suspend)
            return object->key;
    }
    return NULL;
}
