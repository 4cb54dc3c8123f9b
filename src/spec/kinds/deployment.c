/* apps/v1 Deployment: runs replicas of a pod, with rolling updates when the template changes. */
#include <stdlib.h>
#include <string.h>

#include "../decode.h"
#include "common.h"
#include "spec/revision.h"

/* ---- cross-field validation */

static void check_spec(struct spec_checker *checker, json_t *object, const struct spec_path *path)
{
    if (json_object_get(object, "selector") != NULL &&
        json_object_get(object, "template") != NULL && spec_check_clean(checker))
        spec_check_selection(checker, object, path);
    const struct spec_path *pod = SPEC_PATH_KEY(SPEC_PATH_KEY(path, "template"), "spec");
    const char *restart = spec_json_text(
        json_object_get(json_object_get(object, "template"), "spec"), "restartPolicy");
    if (restart != NULL && strcmp(restart, "Always") != 0)
        spec_check_report(checker, SPEC_PATH_KEY(pod, "restartPolicy"), SPEC_REASON_NOT_SUPPORTED,
                          "must be Always in a Deployment");
    if (json_object_get(json_object_get(json_object_get(object, "template"), "spec"),
                        "activeDeadlineSeconds") != NULL)
        spec_check_report(checker, SPEC_PATH_KEY(pod, "activeDeadlineSeconds"),
                          SPEC_REASON_FORBIDDEN, "is not allowed in a Deployment");
    json_int_t deadline = json_integer_value(json_object_get(object, "progressDeadlineSeconds"));
    json_int_t ready = json_integer_value(json_object_get(object, "minReadySeconds"));
    if (deadline <= ready)
        spec_check_report(
            checker, SPEC_PATH_KEY(path, "progressDeadlineSeconds"), SPEC_REASON_INVALID,
            "must be greater than minReadySeconds, which is %" JSON_INTEGER_FORMAT, ready);
}

/* Drops the revision annotation. The API computes it on each read, so it is not stored. */
static void check_deployment(struct spec_checker *checker, json_t *object,
                             const struct spec_path *path)
{
    json_t *metadata = json_object_get(object, "metadata");
    json_t *annotations = json_object_get(metadata, "annotations");
    (void)checker, (void)path;
    if (annotations != NULL && json_object_del(annotations, SPEC_ANNOTATION_REVISION) == 0 &&
        json_object_size(annotations) == 0)
        (void)json_object_del(metadata, "annotations");
}

static void check_strategy(struct spec_checker *checker, json_t *object,
                           const struct spec_path *path)
{
    const char *type = spec_json_text(object, "type");
    bool recreate = type != NULL && strcmp(type, "Recreate") == 0;
    const json_t *rolling = json_object_get(object, "rollingUpdate");
    if (recreate && rolling != NULL)
        spec_check_report(checker, SPEC_PATH_KEY(path, "rollingUpdate"), SPEC_REASON_FORBIDDEN,
                          "is not allowed when type is Recreate");
    else if (!recreate && rolling == NULL)
        spec_json_put(object, "rollingUpdate",
                      json_pack("{ssss}", "maxSurge", "25%", "maxUnavailable", "25%"));
}

/* Returns true for 0 and "0%". */
static bool is_nothing(const json_t *share)
{
    const char *text = json_string_value(share);
    return text != NULL ? text[strspn(text, "0")] == '%'
                        : json_is_integer(share) && json_integer_value(share) == 0;
}

static void check_rolling_update(struct spec_checker *checker, json_t *object,
                                 const struct spec_path *path)
{
    const json_t *unavailable = json_object_get(object, "maxUnavailable");
    const char *text = json_string_value(unavailable);
    if (text != NULL && strtol(text, NULL, 10) > 100)
        spec_check_report(checker, SPEC_PATH_KEY(path, "maxUnavailable"), SPEC_REASON_INVALID,
                          "must not be more than 100%%");
    if (is_nothing(unavailable) && is_nothing(json_object_get(object, "maxSurge")))
        spec_check_report(checker, SPEC_PATH_KEY(path, "maxUnavailable"), SPEC_REASON_INVALID,
                          "must not be 0 when maxSurge is 0: no pod could be replaced");
}

static void check_update(struct spec_checker *checker, json_t *before, json_t *after)
{
    spec_check_unchanged(checker, before, after, "selector",
                         "delete the Deployment first or use another name");
}

static void decode(struct spec_decoder *decoder, const json_t *spec, struct spec_workload *workload)
{
    workload->replicas =
        (uint32_t)spec_decode_integer(decoder, spec, "replicas", 1, 0, SPEC_REPLICAS_MAX);
    workload->paused = spec_decode_boolean(decoder, spec, "paused", false);
    workload->strategy =
        spec_decode_strategy(decoder, spec_decode_object(decoder, spec, "strategy"));
    workload->min_ready_seconds =
        (uint32_t)spec_decode_integer(decoder, spec, "minReadySeconds", 0, 0, INT32_MAX);
    workload->progress_deadline_seconds =
        (uint32_t)spec_decode_integer(decoder, spec, "progressDeadlineSeconds", 600, 0, INT32_MAX);
    workload->revision_history_limit =
        (uint32_t)spec_decode_integer(decoder, spec, "revisionHistoryLimit", 10, 0, INT32_MAX);
    workload->selector = spec_decode_selector(decoder, spec, "selector");
}

