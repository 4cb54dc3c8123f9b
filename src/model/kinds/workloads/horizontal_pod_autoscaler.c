/* autoscaling/v2 HorizontalPodAutoscaler: scales a workload by CPU usage, memory usage, the
 * requests at the proxies, or the metrics of an adapter. */
#include <stdio.h>
#include <string.h>

#include "base/memory_auto.h"
#include "kinds/common.h"
#include "kinds/removed_versions.h"
#include "model/decode/workload.h"
#include "model/encoding/json_field.h"
#include "model/object/scale_decision.h"
#include "model/schema/limits.h"
#include "validation/formats.h"

#define NOT_SCALABLE "must be a scalable kind, such as Deployment in apps/v1"

/* ---- cross-field validation */

static void check_target_kind(struct model_checker *checker, json_t *object,
                              const struct model_path *path)
{
    const char *version = model_json_text(object, "apiVersion");
    const char *kind = model_json_text(object, "kind");
    if (kind == NULL)
        return;
    if (version == NULL)
        version = "apps/v1";
    const struct model_kind_info *info = model_kind_find_api(version, kind);
    /* As in Kubernetes, accept a target that names a removed API version. */
    if (info == NULL && model_removed_version_find(version, kind) != NULL) {
        info = model_removed_version_find(version, kind);
        model_json_put(object, "apiVersion", json_string(info->api_version));
    }
    if (model_scale_target_is_custom(object))
        return;
    if (info == NULL)
        model_check_dubious(checker, MODEL_PATH_KEY(path, "kind"), MODEL_REASON_NOT_SUPPORTED,
                            NOT_SCALABLE);
    else if (!info->scalable)
        model_check_report(checker, MODEL_PATH_KEY(path, "kind"), MODEL_REASON_NOT_SUPPORTED,
                           NOT_SCALABLE);
}

static void check_spec(struct model_checker *checker, json_t *object, const struct model_path *path)
{
    json_int_t least = json_integer_value(json_object_get(object, "minReplicas"));
    json_int_t most = json_integer_value(json_object_get(object, "maxReplicas"));
    const json_t *metrics = json_object_get(object, "metrics");
    /* As in Kubernetes with the HPAScaleToZero feature gate. */
    if (least == 0 && field_find(metrics, "type", "Object") == NULL &&
        field_find(metrics, "type", "External") == NULL)
        model_check_report_as(
            checker,
            MODEL_CAUSES(MODEL_AS(INVALID),
                         MODEL_AT("metrics", FORBIDDEN, "cannot be measured without pods")),
            MODEL_PATH_KEY(path, "minReplicas"), MODEL_REASON_INVALID,
            "must be at least 1, unless there is an Object or External metric");
    else if (least == 0 && model_scale_target_is_custom(json_object_get(object, "scaleTargetRef")))
        model_check_report(
            checker, MODEL_PATH_KEY(path, "minReplicas"), MODEL_REASON_NOT_SUPPORTED,
            "must be at least 1, because a custom resource cannot be scaled to zero");
    else if (least != 0 && most < least)
        model_check_report(checker, MODEL_PATH_KEY(path, "maxReplicas"), MODEL_REASON_INVALID,
                           "must not be less than minReplicas, which is %" JSON_INTEGER_FORMAT,
                           least);
}

/* The member of a metric for each of `metric_types`. */
static const char *const metric_types[] = {"Resource",          "Object", "Pods", "External",
                                           "ContainerResource", NULL};
static const char *const metric_sources[] = {"resource", "object", "pods", "external",
                                             "containerResource"};

