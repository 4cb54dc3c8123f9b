#include "src/api/kinds/implicit.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/compare.h"
#include "base/memory.h"
#include "base/text.h"
#include "shoal/quarantine.h"
#include "src/api/changes/changes.h"
#include "src/api/kinds/kinds.h"
#include "src/api/lookup/lookup.h"

const struct implicit *implicit_next(const struct model_kind_info *kind, const char *namespace_name,
                                     const struct implicit *after)
{
    const struct implicit *implicit = after != NULL ? after->next : api_kind(kind)->implicit;
    while (implicit != NULL && implicit->namespace_name != NULL &&
           !string_equal(implicit->namespace_name, namespace_name))
        implicit = implicit->next;
    return implicit;
}

static const struct implicit *implicit_at(const struct resource_path *path)
{
    const struct implicit *implicit = NULL;
    while (path->name != NULL &&
           (implicit = implicit_next(path->kind, path->namespace_name, implicit)) != NULL)
        if (string_equal(implicit->name, path->name))
            break;
    return implicit;
}

/* ---- Single objects */

bool implicit_exists(struct api *api, const struct resource_path *path)
{
    const struct implicit *implicit = implicit_at(path);
    struct store_object stored;
    return implicit != NULL && (implicit->read_only || !implicit_find_stored(api, path, &stored)) &&
           (!path->kind->namespaced || namespace_exists(api, path->namespace_name));
}

bool implicit_is_writable(struct api *api, const struct resource_path *path)
{
    struct store_object stored;
    if (path->kind->defines_namespace)
        return path->name != NULL && namespace_is_builtin(path->name) &&
               !implicit_find_stored(api, path, &stored);
    return implicit_exists(api, path) && !implicit_at(path)->read_only;
}

json_t *implicit_present(struct api *api, const struct resource_path *path)
{
    const struct implicit *implicit = implicit_at(path);
    json_t *object = json_pack("{s:s, s:s, s:o}", "apiVersion", path->kind->api_version, "kind",
                               path->kind->name, "metadata",
                               path->kind->namespaced ? implicit_metadata(api, path)
                                                      : implicit_cluster_metadata(api, path->name));
    if (implicit->fill != NULL)
        implicit->fill(api, object);
    return object;
}

/* The details name no UID, so a client that waits for the deletion takes the object for a new
 * one. */
void implicit_respond_deleted(struct api_request *request, const struct resource_path *path)
{
    respond_warning(request, "this object is maintained by the cluster, and was re-created");
    respond_json(request, 200,
                 json_pack("{s:s, s:s, s:{}, s:s, s:{s:s, s:s}}", "kind", "Status", "apiVersion",
                           "v1", "metadata", "status", "Success", "details", "name", path->name,
                           "kind", path->kind->plural));
}

void implicit_note_namespace(struct api *api, const char *key, enum effect_change change)
{
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_key namespace;
    if (change == EFFECT_CHANGED || !model_key_parse(key, &namespace) ||
        !model_kind_info(namespace.kind)->defines_namespace || namespace_is_builtin(namespace.name))
        return;
    for (int kind = 0; kind < MODEL_KINDS_COUNT; kind++) {
        struct resource_path path = {.kind = model_kind_info((enum model_kind)kind),
                                     .namespace_name = namespace.name};
        const struct implicit *implicit = NULL;
        struct store_object stored;
        while (path.kind->namespaced &&
               (implicit = implicit_next(path.kind, namespace.name, implicit)) != NULL) {
            path.name = implicit->name;
            if (!implicit_find_stored(api, &path, &stored) && implicit_key_of(&path, text))
                change_note(api, text, change, (struct bytes){.data = NULL});
        }
    }
}

/* ---- Lists */

struct merge {
    struct api *api;
    const struct model_kind_info *kind;
    struct list_cursor *cursor;
    list_item add;
    void *context;
    char **keys; /* The keys that implicit objects after the cursor may have, sorted. */
    size_t count, capacity, next;
};

