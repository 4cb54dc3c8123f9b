/* autoscaling/v2 HorizontalPodAutoscaler: scales a workload by CPU usage, memory usage or the
 * request rate at the proxies. */
#include <stdio.h>
#include <string.h>

#include "../outdated.h"
#include "base/memory.h"
#include "common.h"
#include "spec/bounds.h"
#include "spec/scaling.h"
#include "spec/workload.h"

#define NOT_METERED                                                                                \
    "only pod CPU, pod memory and the request rate of an Ingress or Service are measured; use "    \
    "type Object with the metric " SPEC_METRIC_REQUESTS

/* ---- cross-field validation */

static void check_target_kind(struct spec_checker *checker, json_t *object,
                              const struct spec_path *path)
{
    const char *version = spec_json_text(object, "apiVersion");
    const char *kind = spec_json_text(object, "kind");
    if (kind == NULL)
        return;
    if (version == NULL)
        version = "apps/v1";
    const struct spec_kind_info *info = spec_kind_find_api(version, kind);
    /* As in Kubernetes, the version of the target does not matter. */
    if (info == NULL && spec_outdated_find(version, kind) != NULL) {
        info = spec_outdated_find(version, kind);
        spec_json_put(object, "apiVersion", json_string(info->api_version));
    }
    if (spec_check_clean(checker) && (info == NULL || !info->scalable))
        spec_check_report(checker, SPEC_PATH_KEY(path, "kind"), SPEC_REASON_NOT_SUPPORTED,
                          "must be a scalable kind, such as Deployment in apps/v1");
}

static void check_spec(struct spec_checker *checker, json_t *object, const struct spec_path *path)
{
    json_int_t least = json_integer_value(json_object_get(object, "minReplicas"));
    json_int_t most = json_integer_value(json_object_get(object, "maxReplicas"));
    if (spec_check_clean(checker) && most < least)
        spec_check_report(checker, SPEC_PATH_KEY(path, "maxReplicas"), SPEC_REASON_INVALID,
                          "must not be less than minReplicas, which is %" JSON_INTEGER_FORMAT,
                          least);
}

static void check_metric(struct spec_checker *checker, json_t *object, const struct spec_path *path)
{
    const char *type = spec_json_text(object, "type");
    bool requests = type != NULL && strcmp(type, "Object") == 0;
    if (!spec_check_clean(checker) || type == NULL)
        return;
    if (json_object_get(object, requests ? "object" : "resource") == NULL)
        spec_check_report(checker, SPEC_PATH_KEY(path, requests ? "object" : "resource"),
                          SPEC_REASON_REQUIRED, "is required when type is %s", type);
    if (json_object_get(object, requests ? "resource" : "object") != NULL)
        spec_check_report(checker, SPEC_PATH_KEY(path, requests ? "resource" : "object"),
                          SPEC_REASON_FORBIDDEN, "is not allowed when type is %s", type);
}

static void check_described(struct spec_checker *checker, json_t *object,
                            const struct spec_path *path)
{
    const char *version = spec_json_text(object, "apiVersion");
    const struct spec_kind_info *info =
        spec_kind_find_api(version != NULL ? version : "v1", spec_json_text(object, "kind"));
    if (spec_check_clean(checker) && info != &spec_kind_ingress && info != &spec_kind_service)
        spec_check_report(checker, SPEC_PATH_KEY(path, "kind"), SPEC_REASON_NOT_SUPPORTED,
                          "must be Ingress in networking.k8s.io/v1 or Service in v1: requests are "
                          "counted only for these kinds");
}

/* Checks that a target sets `wanted` to a positive value and does not set `other`. */
static void check_amount(struct spec_checker *checker, const json_t *object,
                         const struct spec_path *path, const char *wanted, const char *other)
{
    const char *type = spec_json_text(object, "type");
    if (json_object_get(object, wanted) == NULL)
        spec_check_report(checker, SPEC_PATH_KEY(path, wanted), SPEC_REASON_REQUIRED,
                          "is required when type is %s", type);
    /* Quantities are already normalized and nonnegative. */
    if (strcmp(field_text(object, wanted), "0") == 0)
        spec_check_report(checker, SPEC_PATH_KEY(path, wanted), SPEC_REASON_INVALID,
                          "must be greater than 0");
    if (json_object_get(object, other) != NULL)
        spec_check_report(checker, SPEC_PATH_KEY(path, other), SPEC_REASON_FORBIDDEN,
                          "is not allowed when type is %s", type);
}

