/* Stores the versions of objects, and maintains the indexes of the object table. One key can have
 * several entries, because two nodes can create it at once with different UIDs. */
#include "src/core/store/objects/entries.h"

#include <string.h>

#include "base/array.h"
#include "base/assert.h"
#include "base/bytes.h"
#include "base/hash.h"
#include "base/integer.h"
#include "base/memory.h"
#include "base/text.h"

struct entry_probe entry_probe_of(const struct entry *entry)
{
    const struct store_object *view = &entry->head->view;
    return (struct entry_probe){.key = view->key,
                                .uid = view->uid,
                                .deleted = entry->head->deleted,
                                .hlc = view->version.hlc,
                                .node = view->version.node,
                                .key_hash = entry->key_hash};
}

static int compare_uid(const uint8_t *probe, const uint8_t *uid)
{
    return probe == NULL ? -1 : memcmp(probe, uid, 16);
}

static int compare_version(const struct entry_probe *probe, const struct store_object *view)
{
    int order = compare_u64(probe->hlc, view->version.hlc);
    return order != 0 ? order : compare_u64(probe->node, view->version.node);
}

int object_stamp_compare(struct wire_version a, struct wire_version b)
{
    int order = compare_u64(a.hlc, b.hlc);
    return order != 0 ? order : compare_u64(a.node, b.node);
}

int object_version_compare(const struct version *a, const struct version *b)
{
    return object_stamp_compare(a->view.version, b->view.version);
}

static int by_key(const void *context, const void *item, uint32_t id)
{
    const struct entry_probe *probe = item;
    const struct version *head = entry_at(context, id)->head;
    int order = strcmp(probe->key, head->view.key);
    if (order == 0)
        order = (int)probe->deleted - (int)head->deleted;
    if (order == 0)
        order = -compare_version(probe, &head->view);
    return order != 0 ? order : compare_uid(probe->uid, head->view.uid);
}

static int by_uid(const void *context, const void *item, uint32_t id)
{
    const struct entry_probe *probe = item;
    const struct store_object *view = &entry_at(context, id)->head->view;
    int order = compare_uid(probe->uid, view->uid);
    return order != 0 ? order : strcmp(probe->key, view->key);
}

static uint64_t uid_of_probe(const void *item)
{
    return index_hash_of_uid(((const struct entry_probe *)item)->uid);
}

static uint64_t uid_of_item(const void *context, uint32_t id)
{
    return index_hash_of_uid(entry_at(context, id)->head->view.uid);
}

static const struct index_hash uid_hash = {uid_of_probe, uid_of_item};

static int by_hash(const void *context, const void *item, uint32_t id)
{
    const struct entry_probe *probe = item;
    const struct entry *entry = entry_at(context, id);
    int order = compare_u64(probe->key_hash, entry->key_hash);
    if (order == 0)
        order = strcmp(probe->key, entry->head->view.key);
    return order != 0 ? order : compare_uid(probe->uid, entry->head->view.uid);
}

static uint64_t hash_of_probe(const void *item)
{
    return ((const struct entry_probe *)item)->key_hash;
}

static uint64_t hash_of_entry(const void *context, uint32_t id)
{
    return entry_at(context, id)->key_hash;
}

static const struct index_hash entry_hash = {hash_of_probe, hash_of_entry};

static int by_version(const void *context, const void *item, uint32_t id)
{
    const struct entry_probe *probe = item;
    const struct store_object *view = &entry_at(context, id)->head->view;
    int order = compare_version(probe, view);
    if (order == 0)
        order = strcmp(probe->key, view->key);
    return order != 0 ? order : compare_uid(probe->uid, view->uid);
}

static int by_age(const void *context, const void *item, uint32_t id)
{
    if (((const struct entry_probe *)item)->first_young)
        return entry_at(context, id)->settled ? 1 : -1;
    return by_version(context, item, id);
}

