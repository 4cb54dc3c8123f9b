/* Presents autoscaler decisions in the target's replica count and in the autoscaler's status. */
#include "kinds.h"
#include "model/encoding/json_field.h"
#include "model/object/scale_decision.h"

static bool find_decision(struct api *api, const char *target, struct core_object *ret_decision)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    return model_decision_key(target, key) && core_object(api->host.core, key, ret_decision);
}

void scaled_enrich(struct api *api, const struct core_object *object, json_t *json)
{
    struct core_object decision;
    json_t *spec = json_object_get(json, "spec");
    if (!find_decision(api, object->key, &decision))
        return;
    uint32_t replicas = (uint32_t)field_number(spec, "replicas", 1);
    (void)json_object_set_new(
        spec, "replicas",
        json_integer((json_int_t)model_decided_replicas(decision.body, replicas)));
}

/* Fills in the autoscaler's status from `target`, the scaled object as clients see it. Transition
 * times are not tracked, so the conditions date from the creation of the autoscaler or of its first
 * decision. */
static void fill_status(struct api *api, const json_t *target, const char *key,
                        wall_ms_t created_wall_ms, json_t *status)
{
    struct core_object decision;
    int64_t wanted = field_number(target, "spec.replicas", 1);
    (void)json_object_set_new(status, "currentReplicas",
                              json_integer(field_number(target, "status.replicas", 0)));
    (void)json_object_set_new(status, "desiredReplicas", json_integer(wanted));
    (void)present_condition(status, "AbleToScale", true, "SucceededGetScale",
                            "the scale target exists", created_wall_ms);
    if (wanted == 0) {
        (void)present_condition(status, "ScalingActive", false, "ScalingDisabled",
                                "the target is scaled to 0; scale it up to resume autoscaling",
                                created_wall_ms);
        return;
    }
    if (!find_decision(api, key, &decision)) {
        (void)present_condition(status, "ScalingActive", false, "FailedGetResourceMetric",
                                "no metrics are available for the target's pods yet",
                                created_wall_ms);
        return;
    }
    json_t *json = present_body(api, &decision);
    json_t *metrics = field_at(json, "spec.currentMetrics");
    bool known = false;
    struct buf failure = BUF_INIT;
    for (size_t i = 0; i < json_array_size(metrics); i++)
        known = known || json_object_size(json_object_get(
                             model_metric_source(json_array_get(metrics, i)), "current")) > 0;
    buf_printf(&failure, "FailedGet%sMetric", field_text(json_array_get(metrics, 0), "type"));
    (void)json_object_set(status, "currentMetrics", metrics);
    (void)present_condition(status, "ScalingActive", known,
                            known ? "ValidMetricFound" : buf_text(&failure),
                            field_text(json, "spec.reason"), decision.created_wall_ms);
    buf_fini(&failure);
    json_decref(json);
}

json_t *autoscaler_status(struct api *api, const struct core_object *object)
{
    json_t *json = present_body(api, object);
    const json_t *reference = field_at(json, "spec.scaleTargetRef");
    const char *version = field_text(reference, "apiVersion");
    const struct model_kind_info *info = model_kind_find_api(
        version[0] != '\0' ? version : "apps/v1", field_text(reference, "kind"));
    struct model_key own, key;
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    json_t *status = json_object();
    json_t *target = NULL;
    if (info != NULL && model_key_parse(object->key, &own) &&
        model_key_set(&key, info->kind, own.namespace_name, field_text(reference, "name"))) {
        const struct resource_path path = {
            .kind = info, .namespace_name = key.namespace_name, .name = key.name};
        target = object_find(api, &path);
    }
    if (target != NULL)
        fill_status(api, target, model_key_format(&key, text), object->created_wall_ms, status);
    else
        (void)present_condition(status, "AbleToScale", false, "FailedGetScale",
                                "the object named in scaleTargetRef does not exist",
                                object->created_wall_ms);
    json_decref(target);
    json_decref(json);
    return status;
}