static void check_requests_target(struct spec_checker *checker, json_t *object,
                                  const struct spec_path *path)
{
    const char *type = spec_json_text(object, "type");
    if (!spec_check_clean(checker) || type == NULL)
        return;
    if (strcmp(type, "Value") == 0)
        check_amount(checker, object, path, "value", "averageValue");
    else
        check_amount(checker, object, path, "averageValue", "value");
}

static void check_target(struct spec_checker *checker, json_t *object, const struct spec_path *path)
{
    const char *type = spec_json_text(object, "type");
    if (!spec_check_clean(checker) || type == NULL)
        return;
    if (strcmp(type, "Utilization") == 0)
        check_amount(checker, object, path, "averageUtilization", "averageValue");
    else
        check_amount(checker, object, path, "averageValue", "averageUtilization");
}

/* Rejects an empty list of policies, as Kubernetes does. A missing list means the defaults. */
static void check_rules(struct spec_checker *checker, json_t *object, const struct spec_path *path)
{
    const json_t *given = spec_check_given(checker, "policies");
    (void)object;
    if (json_is_array(given) && json_array_size(given) == 0)
        spec_check_report(checker, SPEC_PATH_KEY(path, "policies"), SPEC_REASON_REQUIRED,
                          "must have at least one policy; omit it for the defaults, or set "
                          "selectPolicy: Disabled to turn off scaling");
}

/* ---- autoscaling/v1, whose only metric is CPU utilization */

/* Fields that v1 lacks are carried in annotations, so that they survive a replace by a v1
 * client. */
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
    for (size_t i = 0; i < SPEC_COUNT(kept); i++) {
        char key[64];
        (void)snprintf(key, sizeof(key), "%s%s", KEPT_PREFIX, kept[i]);
        const char *text = json_string_value(json_object_get(annotations, key));
        json_t *value = text != NULL ? spec_json_parse(text, SPEC_OBJECT_VALUES_MAX) : NULL;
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
    char *text = spec_json_dump(value, &size_bytes);
    (void)json_object_set_new(json_object_get(metadata, "annotations"), key, json_string(text));
    mem_free(text);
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
    for (size_t i = 0; i < SPEC_COUNT(kept); i++) {
        keep(object, kept[i], json_object_get(spec, kept[i]));
        (void)json_object_del(spec, kept[i]);
    }
    (void)json_object_del(status, "currentMetrics");
    (void)json_object_del(status, "conditions");
}

/* ---- schema */

static const char *const metric_types[] = {"Resource", "Object", NULL};
static const char *const metric_names[] = {SPEC_METRIC_REQUESTS, NULL};
static const char *const requests_target_types[] = {"Value", "AverageValue", NULL};
static const char *const resources[] = {"cpu", "memory", NULL};
static const char *const target_types[] = {"Utilization", "AverageValue", NULL};
static const char *const policy_types[] = {"Pods", "Percent", NULL};
static const char *const choices[] = {"Max", "Min", "Disabled", NULL};

static const struct spec_schema_field reference[] = {
    {.name = "kind", .type = SPEC_TYPE_STRING, .required = true},
    {.name = "name", .type = SPEC_TYPE_STRING, .format = SPEC_FORMAT_SUBDOMAIN, .required = true},
    {.name = "apiVersion", .type = SPEC_TYPE_STRING},
};
static const struct spec_schema_object schema_reference = {
    "CrossVersionObjectReference", reference, SPEC_COUNT(reference), check_target_kind};

static const struct spec_schema_field target[] = {
    {.name = "type", .type = SPEC_TYPE_STRING, .values = target_types, .required = true},
    {.name = "value",
     .type = SPEC_TYPE_QUANTITY,
     .support = SPEC_REFUSED,
     .reason = "resource metrics are averaged per pod; use averageValue"},
    {.name = "averageValue", .type = SPEC_TYPE_QUANTITY, .milli = true},
    {.name = "averageUtilization", .type = SPEC_TYPE_INT, .min = 1, .max = 1000000},
};
static const struct spec_schema_object schema_target = {"MetricTarget", target, SPEC_COUNT(target),
                                                        check_target};

