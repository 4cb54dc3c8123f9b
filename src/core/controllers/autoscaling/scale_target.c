#include "src/core/controllers/autoscaling/scale_target.h"

#include <string.h>

#include "base/array.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/custom/object.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_slice.h"
#include "model/object/scale_decision.h"
#include "model/object/selectors.h"
#include "model/object/status_register.h"
#include "src/core/controllers/control_internal.h"

static const struct store_object *
scale_reference_find(const struct store *store, const struct store_object *autoscaler,
                     const struct kube_cross_version_object_reference *reference,
                     const char *api_version_default)
{
    const char *version = reference->api_version;
    const struct model_kind_info *info =
        model_kind_find_api(version[0] != '\0' ? version : api_version_default, reference->kind);
    struct model_key own;
    if (info == NULL || !model_key_parse(autoscaler->key, &own))
        return NULL;
    return object_named(store, info->kind, own.namespace_name, reference->name);
}

const struct store_object *autoscaler_counted(const struct store *store,
                                              const struct store_object *autoscaler,
                                              const struct kube_metric_spec *metric)
{
    return metric->object->is_set && !model_metric_needs_adapter(metric)
               ? scale_reference_find(store, autoscaler, metric->object->described_object, "v1")
               : NULL;
}

const struct store_object *autoscaler_scaled(const struct store *store,
                                             const struct store_object *autoscaler)
{
    return scale_reference_find(store, autoscaler, autoscaler_spec(autoscaler)->scale_target_ref,
                                "apps/v1");
}

const struct kube_pod_outline *pod_outline_of(const struct store_object *workload)
{
    return model_key_kind(workload->key)->standalone
               ? KUBE_OF(pod_outline, workload)
               : KUBE_OF(workload_outline, workload)->spec->template;
}

static void add_workload(struct scale_target *target, const struct store_object *workload)
{
    MEM_GROW(target->workloads, target->workloads_count, target->workloads_capacity);
    target->workloads[target->workloads_count++] = workload;
}

/* ---- The pods of a custom object */

struct scale_candidate {
    const struct store_object *workload;
    json_t *labeled; /* An object with the labels of its pods. */
};

static void add_candidate(struct scale_cache *cache, const struct store *store,
                          const struct store_object *workload)
{
    STORE_BRIEFS_FOREACH (pod, store, .workload_uid = workload->uid) {
        if (cache->node != 0 && pod->node != cache->node)
            continue;
        json_t *labeled = json_pack("{s:{s:o*}}", "metadata", "labels",
                                    slice_parse(pod_outline_of(workload)->metadata->labels));
        MEM_GROW(cache->candidates, cache->candidates_count, cache->candidates_capacity);
        cache->candidates[cache->candidates_count++] = (struct scale_candidate){workload, labeled};
        return;
    }
}

static void clear_candidates(struct scale_cache *cache)
{
    while (cache->candidates_count > 0)
        json_decref(cache->candidates[--cache->candidates_count].labeled);
}

static void find_candidates(struct scale_cache *cache, const struct store *store,
                            const char *namespace_name)
{
    if (string_equal(cache->namespace_name, namespace_name))
        return;
    clear_candidates(cache);
    TEXT_COPY(cache->namespace_name, namespace_name);
    MODEL_KINDS_FOREACH (info)
        if (model_kind_is_workload(info))
            STORE_OBJECTS_FOREACH (workload, store, MODEL_KEY_PREFIX(info, namespace_name))
                add_candidate(cache, store, workload);
}

void scale_cache_fini(struct scale_cache *cache)
{
    clear_candidates(cache);
    mem_free(cache->candidates);
}

/* As in Kubernetes, an empty selector is an error, so it selects nothing. */
static void select_workloads(struct scale_target *target, const struct scale_cache *cache,
                             const char *selector)
{
    struct model_query query;
    struct error ignored = ERROR_INIT;
    if (model_query_parse(&model_kind_pod, selector, NULL, &query, &ignored) < 0)
        return;
    for (size_t i = 0; i < cache->candidates_count && query.labels_count > 0; i++)
        if (model_query_matches(&query, cache->candidates[i].labeled))
            add_workload(target, cache->candidates[i].workload);
    model_query_fini(&query);
}

