/* Looks up and iterates over objects. Readers see only the newest live version of a key, and no
 * quarantined one unless they ask for raw objects. An iteration records the current object in the
 * trail, so that a crash can be attributed to it. */
#include "src/core/store/objects/entries.h"

#include <string.h>

#include "base/array.h"
#include "base/text.h"
#include "src/core/store/records/records.h"
#include "store/count.h"
#include "store/deleted_version.h"
#include "store/lineage.h"
#include "store/quarantine.h"
#include "store/revision.h"
#include "store/schemas.h"

static bool is_hidden(const struct store *store, const struct store_object *object)
{
    bool hidden = store->quarantined_count > 0 && store_is_quarantined(store, &object->version);
    store->reads->hidden_count += hidden;
    return hidden;
}

static const struct store_object *verified(const struct store *store, const struct version *version)
{
    store_verify_body(store, version->view.body);
    return &version->view;
}

static bool visit_in_trail(const struct store *store, const struct store_object *object,
                           store_object_visit visit, void *context)
{
    trail_enter(&store->reads->trail, object->key, object->version.hlc, object->version.node);
    bool continues = visit(context, object);
    trail_leave(&store->reads->trail);
    return continues;
}

const struct store_object *store_raw_object(const struct store *store, const char *key)
{
    const struct version *current = entry_current(store, key);
    return current != NULL ? verified(store, current) : NULL;
}

const struct store_object *store_object(const struct store *store, const char *key)
{
    const struct store_object *object = store_raw_object(store, key);
    return object != NULL && !is_hidden(store, object) ? object : NULL;
}

const struct store_object *store_object_by_uid(const struct store *store,
                                               const uint8_t uid[static 16])
{
    struct entry_probe probe = {.uid = uid, .key = ""};
    uint32_t id = index_get(&store->entries_by_uid, index_lower(&store->entries_by_uid, &probe));
    if (id == INDEX_NONE)
        return NULL;
    const struct version *head = entry_at(store, id)->head;
    bool found =
        memcmp(head->view.uid, uid, 16) == 0 && entry_current(store, head->view.key) == head;
    return found && !is_hidden(store, &head->view) ? verified(store, head) : NULL;
}

uint64_t store_revision(const struct store *store, const struct store_object *object)
{
    struct workload probe = {.users_count = 0};
    ARRAY_COPY(probe.uid, object->uid);
    uint32_t id = index_find(&store->workloads_by_uid, &probe);
    uint64_t hlc = object->version.hlc;
    return id != INDEX_NONE ? revision_join(hlc, workload_at(store, id)->newest_seq) : hlc;
}

void store_objects_leave(struct store_objects_walk *walk)
{
    if (walk->is_in_trail)
        trail_leave(&walk->store->reads->trail);
    walk->is_in_trail = false;
}

const struct store_object *store_next_object(struct store_objects_walk *walk)
{
    const struct store *store = walk->store;
    const struct index *index = &store->entries_by_key;
    store_objects_leave(walk);
    if (!index_holds(index, &walk->position)) {
        const bool resumes = walk->after != NULL && strcmp(walk->after, walk->prefix) >= 0;
        const struct entry_probe probe = {
            .key = resumes ? walk->after : walk->prefix, .hlc = UINT64_MAX, .node = UINT64_MAX};
        walk->position = index_begin(index, index_lower(index, &probe));
    }
    for (uint32_t id; (id = index_step(index, &walk->position)) != INDEX_NONE;) {
        const struct version *head = entry_at(store, id)->head;
        const struct store_object *object = &head->view;
        if (!string_has_prefix(object->key, walk->prefix))
            break;
        const bool is_newest = walk->after == NULL || !string_equal(walk->after, object->key);
        walk->after = object->key;
        if (is_newest && !head->deleted && (walk->is_raw || !is_hidden(store, object))) {
            trail_enter(&store->reads->trail, object->key, object->version.hlc,
                        object->version.node);
            walk->is_in_trail = true;
            walk->after = memcpy(walk->last_key, object->key, strlen(object->key) + 1);
            return walk->is_unverified ? object : verified(store, head);
        }
    }
    return NULL;
}