static void check_metric(struct model_checker *checker, json_t *object,
                         const struct model_path *path)
{
    const char *type = model_json_text(object, "type");
    if (!model_check_has_no_errors(checker) || type == NULL)
        return;
    for (size_t i = 0; i < MODEL_COUNT(metric_sources); i++) {
        const bool is_wanted = strcmp(type, metric_types[i]) == 0;
        if (is_wanted != (json_object_get(object, metric_sources[i]) != NULL))
            model_check_report(checker, MODEL_PATH_KEY(path, metric_sources[i]),
                               is_wanted ? MODEL_REASON_REQUIRED : MODEL_REASON_FORBIDDEN,
                               "is %s when type is %s", is_wanted ? "required" : "not allowed",
                               type);
    }
}

static void check_pods(struct model_checker *checker, json_t *object, const struct model_path *path)
{
    if (model_check_has_no_errors(checker) && field_at(object, "target.averageValue") == NULL)
        model_check_report(checker, MODEL_PATH_KEY(MODEL_PATH_KEY(path, "target"), "averageValue"),
                           MODEL_REASON_REQUIRED, "is required for a metric of pods");
}

/* Checks that a target sets `wanted` to a positive value and does not set `other`. */
static void check_amount(struct model_checker *checker, const json_t *object,
                         const struct model_path *path, const char *wanted, const char *other)
{
    const char *type = model_json_text(object, "type");
    if (json_object_get(object, wanted) == NULL)
        model_check_report(checker, MODEL_PATH_KEY(path, wanted), MODEL_REASON_REQUIRED,
                           "is required when type is %s", type);
    /* Checking for "0" suffices, because quantities are already normalized and nonnegative. */
    if (strcmp(field_text(object, wanted), "0") == 0)
        model_check_report(checker, MODEL_PATH_KEY(path, wanted), MODEL_REASON_INVALID,
                           "must be greater than 0");
    if (json_object_get(object, other) != NULL)
        model_check_report(checker, MODEL_PATH_KEY(path, other), MODEL_REASON_FORBIDDEN,
                           "is not allowed when type is %s", type);
}

static void check_value_target(struct model_checker *checker, json_t *object,
                               const struct model_path *path)
{
    const char *type = model_json_text(object, "type");
    if (!model_check_has_no_errors(checker) || type == NULL)
        return;
    if (strcmp(type, "Value") == 0)
        check_amount(checker, object, path, "value", "averageValue");
    else
        check_amount(checker, object, path, "averageValue", "value");
}

static void check_target(struct model_checker *checker, json_t *object,
                         const struct model_path *path)
{
    const char *type = model_json_text(object, "type");
    if (!model_check_has_no_errors(checker) || type == NULL)
        return;
    if (strcmp(type, "Utilization") == 0)
        check_amount(checker, object, path, "averageUtilization", "averageValue");
    else
        check_amount(checker, object, path, "averageValue", "averageUtilization");
}

/* Rejects an empty list of policies, as Kubernetes does. A missing list means the defaults. */
static void check_rules(struct model_checker *checker, json_t *object,
                        const struct model_path *path)
{
    const json_t *given = model_check_raw_field(checker, "policies");
    (void)object;
    if (json_is_array(given) && json_array_size(given) == 0)
        model_check_report(checker, MODEL_PATH_KEY(path, "policies"), MODEL_REASON_REQUIRED,
                           "must have at least one policy; omit it for the defaults, or set "
                           "selectPolicy: Disabled to turn off scaling");
}

/* ---- autoscaling/v1, whose only metric is CPU utilization */

/* Fields that autoscaling/v1 lacks. They are stored in annotations, so that an update from a v1
 * client does not drop them. */
static const char *const kept[] = {"metrics", "behavior"};
#define KEPT_PREFIX "autoscaling.alpha.kubernetes.io/"

static json_t *cpu_metric(json_t *percent)
{
    return json_pack("{s:s, s:{s:s, s:{s:s, s:O}}}", "type", "Resource", "resource", "name", "cpu",
                     "target", "type", "Utilization", "averageUtilization", percent);
}

static bool is_cpu_metric(const json_t *metric)
{
    return strcmp(field_text(metric, "resource.name"), "cpu") == 0 &&
           field_at(metric, "resource.target.averageUtilization") != NULL;
}

