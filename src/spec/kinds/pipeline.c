/* shoal.dev/v1 Pipeline: a graph of steps with parameters. A PipelineRun executes it. */
#include "steps.h"

/* Length of a run's name suffix: "-x8k2p", or "-29459520" for a scheduled run. */
#define RUN_CHARS       6
#define SCHEDULED_CHARS 9

static void check_pipeline(struct spec_checker *checker, json_t *object,
                           const struct spec_path *path)
{
    bool scheduled = field_at(object, "spec.schedule") != NULL;
    spec_check_steps(checker, object, path, scheduled ? SCHEDULED_CHARS : RUN_CHARS);
}

/* Requires a default for every parameter, because scheduled runs cannot set any. */
static void check_defaults(struct spec_checker *checker, const json_t *object,
                           const struct spec_path *path)
{
    const json_t *parameters = json_object_get(object, "parameters");
    const struct spec_path *at = SPEC_PATH_KEY(path, "parameters");
    for (size_t i = 0; i < json_array_size(parameters); i++)
        if (json_object_get(json_array_get(parameters, i), "value") == NULL)
            spec_check_report(checker, SPEC_PATH_KEY(SPEC_PATH_INDEX(at, i), "value"),
                              SPEC_REASON_REQUIRED, "is required when schedule is set");
}

static void check_spec(struct spec_checker *checker, json_t *object, const struct spec_path *path)
{
    static const char *const others[] = {
        "timeZone", "concurrencyPolicy",          "startingDeadlineSeconds",
        "suspend",  "successfulRunsHistoryLimit", "failedRunsHistoryLimit"};
    if (json_object_get(object, "schedule") == NULL) {
        for (size_t i = 0; i < SPEC_COUNT(others); i++)
            if (json_object_get(object, others[i]) != NULL)
                spec_check_report(checker, SPEC_PATH_KEY(path, others[i]), SPEC_REASON_FORBIDDEN,
                                  "is allowed only when schedule is set");
        return;
    }
    spec_check_schedule(checker, object, path);
    check_defaults(checker, object, path);
    if (json_object_get(object, "successfulRunsHistoryLimit") == NULL)
        spec_json_put(object, "successfulRunsHistoryLimit", json_integer(3));
    if (json_object_get(object, "failedRunsHistoryLimit") == NULL)
        spec_json_put(object, "failedRunsHistoryLimit", json_integer(1));
}

/* The scheduling fields match those of a CronJob. */
static const struct spec_schema_field spec_fields[] = {
    SPEC_FIELD_PARAMETERS,
    SPEC_FIELD_STEPS(true),
    SPEC_FIELD_TTL,
    SPEC_FIELD_MLFLOW,
    {.name = "schedule", .type = SPEC_TYPE_STRING},
    {.name = "timeZone", .type = SPEC_TYPE_STRING},
    {.name = "concurrencyPolicy", .type = SPEC_TYPE_STRING, .values = spec_concurrency_policies},
    {.name = "startingDeadlineSeconds",
     .type = SPEC_TYPE_INT,
     .keep_zero = true,
     .min = 0,
     .max = SPEC_SECONDS_MAX},
    {.name = "suspend", .type = SPEC_TYPE_BOOL},
    {.name = "successfulRunsHistoryLimit",
     .type = SPEC_TYPE_INT,
     .keep_zero = true,
     .min = 0,
     .max = SPEC_HISTORY_MAX},
    {.name = "failedRunsHistoryLimit",
     .type = SPEC_TYPE_INT,
     .keep_zero = true,
     .min = 0,
     .max = SPEC_HISTORY_MAX},
};
static const struct spec_schema_object schema_spec = {"PipelineSpec", spec_fields,
                                                      SPEC_COUNT(spec_fields), check_spec};

static const struct spec_schema_field fields[] = {
    SPEC_FIELDS_BEGIN,
    {.name = "spec", .type = SPEC_TYPE_OBJECT, .object = &schema_spec, .required = true},
    SPEC_FIELD_STATUS,
};
static const struct spec_schema_object schema = {"Pipeline", fields, SPEC_COUNT(fields),
                                                 check_pipeline};

/* ---- columns */

static void fill_steps(const json_t *object, wall_ms_t now_wall_ms, struct spec_cell *cell)
{
    (void)now_wall_ms;
    buf_printf(&cell->text, "%zu", json_array_size(field_at(object, "spec.steps")));
}

static const struct spec_column columns[] = {
    {"Steps", "integer", false, fill_steps, NULL},
    {"Schedule", "string", false, NULL, "spec.schedule"},
    {"Parameters", "string", false, spec_cell_parameters, NULL},
    SPEC_COLUMN_AGE,
};

const struct spec_kind_info spec_kind_pipeline = {
    .kind = SPEC_KIND_PIPELINE,
    .group = "shoal.dev",
    .version = "v1",
    .api_version = "shoal.dev/v1",
    .name = "Pipeline",
    .plural = "pipelines",
    .singular = "pipeline",
    .category = "all",
    .namespaced = true,
    .writable = true,
    .name_is_label = true,
    .jobs = spec_step_jobs,
    .schema = &schema,
    SPEC_LIST(columns),
};
