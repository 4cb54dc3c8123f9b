#include "model/object/scale_decision.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/hash.h"
#include "base/text.h"
#include "model/decode/workload.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_slice.h"

bool model_decision_name(const struct model_key *target,
                         char ret_name[static MODEL_NAME_CHARS_MAX + 1])
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    /* The key of a custom object is too long for a name. */
    if (model_kind_info(target->kind)->is_custom) {
        model_key_format(target, key);
        snprintf(ret_name, MODEL_NAME_CHARS_MAX + 1, "custom.%016" PRIx64, hash64_string(key, 0));
        return true;
    }
    int length = snprintf(ret_name, MODEL_NAME_CHARS_MAX + 1, "%s.%s",
                          model_kind_info(target->kind)->singular, target->name);
    return length <= MODEL_NAME_CHARS_MAX;
}

bool model_decision_key(const char *target, char ret_key[static MODEL_KEY_TEXT_BYTES_MAX])
{
    struct model_key key, decision;
    char name[MODEL_NAME_CHARS_MAX + 1];
    if (!model_key_parse(target, &key) ||
        !(model_kind_info(key.kind)->scalable || model_kind_info(key.kind)->is_custom) ||
        !model_decision_name(&key, name) ||
        !model_key_set(&decision, MODEL_KIND_SCALEDECISION, key.namespace_name, name))
        return false;
    model_key_format(&decision, ret_key);
    return true;
}

bool model_decision_target(const char *key, char ret_target[static MODEL_KEY_TEXT_BYTES_MAX])
{
    struct model_key decision, target;
    if (model_key_kind(key) != &model_kind_scaledecision || !model_key_parse(key, &decision))
        return false;
    MODEL_KINDS_FOREACH (info) {
        size_t length = strlen(info->singular);
        if (!info->scalable || strncmp(decision.name, info->singular, length) != 0 ||
            decision.name[length] != '.')
            continue;
        if (!model_key_set(&target, info->kind, decision.namespace_name,
                           decision.name + length + 1))
            return false;
        model_key_format(&target, ret_target);
        return true;
    }
    return false;
}

/* The upper limit leaves room to raise a basis. */
static int64_t read_count(struct bytes body, const char *parent, const char *name, int64_t absent)
{
    json_auto_t *json = slice_parse(slice_member(slice_from_member(body, parent), name));
    const int64_t count = json_is_integer(json) ? json_integer_value(json) : -1;
    return count >= 0 && count < INT64_MAX ? count : absent;
}

uint32_t model_stored_replicas(struct bytes workload)
{
    return (uint32_t)read_count(workload, "spec", "replicas", 1);
}

int64_t model_scale_basis(struct bytes workload)
{
    return read_count(workload, "shoal", "basis", model_stored_replicas(workload));
}

int64_t model_decision_basis(const struct kube_scale_decision *decision, int64_t absent)
{
    const int64_t basis = decision->spec->basis;
    return decision->spec->has_basis && basis >= 0 && basis < INT64_MAX ? basis : absent;
}

uint32_t model_decided_replicas(const struct kube_scale_decision *decision, int64_t basis,
                                uint32_t replicas)
{
    const uint32_t decided = decision->spec->has_replicas ? decision->spec->replicas : replicas;
    const int64_t from = model_decision_basis(decision, basis);
    /* A decision may arrive before the version of the workload from which it was made. */
    const bool applies = from == basis || (from > basis && from >= MODEL_BASIS_ORDERED_MIN);
    return applies && replicas > 0 && decided <= MODEL_REPLICAS_MAX ? decided : replicas;
}

uint32_t model_effective_replicas(const struct kube_scale_decision *decision, struct bytes workload)
{
    return model_decided_replicas(decision, model_scale_basis(workload),
                                  model_stored_replicas(workload));
}

bool model_is_idle(const struct kube_scale_decision *decision, struct bytes workload)
{
    return decision->is_set && decision->spec->replicas == 0 &&
           model_stored_replicas(workload) > 0 && model_effective_replicas(decision, workload) == 0;
}

uint64_t model_decided_node(const struct kube_scale_decision *decision)
{
    return strtoull(decision->spec->node, NULL, 16);
}

void model_restore_idle_replicas(json_t *workload)
{
    json_t *annotations = field_at(workload, "metadata.annotations");
    const char *text =
        json_string_value(json_object_get(annotations, MODEL_ANNOTATION_IDLE_REPLICAS));
    if (text == NULL)
        return;
    const uint64_t stored = strtoull(text, NULL, 10);
    if (stored <= MODEL_REPLICAS_MAX && field_number(workload, "spec.replicas", 1) == 0)
        json_object_set_new(json_object_get(workload, "spec"), "replicas",
                            json_integer((json_int_t)stored));
    json_object_del(annotations, MODEL_ANNOTATION_IDLE_REPLICAS);
}

bool model_scale_target_is_custom(const json_t *reference)
{
    const char *api_version = field_text(reference, "apiVersion");
    char group[MODEL_NAME_CHARS_MAX + 1];
    TEXT_FORMAT(group, "%.*s", (int)strcspn(api_version, "/"), api_version);
    return model_group_is_custom(group);
}

json_t *model_metric_source(const json_t *metric)
{
    static const char *const members[] = {"resource", "object", "pods", "external",
                                          "containerResource"};
    json_t *source = NULL;
    for (size_t i = 0; i < ARRAY_LENGTH(members) && source == NULL; i++)
        source = json_object_get(metric, members[i]);
    return source;
}

bool model_metric_needs_adapter(const struct kube_metric_spec *metric)
{
    const struct kube_object_metric_source *object = metric->object;
    const char *version = object->described_object->api_version;
    const struct model_kind_info *info =
        model_kind_find_api(version[0] != '\0' ? version : "v1", object->described_object->kind);
    const char *name = object->metric->name;
    const bool counts_requests =
        (info == &model_kind_ingress || info == &model_kind_service) &&
        STRING_IS_ONE_OF(name, MODEL_METRIC_REQUESTS, MODEL_METRIC_CONCURRENCY) &&
        !object->metric->selector->is_set;
    return !metric->resource->is_set && !metric->container_resource->is_set && !counts_requests;
}

uint64_t model_container_metric_hash(const char *container, const char *resource)
{
    return hash64_string(container, hash64_string(resource, 0));
}