void entries_init(struct store *store)
{
    slab_init(&store->entries, sizeof(struct entry));
    index_init(&store->entries_by_key, by_key, store);
    index_init_hashed(&store->entries_by_uid, by_uid, &uid_hash, store);
    index_init_hashed(&store->entries_by_hash, by_hash, &entry_hash, store);
    index_init(&store->entries_by_version, by_version, store);
    index_init(&store->tombstones, by_age, store);
}

void entries_fini(struct store *store)
{
    INDEX_FOREACH (id, &store->entries_by_key) {
        for (struct version *version = entry_at(store, id)->head; version != NULL;) {
            struct version *next = version->next;
            object_version_free(store, version);
            version = next;
        }
    }
    index_fini(&store->entries_by_key);
    index_fini(&store->entries_by_uid);
    index_fini(&store->entries_by_hash);
    index_fini(&store->entries_by_version);
    index_fini(&store->tombstones);
    slab_fini(&store->entries);
    budgets_release(store);
}

/* Returns true if `struct version` can represent the whole record. */
static bool is_plain(const struct wire_object *object)
{
    const struct wire_version *parent = &object->parent;
    return object->unknown.size_bytes == 0 && object->version.unknown.size_bytes == 0 &&
           object->other_serials.size_bytes == 0 && object->ports.size_bytes == 0 &&
           !object->has_original &&
           (object->namespace_uid.size_bytes == 0 || object->namespace_uid.size_bytes == 16) &&
           (!object->has_parent ||
            (parent->unknown.size_bytes == 0 && (parent->hlc != 0 || parent->node != 0)));
}

static void set_view(struct version *version, const struct wire_object *object)
{
    memcpy(version->view.uid, object->uid, sizeof(object->uid));
    version->view.version = object->version;
    version->view.generation = object->generation;
    version->view.created_wall_ms = object->created_wall_ms;
    version->view.body = object->body;
    version->precedence = object->precedence;
    version->creator = object->creator;
    version->deleted = object->deleted;
    version->by_controller = object->by_controller;
    version->is_reissue = object->has_original;
    version->scope = (uint8_t)object->scope;
    version->schema = object->schema;
    version->mark = (uint8_t)object->mark;
    version->has_namespace = object->namespace_uid.size_bytes == sizeof(version->namespace_uid);
    if (version->has_namespace)
        ARRAY_COPY(version->namespace_uid, object->namespace_uid.data);
    version->serial = (struct serial){object->serial_epoch, object->serial_number};
    if (object->has_parent) {
        version->parent_hlc = object->parent.hlc;
        version->parent_node = object->parent.node;
    }
}

/* The `data` of a version that `is_hosted`. */
struct hosted {
    const uint8_t *record;
    void (*verify)(const uint8_t *data);
};

static void verify_hosted(const struct version *version)
{
    struct hosted hosted;
    memcpy(&hosted, version->data, sizeof(hosted));
    hosted.verify(hosted.record);
}

/* The result points into `version`. Objects have no lists, so no arena space is needed. */
static struct wire_object decode_whole(const struct version *version)
{
    struct wire_object object;
    struct wire_arena arena;
    if (version->is_hosted)
        verify_hosted(version);
    wire_arena_init(&arena, 1);
    enum wire_verdict verdict = wire_object_decode(object_version_record(version), &arena, &object);
    ASSERT(verdict == WIRE_OK);
    wire_arena_fini(&arena);
    return object;
}

struct bytes object_version_ports(const struct version *version)
{
    return version->whole ? decode_whole(version).ports : (struct bytes){.data = NULL};
}

static struct version *version_with(struct bytes data, const struct wire_object *object)
{
    struct version *version =
        mem_alloc(1, sizeof(*version) + data.size_bytes + object->key.size_bytes + 1);
    if (data.size_bytes > 0)
        memcpy(version->data, data.data, data.size_bytes);
    version->view.key =
        memcpy(version->data + data.size_bytes, object->key.data, object->key.size_bytes);
    version->encoded_bytes = (uint32_t)wire_object_size_bytes(object);
    return version;
}

/* Stores the whole encoded record, and decodes that copy so that the body points into it. `host`
 * may be NULL. */