static const struct spec_schema_field resource[] = {
    {.name = "name", .type = SPEC_TYPE_STRING, .values = resources, .required = true},
    {.name = "target", .type = SPEC_TYPE_OBJECT, .object = &schema_target, .required = true},
};
static const struct spec_schema_object schema_resource = {"ResourceMetricSource", resource,
                                                          SPEC_COUNT(resource), NULL};

static const struct spec_schema_object schema_described = {"CrossVersionObjectReference", reference,
                                                           SPEC_COUNT(reference), check_described};

static const struct spec_schema_field requests_target[] = {
    {.name = "type", .type = SPEC_TYPE_STRING, .values = requests_target_types, .required = true},
    {.name = "value", .type = SPEC_TYPE_QUANTITY, .milli = true},
    {.name = "averageValue", .type = SPEC_TYPE_QUANTITY, .milli = true},
    {.name = "averageUtilization",
     .support = SPEC_REFUSED,
     .reason = "a request rate has no utilization; use averageValue"},
};
static const struct spec_schema_object schema_requests_target = {
    "MetricTarget", requests_target, SPEC_COUNT(requests_target), check_requests_target};

static const struct spec_schema_field identifier[] = {
    {.name = "name", .type = SPEC_TYPE_STRING, .values = metric_names, .required = true},
    {.name = "selector",
     .support = SPEC_REFUSED,
     .reason = "an Ingress or Service has only one request metric"},
};
static const struct spec_schema_object schema_identifier = {"MetricIdentifier", identifier,
                                                            SPEC_COUNT(identifier), NULL};

static const struct spec_schema_field requests[] = {
    {.name = "describedObject",
     .type = SPEC_TYPE_OBJECT,
     .object = &schema_described,
     .required = true},
    {.name = "target",
     .type = SPEC_TYPE_OBJECT,
     .object = &schema_requests_target,
     .required = true},
    {.name = "metric", .type = SPEC_TYPE_OBJECT, .object = &schema_identifier, .required = true},
};
static const struct spec_schema_object schema_requests = {"ObjectMetricSource", requests,
                                                          SPEC_COUNT(requests), NULL};

static const struct spec_schema_field metric[] = {
    {.name = "type", .type = SPEC_TYPE_STRING, .values = metric_types, .required = true},
    {.name = "object", .type = SPEC_TYPE_OBJECT, .object = &schema_requests},
    {.name = "pods", .support = SPEC_REFUSED, .reason = NOT_METERED},
    {.name = "resource", .type = SPEC_TYPE_OBJECT, .object = &schema_resource},
    {.name = "external", .support = SPEC_REFUSED, .reason = NOT_METERED},
    {.name = "containerResource",
     .support = SPEC_REFUSED,
     .reason = "usage is measured per pod, not per container; use resource"},
};
static const struct spec_schema_object schema_metric = {"MetricSpec", metric, SPEC_COUNT(metric),
                                                        check_metric};

static const struct spec_schema_field policy[] = {
    {.name = "type", .type = SPEC_TYPE_STRING, .values = policy_types, .required = true},
    {.name = "value", .type = SPEC_TYPE_INT, .min = 1, .max = SPEC_SECONDS_MAX, .required = true},
    {.name = "periodSeconds", .type = SPEC_TYPE_INT, .min = 1, .max = 1800, .required = true},
};
static const struct spec_schema_object schema_policy = {"HPAScalingPolicy", policy,
                                                        SPEC_COUNT(policy), NULL};

static const struct spec_schema_field rules[] = {
    {.name = "selectPolicy", .type = SPEC_TYPE_STRING, .values = choices, .fallback = "Max"},
    {.name = "policies",
     .type = SPEC_TYPE_OBJECT,
     .shape = SPEC_SHAPE_LIST,
     .object = &schema_policy,
     .items_max = 8},
    {.name = "stabilizationWindowSeconds",
     .type = SPEC_TYPE_INT,
     .keep_zero = true,
     .min = 0,
     .max = 3600},
    {.name = "tolerance", .type = SPEC_TYPE_QUANTITY, .milli = true},
};
static const struct spec_schema_object schema_rules = {"HPAScalingRules", rules, SPEC_COUNT(rules),
                                                       check_rules};

