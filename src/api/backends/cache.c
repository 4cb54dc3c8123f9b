/* Takes what a backend returns into the cache, and reports the changes. */
#include "src/api/backends/cache.h"

#include "base/assert.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "src/api/changes/changes.h"
#include "src/api/events/events.h"
#include "src/api/leases/leases.h"
#include "src/api/watch/watches.h"

static const struct backend *const backends[MODEL_KINDS_COUNT] = {
    [MODEL_KIND_EVENT] = &events_backend, [MODEL_KIND_LEASE] = &leases_backend};

/* ---- Lifecycle */

struct backend_caches *backend_caches_new(struct api *api)
{
    struct backend_caches *all = MEM_NEW(struct backend_caches);
    size_t count = 0;
    for (int i = 0; i < MODEL_KINDS_COUNT; i++)
        count += model_kind_info((enum model_kind)i)->unreplicated;
    all->caches = MEM_NEW_ARRAY(struct cache, count);
    for (int i = 0; i < MODEL_KINDS_COUNT; i++) {
        const struct model_kind_info *kind = model_kind_info((enum model_kind)i);
        ASSERT(kind->unreplicated == (backends[i] != NULL));
        if (!kind->unreplicated)
            continue;
        struct cache *cache = &all->caches[all->count++];
        *cache = (struct cache){.api = api, .kind = kind, .backend = backends[i]};
        text_table_init(&cache->objects);
        TAILQ_INIT(&cache->scopes);
        TAILQ_INIT(&cache->waiters);
    }
    return all;
}

void backend_caches_free(struct backend_caches *all)
{
    for (size_t i = 0; i < all->count; i++) {
        text_table_fini(&all->caches[i].objects);
        scopes_free(&all->caches[i]);
        json_decref(all->caches[i].fields);
    }
    mem_free(all->caches);
    mem_free(all);
}

void backends_tick(struct api *api)
{
    for (size_t i = 0; i < api->caches->count; i++)
        scopes_tick(&api->caches->caches[i]);
}

boot_ms_t backends_deadline(const struct api *api)
{
    boot_ms_t deadline_boot_ms = BOOT_MS_NEVER;
    for (size_t i = 0; i < api->caches->count; i++) {
        boot_ms_t due_boot_ms = scopes_deadline(&api->caches->caches[i]);
        deadline_boot_ms = due_boot_ms < deadline_boot_ms ? due_boot_ms : deadline_boot_ms;
    }
    return deadline_boot_ms;
}

/* ---- Observations */

uint64_t cache_begin_read(struct cache *cache)
{
    return ++cache->clock;
}

static void report(struct cache *cache, struct text_entry *entry, enum effect_change change)
{
    entry->reported = true;
    change_note(cache->api, entry->object.key, change,
                change == EFFECT_VANISHED ? bytes_of_string(entry->object.text)
                                          : (struct bytes){.data = NULL});
    watches_flush(cache->api);
    cache->api->host.wake(cache->api->host.context);
}

static struct text_entry *store(struct cache *cache, const struct text_object *object)
{
    struct text_entry *entry = text_table_put(&cache->objects, object, api_now(cache->api).boot_ms);
    entry->mark = ++cache->clock;
    return entry;
}

/* Replaces a live object with a tombstone. `final` is its last known state. */
static void observe_deletion(struct cache *cache, const struct text_object *final)
{
    struct text_object tombstone = *final;
    json_auto_t *json = text_object_parse(final);
    tombstone.version += !final->deleted;
    tombstone.deleted = true;
    json_object_set_new(json_object_get(json, "metadata"), "resourceVersion",
                        revision_json(tombstone.version));
    MEM_AUTO char *text = backend_dump(json);
    tombstone.text = text;
    report(cache, store(cache, &tombstone), EFFECT_VANISHED);
}

/* Returns true if two versions belong to different objects of the same name. */
static bool is_replacement(const struct text_object *old, const struct text_object *object)
{
    json_auto_t *before = text_object_parse(old), *after = text_object_parse(object);
    const json_t *old_uid = json_object_get(json_object_get(before, "metadata"), "uid");
    const json_t *uid = json_object_get(json_object_get(after, "metadata"), "uid");
    return old_uid != NULL && uid != NULL && !json_equal(old_uid, uid);
}

static bool is_covered(const struct cache *cache, const char *text)
{
    struct model_key key;
    return model_key_parse(text, &key) && scopes_complete_since(cache, key.namespace_name) != 0;
}

void cache_observe(struct cache *cache, const char *key, const struct text_object *object,
                   uint64_t began, bool reports)
{
    struct text_entry *entry = text_table_find(&cache->objects, key);
    bool existed = entry != NULL && !entry->object.deleted;
    if (entry != NULL && entry->mark > began &&
        (object == NULL || object->version <= entry->object.version))
        return;
    if (object == NULL || object->deleted) {
        if (existed)
            observe_deletion(cache, object != NULL ? object : &entry->object);
        return;
    }
    if (existed && entry->object.version == object->version) {
        entry->object.age_ms = object->age_ms;
        entry->stored_boot_ms = api_now(cache->api).boot_ms;
        entry->mark = ++cache->clock;
        if (reports && !entry->reported)
            report(cache, entry, EFFECT_APPEARED);
        return;
    }
    if (existed && is_replacement(&entry->object, object)) {
        observe_deletion(cache, &entry->object);
        existed = false;
    }
    struct text_entry *stored = store(cache, object);
    if (entry != NULL || reports || is_covered(cache, key))
        report(cache, stored, existed ? EFFECT_CHANGED : EFFECT_APPEARED);
}
