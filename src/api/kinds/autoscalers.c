/* Presents autoscaler decisions in the target's replica count and in the autoscaler's status. */
#include "autoscalers.h"

#include <string.h>

#include "kinds.h"
#include "model/custom/definition.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_slice.h"
#include "model/object/scale_decision.h"
#include "write/write.h"

const struct model_kind_info *autoscaler_kind_of(struct api *api, const json_t *reference,
                                                 const char *api_version_default)
{
    const char *given = field_text(reference, "apiVersion");
    const char *api_version = given[0] != '\0' ? given : api_version_default;
    const size_t length = strchr(api_version, '/') != NULL ? strcspn(api_version, "/") : 0;
    const struct model_kind_info *kind = NULL;
    for (size_t i = 0; (kind = kinds_served(api, i)) != NULL; i++)
        if (strcmp(kind->name, field_text(reference, "kind")) == 0 &&
            strlen(kind->group) == length && strncmp(kind->group, api_version, length) == 0)
            break;
    return kind;
}

bool autoscaled_find(struct api *api, const char *namespace_name, const json_t *reference,
                     struct autoscaled *ret_target)
{
    const struct model_kind_info *kind = autoscaler_kind_of(api, reference, "apps/v1");
    const struct resource_path path = {kind, namespace_name, field_text(reference, "name"), NULL};
    struct model_key key;
    if (kind == NULL || !kind->namespaced || !model_key_of(&key, kind, namespace_name, path.name))
        return false;
    json_t *object = object_find(api, &path);
    /* An object that a webhook would have to convert is in the version in which it is stored. */
    const struct model_custom_version *version =
        kind->custom != NULL ? model_definition_api_version(kind->custom->definition,
                                                            field_text(object, "apiVersion"))
                             : NULL;
    ret_target->kind = version != NULL ? &version->info : kind;
    if (object == NULL || !ret_target->kind->scalable) {
        json_decref(object);
        return false;
    }
    (void)model_key_format(&key, ret_target->key);
    ret_target->scale = scale_of_object(ret_target->kind, object);
    return true;
}

bool autoscaled_decision(struct api *api, const char *target, struct core_object *ret_decision)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    return model_decision_key(target, key) && core_object(api->host.core, key, ret_decision);
}

void autoscaled_mark_idle(json_t *workload, json_t *count)
{
    json_t *metadata = json_object_get(workload, "metadata");
    const json_t *annotations = json_object_get(metadata, "annotations");
    if (annotations == NULL || json_is_null(annotations))
        (void)json_object_set_new(metadata, "annotations", json_object());
    (void)json_object_set_new(json_object_get(metadata, "annotations"),
                              MODEL_ANNOTATION_IDLE_REPLICAS, count);
}

void scaled_enrich(struct api *api, const struct core_object *object, json_t *json)
{
    struct core_object decision;
    json_t *spec = json_object_get(json, "spec");
    if (!autoscaled_decision(api, object->key, &decision))
        return;
    uint32_t replicas = (uint32_t)field_number(spec, "replicas", 1);
    uint32_t decided = model_decided_replicas(decision.body, replicas);
    (void)json_object_set_new(spec, "replicas", json_integer(decided));
    if (decided == 0 && replicas > 0)
        autoscaled_mark_idle(json, json_sprintf("%u", replicas));
}

/* Returns true if the autoscaler, and not a user, has scaled the workload to zero. */
static bool is_idle(struct api *api, const char *key)
{
    struct core_object target, decision;
    return core_object(api->host.core, key, &target) &&
           !model_spec_is_zero(target.body, "replicas") &&
           autoscaled_decision(api, key, &decision) &&
           model_spec_is_zero(decision.body, "replicas");
}

/* Enough for thousands of workloads. */
#define IDLE_SEARCH_BYTES_MAX ((size_t)16 << 20)

struct idle_search {
    struct api *api;
    const struct model_pairs *selector;
    size_t spent_bytes;
    bool is_found;
};

static bool selects_template(const struct model_pairs *selector, struct bytes workload)
{
    const struct bytes pod = slice_from_member(slice_from_member(workload, "spec"), "template");
    json_t *labels = slice_parse(slice_member(slice_from_member(pod, "metadata"), "labels"));
    bool matches = selector->count > 0;
    for (size_t i = 0; i < selector->count && matches; i++) {
        const char *value = json_string_value(json_object_get(labels, selector->items[i].key));
        matches = value != NULL && strcmp(value, selector->items[i].value) == 0;
    }
    json_decref(labels);
    return matches;
}

static bool find_idle(void *context, const struct core_object *decision)
{
    struct idle_search *search = context;
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    struct core_object target;
    search->spent_bytes += decision->body.size_bytes;
    if (search->spent_bytes > IDLE_SEARCH_BYTES_MAX)
        return false;
    if (!model_decision_target(decision->key, key) ||
        !core_object(search->api->host.core, key, &target))
        return true;
    search->spent_bytes += target.body.size_bytes;
    search->is_found = selects_template(search->selector, target.body) && is_idle(search->api, key);
    return !search->is_found;
}

bool autoscaled_service_is_idle(struct api *api, const struct service *service, size_t *spent_bytes)
{
    char prefix[MODEL_KEY_TEXT_BYTES_MAX];
    struct idle_search search = {api, &service->spec->selector, *spent_bytes, false};
    for (size_t i = 0; i < service->endpoints_count; i++)
        if (!service->endpoints[i].terminating)
            return false;
    core_each_object(api->host.core,
                     model_key_prefix(&model_kind_scaledecision, service->namespace_name, prefix),
                     find_idle, &search);
    *spent_bytes = search.spent_bytes;
    return search.is_found && !service->over_budget;
}

/* Fills in the autoscaler's status from `target`, the Scale of the scaled object. Transition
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
    if (wanted == 0 && !is_idle(api, key)) {
        (void)present_condition(status, "ScalingActive", false, "ScalingDisabled",
                                "the target is scaled to 0; scale it up to resume autoscaling",
                                created_wall_ms);
        return;
    }
    if (!autoscaled_decision(api, key, &decision)) {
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
    json_t *json = present_body(api, object), *status = json_object();
    struct autoscaled target;
    struct model_key own;
    if (model_key_parse(object->key, &own) &&
        autoscaled_find(api, own.namespace_name, field_at(json, "spec.scaleTargetRef"), &target)) {
        fill_status(api, target.scale, target.key, object->created_wall_ms, status);
        json_decref(target.scale);
    } else {
        (void)present_condition(status, "AbleToScale", false, "FailedGetScale",
                                "the object named in scaleTargetRef does not exist, or has no "
                                "scale subresource",
                                object->created_wall_ms);
    }
    json_decref(json);
    return status;
}