/* ---- schema */

static const char *const strategy_types[] = {"RollingUpdate", "Recreate", NULL};

static const struct spec_schema_field rolling_update[] = {
    {.name = "maxUnavailable",
     .type = SPEC_TYPE_INT_OR_STRING,
     .format = SPEC_FORMAT_PERCENT,
     .keep_zero = true,
     .fallback = "25%"},
    {.name = "maxSurge",
     .type = SPEC_TYPE_INT_OR_STRING,
     .format = SPEC_FORMAT_PERCENT,
     .keep_zero = true,
     .fallback = "25%"},
};

static const struct spec_schema_object schema_rolling_update = {
    "RollingUpdateDeployment", rolling_update, SPEC_COUNT(rolling_update), check_rolling_update};

static const struct spec_schema_field strategy[] = {
    {.name = "type",
     .type = SPEC_TYPE_STRING,
     .values = strategy_types,
     .fallback = "RollingUpdate"},
    {.name = "rollingUpdate", .type = SPEC_TYPE_OBJECT, .object = &schema_rolling_update},
};

static const struct spec_schema_object schema_strategy = {"DeploymentStrategy", strategy,
                                                          SPEC_COUNT(strategy), check_strategy};

static const struct spec_schema_field deployment_spec[] = {
    {.name = "replicas",
     .type = SPEC_TYPE_INT,
     .keep_zero = true,
     .min = 0,
     .max = SPEC_REPLICAS_MAX,
     .fallback = "1"},
    {.name = "selector",
     .type = SPEC_TYPE_OBJECT,
     .object = &spec_schema_label_selector,
     .required = true},
    {.name = "template",
     .type = SPEC_TYPE_OBJECT,
     .object = &spec_schema_pod_template,
     .required = true},
    {.name = "strategy",
     .type = SPEC_TYPE_OBJECT,
     .object = &schema_strategy,
     .retain_keys = true,
     .fallback = "{}"},
    {.name = "minReadySeconds", .type = SPEC_TYPE_INT, .min = 0, .max = SPEC_SECONDS_MAX},
    {.name = "revisionHistoryLimit",
     .type = SPEC_TYPE_INT,
     .keep_zero = true,
     .min = 0,
     .max = SPEC_SECONDS_MAX,
     .fallback = "10"},
    {.name = "paused", .type = SPEC_TYPE_BOOL},
    {.name = "progressDeadlineSeconds",
     .type = SPEC_TYPE_INT,
     .keep_zero = true,
     .min = 0,
     .max = SPEC_SECONDS_MAX,
     .fallback = "600"},
};

static const struct spec_schema_object schema_deployment_spec = {
    "DeploymentSpec", deployment_spec, SPEC_COUNT(deployment_spec), check_spec};

static const struct spec_schema_field fields[] = {
    SPEC_FIELDS_BEGIN,
    {.name = "spec", .type = SPEC_TYPE_OBJECT, .object = &schema_deployment_spec, .required = true},
    SPEC_FIELD_STATUS,
};

static const struct spec_schema_object schema = {"Deployment", fields, SPEC_COUNT(fields),
                                                 check_deployment};

/* ---- columns */

static void fill_ready(const json_t *object, wall_ms_t now_wall_ms, struct spec_cell *cell)
{
    int64_t desired = field_number(object, "spec.replicas", 1);
    int64_t ready = field_number(object, "status.readyReplicas", 0);
    (void)now_wall_ms;
    buf_printf(&cell->text, "%lld/%lld", (long long)ready, (long long)desired);
    cell->tone = ready >= desired ? TONE_GOOD : TONE_WARN;
}

static const struct spec_column columns[] = {
    {"Ready", "string", false, fill_ready, NULL},
    {"Up-to-date", "integer", false, NULL, "status.updatedReplicas"},
    {"Available", "integer", false, NULL, "status.availableReplicas"},
    SPEC_COLUMN_AGE,
    SPEC_COLUMNS_TEMPLATE,
    SPEC_COLUMN_SELECTOR,
};

static const char *const pod_keys[] = {"spec", "template", NULL};

const struct spec_kind_info spec_kind_deployment = {
    .kind = SPEC_KIND_DEPLOYMENT,
    .group = "apps",
    .version = "v1",
    .api_version = "apps/v1",
    .name = "Deployment",
    .plural = "deployments",
    .singular = "deployment",
    .short_name = "deploy",
    .category = "all",
    .namespaced = true,
    .writable = true,
    .scalable = true,
    .rolled_out = true,
    .revisions = &spec_kind_replicaset,
    .pod_keys = pod_keys,
    .decode = decode,
    .schema = &schema,
    .check_update = check_update,
    SPEC_LIST(columns),
};