static struct version *new_whole(const struct wire_object *object, const struct store_memory *host)
{
    buf_auto_t record = BUF_INIT;
    wire_object_encode(object, &record);
    struct hosted hosted = {.record = NULL};
    if (host != NULL)
        hosted = (struct hosted){host->copy(bytes_of_buf(&record)), host->verify};
    const struct bytes address = {(const uint8_t *)&hosted, sizeof(hosted)};
    struct version *version =
        version_with(hosted.record != NULL ? address : bytes_of_buf(&record), object);
    ASSERT(record.size_bytes == version->encoded_bytes);
    version->whole = true;
    version->is_hosted = hosted.record != NULL;
    const struct wire_object own = decode_whole(version);
    set_view(version, &own);
    return version;
}

static struct version *new_plain(const struct wire_object *object)
{
    struct version *version = version_with(object->body, object);
    set_view(version, object);
    version->view.body.data = version->data;
    return version;
}

struct version *object_version_new(struct store *store, const struct wire_object *object)
{
    const bool is_for_host = store->memory.copy != NULL &&
                             object->body.size_bytes >= STORE_LARGE_BODY_BYTES &&
                             store->versions_bytes >= STORE_HEAP_BYTES;
    struct version *version = is_for_host        ? new_whole(object, &store->memory)
                              : is_plain(object) ? new_plain(object)
                                                 : new_whole(object, NULL);
    version->memo = (struct memo){.pool = &store->memos, .source = version->view.body.data};
    version->view.memo = &version->memo;
    return version;
}

/* The result points into `version`. */
static struct wire_object record_of(const struct version *version)
{
    const struct store_object *view = &version->view;
    if (version->whole)
        return decode_whole(version);
    struct wire_object object = {
        .key = {(const uint8_t *)view->key, strlen(view->key)},
        .version = view->version,
        .has_parent = version->parent_hlc != 0 || version->parent_node != 0,
        .parent = {.hlc = version->parent_hlc, .node = version->parent_node},
        .generation = view->generation,
        .created_wall_ms = view->created_wall_ms,
        .precedence = version->precedence,
        .creator = version->creator,
        .deleted = version->deleted,
        .by_controller = version->by_controller,
        .body = view->body,
        .serial_epoch = version->serial.epoch,
        .serial_number = version->serial.number,
        .scope = (enum wire_tombstone_scope)version->scope,
        .schema = version->schema,
        .mark = (enum wire_deletion_mark)version->mark,
        .namespace_uid = {version->namespace_uid, version->has_namespace ? 16 : 0},
    };
    ARRAY_COPY(object.uid, view->uid);
    return object;
}

void object_version_encode(const struct version *version, struct buf *out)
{
    const struct wire_object object = record_of(version);
    wire_object_encode(&object, out);
}

struct wire_version object_version_original(const struct version *version)
{
    const struct wire_version original =
        version->is_reissue ? decode_whole(version).original : version->view.version;
    return (struct wire_version){.hlc = original.hlc, .node = original.node};
}

void object_version_retire(struct store *store, struct version *version)
{
    ASSERT(!version->retired);
    version->retired = true;
    version->next = store->retired_versions;
    store->retired_versions = version;
}

uint64_t object_key_hash(const char *key, const uint8_t uid[static 16])
{
    uint8_t text[WIRE_OBJECT_KEY_BYTES_MAX + 1 + 16];
    size_t key_bytes = strlen(key);
    ASSERT(key_bytes <= WIRE_OBJECT_KEY_BYTES_MAX);
    memcpy(text, key, key_bytes + 1);
    memcpy(text + key_bytes + 1, uid, 16);
    return hash64(text, key_bytes + 1 + 16, WIRE_MESSAGE_OBJECT);
}

uint32_t entry_find(const struct store *store, const char *key, const uint8_t uid[static 16])
{
    struct entry_probe probe = {.key = key, .uid = uid, .key_hash = object_key_hash(key, uid)};
    return index_find(&store->entries_by_hash, &probe);
}