static void collect(struct merge *merge, const char *namespace_name)
{
    const struct implicit *implicit = NULL;
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    while ((implicit = implicit_next(merge->kind, namespace_name, implicit)) != NULL) {
        const struct resource_path path = {merge->kind, namespace_name, implicit->name, NULL};
        if (!implicit_key_of(&path, key) || strcmp(key, merge->cursor->after) <= 0)
            continue;
        MEM_GROW(merge->keys, merge->count, merge->capacity);
        merge->keys[merge->count++] = mem_strdup(key);
    }
}

static void collect_all(struct merge *merge)
{
    for (size_t i = 0; i < NAMESPACES_BUILTIN_COUNT; i++)
        collect(merge, namespaces_builtin[i]);
    CORE_OBJECTS_FOREACH (namespace, merge->api->host.core,
                          MODEL_KEY_PREFIX(&model_kind_namespace, NULL)) {
        const char *name = model_key_name(namespace->key);
        if (!namespace_is_builtin(name))
            collect(merge, name);
    }
}

/* Adds the implicit objects up to and including the key `last`, or all of them if it is NULL. */
static bool emit_implicit(struct merge *merge, const char *last)
{
    for (; merge->next < merge->count; merge->next++) {
        const char *text = merge->keys[merge->next];
        struct model_key key;
        if (last != NULL && strcmp(text, last) > 0)
            break;
        (void)model_key_parse(text, &key);
        const struct resource_path path = {merge->kind, key.namespace_name, key.name, NULL};
        if (!implicit_exists(merge->api, &path))
            continue;
        if (!merge->add(merge->context, merge->cursor->is_counting
                                            ? json_null()
                                            : implicit_present(merge->api, &path)))
            return false;
        TEXT_COPY(merge->cursor->after, text);
    }
    return true;
}

static bool emit_all(struct merge *merge, const char *prefix)
{
    struct list_cursor *cursor = merge->cursor;
    CORE_OBJECTS_FOREACH (object, merge->api->host.core, prefix, .after = cursor->after,
                          .is_raw = true,
                          .is_unverified = list_verifies_later(cursor, merge->kind)) {
        if (!emit_implicit(merge, object->key))
            return false;
        const bool is_hidden = string_equal(cursor->after, object->key);
        if (!is_hidden &&
            !list_present(merge->api, cursor, object, merge->kind, merge->add, merge->context))
            return false;
    }
    return emit_implicit(merge, NULL);
}

bool implicit_each(struct api *api, const struct resource_path *path, struct list_cursor *cursor,
                   list_item add, void *context)
{
    char prefix[MODEL_KEY_TEXT_BYTES_MAX];
    struct merge merge = {
        .api = api, .kind = path->kind, .cursor = cursor, .add = add, .context = context};
    bool all = path->kind->namespaced && path->namespace_name[0] == '\0';
    if (all)
        collect_all(&merge);
    else
        collect(&merge, path->namespace_name);
    if (merge.count > 1)
        ARRAY_SORT(merge.keys, merge.count, compare_string_items);
    bool whole =
        emit_all(&merge, model_key_prefix(path->kind, all ? NULL : path->namespace_name, prefix));
    for (size_t i = 0; i < merge.count; i++)
        mem_free(merge.keys[i]);
    mem_free(merge.keys);
    return whole;
}

const struct implicit implicit_default_account = {.name = "default"};

json_t *serviceaccounts_find(struct api *api, const char *namespace_name, const char *name)
{
    const struct resource_path path = {&model_kind_serviceaccount, namespace_name, name, NULL};
    const struct store_object *object =
        lookup_get(api->host.core, &model_kind_serviceaccount, namespace_name, name);
    if (object != NULL)
        return present_object(api, object, path.kind);
    return implicit_exists(api, &path) ? implicit_present(api, &path) : NULL;
}
