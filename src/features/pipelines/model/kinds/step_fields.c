/* The schema of pipeline steps and the validation of a single step. steps.c validates the
 * relationships between steps. */
#include <string.h>

#include "base/array.h"
#include "base/pod_rules.h"
#include "base/text.h"
#include "src/features/pipelines/model/condition.h"
#include "src/features/pipelines/model/grid.h"
#include "src/features/pipelines/model/kinds/steps.h"
#include "src/features/pipelines/model/pipeline.h"

static void check_grid(struct model_checker *checker, const json_t *object,
                       const struct model_path *path)
{
    static const char *const others[] = {"parallelism", "best"};
    const json_t *grid = json_object_get(object, "grid");
    if (grid != NULL && model_check_has_no_errors(checker) &&
        model_grid_size(grid) > MODEL_GRID_MAX)
        model_check_report(checker, MODEL_PATH_KEY(path, "grid"), MODEL_REASON_TOO_MANY,
                           "must have at most %d combinations", MODEL_GRID_MAX);
    for (size_t i = 0; i < ARRAY_LENGTH(others) && grid == NULL; i++)
        if (json_object_get(object, others[i]) != NULL)
            model_check_report(checker, MODEL_PATH_KEY(path, others[i]), MODEL_REASON_FORBIDDEN,
                               "is allowed only when grid is set");
}

void model_check_pipeline_step(struct model_checker *checker, json_t *object,
                               const struct model_path *path)
{
    check_grid(checker, object, path);
    const char *when = model_json_text(object, "when");
    struct condition condition;
    struct error error = ERROR_INIT;
    /* Steps must run to completion, so restartPolicy defaults to Never. */
    if (field_text(model_check_raw_field(checker, "template"), "spec.restartPolicy")[0] == '\0' &&
        field_at(object, "template.spec") != NULL)
        model_json_put(field_at(object, "template.spec"), "restartPolicy", json_string("Never"));
    if (when == NULL)
        return;
    if (condition_parse(when, &condition, &error) < 0)
        model_check_report(checker, MODEL_PATH_KEY(path, "when"), MODEL_REASON_INVALID, "%s",
                           error.message);
    condition_fini(&condition);
}

void model_check_pipeline_best(struct model_checker *checker, json_t *object,
                               const struct model_path *path)
{
    if (json_object_size(object) != 1)
        model_check_report(checker, path, MODEL_REASON_INVALID,
                           "must name exactly one output, such as {max: accuracy} or {min: loss}");
}

void model_check_pipeline_mlflow(struct model_checker *checker, json_t *object,
                                 const struct model_path *path)
{
    const char *uri = model_json_text(object, "uri");
    if (uri != NULL && !string_has_prefix(uri, "http://") && !string_has_prefix(uri, "https://"))
        model_check_report(checker, MODEL_PATH_KEY(path, "uri"), MODEL_REASON_INVALID,
                           "must start with http:// or https://");
}
