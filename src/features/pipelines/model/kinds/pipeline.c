/* shoal.dev/v1 Pipeline: a graph of steps with parameters. A PipelineRun executes it. */
#include "base/array.h"
#include "src/features/pipelines/model/kinds/steps.h"

/* Length of a run's name suffix: "-x8k2p", or "-29459520" for a scheduled run. */
#define RUN_CHARS       6
#define SCHEDULED_CHARS 9

void model_check_pipeline(struct model_checker *checker, json_t *object,
                          const struct model_path *path)
{
    bool scheduled = field_at(object, "spec.schedule") != NULL;
    model_check_steps(checker, object, path, scheduled ? SCHEDULED_CHARS : RUN_CHARS);
}

/* Requires a default for every parameter, because scheduled runs cannot set any. */
static void check_defaults(struct model_checker *checker, const json_t *object,
                           const struct model_path *path)
{
    const json_t *parameters = json_object_get(object, "parameters");
    const struct model_path *at = MODEL_PATH_KEY(path, "parameters");
    for (size_t i = 0; i < json_array_size(parameters); i++)
        if (json_object_get(json_array_get(parameters, i), "value") == NULL)
            model_check_report(checker, MODEL_PATH_KEY(MODEL_PATH_INDEX(at, i), "value"),
                               MODEL_REASON_REQUIRED, "is required when schedule is set");
}

void model_check_pipeline_spec(struct model_checker *checker, json_t *object,
                               const struct model_path *path)
{
    static const char *const others[] = {
        "timeZone", "concurrencyPolicy",          "startingDeadlineSeconds",
        "suspend",  "successfulRunsHistoryLimit", "failedRunsHistoryLimit"};
    if (json_object_get(object, "schedule") == NULL) {
        for (size_t i = 0; i < ARRAY_LENGTH(others); i++)
            if (json_object_get(object, others[i]) != NULL)
                model_check_report(checker, MODEL_PATH_KEY(path, others[i]), MODEL_REASON_FORBIDDEN,
                                   "is allowed only when schedule is set");
        return;
    }
    model_check_schedule(checker, object, path);
    check_defaults(checker, object, path);
    if (json_object_get(object, "successfulRunsHistoryLimit") == NULL)
        model_json_put(object, "successfulRunsHistoryLimit", json_integer(3));
    if (json_object_get(object, "failedRunsHistoryLimit") == NULL)
        model_json_put(object, "failedRunsHistoryLimit", json_integer(1));
}

static void fill_steps(const json_t *object, struct model_cell *cell)
{
    buf_printf(&cell->text, "%zu", json_array_size(field_at(object, "spec.steps")));
}

static const struct model_column columns[] = {
    {"Steps", "integer", false, fill_steps, NULL},
    {"Schedule", "string", false, NULL, "spec.schedule"},
    {"Parameters", "string", false, model_cell_parameters, NULL},
    MODEL_COLUMN_AGE,
};

const struct model_kind_info model_kind_pipeline = {
    .kind = MODEL_KIND_PIPELINE,
    MODEL_GROUP_VERSION("shoal.dev", "v1"),
    .name = "Pipeline",
    .plural = "pipelines",
    .singular = "pipeline",
    .category = "all",
    .namespaced = true,
    .writable = true,
    .name_is_label = true,
    .jobs = model_step_jobs,
    .schema = &model_schema_pipeline,
    MODEL_LIST(columns),
};