static void to_current(json_t *object)
{
    json_t *spec = json_object_get(object, "spec");
    json_t *annotations = field_at(object, "metadata.annotations");
    json_t *percent = json_object_get(spec, "targetCPUUtilizationPercentage");
    (void)json_object_set_new(object, "apiVersion", json_string("autoscaling/v2"));
    for (size_t i = 0; i < MODEL_COUNT(kept); i++) {
        char key[64];
        (void)snprintf(key, sizeof(key), "%s%s", KEPT_PREFIX, kept[i]);
        const char *text = json_string_value(json_object_get(annotations, key));
        json_t *value = text != NULL ? model_json_parse(text, MODEL_OBJECT_VALUES_MAX) : NULL;
        if (value != NULL)
            (void)json_object_set_new(spec, kept[i], value);
        (void)json_object_del(annotations, key);
    }
    if (percent == NULL)
        return;
    json_t *metrics = json_object_get(spec, "metrics");
    if (!json_is_array(metrics)) {
        (void)json_object_set_new(spec, "metrics", json_array());
        metrics = json_object_get(spec, "metrics");
    }
    (void)json_array_insert_new(metrics, 0, cpu_metric(percent));
    (void)json_object_del(spec, "targetCPUUtilizationPercentage");
}

static void keep(json_t *object, const char *name, const json_t *value)
{
    json_t *metadata = json_object_get(object, "metadata");
    char key[64];
    size_t size_bytes = 0;
    if (json_object_size(value) == 0 && json_array_size(value) == 0)
        return;
    if (json_object_get(metadata, "annotations") == NULL)
        (void)json_object_set_new(metadata, "annotations", json_object());
    (void)snprintf(key, sizeof(key), "%s%s", KEPT_PREFIX, name);
    MEM_AUTO char *text = model_json_dump(value, &size_bytes);
    (void)json_object_set_new(json_object_get(metadata, "annotations"), key, json_string(text));
}

static void from_current(json_t *object)
{
    json_t *spec = json_object_get(object, "spec"), *status = json_object_get(object, "status");
    json_t *metrics = json_object_get(spec, "metrics");
    const json_t *current = json_object_get(status, "currentMetrics");
    (void)json_object_set_new(object, "apiVersion", json_string("autoscaling/v1"));
    for (size_t i = 0; i < json_array_size(metrics); i++) {
        const json_t *metric = json_array_get(metrics, i);
        json_t *used = field_at(json_array_get(current, i), "resource.current.averageUtilization");
        if (!is_cpu_metric(metric))
            continue;
        (void)json_object_set(spec, "targetCPUUtilizationPercentage",
                              field_at(metric, "resource.target.averageUtilization"));
        if (used != NULL)
            (void)json_object_set(status, "currentCPUUtilizationPercentage", used);
        (void)json_array_remove(metrics, i);
        break;
    }
    for (size_t i = 0; i < MODEL_COUNT(kept); i++) {
        keep(object, kept[i], json_object_get(spec, kept[i]));
        (void)json_object_del(spec, kept[i]);
    }
    (void)json_object_del(status, "currentMetrics");
    (void)json_object_del(status, "conditions");
}

/* ---- Schema */

static const char *const value_target_types[] = {"Value", "AverageValue", NULL};
static const char *const resources[] = {"cpu", "memory", NULL};
static const char *const target_types[] = {"Utilization", "AverageValue", NULL};
static const char *const policy_types[] = {"Pods", "Percent", NULL};
static const char *const choices[] = {"Max", "Min", "Disabled", NULL};

static const struct model_schema_field reference[] = {
    {.name = "kind", .type = MODEL_TYPE_STRING, .required = true},
    {.name = "name", .type = MODEL_TYPE_STRING, .format = MODEL_FORMAT_SUBDOMAIN, .required = true},
    {.name = "apiVersion", .type = MODEL_TYPE_STRING},
};
static const struct model_schema_object schema_reference = {
    "CrossVersionObjectReference", reference, MODEL_COUNT(reference), check_target_kind};