static const struct spec_schema_field behavior[] = {
    {.name = "scaleUp", .type = SPEC_TYPE_OBJECT, .object = &schema_rules},
    {.name = "scaleDown", .type = SPEC_TYPE_OBJECT, .object = &schema_rules},
};
static const struct spec_schema_object schema_behavior = {"HorizontalPodAutoscalerBehavior",
                                                          behavior, SPEC_COUNT(behavior), NULL};

static const struct spec_schema_field autoscaler_spec[] = {
    {.name = "scaleTargetRef",
     .type = SPEC_TYPE_OBJECT,
     .object = &schema_reference,
     .required = true},
    {.name = "minReplicas",
     .type = SPEC_TYPE_INT,
     .min = 1,
     .max = SPEC_REPLICAS_MAX,
     .fallback = "1"},
    {.name = "maxReplicas",
     .type = SPEC_TYPE_INT,
     .min = 1,
     .max = SPEC_REPLICAS_MAX,
     .required = true},
    {.name = "metrics",
     .type = SPEC_TYPE_OBJECT,
     .shape = SPEC_SHAPE_LIST,
     .object = &schema_metric,
     .items_max = 8,
     .fallback = "[{\"type\":\"Resource\",\"resource\":{\"name\":\"cpu\",\"target\":{\"type\":"
                 "\"Utilization\",\"averageUtilization\":80}}}]"},
    {.name = "behavior", .type = SPEC_TYPE_OBJECT, .object = &schema_behavior},
};
static const struct spec_schema_object schema_spec = {
    "HorizontalPodAutoscalerSpec", autoscaler_spec, SPEC_COUNT(autoscaler_spec), check_spec};

static const struct spec_schema_field fields[] = {
    SPEC_FIELDS_BEGIN,
    {.name = "spec", .type = SPEC_TYPE_OBJECT, .object = &schema_spec, .required = true},
    SPEC_FIELD_STATUS,
};

static const struct spec_schema_object schema = {"HorizontalPodAutoscaler", fields,
                                                 SPEC_COUNT(fields), NULL};

/* ---- legacy version */

static const struct spec_former former = {.version = "v1",
                                          .api_version = "autoscaling/v1",
                                          .to_current = to_current,
                                          .from_current = from_current};

/* ---- columns */

static void fill_reference(const json_t *object, wall_ms_t now_wall_ms, struct spec_cell *cell)
{
    (void)now_wall_ms;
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
static void fill_targets(const json_t *object, wall_ms_t now_wall_ms, struct spec_cell *cell)
{
    const json_t *metrics = field_at(object, "spec.metrics");
    const json_t *current = field_at(object, "status.currentMetrics");
    (void)now_wall_ms;
    for (size_t i = 0; i < json_array_size(metrics); i++) {
        const json_t *wanted = json_array_get(metrics, i), *is = json_array_get(current, i);
        bool counted = json_object_get(wanted, "object") != NULL;
        buf_printf(&cell->text, "%s%s: ", i > 0 ? ", " : "",
                   field_text(wanted, counted ? "object.metric.name" : "resource.name"));
        put_value(field_at(is, counted ? "object.current" : "resource.current"), &cell->text);
        buf_append_byte(&cell->text, '/');
        put_value(field_at(wanted, counted ? "object.target" : "resource.target"), &cell->text);
    }
}

static const struct spec_column columns[] = {
    {"Reference", "string", false, fill_reference, NULL},
    {"Targets", "string", false, fill_targets, NULL},
    {"MinPods", "integer", false, NULL, "spec.minReplicas"},
    {"MaxPods", "integer", false, NULL, "spec.maxReplicas"},
    {"Replicas", "integer", false, NULL, "status.currentReplicas"},
    SPEC_COLUMN_AGE,
};

const struct spec_kind_info spec_kind_horizontalpodautoscaler = {
    .kind = SPEC_KIND_HORIZONTALPODAUTOSCALER,
    .group = "autoscaling",
    .version = "v2",
    .api_version = "autoscaling/v2",
    .name = "HorizontalPodAutoscaler",
    .plural = "horizontalpodautoscalers",
    .singular = "horizontalpodautoscaler",
    .short_name = "hpa",
    .category = "all",
    .namespaced = true,
    .writable = true,
    .former = &former,
    .schema = &schema,
    SPEC_LIST(columns),
};
