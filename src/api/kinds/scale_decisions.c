/* Shows the decisions of autoscalers in their targets. */
#include <string.h>

#include "autoscalers.h"
#include "kinds.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_slice.h"
#include "model/object/annotation.h"
#include "model/object/scale_decision.h"

bool autoscaled_decision(struct api *api, const char *target, struct store_object *ret_decision)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    return model_decision_key(target, key) && core_object(api->host.core, key, ret_decision);
}

void autoscaled_mark_idle(json_t *workload, json_t *count)
{
    model_annotate(workload, MODEL_ANNOTATION_IDLE_REPLICAS, count);
}

void scaled_enrich(struct api *api, const struct store_object *object, json_t *json)
{
    struct store_object decision;
    json_t *spec = json_object_get(json, "spec");
    if (!autoscaled_decision(api, object->key, &decision))
        return;
    uint32_t replicas = (uint32_t)field_number(spec, "replicas", 1);
    uint32_t decided = model_effective_replicas(decision.body, object->body);
    (void)json_object_set_new(spec, "replicas", json_integer(decided));
    if (decided == 0 && replicas > 0)
        autoscaled_mark_idle(json, json_sprintf("%u", replicas));
}

bool autoscaled_is_idle(struct api *api, const char *key)
{
    struct store_object target, decision;
    return core_object(api->host.core, key, &target) && autoscaled_decision(api, key, &decision) &&
           model_is_idle(decision.body, target.body);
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
    json_auto_t *labels = slice_parse(slice_member(slice_from_member(pod, "metadata"), "labels"));
    bool matches = selector->count > 0;
    for (size_t i = 0; i < selector->count && matches; i++) {
        const char *value = json_string_value(json_object_get(labels, selector->items[i].key));
        matches = value != NULL && strcmp(value, selector->items[i].value) == 0;
    }
    return matches;
}

static bool find_idle(void *context, const struct store_object *decision)
{
    struct idle_search *search = context;
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    struct store_object target;
    search->spent_bytes += decision->body.size_bytes;
    if (search->spent_bytes > IDLE_SEARCH_BYTES_MAX)
        return false;
    if (!model_decision_target(decision->key, key) ||
        !core_object(search->api->host.core, key, &target))
        return true;
    search->spent_bytes += target.body.size_bytes;
    search->is_found =
        selects_template(search->selector, target.body) && autoscaled_is_idle(search->api, key);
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
