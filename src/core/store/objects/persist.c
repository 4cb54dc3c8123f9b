/* Produces the disk writes that keep the persisted objects equal to those in memory. */
#include "src/core/store/objects/entries.h"

#include <string.h>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/memory.h"

struct version *persist_primary(const struct store *store, const char *key)
{
    uint32_t id = entry_first(store, key);
    return id == INDEX_NONE ? NULL : entry_at(store, id)->head;
}

static void add(struct store *store, enum effect_table table, struct bytes key,
                struct bytes payload)
{
    MEM_GROW(store->persists, store->persists_count, store->persists_capacity);
    store->persists[store->persists_count++] =
        (struct store_persist){.table = table, .key = key, .payload = payload};
}

static struct bytes object_key(const struct version *version)
{
    const char *key = version->view.key;
    return bytes_of_string(key);
}

void persist_put_u64(uint8_t out[static 8], uint64_t value)
{
    for (int i = 7; i >= 0; i--, value >>= 8)
        out[i] = (uint8_t)value;
}

void persist_meta(struct store *store, const char *prefix, uint64_t high, uint64_t low,
                  struct bytes payload)
{
    size_t prefix_bytes = strlen(prefix);
    uint8_t *key = arena_alloc(&store->scratch, prefix_bytes + 16, 1);
    memcpy(key, prefix, prefix_bytes + 1);
    persist_put_u64(key + prefix_bytes, high);
    persist_put_u64(key + prefix_bytes + 8, low);
    if (payload.size_bytes > 0)
        payload = arena_copy(&store->scratch, payload.data, payload.size_bytes);
    add(store, EFFECT_TABLE_META, (struct bytes){key, prefix_bytes + 16}, payload);
}

static struct bytes history_key(struct store *store, const struct version *version)
{
    size_t key_bytes = strlen(version->view.key) + 1;
    uint8_t *text = arena_alloc(&store->scratch, key_bytes + 16, 1);
    memcpy(text, version->view.key, key_bytes);
    persist_put_u64(text + key_bytes, version->view.version.hlc);
    persist_put_u64(text + key_bytes + 8, version->view.version.node);
    return (struct bytes){text, key_bytes + 16};
}

static struct bytes encoded(struct store *store, const struct version *version)
{
    struct buf *buf = &store->reader->encoded;
    buf_clear(buf);
    object_version_encode(version, buf);
    ASSERT(buf->size_bytes == version->encoded_bytes);
    return arena_copy(&store->scratch, buf->data, buf->size_bytes);
}

void persist_history(struct store *store, struct version *version)
{
    ASSERT(!version->retired); /* Nothing would ever delete it from the disk. */
    add(store, EFFECT_TABLE_HISTORY, history_key(store, version), encoded(store, version));
    version->on_disk = ON_DISK_HISTORY;
}

static void delete_history(struct store *store, const struct version *version)
{
    add(store, EFFECT_TABLE_HISTORY, history_key(store, version), (struct bytes){NULL, 0});
}

void persist_discard(struct store *store, struct version *version)
{
    if (version->on_disk == ON_DISK_HISTORY)
        delete_history(store, version);
    object_version_retire(store, version);
}

void persist_end(struct store *store, const char *key, struct version *before,
                 struct version *added)
{
    struct version *primary = persist_primary(store, key);
    if (primary != NULL && primary->on_disk != ON_DISK_OBJECT) {
        if (primary->on_disk == ON_DISK_HISTORY)
            delete_history(store, primary);
        add(store, EFFECT_TABLE_OBJECT, object_key(primary), encoded(store, primary));
        primary->on_disk = ON_DISK_OBJECT;
    }
    if (before != NULL && before != primary) {
        if (primary == NULL)
            add(store, EFFECT_TABLE_OBJECT, object_key(before), (struct bytes){NULL, 0});
        if (!before->retired)
            persist_history(store, before);
    }
    if (added != NULL && !added->retired && added->on_disk == ON_DISK_NOT)
        persist_history(store, added);
}