/* Returns the key's first entry, considering only tombstones if `deleted` is set. */
static uint32_t first(const struct store *store, const char *key, bool deleted)
{
    struct entry_probe probe = {
        .key = key, .deleted = deleted, .hlc = UINT64_MAX, .node = UINT64_MAX};
    const struct index *index = &store->entries_by_key;
    const size_t hint = hash64_string(key, deleted) % ARRAY_LENGTH(store->reads->key_hints);
    uint32_t id = index_get(index, index_lower_near(index, &probe, &store->reads->key_hints[hint]));
    if (id == INDEX_NONE || !string_equal(entry_at(store, id)->head->view.key, key))
        return INDEX_NONE;
    return id;
}

uint32_t entry_first(const struct store *store, const char *key)
{
    return first(store, key, false);
}

uint32_t entry_newest_tombstone(const struct store *store, const char *key)
{
    return first(store, key, true);
}

uint32_t entry_superseding(const struct store *store, const char *key,
                           const struct wire_version *version)
{
    const struct entry_probe oldest = {.hlc = version->hlc, .node = version->node};
    struct entry_probe probe = {.key = key, .deleted = true, .hlc = UINT64_MAX, .node = UINT64_MAX};
    struct index_at at = index_lower(&store->entries_by_key, &probe);
    for (uint32_t id; (id = index_get(&store->entries_by_key, at)) != INDEX_NONE;
         at = index_next(&store->entries_by_key, at)) {
        const struct version *head = entry_at(store, id)->head;
        if (!string_equal(head->view.key, key) || compare_version(&oldest, &head->view) > 0)
            break;
        if (head->scope == WIRE_TOMBSTONE_SCOPE_NAME)
            return id;
    }
    return INDEX_NONE;
}

const struct version *entry_tombstone(const struct store *store, const char *key,
                                      const uint8_t uid[static 16])
{
    uint32_t id =
        strlen(key) <= WIRE_OBJECT_KEY_BYTES_MAX ? entry_find(store, key, uid) : INDEX_NONE;
    const struct version *head = id != INDEX_NONE ? entry_at(store, id)->head : NULL;
    return head != NULL && head->deleted ? head : NULL;
}

size_t entry_live(const struct store *store, const char *key, uint32_t ret_ids[UIDS_MAX])
{
    struct entry_probe probe = {.key = key, .hlc = UINT64_MAX, .node = UINT64_MAX};
    struct index_at at = index_lower(&store->entries_by_key, &probe);
    size_t count = 0;
    for (uint32_t id; (id = index_get(&store->entries_by_key, at)) != INDEX_NONE;
         at = index_next(&store->entries_by_key, at)) {
        const struct version *head = entry_at(store, id)->head;
        if (head->deleted || !string_equal(head->view.key, key))
            break;
        ASSERT(count < UIDS_MAX);
        ret_ids[count++] = id;
    }
    return count;
}

struct version *entry_current(const struct store *store, const char *key)
{
    uint32_t id = entry_first(store, key);
    if (id == INDEX_NONE || entry_at(store, id)->head->deleted)
        return NULL;
    return entry_at(store, id)->head;
}

uint32_t entry_add(struct store *store, struct version *head)
{
    uint32_t id = slab_add(&store->entries);
    struct entry *entry = entry_at(store, id);
    *entry = (struct entry){.head = head,
                            .key_hash = object_key_hash(head->view.key, head->view.uid),
                            .versions_count = 1};
    head->next = NULL;
    store->versions_count++;
    store->versions_bytes += head->encoded_bytes;
    budgets_count(store, head->view.key, SHARE_BYTES, head->encoded_bytes);
    entry_attach(store, id);
    return id;
}

