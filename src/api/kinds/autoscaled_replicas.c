/* Shows the decisions of autoscalers in their targets. */
#include <string.h>

#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_slice.h"
#include "model/object/annotation.h"
#include "model/object/scale_decision.h"
#include "shoal/queue.h"
#include "src/api/kinds/autoscaler_status.h"
#include "src/api/kinds/kinds.h"

const struct store_object *autoscaled_decision(struct api *api, const char *target)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    return model_decision_key(target, key) ? core_get(api->host.core, key) : NULL;
}

void autoscaled_mark_idle(json_t *workload, json_t *count)
{
    model_annotate(workload, MODEL_ANNOTATION_IDLE_REPLICAS, count);
}

void scaled_enrich(struct api *api, const struct store_object *object, json_t *json)
{
    json_t *spec = json_object_get(json, "spec");
    const struct store_object *decision = autoscaled_decision(api, object->key);
    if (decision == NULL)
        return;
    uint32_t replicas = (uint32_t)field_number(spec, "replicas", 1);
    uint32_t decided = model_effective_replicas(KUBE_OF(scale_decision, decision), object->body);
    json_object_set_new(spec, "replicas", json_integer(decided));
    if (decided == 0 && replicas > 0)
        autoscaled_mark_idle(json, json_sprintf("%u", replicas));
}

bool autoscaled_is_idle(struct api *api, const char *key)
{
    const struct store_object *target = core_get(api->host.core, key),
                              *decision = autoscaled_decision(api, key);
    return target != NULL && decision != NULL &&
           model_is_idle(KUBE_OF(scale_decision, decision), target->body);
}

/* Enough for thousands of workloads. */
#define IDLE_SEARCH_BYTES_MAX ((size_t)16 << 20)

static bool selects_template(const struct model_pairs *selector, struct bytes workload)
{
    const struct bytes pod = slice_from_member(slice_from_member(workload, "spec"), "template");
    json_auto_t *labels = slice_parse(slice_member(slice_from_member(pod, "metadata"), "labels"));
    bool matches = selector->count > 0;
    for (size_t i = 0; i < selector->count && matches; i++) {
        const char *value = json_string_value(json_object_get(labels, selector->items[i].key));
        matches = value != NULL && string_equal(value, selector->items[i].value);
    }
    return matches;
}

bool autoscaled_service_is_idle(struct api *api, const struct service *service, size_t *spent_bytes)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    bool has_pods = false;
    for (size_t i = 0; i < service->endpoints_count; i++)
        has_pods |= !service->endpoints[i].terminating;
    CORE_OBJECTS_FOREACH (decision, api->host.core,
                          MODEL_KEY_PREFIX(&model_kind_scaledecision, service->namespace_name)) {
        *spent_bytes += decision->body.size_bytes;
        if (*spent_bytes > IDLE_SEARCH_BYTES_MAX)
            break;
        const struct store_object *target =
            model_decision_target(decision->key, key) ? core_get(api->host.core, key) : NULL;
        if (target == NULL)
            continue;
        *spent_bytes += target->body.size_bytes;
        if (selects_template(&service->spec->selector, target->body) &&
            ((!has_pods && autoscaled_is_idle(api, key)) ||
             core_awaits_turn(api->host.core, target->uid)))
            return !service->over_budget;
    }
    return false;
}
