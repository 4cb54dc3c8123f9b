/* Finds and lists objects as clients see them. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "backends/backend.h"
#include "kinds/implicit.h"
#include "kinds/kinds.h"
#include "lookup/lookup.h"
#include "model/encoding/json_slice.h"
#include "request/request.h"
#include "shoal/quarantine.h"

json_t *object_find(struct api *api, const struct resource_path *path)
{
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_key key;
    struct store_object object;
    const struct api_kind *kind = api_kind(path->kind);
    if (implicit_exists(api, path))
        return implicit_present(api, path);
    bool is_stored = model_key_of(&key, path->kind,
                                  path->kind->namespaced ? path->namespace_name : "", path->name) &&
                     core_raw_object(api->host.core, model_key_format(&key, text), &object);
    if (is_stored && (kind->find == NULL || quarantine_shows_raw(api, &object)))
        return present_object(api, &object, path->kind);
    return kind->find != NULL ? kind->find(api, path->namespace_name, path->name) : NULL;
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
    (void)snprintf(version, sizeof(version), "%" PRIu64, object.version.hlc);
    (void)json_object_set_new(json_object_get(json, "metadata"), "resourceVersion",
                              json_string(version));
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

json_t *list_present(struct api *api, const struct list_cursor *cursor,
                     const struct store_object *object, const struct model_kind_info *kind)
{
    /* The hook of a kind may examine the items that it passes on. */
    bool takes_text =
        api_kind(kind)->each == NULL && list_takes_text(api, cursor, kind, object->key);
    json_t *text = takes_text ? present_spliced(api, object, kind) : NULL;
    return text != NULL ? text : present_object(api, object, kind);
}

void path_key_prefix(const struct resource_path *path, char text[static MODEL_KEY_TEXT_BYTES_MAX])
{
    struct model_key key;
    if (path->name != NULL && model_key_of(&key, path->kind, path->namespace_name, path->name))
        (void)model_key_format(&key, text);
    else
        (void)model_key_prefix(path->kind,
                               path->namespace_name[0] != '\0' ? path->namespace_name : NULL, text);
}

struct listing {
    struct api *api;
    const struct model_kind_info *kind;
    struct list_cursor *cursor;
    list_item add;
    void *context;
    bool stopped;
};

static bool add_object(void *context, const struct store_object *object)
{
    struct listing *listing = context;
    if (!listing->add(listing->context,
                      list_present(listing->api, listing->cursor, object, listing->kind))) {
        listing->stopped = true;
        return false;
    }
    (void)snprintf(listing->cursor->after, sizeof(listing->cursor->after), "%s", object->key);
    return true;
}

bool objects_each(struct api *api, const struct model_kind_info *kind, const char *namespace_name,
                  struct list_cursor *cursor, list_item add, void *context)
{
    char prefix[MODEL_KEY_TEXT_BYTES_MAX], after[MODEL_KEY_TEXT_BYTES_MAX];
    struct listing listing = {
        .api = api, .kind = kind, .cursor = cursor, .add = add, .context = context};
    memcpy(after, cursor->after, sizeof(after));
    (void)model_key_prefix(kind, namespace_name[0] != '\0' ? namespace_name : NULL, prefix);
    core_each_raw_object_after(api->host.core, prefix, after, add_object, &listing);
    return !listing.stopped;
}

bool list_each(struct api *api, const struct resource_path *path, struct list_cursor *cursor,
               list_item add, void *context)
{
    const struct api_kind *kind = api_kind(path->kind);
    if (path->name != NULL) {
        json_t *item = cursor->part == 0 ? object_find(api, path) : NULL;
        if (item != NULL && !add(context, item))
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