#define TARGET_TYPES "must be Utilization or AverageValue"

static const struct model_schema_field target[] = {
    {.name = "type",
     MODEL_ONE_OF(target_types),
     .required = true,
     .if_missing = MODEL_CAUSES(MODEL_AS(REQUIRED), MODEL_AT("type", INVALID, TARGET_TYPES)),
     .if_invalid = MODEL_CAUSES(MODEL_AS(INVALID))},
    {.name = "value",
     .type = MODEL_TYPE_QUANTITY,
     MODEL_REJECT("resource metrics are averaged per pod; use averageValue")},
    {.name = "averageValue", .type = MODEL_TYPE_QUANTITY, .milli = true},
    {.name = "averageUtilization", .type = MODEL_TYPE_INT, .min = 1, .max = 1000000},
};
static const struct model_schema_object schema_target = {"MetricTarget", target,
                                                         MODEL_COUNT(target), check_target};

/* A ContainerResourceMetricSource is a ResourceMetricSource with the last field. */
static const struct model_schema_field resource[] = {
    {.name = "name", MODEL_ONE_OF(resources), .required = true, .if_invalid = MODEL_TOLERATED},
    {.name = "target",
     MODEL_OBJECT(schema_target),
     .required = true,
     .if_missing = MODEL_CAUSES(MODEL_AT("target.type", REQUIRED, NULL),
                                MODEL_AT("target.type", INVALID, TARGET_TYPES),
                                MODEL_AT("target.averageUtilization", REQUIRED, NULL))},
    {.name = "container",
     .type = MODEL_TYPE_STRING,
     .format = MODEL_FORMAT_LABEL_NAME,
     .required = true},
};
static const struct model_schema_object schema_resource = {"ResourceMetricSource", resource,
                                                           MODEL_COUNT(resource) - 1, NULL};

static void check_container_resource(struct model_checker *checker, json_t *object,
                                     const struct model_path *path)
{
    const char *name = field_text(object, "name");
    if (name[0] != '\0' && !model_format_fits(MODEL_FORMAT_RESOURCE, name))
        model_check_report(checker, MODEL_PATH_KEY(path, "name"), MODEL_REASON_INVALID,
                           "must be the name of a container's resource");
}

static const struct model_schema_object schema_container_resource = {
    "ContainerResourceMetricSource", resource, MODEL_COUNT(resource), check_container_resource};

static const struct model_schema_object schema_described = {
    "CrossVersionObjectReference", reference, MODEL_COUNT(reference), NULL};

static const struct model_schema_field value_target[] = {
    {.name = "type", MODEL_ONE_OF(value_target_types), .required = true},
    {.name = "value", .type = MODEL_TYPE_QUANTITY, .milli = true},
    {.name = "averageValue", .type = MODEL_TYPE_QUANTITY, .milli = true},
    {.name = "averageUtilization",
     MODEL_REJECT("only a resource has a utilization; use averageValue")},
};
static const struct model_schema_object schema_value_target = {
    "MetricTarget", value_target, MODEL_COUNT(value_target), check_value_target};

static const struct model_schema_field identifier[] = {
    {.name = "name",
     .type = MODEL_TYPE_STRING,
     .format = MODEL_FORMAT_PATH_SEGMENT,
     .required = true},
    {.name = "selector", MODEL_OBJECT(model_schema_label_selector)},
};
static const struct model_schema_object schema_identifier = {"MetricIdentifier", identifier,
                                                             MODEL_COUNT(identifier), NULL};

static const struct model_schema_field object_source[] = {
    {.name = "describedObject", MODEL_OBJECT(schema_described), .required = true},
    {.name = "target", MODEL_OBJECT(schema_value_target), .required = true},
    {.name = "metric", MODEL_OBJECT(schema_identifier), .required = true},
};
static const struct model_schema_object schema_object_source = {"ObjectMetricSource", object_source,
                                                                MODEL_COUNT(object_source), NULL};