size_t store_count_objects(const struct store *store, const char *prefix, size_t count_max)
{
    size_t count = 0;
    STORE_OBJECTS_FOREACH (object, store, prefix, .is_unverified = true)
        if (++count == count_max)
            break;
    return count;
}

const char *store_key_of_uid(const struct store *store, const char *prefix,
                             const uint8_t uid[static 16])
{
    const struct store_object *object = store_object_by_uid(store, uid);
    if (object != NULL)
        return object->key;
    struct entry_probe probe = {.key = prefix, .hlc = UINT64_MAX, .node = UINT64_MAX};
    struct index_at at = index_lower(&store->entries_by_key, &probe);
    for (uint32_t id; (id = index_get(&store->entries_by_key, at)) != INDEX_NONE;
         at = index_next(&store->entries_by_key, at)) {
        object = &entry_at(store, id)->head->view;
        if (!string_has_prefix(object->key, prefix))
            break;
        if (memcmp(object->uid, uid, 16) == 0)
            return object->key;
    }
    return NULL;
}

void store_each_version(const struct store *store, const char *key, store_object_visit visit,
                        void *context)
{
    uint32_t ids[UIDS_MAX];
    size_t count = entry_live(store, key, ids);
    struct version *next[UIDS_MAX];
    for (size_t i = 0; i < count; i++)
        next[i] = entry_at(store, ids[i])->head;
    if (count > 0)
        next[0] = next[0]->next; /* Skip the current version. */
    for (;;) {
        struct version **newest = NULL;
        for (size_t i = 0; i < count; i++)
            if (next[i] != NULL && (newest == NULL || object_version_compare(next[i], *newest) > 0))
                newest = &next[i];
        if (newest == NULL)
            return;
        const struct store_object *object = verified(store, *newest);
        if (object->body.size_bytes > 0 && !store_is_quarantined(store, &object->version) &&
            !visit_in_trail(store, object, visit, context))
            return;
        *newest = (*newest)->next;
    }
}

bool store_descends_from(const struct store *store, const char *key, uint64_t hlc)
{
    const struct version *held = entry_current(store, key);
    uint64_t ancestor_hlc = held != NULL ? held->view.version.hlc : 0;
    for (; held != NULL && ancestor_hlc > hlc; held = held->next)
        if (held->view.version.hlc == ancestor_hlc)
            ancestor_hlc = held->parent_hlc;
    return hlc != 0 && ancestor_hlc == hlc;
}

enum wire_deletion_mark store_last_mark(const struct store *store, const char *key)
{
    for (const struct version *held = entry_current(store, key); held != NULL; held = held->next)
        if (held->mark != WIRE_DELETION_MARK_NONE)
            return (enum wire_deletion_mark)held->mark;
    return WIRE_DELETION_MARK_NONE;
}

static_assert(UIDS_MAX == STORE_LIVE_UIDS_MAX, "the public and private limits must match");

size_t store_live_objects(const struct store *store, const char *key,
                          const struct store_object *ret_objects[static STORE_LIVE_UIDS_MAX])
{
    uint32_t ids[UIDS_MAX];
    size_t count = entry_live(store, key, ids);
    for (size_t i = 0; i < count; i++) {
        const struct store_object *object = verified(store, entry_at(store, ids[i])->head);
        ret_objects[i] = is_hidden(store, object) ? NULL : object;
    }
    return count;
}

uint64_t store_key_hash(const struct store_object *object)
{
    return object_key_hash(object->key, object->uid);
}

void store_put_current(const struct store *store, const char *key, struct buf *out)
{
    if (entry_current(store, key) != NULL)
        entry_put(store, entry_first(store, key), out);
}

uint64_t store_last_deletion(const struct store *store, const char *key)
{
    uint32_t id = entry_newest_tombstone(store, key);
    return id != INDEX_NONE ? entry_at(store, id)->head->view.version.hlc : 0;
}

uint64_t store_deleted_version(const struct store *store, const char *key)
{
    uint32_t id = entry_newest_tombstone(store, key);
    return id != INDEX_NONE ? entry_at(store, id)->head->parent_hlc : 0;
}

