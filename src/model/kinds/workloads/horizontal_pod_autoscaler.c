/* autoscaling/v2 HorizontalPodAutoscaler: scales a workload by CPU usage, memory usage, the
 * requests at the proxies, or the metrics of an adapter. */
#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/decode/workload.h"
#include "model/encoding/json_field.h"
#include "model/object/scale_decision.h"
#include "model/schema/limits.h"
#include "src/model/kinds/common.h"
#include "src/model/kinds/removed_versions.h"
#include "src/model/validation/formats.h"

#define NOT_SCALABLE "must be a scalable kind, such as Deployment in apps/v1"

/* ---- cross-field validation */

void model_check_cross_version_object_reference(struct model_checker *checker, json_t *object,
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

void model_check_horizontal_pod_autoscaler_spec(struct model_checker *checker, json_t *object,
                                                const struct model_path *path)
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

void model_check_metric_spec(struct model_checker *checker, json_t *object,
                             const struct model_path *path)
{
    const char *type = model_json_text(object, "type");
    if (!model_check_has_no_errors(checker) || type == NULL)
        return;
    for (size_t i = 0; i < ARRAY_LENGTH(metric_sources); i++) {
        const bool is_wanted = string_equal(type, metric_types[i]);
        if (is_wanted != (json_object_get(object, metric_sources[i]) != NULL))
            model_check_report(checker, MODEL_PATH_KEY(path, metric_sources[i]),
                               is_wanted ? MODEL_REASON_REQUIRED : MODEL_REASON_FORBIDDEN,
                               "is %s when type is %s", is_wanted ? "required" : "not allowed",
                               type);
    }
}

void model_check_pods_metric_source(struct model_checker *checker, json_t *object,
                                    const struct model_path *path)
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
    if (string_equal(field_text(object, wanted), "0"))
        model_check_report(checker, MODEL_PATH_KEY(path, wanted), MODEL_REASON_INVALID,
                           "must be greater than 0");
    if (json_object_get(object, other) != NULL)
        model_check_report(checker, MODEL_PATH_KEY(path, other), MODEL_REASON_FORBIDDEN,
                           "is not allowed when type is %s", type);
}

void model_check_value_target(struct model_checker *checker, json_t *object,
                              const struct model_path *path)
{
    const char *type = model_json_text(object, "type");
    if (!model_check_has_no_errors(checker) || type == NULL)
        return;
    if (string_equal(type, "Value"))
        check_amount(checker, object, path, "value", "averageValue");
    else
        check_amount(checker, object, path, "averageValue", "value");
}

void model_check_metric_target(struct model_checker *checker, json_t *object,
                               const struct model_path *path)
{
    const char *type = model_json_text(object, "type");
    if (!model_check_has_no_errors(checker) || type == NULL)
        return;
    if (string_equal(type, "Utilization"))
        check_amount(checker, object, path, "averageUtilization", "averageValue");
    else
        check_amount(checker, object, path, "averageValue", "averageUtilization");
}

/* Rejects an empty list of policies, as Kubernetes does. A missing list means the defaults. */
void model_check_hpa_scaling_rules(struct model_checker *checker, json_t *object,
                                   const struct model_path *path)
{
    const json_t *given = model_check_raw_field(checker, "policies");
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
    return string_equal(field_text(metric, "resource.name"), "cpu") &&
           field_at(metric, "resource.target.averageUtilization") != NULL;
}

static void to_current(json_t *object)
{
    json_t *spec = json_object_get(object, "spec");
    json_t *annotations = field_at(object, "metadata.annotations");
    json_t *percent = json_object_get(spec, "targetCPUUtilizationPercentage");
    json_object_set_new(object, "apiVersion", json_string("autoscaling/v2"));
    for (size_t i = 0; i < ARRAY_LENGTH(kept); i++) {
        char key[64];
        TEXT_FORMAT(key, "%s%s", KEPT_PREFIX, kept[i]);
        const char *text = json_string_value(json_object_get(annotations, key));
        json_t *value = text != NULL ? model_json_parse(text, MODEL_OBJECT_VALUES_MAX) : NULL;
        if (value != NULL)
            json_object_set_new(spec, kept[i], value);
        json_object_del(annotations, key);
    }
    if (percent == NULL)
        return;
    json_t *metrics = json_object_get(spec, "metrics");
    if (!json_is_array(metrics)) {
        json_object_set_new(spec, "metrics", json_array());
        metrics = json_object_get(spec, "metrics");
    }
    json_array_insert_new(metrics, 0, cpu_metric(percent));
    json_object_del(spec, "targetCPUUtilizationPercentage");
}

static void keep(json_t *object, const char *name, const json_t *value)
{
    json_t *metadata = json_object_get(object, "metadata");
    char key[64];
    size_t size_bytes = 0;
    if (json_object_size(value) == 0 && json_array_size(value) == 0)
        return;
    if (json_object_get(metadata, "annotations") == NULL)
        json_object_set_new(metadata, "annotations", json_object());
    TEXT_FORMAT(key, "%s%s", KEPT_PREFIX, name);
    MEM_AUTO char *text = model_json_dump(value, &size_bytes);
    json_object_set_new(json_object_get(metadata, "annotations"), key, json_string(text));
}

static void from_current(json_t *object)
{
    json_t *spec = json_object_get(object, "spec"), *status = json_object_get(object, "status");
    json_t *metrics = json_object_get(spec, "metrics");
    const json_t *current = json_object_get(status, "currentMetrics");
    json_object_set_new(object, "apiVersion", json_string("autoscaling/v1"));
    for (size_t i = 0; i < json_array_size(metrics); i++) {
        const json_t *metric = json_array_get(metrics, i);
        json_t *used = field_at(json_array_get(current, i), "resource.current.averageUtilization");
        if (!is_cpu_metric(metric))
            continue;
        json_object_set(spec, "targetCPUUtilizationPercentage",
                        field_at(metric, "resource.target.averageUtilization"));
        if (used != NULL)
            json_object_set(status, "currentCPUUtilizationPercentage", used);
        json_array_remove(metrics, i);
        break;
    }
    for (size_t i = 0; i < ARRAY_LENGTH(kept); i++) {
        keep(object, kept[i], json_object_get(spec, kept[i]));
        json_object_del(spec, kept[i]);
    }
    json_object_del(status, "currentMetrics");
    json_object_del(status, "conditions");
}

/* ---- Schema */

void model_check_container_resource_metric_source(struct model_checker *checker, json_t *object,
                                                  const struct model_path *path)
{
    const char *name = field_text(object, "name");
    if (name[0] != '\0' && !model_format_fits(MODEL_FORMAT_RESOURCE, name))
        model_check_report(checker, MODEL_PATH_KEY(path, "name"), MODEL_REASON_INVALID,
                           "must be the name of a container's resource");
}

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
    .schema = &model_schema_horizontal_pod_autoscaler,
    MODEL_LIST(columns),
};