static const struct model_schema_field adapted[] = {
    {.name = "metric", MODEL_OBJECT(schema_identifier), .required = true},
    {.name = "target", MODEL_OBJECT(schema_value_target), .required = true},
};
static const struct model_schema_object schema_pods = {"PodsMetricSource", adapted,
                                                       MODEL_COUNT(adapted), check_pods};
static const struct model_schema_object schema_external = {"ExternalMetricSource", adapted,
                                                           MODEL_COUNT(adapted), NULL};

static const struct model_schema_field metric[] = {
    {.name = "type",
     MODEL_ONE_OF(metric_types),
     .required = true,
     .if_missing =
         MODEL_CAUSES(MODEL_AS(REQUIRED),
                      MODEL_AT("type", NOT_SUPPORTED,
                               "must be Resource, ContainerResource, Object, Pods or External"))},
    {.name = "object", MODEL_OBJECT(schema_object_source)},
    {.name = "pods", MODEL_OBJECT(schema_pods)},
    {.name = "resource", MODEL_OBJECT(schema_resource)},
    {.name = "external", MODEL_OBJECT(schema_external)},
    {.name = "containerResource", MODEL_OBJECT(schema_container_resource)},
};
static const struct model_schema_object schema_metric = {"MetricSpec", metric, MODEL_COUNT(metric),
                                                         check_metric};

static const struct model_schema_field policy[] = {
    {.name = "type",
     MODEL_ONE_OF(policy_types),
     .required = true,
     .if_missing = MODEL_CAUSES(MODEL_AS(NOT_SUPPORTED))},
    {.name = "value", .type = MODEL_TYPE_INT, .min = 1, .max = MODEL_SECONDS_MAX, .required = true},
    {.name = "periodSeconds", .type = MODEL_TYPE_INT, .min = 1, .max = 1800, .required = true},
};
static const struct model_schema_object schema_policy = {"HPAScalingPolicy", policy,
                                                         MODEL_COUNT(policy), NULL};

static const struct model_schema_field rules[] = {
    {.name = "selectPolicy", MODEL_ONE_OF(choices), .default_value = "Max"},
    {.name = "policies", MODEL_OBJECT_LIST(schema_policy), .items_max = 8},
    {.name = "stabilizationWindowSeconds", .type = MODEL_TYPE_INT, .keep_zero = true, .max = 3600},
    {.name = "tolerance", .type = MODEL_TYPE_QUANTITY, .milli = true},
};
static const struct model_schema_object schema_rules = {"HPAScalingRules", rules,
                                                        MODEL_COUNT(rules), check_rules};

static const struct model_schema_field behavior[] = {
    {.name = "scaleUp", MODEL_OBJECT(schema_rules)},
    {.name = "scaleDown", MODEL_OBJECT(schema_rules)},
};
static const struct model_schema_object schema_behavior = {"HorizontalPodAutoscalerBehavior",
                                                           behavior, MODEL_COUNT(behavior), NULL};

static const struct model_schema_field autoscaler_spec[] = {
    {.name = "scaleTargetRef",
     MODEL_OBJECT(schema_reference),
     .required = true,
     .if_missing = MODEL_CAUSES(MODEL_AT("scaleTargetRef.apiVersion", INVALID, NULL),
                                MODEL_AT("scaleTargetRef.kind", REQUIRED, NULL),
                                MODEL_AT("scaleTargetRef.name", REQUIRED, NULL))},
    {.name = "minReplicas",
     .type = MODEL_TYPE_INT,
     .keep_zero = true,
     .max = MODEL_REPLICAS_MAX,
     .default_value = "1"},
    {.name = "maxReplicas",
     .type = MODEL_TYPE_INT,
     .min = 1,
     .max = MODEL_REPLICAS_MAX,
     .required = true},
    {.name = "metrics",
     MODEL_OBJECT_LIST(schema_metric),
     .items_max = 8,
     .default_value = "[{\"type\":\"Resource\",\"resource\":{\"name\":\"cpu\",\"target\":{\"type\":"
                      "\"Utilization\",\"averageUtilization\":80}}}]"},
    {.name = "behavior", MODEL_OBJECT(schema_behavior), .keep_explicit = true},
};
static const struct model_schema_object schema_spec = {
    "HorizontalPodAutoscalerSpec", autoscaler_spec, MODEL_COUNT(autoscaler_spec), check_spec};

