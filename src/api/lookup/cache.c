/* Reads this node's copies of the objects of unreplicated kinds. backends/ keeps them up to date.
 */
#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/json_foreach.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/validation/canonical.h"
#include "src/api/backends/cache.h"
#include "src/api/events/events.h"
#include "src/api/leases/leases.h"

struct cache *cache_of(struct api *api, const struct model_kind_info *kind)
{
    for (size_t i = 0; i < api->caches->count; i++)
        if (api->caches->caches[i].kind == kind)
            return &api->caches->caches[i];
    UNREACHABLE();
}

/* Versions have the layout of the core's hybrid clock, so that a watch can resume from one. */
uint64_t backend_stamp(struct api *api, json_t *object, uint64_t above)
{
    uint64_t version = api_now(api).wall_ms << 16;
    if (version >> 16 == api->caches->last_version >> 16)
        version = api->caches->last_version + 1;
    api->caches->last_version = version;
    if (version <= above)
        version = above + 1;
    json_object_set_new(json_object_get(object, "metadata"), "resourceVersion",
                        revision_json(version));
    return version;
}

char *backend_dump(const json_t *object)
{
    size_t size_bytes = 0;
    return model_dump_generated(object, &size_bytes);
}

const struct text_entry *cache_entry(struct cache *cache, const char *key)
{
    const struct text_entry *entry = text_table_find(&cache->objects, key);
    return entry != NULL && !entry->object.deleted ? entry : NULL;
}

json_t *cache_present(const struct cache *cache, const struct text_object *object)
{
    json_t *json = text_object_parse(object);
    if (cache->backend->present != NULL)
        cache->backend->present(json, object->age_ms);
    return json;
}

static json_t *present_entry(const struct cache *cache, const struct text_entry *entry)
{
    if (entry == NULL || entry->object.deleted)
        return NULL;
    const struct text_object object = text_entry_object(entry, api_now(cache->api).boot_ms);
    return cache_present(cache, &object);
}

json_t *backend_find(struct api *api, const struct model_kind_info *kind,
                     const char *namespace_name, const char *name)
{
    struct cache *cache = cache_of(api, kind);
    struct model_key key;
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    if (!model_key_set(&key, kind->kind, namespace_name, name))
        return NULL;
    return present_entry(cache, cache_entry(cache, model_key_format(&key, text)));
}

bool backend_each(struct api *api, const struct model_kind_info *kind, const char *namespace_name,
                  struct list_cursor *cursor, list_item add, void *context)
{
    struct cache *cache = cache_of(api, kind);
    char prefix[MODEL_KEY_TEXT_BYTES_MAX];
    model_key_prefix(kind, namespace_name[0] != '\0' ? namespace_name : NULL, prefix);
    const char *after = strcmp(cursor->after, prefix) > 0 ? cursor->after : prefix;
    for (struct text_entry *entry = text_table_after(&cache->objects, after);
         entry != NULL && string_has_prefix(entry->object.key, prefix);
         entry = text_table_next(entry)) {
        if (!add(context, cursor->is_counting && !entry->object.deleted
                              ? json_null()
                              : present_entry(cache, entry)))
            return false;
        TEXT_COPY(cursor->after, entry->object.key);
    }
    return true;
}

json_t *backend_stored(struct api *api, const char *key)
{
    const struct text_entry *entry = cache_entry(cache_of(api, model_key_kind(key)), key);
    json_t *json = entry != NULL ? text_object_parse(&entry->object) : NULL;
    json_object_del(json, "shoal");
    return json;
}

void backend_list_fields(struct api *api, const struct model_kind_info *kind, struct buf *text)
{
    json_t *fields = kind->unreplicated ? cache_of(api, kind)->fields : NULL;
    JSON_OBJECT_FOREACH (name, value, fields) {
        MEM_AUTO char *member = backend_dump(value);
        buf_printf(text, "\"%s\":%s,", name, member);
    }
}

bool leases_each(struct api *api, const char *namespace_name, struct list_cursor *cursor,
                 list_item add, void *context)
{
    return backend_each(api, &model_kind_lease, namespace_name, cursor, add, context);
}

json_t *leases_find(struct api *api, const char *namespace_name, const char *name)
{
    return backend_find(api, &model_kind_lease, namespace_name, name);
}

bool events_each(struct api *api, const char *namespace_name, struct list_cursor *cursor,
                 list_item add, void *context)
{
    return backend_each(api, &model_kind_event, namespace_name, cursor, add, context);
}

json_t *events_find(struct api *api, const char *namespace_name, const char *name)
{
    return backend_find(api, &model_kind_event, namespace_name, name);
}
