/* shoal.dev/v1 PipelineRun: one run of a Pipeline, with a copy of its steps and parameters. */
#include <string.h>

#include "base/array.h"
#include "base/json_foreach.h"
#include "base/text.h"
#include "src/features/pipelines/model/kinds/steps.h"

void model_check_pipeline_run(struct model_checker *checker, json_t *object,
                              const struct model_path *path)
{
    const json_t *spec = json_object_get(object, "spec");
    const json_t *parameters = json_object_get(spec, "parameters");
    const struct model_path *at = MODEL_PATH_KEY(MODEL_PATH_KEY(path, "spec"), "parameters");
    for (size_t i = 0; i < json_array_size(parameters) && model_check_has_no_errors(checker); i++)
        if (json_object_get(json_array_get(parameters, i), "value") == NULL)
            model_check_report(checker, MODEL_PATH_KEY(MODEL_PATH_INDEX(at, i), "value"),
                               MODEL_REASON_REQUIRED, "is required in a PipelineRun");
    if (json_object_get(spec, "steps") != NULL)
        model_check_steps(checker, object, path, 0);
    else if (json_object_get(spec, "pipeline") == NULL && model_check_has_no_errors(checker))
        model_check_report(checker, MODEL_PATH_KEY(MODEL_PATH_KEY(path, "spec"), "pipeline"),
                           MODEL_REASON_REQUIRED, "is required unless steps is set");
}

static void check_update(struct model_checker *checker, json_t *before, json_t *after)
{
    static const char *const fields[] = {"pipeline", "parameters", "steps"};
    for (size_t i = 0; i < ARRAY_LENGTH(fields); i++)
        model_check_unchanged(checker, before, after, fields[i], "start a new run");
}

static void fill_status(const json_t *object, struct model_cell *cell)
{
    const char *phase = field_text(object, "status.phase");
    buf_append_text(&cell->text, phase[0] != '\0' ? phase : "Pending");
    cell->tone = string_equal(phase, "Failed")      ? TONE_BAD
                 : string_equal(phase, "Succeeded") ? TONE_GOOD
                                                    : TONE_NONE;
}

/* Shows finished steps, including skipped ones, out of the total. */
static void fill_steps(const json_t *object, struct model_cell *cell)
{
    size_t ended_count = 0;
    JSON_ARRAY_FOREACH (step, field_at(object, "status.steps")) {
        const char *phase = field_text(step, "phase");
        ended_count += !string_equal(phase, "Waiting") && !string_equal(phase, "Running");
    }
    buf_printf(&cell->text, "%zu/%zu", ended_count,
               json_array_size(field_at(object, "spec.steps")));
}

static const struct model_column columns[] = {
    {"Pipeline", "string", false, NULL, "spec.pipeline"},
    {"Status", "string", false, fill_status, NULL},
    {"Steps", "string", false, fill_steps, NULL},
    {"Duration", "string", false, model_cell_duration, NULL},
    MODEL_COLUMN_AGE,
    {"Parameters", "string", true, model_cell_parameters, NULL},
    {"Message", "string", true, NULL, "status.message"},
};

const struct model_kind_info model_kind_pipelinerun = {
    .kind = MODEL_KIND_PIPELINERUN,
    MODEL_GROUP_VERSION("shoal.dev", "v1"),
    .name = "PipelineRun",
    .plural = "pipelineruns",
    .singular = "pipelinerun",
    .category = "all",
    .namespaced = true,
    .writable = true,
    .name_is_label = true,
    .runs_to_completion = true,
    .jobs = model_step_jobs,
    .schema = &model_schema_pipeline_run,
    .check_update = check_update,
    MODEL_LIST(columns),
};
