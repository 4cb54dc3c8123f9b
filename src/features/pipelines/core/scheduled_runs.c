/* The controller for scheduled Pipelines, which creates one PipelineRun for each scheduled time. */
#include "base/text.h"
#include "src/core/controllers/jobs/cron_scheduling.h"
#include "src/core/controllers/state/progress_records.h"
#include "src/core/step/hooks.h"
#include "src/features/pipelines/core/pipelines.h"
#include "src/features/pipelines/model/pipeline.h"

#define ANNOTATION_TIME "shoal.dev/scheduled-timestamp"

static json_t *create_run(const struct store_object *object, const char *name, const char *time,
                          struct error *error)
{
    const struct kube_pipeline *pipeline = KUBE_OF(pipeline, object);
    json_t *run = json_pack("{s:s, s:s, s:{s:s, s:s, s:{s:s}}, s:{s:s}}", "apiVersion",
                            "shoal.dev/v1", "kind", "PipelineRun", "metadata", "name", name,
                            "namespace", pipeline->metadata->namespace_name, "annotations",
                            ANNOTATION_TIME, time, "spec", "pipeline", pipeline->metadata->name);
    if (model_pipeline_fill(pipeline, run, error) == 0)
        return run;
    json_decref(run);
    return NULL;
}

static void read_end(const struct store *store, const struct model_key *run,
                     const uint8_t uid[static 16], struct schedule_end *ret_end)
{
    const struct store_object *progress =
        progress_of_object(store, MODEL_KIND_PIPELINERUNPROGRESS, run, uid);
    const struct kube_pipeline_run_status *status =
        KUBE_OF(pipeline_run_progress, progress)->status;
    ret_end->ended_wall_ms = status->completion_time_wall_ms;
    if (ret_end->ended_wall_ms > 0)
        ret_end->state =
            string_equal(status->phase, "Succeeded") ? SCHEDULE_SUCCEEDED : SCHEDULE_FAILED;
}

static const struct schedule_kind schedule = {
    .run_kind = MODEL_KIND_PIPELINERUN,
    .build = create_run,
    .read_end = read_end,
};

static boot_ms_t reconcile(const struct object_view *view, const struct object_writer *writer)
{
    const struct kube_pipeline_spec *spec = KUBE_OF(pipeline, view->object)->spec;
    return schedule_reconcile(&schedule, view, writer, spec->successful_runs_history_limit,
                              spec->failed_runs_history_limit);
}

const struct object_controller object_controller_pipeline = {.kind = &model_kind_pipeline,
                                                             .reconcile = reconcile};

const struct core_hooks pipelines_core = {
    .object_controllers =
        (const struct object_controller *const[]){&object_controller_pipeline,
                                                  &object_controller_pipelinerun, NULL},
};