static bool at_least(const struct version *held, const struct wire_version *version)
{
    return held->view.version.hlc != version->hlc ? held->view.version.hlc > version->hlc
                                                  : held->view.version.node >= version->node;
}

bool store_covers(const struct store *store, const char *key, const uint8_t uid[static 16],
                  const struct wire_version *version, bool deleted)
{
    if (strlen(key) > WIRE_OBJECT_KEY_BYTES_MAX)
        return false;
    uint32_t id = entry_find(store, key, uid);
    const struct version *head = id != INDEX_NONE ? entry_at(store, id)->head : NULL;
    if (head != NULL && head->deleted)
        return !deleted || at_least(head, version);
    if (deleted)
        return false;
    return (head != NULL && at_least(head, version)) ||
           entry_superseding(store, key, version) != INDEX_NONE;
}

bool store_supersedes(const struct store *store, const char *key, uint64_t hlc)
{
    return entry_superseding(store, key, &(struct wire_version){.hlc = hlc + 1}) != INDEX_NONE;
}

bool store_has_tombstone(const struct store *store, const char *key, const uint8_t uid[static 16])
{
    return entry_tombstone(store, key, uid) != NULL;
}

bool store_is_deleted(const struct store *store, const char *key, const uint8_t uid[static 16])
{
    const struct version *tombstone = entry_tombstone(store, key, uid);
    return tombstone != NULL && tombstone->scope != WIRE_TOMBSTONE_SCOPE_DUPLICATE;
}

bool store_is_orphaning(const struct store *store, const char *key, const uint8_t uid[static 16])
{
    const struct version *tombstone = entry_tombstone(store, key, uid);
    return tombstone != NULL && tombstone->view.generation == GENERATION_ORPHANING;
}

bool store_retains_pvcs(const struct store *store, const char *key, const uint8_t uid[static 16])
{
    const struct version *tombstone = entry_tombstone(store, key, uid);
    return tombstone != NULL && tombstone->view.generation == GENERATION_RETAINING;
}

const uint8_t *store_namespace_uid(const struct store *store, const char *key)
{
    const struct version *current = entry_current(store, key);
    return current != NULL && current->has_namespace ? current->namespace_uid : NULL;
}

uint64_t store_creator(const struct store *store, const char *key)
{
    const struct version *current = entry_current(store, key);
    return current != NULL ? object_version_creator(current) : 0;
}

uint16_t store_schema_of(const struct store *store, const char *key)
{
    const struct version *current = entry_current(store, key);
    return current != NULL ? current->schema : 0;
}

uint16_t store_required_schema(const struct store *store)
{
    uint16_t schema = store->config.schema;
    while (schema > 0 && store->schema_counts[schema] == 0)
        schema--;
    return schema;
}

const char *store_newest_schema_key(const struct store *store)
{
    const uint16_t schema = store_required_schema(store);
    INDEX_FOREACH (id, &store->entries_by_key)
        if (entry_at(store, id)->head->schema == schema)
            return entry_at(store, id)->head->view.key;
    return "";
}

void store_each_above_schema(const struct store *store, uint16_t schema, store_object_visit visit,
                             void *context)
{
    INDEX_FOREACH (id, &store->entries_by_key) {
        const struct version *head = entry_at(store, id)->head;
        if (head->schema > schema && !visit(context, verified(store, head)))
            return;
    }
}

const struct store_object *store_quarantined_object(const struct store *store, const char *key)
{
    const struct store_object *object =
        store->quarantined_count > 0 ? store_raw_object(store, key) : NULL;
    return object != NULL && store_is_quarantined(store, &object->version) ? object : NULL;
}

void store_enter(const struct store *store, const char *key)
{
    const struct store_object *object = store_raw_object(store, key);
    if (object != NULL)
        trail_enter(&store->reads->trail, key, object->version.hlc, object->version.node);
    else
        trail_enter(&store->reads->trail, NULL, 0, 0);
}

void store_leave(const struct store *store)
{
    trail_leave(&store->reads->trail);
}

struct trail *store_trail(const struct store *store)
{
    return &store->reads->trail;
}
