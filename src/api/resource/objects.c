/* Finds and lists objects as clients see them. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/text.h"
#include "model/encoding/json_slice.h"
#include "model/object/owner.h"
#include "model/pod/compose_settings.h"
#include "shoal/finished.h"
#include "shoal/quarantine.h"
#include "src/api/backends/backend.h"
#include "src/api/kinds/implicit.h"
#include "src/api/kinds/kinds.h"
#include "src/api/lookup/lookup.h"
#include "src/api/request/request.h"

static struct presented find_at(struct api *api, const struct resource_path *path, bool takes_text)
{
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_key key;
    struct store_object object;
    const struct api_kind *kind = api_kind(path->kind);
    if (implicit_exists(api, path))
        return (struct presented){.tree = implicit_present(api, path)};
    bool is_stored = model_key_of(&key, path->kind,
                                  path->kind->namespaced ? path->namespace_name : "", path->name) &&
                     core_raw_object(api->host.core, model_key_format(&key, text), &object);
    if (is_stored && (kind->find == NULL || quarantine_shows_raw(api, &object)))
        return takes_text ? present_reusing(api, &object, path->kind)
                          : (struct presented){.tree = present_object(api, &object, path->kind)};
    if (takes_text && path->kind->standalone)
        return pods_find_presented(api, path->namespace_name, path->name, true);
    return (struct presented){
        .tree = kind->find != NULL ? kind->find(api, path->namespace_name, path->name) : NULL};
}

json_t *object_find(struct api *api, const struct resource_path *path)
{
    return find_at(api, path, false).tree;
}

struct presented object_find_presented(struct api *api, const struct resource_path *path)
{
    return find_at(api, path, true);
}

static json_t *read_stored(struct api *api, const char *key, bool needs_managers)
{
    struct store_object object;
    char version[24];
    if (model_key_kind(key) != NULL && model_key_kind(key)->unreplicated)
        return backend_stored(api, key);
    struct model_key parsed;
    if (!core_raw_object(api->host.core, key, &object)) {
        const struct api_kind *kind =
            model_key_parse(key, &parsed) ? api_kind(model_kind_info(parsed.kind)) : NULL;
        return kind != NULL && kind->unstored != NULL ? kind->unstored(api, &parsed) : NULL;
    }
    json_t *json = needs_managers || model_key_kind(key)->sealed
                       ? NULL
                       : slice_parse_hollow(object.body, true);
    if (json == NULL)
        json = present_body(api, &object);
    TEXT_FORMAT(version, "%" PRIu64, object.version.hlc);
    json_object_set_new(json_object_get(json, "metadata"), "resourceVersion", json_string(version));
    return json;
}

json_t *object_stored(struct api *api, const char *key)
{
    return read_stored(api, key, true);
}

json_t *object_stored_at(struct api *api, const struct resource_path *path)
{
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_key key;
    return path->name != NULL &&
                   model_key_of(&key, path->kind,
                                path->kind->namespaced ? path->namespace_name : "", path->name)
               ? read_stored(api, model_key_format(&key, text), false)
               : NULL;
}

/* Returns false if a summary needs the whole object. Leaves `*ret_item` alone if it needs none. */
static bool summarize(struct api *api, const struct store_object *object,
                      const struct model_kind_info *kind, json_t **ret_item)
{
    char uid[MODEL_UID_TEXT_BYTES];
    struct model_key key;
    if (quarantine_shows_raw(api, object))
        return false;
    if (kind->revision_label != NULL && core_is_passive(api->host.core, object->uid))
        return true;
    /* A Compose service is shown by its labels. Searching is cheaper than decoding every object. */
    if (memmem(object->body.data, object->body.size_bytes, MODEL_LABEL_COMPOSE_PROJECT,
               strlen(MODEL_LABEL_COMPOSE_PROJECT)) != NULL)
        return false;
    const json_int_t count = core_steady_replicas(api->host.core, object);
    if (count >= 0 && model_key_parse(object->key, &key))
        *ret_item =
            json_pack("{s:{s:s, s:s, s:s}, s:{s:I}, s:{s:I}}", "metadata", "name", key.name,
                      "namespace", key.namespace_name, "uid", model_uid_format(object->uid, uid),
                      "spec", "replicas", count, "status", "readyReplicas", count);
    return *ret_item != NULL;
}

bool list_present(struct api *api, struct list_cursor *cursor, const struct store_object *object,
                  const struct model_kind_info *kind, list_item add, void *context)
{
    json_t *summary = NULL;
    /* The hook of a kind may examine the items that it passes on. */
    const bool is_added = cursor->is_counting ? add(context, json_null())
                          : cursor->is_summary && summarize(api, object, kind, &summary)
                              ? add(context, summary)
                          : cursor->take != NULL && api_kind(kind)->each == NULL
                              ? cursor->take(context, present_reusing(api, object, kind))
                              : add(context, present_object(api, object, kind));
    if (is_added)
        TEXT_COPY(cursor->after, object->key);
    return is_added;
}

void path_key_prefix(const struct resource_path *path, char text[static MODEL_KEY_TEXT_BYTES_MAX])
{
    struct model_key key;
    if (path->name != NULL && model_key_of(&key, path->kind, path->namespace_name, path->name))
        model_key_format(&key, text);
    else
        model_key_prefix(path->kind, path->namespace_name[0] != '\0' ? path->namespace_name : NULL,
                         text);
}

bool objects_each(struct api *api, const struct model_kind_info *kind, const char *namespace_name,
                  struct list_cursor *cursor, list_item add, void *context)
{
    char prefix[MODEL_KEY_TEXT_BYTES_MAX];
    model_key_prefix(kind, namespace_name[0] != '\0' ? namespace_name : NULL, prefix);
    CORE_OBJECTS_FOREACH (object, api->host.core, prefix, .after = cursor->after, .is_raw = true,
                          .is_unverified = list_verifies_later(cursor, kind))
        if (!list_present(api, cursor, object, kind, add, context))
            return false;
    return true;
}

bool list_each(struct api *api, const struct resource_path *path, struct list_cursor *cursor,
               list_item add, void *context)
{
    const struct api_kind *kind = api_kind(path->kind);
    if (path->name != NULL) {
        if (cursor->part != 0)
            return true;
        const struct presented item = find_at(api, path, cursor->take != NULL);
        if (presented_exists(item) &&
            !(cursor->take != NULL ? cursor->take(context, item) : add(context, item.tree)))
            return false;
        cursor->part = 1;
        return true;
    }
    if (kind->implicit != NULL)
        return implicit_each(api, path, cursor, add, context);
    if (kind->each != NULL)
        return kind->each(api, path->namespace_name, cursor, add, context);
    return objects_each(api, path->kind, path->namespace_name, cursor, add, context);
}

struct taker {
    list_take take;
    void *context;
};

static bool take_presented(void *context, struct presented item)
{
    const struct taker *taker = context;
    return taker->take(taker->context, item);
}

static bool take_tree(void *context, json_t *item)
{
    return take_presented(context, (struct presented){.tree = item});
}

bool list_each_presented(struct api *api, const struct resource_path *path,
                         struct list_cursor *cursor, list_take take, void *context)
{
    cursor->take = take_presented;
    const bool is_done = list_each(api, path, cursor, take_tree, &(struct taker){take, context});
    cursor->take = NULL;
    return is_done;
}
