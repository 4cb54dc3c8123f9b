#include "scale_target.h"

#include <stdio.h>
#include <string.h>

#include "base/json_text.h"
#include "base/memory.h"
#include "model/custom/object.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_slice.h"
#include "model/object/scale_decision.h"
#include "model/object/selectors.h"
#include "model/object/status_register.h"

const struct store_object *scale_reference_find(const struct store *store,
                                                const struct store_object *autoscaler,
                                                const json_t *reference,
                                                const char *api_version_default)
{
    const char *version = json_string_value(json_object_get(reference, "apiVersion"));
    const struct model_kind_info *info = model_kind_find_api(
        version != NULL ? version : api_version_default, field_text(reference, "kind"));
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_key own, key;
    if (info == NULL || !model_key_parse(autoscaler->key, &own) ||
        !model_key_set(&key, info->kind, own.namespace_name, field_text(reference, "name")))
        return NULL;
    return store_object(store, model_key_format(&key, text));
}

const struct store_object *autoscaler_counted(const struct store *store,
                                              const struct store_object *autoscaler,
                                              const json_t *metric)
{
    const json_t *described = field_at(metric, "object.describedObject");
    return described != NULL && !model_metric_needs_adapter(metric)
               ? scale_reference_find(store, autoscaler, described, "v1")
               : NULL;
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

struct scan {
    const struct store *store;
    const struct model_kind_info *kind;
    struct scale_cache *cache;
    bool has_pods;
};

static bool note_pod(void *context, const struct store_assignment_brief *assignment)
{
    struct scan *scan = context;
    scan->has_pods = scan->cache->node == 0 || assignment->node == scan->cache->node;
    return !scan->has_pods;
}

static bool add_candidate(void *context, const struct store_object *workload)
{
    struct scan *scan = context;
    struct scale_cache *cache = scan->cache;
    struct bytes pod = workload->body;
    scan->has_pods = false;
    store_each_assignment_brief_of(scan->store, workload->uid, note_pod, scan);
    if (!scan->has_pods)
        return true;
    for (const char *const *key = scan->kind->pod_keys; *key != NULL; key++)
        pod = slice_member(pod, *key);
    json_t *labeled =
        json_pack("{s:{s:o*}}", "metadata", "labels",
                  slice_parse(slice_member(slice_from_member(pod, "metadata"), "labels")));
    MEM_GROW(cache->candidates, cache->candidates_count, cache->candidates_capacity);
    cache->candidates[cache->candidates_count++] = (struct scale_candidate){workload, labeled};
    return true;
}

static void clear_candidates(struct scale_cache *cache)
{
    while (cache->candidates_count > 0)
        json_decref(cache->candidates[--cache->candidates_count].labeled);
}

static void find_candidates(struct scale_cache *cache, const struct store *store,
                            const char *namespace_name)
{
    struct scan scan = {.store = store, .cache = cache};
    char prefix[MODEL_KEY_TEXT_BYTES_MAX];
    if (strcmp(cache->namespace_name, namespace_name) == 0)
        return;
    clear_candidates(cache);
    (void)snprintf(cache->namespace_name, sizeof(cache->namespace_name), "%s", namespace_name);
    for (int kind = 0; kind < MODEL_KINDS_COUNT; kind++) {
        scan.kind = model_kind_info((enum model_kind)kind);
        if (model_kind_is_workload(scan.kind))
            store_each_object(store, model_key_prefix(scan.kind, namespace_name, prefix),
                              add_candidate, &scan);
    }
}

void scale_cache_fini(struct scale_cache *cache)
{
    clear_candidates(cache);
    mem_free(cache->candidates);
    json_decref(cache->paths);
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
static json_t *read_paths(const struct store *store, const struct store_object *object,
                          const char *api_version)
{
    char name[MODEL_NAME_CHARS_MAX + 1];
    struct model_owner origin;
    const struct store_object *definition =
        model_custom_origin(object->body, &origin) ? store_object(store, origin.key) : NULL;
    const char *slash = strchr(api_version, '/');
    if (definition == NULL || slash == NULL)
        return NULL;
    const struct bytes versions =
        slice_member(slice_from_member(definition->body, "spec"), "versions");
    for (size_t i = 0; i < MODEL_VERSIONS_MAX; i++) {
        const struct bytes version = slice_item(versions, i);
        if (!slice_text(slice_member(version, "name"), name, sizeof(name)))
            break;
        if (strcmp(name, slash + 1) == 0)
            return slice_parse(slice_member(slice_from_member(version, "subresources"), "scale"));
    }
    return NULL;
}

/* Like `read_paths`, but returns a borrowed reference. A definition can have a megabyte. */
static const json_t *cached_paths(struct scale_cache *cache, const struct store *store,
                                  const struct store_object *object, const char *kind)
{
    char api_version[MODEL_KEY_TEXT_BYTES_MAX];
    buf_auto_t key = BUF_INIT;
    (void)slice_text(slice_member(object->body, "apiVersion"), api_version, sizeof(api_version));
    buf_printf(&key, "%s %s", api_version, kind);
    if (cache->paths == NULL)
        cache->paths = json_object();
    if (json_object_get(cache->paths, buf_text(&key)) == NULL)
        (void)json_object_set_new(cache->paths, buf_text(&key),
                                  json_pack("[o*]", read_paths(store, object, api_version)));
    return json_array_get(json_object_get(cache->paths, buf_text(&key)), 0);
}

/* Returns the value at a path such as ".status.selector", or NULL. */
static json_t *read_field(const struct store *store, const struct store_object *object,
                          const char *path)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    const bool in_status = strncmp(path, ".status.", strlen(".status.")) == 0;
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
                        const json_t *reference)
{
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_key own, key;
    if (model_key_parse(autoscaler->key, &own) &&
        model_key_of_custom(&key, field_text(reference, "apiVersion"),
                            field_text(reference, "kind"), own.namespace_name,
                            field_text(reference, "name")))
        target->object = store_object(store, model_key_format(&key, text));
    const json_t *paths = target->object != NULL ? cached_paths(cache, store, target->object,
                                                                field_text(reference, "kind"))
                                                 : NULL;
    if (paths == NULL)
        return false;
    json_auto_t *replicas =
        read_field(store, target->object, field_text(paths, "specReplicasPath"));
    json_auto_t *selector =
        read_field(store, target->object, field_text(paths, "labelSelectorPath"));
    const json_int_t count = json_integer_value(replicas);
    target->is_custom = true;
    target->custom_replicas = count > 0 && count <= INT32_MAX ? (uint32_t)count : 0;
    find_candidates(cache, store, own.namespace_name);
    select_workloads(target, cache, json_text(selector));
    return true;
}

/* ---- Targets */

bool scale_target_init_cached(struct scale_target *target, struct scale_cache *cache,
                              const struct store *store, const struct store_object *autoscaler,
                              const json_t *spec)
{
    const json_t *reference = json_object_get(spec, "scaleTargetRef");
    *target = (struct scale_target){
        .object = scale_reference_find(store, autoscaler, reference, "apps/v1")};
    if (target->object == NULL)
        return init_custom(target, cache, store, autoscaler, reference);
    add_workload(target, target->object);
    return true;
}

bool scale_target_init(struct scale_target *target, const struct store *store,
                       const struct store_object *autoscaler, const json_t *spec)
{
    struct scale_cache cache = {.node = 0};
    const bool is_found = scale_target_init_cached(target, &cache, store, autoscaler, spec);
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
        if (memcmp(target->workloads[i]->uid, uid, sizeof(target->workloads[i]->uid)) == 0)
            return true;
    return false;
}

void scale_target_each_pod(const struct scale_target *target, const struct store *store,
                           store_assignment_visit visit, void *context)
{
    for (size_t i = 0; i < target->workloads_count; i++)
        store_each_assignment_of(store, target->workloads[i]->uid, visit, context);
}

void scale_target_each_brief(const struct scale_target *target, const struct store *store,
                             store_assignment_brief_visit visit, void *context)
{
    for (size_t i = 0; i < target->workloads_count; i++)
        store_each_assignment_brief_of(store, target->workloads[i]->uid, visit, context);
}
