/* The schema of pipeline steps and the validation of a single step. steps.c validates the
 * relationships between steps. */
#include <string.h>

#include "../condition.h"
#include "base/podrules.h"
#include "spec/grid.h"
#include "spec/pipeline.h"
#include "steps.h"

#define RETRIES_MAX 1000

static void check_grid(struct spec_checker *checker, const json_t *object,
                       const struct spec_path *path)
{
    static const char *const others[] = {"parallelism", "best"};
    const json_t *grid = json_object_get(object, "grid");
    if (grid != NULL && spec_check_clean(checker) && spec_grid_size(grid) > SPEC_GRID_MAX)
        spec_check_report(checker, SPEC_PATH_KEY(path, "grid"), SPEC_REASON_TOO_MANY,
                          "must have at most %d combinations", SPEC_GRID_MAX);
    for (size_t i = 0; i < SPEC_COUNT(others) && grid == NULL; i++)
        if (json_object_get(object, others[i]) != NULL)
            spec_check_report(checker, SPEC_PATH_KEY(path, others[i]), SPEC_REASON_FORBIDDEN,
                              "is allowed only when grid is set");
}

static void check_step(struct spec_checker *checker, json_t *object, const struct spec_path *path)
{
    check_grid(checker, object, path);
    const char *when = spec_json_text(object, "when");
    struct condition condition;
    struct error error = ERROR_INIT;
    /* Steps must run to completion, so restartPolicy defaults to Never. */
    if (field_text(spec_check_given(checker, "template"), "spec.restartPolicy")[0] == '\0' &&
        field_at(object, "template.spec") != NULL)
        spec_json_put(field_at(object, "template.spec"), "restartPolicy", json_string("Never"));
    if (when == NULL)
        return;
    if (condition_parse(when, &condition, &error) < 0)
        spec_check_report(checker, SPEC_PATH_KEY(path, "when"), SPEC_REASON_INVALID, "%s",
                          error.message);
    condition_fini(&condition);
}

static const struct spec_schema_field parameter_fields[] = {
    {.name = "name", .type = SPEC_TYPE_STRING, .format = SPEC_FORMAT_LABEL_VALUE, .required = true},
    {.name = "value",
     .type = SPEC_TYPE_STRING,
     .keep_zero = true,
     .bytes_max = POD_ARGUMENT_BYTES_MAX},
};
const struct spec_schema_object spec_schema_parameter = {"PipelineParameter", parameter_fields,
                                                         SPEC_COUNT(parameter_fields), NULL};

static void check_best(struct spec_checker *checker, json_t *object, const struct spec_path *path)
{
    if (json_object_size(object) != 1)
        spec_check_report(checker, path, SPEC_REASON_INVALID,
                          "must name exactly one output, such as {max: accuracy} or {min: loss}");
}

static void check_mlflow(struct spec_checker *checker, json_t *object, const struct spec_path *path)
{
    const char *uri = spec_json_text(object, "uri");
    if (uri != NULL && strncmp(uri, "http://", 7) != 0 && strncmp(uri, "https://", 8) != 0)
        spec_check_report(checker, SPEC_PATH_KEY(path, "uri"), SPEC_REASON_INVALID,
                          "must start with http:// or https://");
}

static const struct spec_schema_field mlflow_fields[] = {
    {.name = "uri", .type = SPEC_TYPE_STRING, .required = true},
    {.name = "experiment", .type = SPEC_TYPE_STRING},
    {.name = "secretName", .type = SPEC_TYPE_STRING, .format = SPEC_FORMAT_LABEL_NAME},
};
const struct spec_schema_object spec_schema_mlflow = {"PipelineMLflow", mlflow_fields,
                                                      SPEC_COUNT(mlflow_fields), check_mlflow};

static const struct spec_schema_field grid_fields[] = {
    {.name = "name", .type = SPEC_TYPE_STRING, .format = SPEC_FORMAT_LABEL_VALUE, .required = true},
    {.name = "values",
     .type = SPEC_TYPE_STRING,
     .shape = SPEC_SHAPE_LIST,
     .items_max = SPEC_GRID_MAX,
     .required = true},
};
static const struct spec_schema_object schema_grid = {"PipelineGrid", grid_fields,
                                                      SPEC_COUNT(grid_fields), NULL};

static const struct spec_schema_field best_fields[] = {
    {.name = "max", .type = SPEC_TYPE_STRING, .format = SPEC_FORMAT_LABEL_VALUE},
    {.name = "min", .type = SPEC_TYPE_STRING, .format = SPEC_FORMAT_LABEL_VALUE},
};
static const struct spec_schema_object schema_best = {"PipelineBest", best_fields,
                                                      SPEC_COUNT(best_fields), check_best};

static const struct spec_schema_field step_fields[] = {
    {.name = "name", .type = SPEC_TYPE_STRING, .format = SPEC_FORMAT_LABEL_NAME, .required = true},
    {.name = "after",
     .type = SPEC_TYPE_STRING,
     .shape = SPEC_SHAPE_LIST,
     .format = SPEC_FORMAT_LABEL_NAME,
     .items_max = SPEC_STEPS_MAX},
    {.name = "when", .type = SPEC_TYPE_STRING},
    {.name = "retries",
     .type = SPEC_TYPE_INT,
     .keep_zero = true,
     .min = 0,
     .max = RETRIES_MAX,
     .fallback = "0"},
    {.name = "template",
     .type = SPEC_TYPE_OBJECT,
     .object = &spec_schema_pod_template,
     .required = true},
    {.name = "grid",
     .type = SPEC_TYPE_OBJECT,
     .shape = SPEC_SHAPE_LIST,
     .object = &schema_grid,
     .items_max = SPEC_GRID_PARAMETERS_MAX,
     .merge_key = "name"},
    {.name = "parallelism", .type = SPEC_TYPE_INT, .min = 1, .max = SPEC_GRID_MAX},
    {.name = "best", .type = SPEC_TYPE_OBJECT, .object = &schema_best},
    {.name = "files",
     .type = SPEC_TYPE_STRING,
     .shape = SPEC_SHAPE_LIST,
     .format = SPEC_FORMAT_LABEL_NAME,
     .items_max = SPEC_FILES_SOURCES_MAX},
    {.name = "reuse", .type = SPEC_TYPE_BOOL},
};
const struct spec_schema_object spec_schema_step = {"PipelineStep", step_fields,
                                                    SPEC_COUNT(step_fields), check_step};