static const struct model_schema_field fields[] = {
    MODEL_FIELDS_BEGIN,
    MODEL_FIELD_SPEC(schema_spec),
    MODEL_FIELD_STATUS,
};

static const struct model_schema_object schema = {"HorizontalPodAutoscaler", fields,
                                                  MODEL_COUNT(fields), NULL};

/* ---- Legacy version */

static const struct model_legacy_version legacy_version = {.version = "v1",
                                                           .api_version = "autoscaling/v1",
                                                           .to_current = to_current,
                                                           .from_current = from_current};

/* ---- Columns */

static void fill_reference(const json_t *object, struct model_cell *cell)
{
    buf_printf(&cell->text, "%s/%s", field_text(object, "spec.scaleTargetRef.kind"),
               field_text(object, "spec.scaleTargetRef.name"));
}

static void put_value(const json_t *value, struct buf *text)
{
    const json_t *share = json_object_get(value, "averageUtilization");
    if (share != NULL)
        buf_printf(text, "%" JSON_INTEGER_FORMAT "%%", json_integer_value(share));
    else if (field_text(value, "averageValue")[0] != '\0')
        buf_append_text(text, field_text(value, "averageValue"));
    else if (field_text(value, "value")[0] != '\0')
        buf_append_text(text, field_text(value, "value"));
    else
        buf_append_text(text, "<unknown>");
}

/* Shows current and target values, such as "cpu: 35%/80%". */
static void fill_targets(const json_t *object, struct model_cell *cell)
{
    const json_t *metrics = field_at(object, "spec.metrics");
    const json_t *current = field_at(object, "status.currentMetrics");
    for (size_t i = 0; i < json_array_size(metrics); i++) {
        const json_t *wanted = model_metric_source(json_array_get(metrics, i));
        const json_t *is = model_metric_source(json_array_get(current, i));
        buf_printf(&cell->text, "%s%s%s: ", i > 0 ? ", " : "", field_text(wanted, "name"),
                   field_text(wanted, "metric.name"));
        put_value(json_object_get(is, "current"), &cell->text);
        buf_append_byte(&cell->text, '/');
        put_value(json_object_get(wanted, "target"), &cell->text);
    }
}

static const struct model_column columns[] = {
    {"Reference", "string", false, fill_reference, NULL},
    {"Targets", "string", false, fill_targets, NULL},
    {"MinPods", "string", false, NULL, "spec.minReplicas"},
    {"MaxPods", "string/integer", false, NULL, "spec.maxReplicas"},
    {"Replicas", "string/integer", false, NULL, "status.currentReplicas"},
    MODEL_COLUMN_AGE,
};

const struct model_kind_info model_kind_horizontalpodautoscaler = {
    .kind = MODEL_KIND_HORIZONTALPODAUTOSCALER,
    MODEL_GROUP_VERSION("autoscaling", "v2"),
    .name = "HorizontalPodAutoscaler",
    .plural = "horizontalpodautoscalers",
    .singular = "horizontalpodautoscaler",
    .short_name = "hpa",
    .category = "all",
    .namespaced = true,
    .writable = true,
    .legacy_version = &legacy_version,
    .autoscales = true,
    .schema = &schema,
    MODEL_LIST(columns),
};
