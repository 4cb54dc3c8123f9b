/* Removes objects that the archive lists as deleted, and keeps a copy of each for an administrator
 * (proto/state.md 4.4). The removal writes no tombstone, so it triggers no garbage collection. */
#include <string.h>

#include "base/assert.h"
#include "base/bisect.h"
#include "base/bytes.h"
#include "base/hash.h"
#include "base/memory.h"
#include "base/text.h"
#include "src/core/store/objects/entries.h"
#include "src/core/store/objects/expired_tombstones.h"
#include "store/archive.h"

/* ---- The copies */

/* Returns true if `key` has a copy. `*ret_index` receives its index or insertion point. */
static bool find(const struct set_aside *list, const char *key, size_t *ret_index)
{
    size_t at;
    BISECT(at, list->count, strcmp(list->objects[at]->view.key, key) < 0);
    *ret_index = at;
    return at < list->count && string_equal(list->objects[at]->view.key, key);
}

/* Persists a copy under a hash, because an object key may be too long for the disk. */
static void persist_copy(struct store *store, const char *key, struct bytes payload)
{
    persist_meta(store, PERSIST_SET_ASIDE_PREFIX, hash64_string(key, 1), hash64_string(key, 2),
                 payload);
}

static void remove_at(struct store *store, size_t index)
{
    struct set_aside *list = &store->set_aside;
    struct version *copy = list->objects[index];
    persist_copy(store, copy->view.key, (struct bytes){.data = NULL});
    list->size_bytes -= copy->encoded_bytes;
    memmove(&list->objects[index], &list->objects[index + 1],
            (--list->count - index) * sizeof(struct version *));
    object_version_retire(store, copy);
}

/* Stores a copy. Of two objects with the same key, keeps the newer. */
static void keep(struct store *store, const struct wire_object *object, struct bytes encoded)
{
    struct set_aside *list = &store->set_aside;
    struct version *copy = object_version_new(store, object);
    size_t index = 0;
    bool replaces = find(list, copy->view.key, &index);
    if (list->size_bytes + copy->encoded_bytes > STORE_SET_ASIDE_BYTES_MAX ||
        (replaces ? object_version_compare(copy, list->objects[index]) < 0
                  : list->count == STORE_SET_ASIDE_MAX)) {
        object_version_free(store, copy);
        return;
    }
    if (replaces)
        remove_at(store, index);
    MEM_GROW(list->objects, list->count, list->capacity);
    memmove(&list->objects[index + 1], &list->objects[index],
            (list->count++ - index) * sizeof(struct version *));
    list->objects[index] = copy;
    list->size_bytes += copy->encoded_bytes;
    persist_copy(store, copy->view.key, encoded);
}

bool set_aside_load(struct store *store, struct bytes payload)
{
    struct wire_object object;
    struct wire_arena arena;
    wire_arena_init(&arena, 1);
    bool decoded = wire_object_decode(payload, &arena, &object) == WIRE_OK;
    if (decoded) {
        /* An older agent refuses to start from a disk that has an object of a newer schema. No node
         * acts on a copy, so clear its schema rather than let it block a downgrade. */
        buf_auto_t encoded = BUF_INIT;
        object.schema = 0;
        wire_object_encode(&object, &encoded);
        keep(store, &object, bytes_of_buf(&encoded));
    }
    wire_arena_fini(&arena);
    return decoded;
}

void set_aside_fini(struct store *store)
{
    for (size_t i = 0; i < store->set_aside.count; i++)
        object_version_free(store, store->set_aside.objects[i]);
    mem_free(store->set_aside.objects);
}

static bool set_aside_has(const struct store *store, const char *key)
{
    return store_set_aside_find(store, key) != NULL;
}

bool store_name_known(const struct store *store, const char *key)
{
    return entry_first(store, key) != INDEX_NONE || set_aside_has(store, key);
}

size_t store_set_aside_count(const struct store *store)
{
    return store->set_aside.count;
}

const struct store_object *store_set_aside_at(const struct store *store, size_t index)
{
    ASSERT(index < store->set_aside.count);
    return &store->set_aside.objects[index]->view;
}

const struct store_object *store_set_aside_find(const struct store *store, const char *key)
{
    size_t index = 0;
    return find(&store->set_aside, key, &index) ? store_set_aside_at(store, index) : NULL;
}

void store_set_aside_discard(struct store *store, const char *key, struct store_change *ret_change)
{
    size_t index = 0;
    bool found = find(&store->set_aside, key, &index), all = key[0] == '\0';
    store_begin(store);
    if (found)
        remove_at(store, index);
    while (all && store->set_aside.count > 0)
        remove_at(store, store->set_aside.count - 1);
    *ret_change = store_change_of(WIRE_MESSAGE_OBJECT);
    ret_change->persists = store->persists;
    ret_change->persists_count = store->persists_count;
}

/* ---- The sweep */

static void set_entry_aside(struct store *store, uint32_t id, struct store_change *ret_change)
{
    const struct version *head = entry_at(store, id)->head;
    const char *key = head->view.key;
    struct version *before = entry_current(store, key), *primary = persist_primary(store, key);
    struct buf encoded = BUF_INIT;
    store_begin(store);
    object_version_encode(head, &encoded);
    bool decoded = set_aside_load(store, bytes_of_buf(&encoded));
    ASSERT(decoded);
    buf_fini(&encoded);
    entry_detach(store, id);
    entry_drop(store, id);
    persist_end(store, key, primary, NULL);
    tombstones_settle(store);
    struct version *after = entry_current(store, key);
    *ret_change = (struct store_change){.verdict = STORE_DEAD,
                                        .type = WIRE_MESSAGE_OBJECT,
                                        .visible = before != after,
                                        .key = key,
                                        .key_hash = store_key_hash(&head->view),
                                        .before = &before->view,
                                        .object = after != NULL ? &after->view : NULL,
                                        .persists = store->persists,
                                        .persists_count = store->persists_count};
}

/* If a sweep is in progress, schedules a second one to cover the entries that it has already
 * passed. */
void set_aside_schedule_sweep(struct store *store)
{
    store->set_aside.sweeps_count = store->set_aside.sweep_key_hash == 0 ? 1 : 2;
}

bool store_sweep_is_due(const struct store *store)
{
    return store->set_aside.sweeps_count > 0;
}

bool store_sweep_deleted(struct store *store, size_t *budget, struct store_change *ret_change)
{
    struct set_aside *list = &store->set_aside;
    if (list->sweeps_count == 0)
        return false;
    const struct entry_probe probe = {.key = "", .key_hash = list->sweep_key_hash};
    struct index_at at = index_lower(&store->entries_by_hash, &probe);
    for (uint32_t id; (id = index_get(&store->entries_by_hash, at)) != INDEX_NONE;
         at = index_next(&store->entries_by_hash, at)) {
        const struct entry *entry = entry_at(store, id);
        list->sweep_key_hash = entry->key_hash;
        if (*budget == 0)
            return false;
        --*budget;
        if (!entry->head->deleted && serials_find(store, entry->head) != INDEX_NONE) {
            set_entry_aside(store, id, ret_change);
            return true;
        }
    }
    list->sweep_key_hash = 0;
    list->sweeps_count--;
    return false;
}