void entry_attach(struct store *store, uint32_t id)
{
    struct entry *entry = entry_at(store, id);
    /* A tombstone has no history, and the clock is past every stored version. */
    ASSERT(!entry->head->deleted || entry->versions_count == 1);
    ASSERT(entry->head->view.version.hlc <= store->hlc.latest);
    struct entry_probe probe = entry_probe_of(entry);
    entry->settled = probe.deleted && tombstone_is_among_settled(store, &probe);
    index_insert(&store->entries_by_key, &probe, id);
    index_insert(&store->entries_by_hash, &probe, id);
    index_insert(&store->entries_by_version, &probe, id);
    if (probe.deleted)
        index_insert(&store->tombstones, &probe, id);
    else
        index_insert(&store->entries_by_uid, &probe, id);
    entry_count(store, entry);
    store->schema_counts[entry->head->schema]++;
    if (!probe.deleted)
        budgets_count(store, probe.key, SHARE_OBJECTS, 1);
    kept_ports_note(store, entry->head, object_version_ports(entry->head));
}

void entry_detach(struct store *store, uint32_t id)
{
    struct entry *entry = entry_at(store, id);
    struct entry_probe probe = entry_probe_of(entry);
    index_remove(&store->entries_by_key, &probe, id);
    index_remove(&store->entries_by_hash, &probe, id);
    index_remove(&store->entries_by_version, &probe, id);
    if (probe.deleted)
        index_remove(&store->tombstones, &probe, id);
    else
        index_remove(&store->entries_by_uid, &probe, id);
    entry_uncount(store, entry);
    ASSERT(store->schema_counts[entry->head->schema] > 0);
    store->schema_counts[entry->head->schema]--;
    if (!probe.deleted)
        budgets_count(store, probe.key, SHARE_OBJECTS, -1);
}

void entry_drop(struct store *store, uint32_t id)
{
    entry_truncate(store, id, entry_at(store, id)->head);
    ASSERT(entry_at(store, id)->versions_count == 0);
    slab_remove(&store->entries, id);
}

void entry_link(struct store *store, uint32_t id, struct version *version)
{
    struct entry *entry = entry_at(store, id);
    /* A deleted UID never returns. */
    ASSERT(entry->head == NULL || !entry->head->deleted || version->deleted);
    struct version **link = &entry->head;
    while (*link != NULL && object_version_compare(*link, version) > 0)
        link = &(*link)->next;
    /* No version is stored twice. */
    ASSERT(*link == NULL || object_version_compare(*link, version) < 0);
    version->next = *link;
    *link = version;
    entry->versions_count++;
    store->versions_count++;
    store->versions_bytes += version->encoded_bytes;
    budgets_count(store, version->view.key, SHARE_BYTES, version->encoded_bytes);
}

void entry_truncate(struct store *store, uint32_t id, struct version *first_dropped)
{
    struct entry *entry = entry_at(store, id);
    struct version **link = &entry->head;
    while (*link != NULL && *link != first_dropped)
        link = &(*link)->next;
    ASSERT(*link == first_dropped);
    *link = NULL;
    while (first_dropped != NULL) {
        struct version *next = first_dropped->next;
        entry->versions_count--;
        store->versions_count--;
        store->versions_bytes -= first_dropped->encoded_bytes;
        budgets_count(store, first_dropped->view.key, SHARE_BYTES,
                      -(int64_t)first_dropped->encoded_bytes);
        persist_discard(store, first_dropped);
        first_dropped = next;
    }
}

void entry_drop_body(struct store *store, struct version **link)
{
    struct version *full = *link;
    ASSERT(!full->retired && !full->deleted);
    struct wire_object object = record_of(full);
    object.body.size_bytes = 0;
    *link = object_version_new(store, &object);
    (*link)->next = full->next;
    const uint32_t freed_bytes = full->encoded_bytes - (*link)->encoded_bytes;
    store->versions_bytes -= freed_bytes;
    budgets_count(store, full->view.key, SHARE_BYTES, -(int64_t)freed_bytes);
    persist_history(store, *link);
    full->retired = true;
    full->next = store->dropped_bodies;
    store->dropped_bodies = full;
}

void entry_put(const struct store *store, uint32_t id, struct buf *out)
{
    struct buf *encoded = &store->reader->encoded;
    buf_clear(encoded);
    object_version_encode(entry_at(store, id)->head, encoded);
    wire_put_encoded(out, WIRE_MESSAGE_OBJECT, bytes_of_buf(encoded));
}