/* ---- The Scale of a custom object */

/* Returns the `scale` of the version in which the object is stored, or NULL. */
static const struct kube_custom_resource_subresource_scale *
read_paths(const struct store *store, const struct store_object *object)
{
    struct model_owner origin;
    const struct store_object *definition =
        model_custom_origin(object->body, &origin) ? store_object(store, origin.key) : NULL;
    const char *slash = strchr(KUBE_OF(partial_object, object)->api_version, '/');
    KUBE_FOREACH (version, KUBE_OF(custom_resource_definition, definition)->spec->versions)
        if (slash != NULL && string_equal(version->name, slash + 1))
            return version->subresources->scale;
    return NULL;
}

/* Returns the value at a path such as ".status.selector", or NULL. */
static json_t *read_field(const struct store *store, const struct store_object *object,
                          const char *path)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    const bool in_status = string_has_prefix(path, ".status.");
    const struct store_object *status =
        in_status && model_status_key_of(object->key, object->uid, key) ? store_object(store, key)
                                                                        : NULL;
    const struct bytes body =
        status != NULL && !model_custom_status_is_superseded(object->body, status->version.hlc)
            ? status->body
            : object->body;
    const char *rest = path[0] == '.' ? strchr(path + 1, '.') : NULL;
    json_auto_t *part = slice_parse(slice_member(body, in_status ? "status" : "spec"));
    return rest != NULL ? json_incref(field_at(part, rest + 1)) : NULL;
}

static bool init_custom(struct scale_target *target, struct scale_cache *cache,
                        const struct store *store, const struct store_object *autoscaler,
                        const struct kube_cross_version_object_reference *reference)
{
    struct model_key own, key;
    if (model_key_parse(autoscaler->key, &own) &&
        model_key_of_custom(&key, reference->api_version, reference->kind, own.namespace_name,
                            reference->name))
        target->object = store_object(store, MODEL_KEY_TEXT(&key));
    const struct kube_custom_resource_subresource_scale *paths =
        target->object != NULL ? read_paths(store, target->object) : NULL;
    if (paths == NULL || !paths->is_set)
        return false;
    json_auto_t *replicas = read_field(store, target->object, paths->spec_replicas_path);
    json_auto_t *selector = read_field(store, target->object, paths->label_selector_path);
    const json_int_t count = json_integer_value(replicas);
    target->is_custom = true;
    target->custom_replicas = count > 0 && count <= INT32_MAX ? (uint32_t)count : 0;
    find_candidates(cache, store, own.namespace_name);
    select_workloads(target, cache, json_text(selector));
    return true;
}

/* ---- Targets */

bool scale_target_init_cached(struct scale_target *target, struct scale_cache *cache,
                              const struct store *store, const struct store_object *autoscaler)
{
    *target = (struct scale_target){.object = autoscaler_scaled(store, autoscaler)};
    if (target->object == NULL)
        return init_custom(target, cache, store, autoscaler,
                           autoscaler_spec(autoscaler)->scale_target_ref);
    add_workload(target, target->object);
    return true;
}

bool scale_target_init(struct scale_target *target, const struct store *store,
                       const struct store_object *autoscaler)
{
    struct scale_cache cache = {.node = 0};
    const bool is_found = scale_target_init_cached(target, &cache, store, autoscaler);
    scale_cache_fini(&cache);
    return is_found;
}

void scale_target_fini(struct scale_target *target)
{
    mem_free(target->workloads);
}

bool scale_target_has_workload(const struct scale_target *target, const uint8_t uid[static 16])
{
    for (size_t i = 0; i < target->workloads_count; i++)
        if (ARRAY_EQUAL(target->workloads[i]->uid, uid))
            return true;
    return false;
}
