/* Presents autoscaler decisions in the target's replica count and in the autoscaler's status. */
#include "src/api/kinds/autoscaler_status.h"

#include <string.h>

#include "base/array.h"
#include "base/text.h"
#include "model/custom/definition.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_slice.h"
#include "model/kube/shoal.h"
#include "model/object/owner.h"
#include "model/object/scale_decision.h"
#include "src/api/custom/definitions.h"
#include "src/api/kinds/kinds.h"
#include "src/api/kinds/scale.h"
#include "src/api/lookup/lookup.h"

const struct model_kind_info *autoscaler_kind_of(struct api *api, const json_t *reference,
                                                 const char *api_version_default)
{
    const char *given = field_text(reference, "apiVersion");
    const char *api_version = given[0] != '\0' ? given : api_version_default;
    const size_t length = strchr(api_version, '/') != NULL ? strcspn(api_version, "/") : 0;
    const struct model_kind_info *kind = NULL;
    for (size_t i = 0; (kind = kinds_served(api, i)) != NULL; i++)
        if (string_equal(kind->name, field_text(reference, "kind")) &&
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
    model_key_format(&key, ret_target->key);
    ret_target->scale = scale_of_object(ret_target->kind, object);
    return true;
}

static bool is_of_competitor(struct api *api, const struct store_object *autoscaler,
                             struct bytes decision)
{
    struct model_owner owners[MODEL_OWNERS_MAX];
    return model_owners_of(decision, owners) > 0 && !string_equal(owners[0].key, autoscaler->key) &&
           model_key_kind(owners[0].key) == model_key_kind(autoscaler->key) &&
           core_get(api->host.core, owners[0].key) != NULL;
}

static void show_limit(const char *limit, wall_ms_t since_wall_ms, json_t *status)
{
    static const char *const reasons[][2] = {
        {"DesiredWithinRange", "the desired count is within the acceptable range"},
        {"TooManyReplicas", "the desired count is above maxReplicas"},
        {"TooFewReplicas", "the desired count is below minReplicas"},
        {"ScaleUpLimit", "the desired count is rising faster than behavior.scaleUp allows"},
        {"ScaleDownLimit", "the desired count is falling faster than behavior.scaleDown allows"},
    };
    size_t at = ARRAY_LENGTH(reasons) - 1;
    while (at > 0 && !string_equal(limit, reasons[at][0]))
        at--;
    present_condition(status, "ScalingLimited", at > 0, reasons[at][0], reasons[at][1],
                      since_wall_ms);
}

static void show_decision(const struct store_object *decision, json_t *status)
{
    const struct kube_scale_decision_spec *spec = KUBE_OF(scale_decision, decision)->spec;
    const struct kube_scale_decision_failure *failure = spec->failure;
    buf_auto_t reason = BUF_INIT;
    buf_printf(&reason, "FailedGet%sMetric", failure->type);
    json_object_set_new(status, "currentMetrics", slice_parse(spec->current_metrics));
    present_condition(status, "ScalingActive", !failure->is_set,
                      failure->is_set ? buf_text(&reason) : "ValidMetricFound", spec->reason,
                      failure->since_wall_ms != 0 ? failure->since_wall_ms
                                                  : decision->created_wall_ms);
    if (!failure->is_set)
        show_limit(spec->limit, decision->created_wall_ms, status);
}

/* Fills in the autoscaler's status from `target`, the Scale of the scaled object. Only a failed
 * metric has a transition time. Other conditions date from the creation of the autoscaler or of its
 * first decision. */
static void fill_status(struct api *api, const json_t *target, const char *key,
                        const struct store_object *autoscaler, json_t *status)
{
    const wall_ms_t created_wall_ms = autoscaler->created_wall_ms;
    int64_t wanted = field_number(target, "spec.replicas", 1);
    json_object_set_new(status, "currentReplicas",
                        json_integer(field_number(target, "status.replicas", 0)));
    json_object_set_new(status, "desiredReplicas", json_integer(wanted));
    present_condition(status, "AbleToScale", true, "SucceededGetScale", "the scale target exists",
                      created_wall_ms);
    if (wanted == 0 && !autoscaled_is_idle(api, key)) {
        present_condition(status, "ScalingActive", false, "ScalingDisabled",
                          "the target is scaled to 0; scale it up to resume autoscaling",
                          created_wall_ms);
        return;
    }
    const struct store_object *decision = autoscaled_decision(api, key);
    const bool has_decision = decision != NULL;
    if (has_decision && is_of_competitor(api, autoscaler, decision->body))
        present_condition(status, "ScalingActive", false, "AmbiguousSelector",
                          "another autoscaler controls the same target", created_wall_ms);
    else if (has_decision)
        show_decision(decision, status);
    else
        present_condition(status, "ScalingActive", false, "FailedGetResourceMetric",
                          "no metrics are available for the target's pods yet", created_wall_ms);
}

json_t *autoscaler_status(struct api *api, const struct store_object *object)
{
    json_t *json = present_body(api, object), *status = json_object();
    struct autoscaled target;
    struct model_key own;
    if (model_key_parse(object->key, &own) &&
        autoscaled_find(api, own.namespace_name, field_at(json, "spec.scaleTargetRef"), &target)) {
        fill_status(api, target.scale, target.key, object, status);
        json_decref(target.scale);
    } else {
        present_condition(status, "AbleToScale", false, "FailedGetScale",
                          "the object named in scaleTargetRef does not exist, or has no "
                          "scale subresource",
                          object->created_wall_ms);
    }
    json_decref(json);
    return status;
}
