/* The table of objects: entries (key, UID), their versions and indexes. */
#ifndef SHOAL_STORE_ENTRIES_H
#define SHOAL_STORE_ENTRIES_H

#include "state.h"

/* What the indexes of entries are searched with. */
struct entry_probe {
    const char *key;
    const uint8_t *uid; /* NULL: before all */
    bool deleted;
    bool first_young; /* for `tombstones`: ignores the rest, and finds the first young one */
    uint64_t hlc, node, key_hash;
};

void entries_init(struct store *store);
void entries_fini(struct store *store);

static inline struct entry *entry_at(const struct store *store, uint32_t id)
{
    return slab_at(&store->entries, id);
}
struct entry_probe entry_probe_of(const struct entry *entry);
/* Versions compare by (hlc, node). */
int object_version_compare(const struct version *a, const struct version *b);
/* The order of one (key, UID) register as summaries carry it: deletion is above every version. */
static inline uint64_t entry_high(const struct version *version)
{
    return version->view.version.hlc | (version->deleted ? UINT64_C(1) << 63 : 0);
}

/* Copies; not yet part of any entry. */
struct version *object_version_new(const struct wire_object *object);
/* Appends the record as it came. */
void object_version_encode(const struct version *version, struct buf *out);
/* Lives until the next call that changes the store. */
void object_version_bury(struct store *store, struct version *version);

/* Of (key, UID), as digests and summaries know it (proto/state.md 6.1). */
uint64_t object_key_hash(const char *key, const uint8_t uid[static 16]);
uint32_t entry_find(const struct store *store, const char *key, const uint8_t uid[static 16]);
/* INDEX_NONE when there is none: the first (live, newest) entry of a key, its newest tombstone. */
uint32_t entry_first(const struct store *store, const char *key);
uint32_t entry_newest_tombstone(const struct store *store, const char *key);
/* All live entries of a key, newest first. */
size_t entry_live(const struct store *store, const char *key, uint32_t ret_ids[UIDS_MAX]);
/* The current version of a key, or NULL. */
struct version *entry_current(const struct store *store, const char *key);

/* Changing an entry: detach (leaves indexes and digest), change its versions, attach again or drop.
 */
uint32_t entry_add(struct store *store, struct version *head);
void entry_detach(struct store *store, uint32_t id);
void entry_attach(struct store *store, uint32_t id);
/* Frees a detached entry, letting all its versions go. */
void entry_drop(struct store *store, uint32_t id);
/* Puts a version in its place; detach first when it becomes the head. */
void entry_link(struct store *store, uint32_t id, struct version *version);
/* Lets `first_gone` (NULL: none) and everything older go; detach first when that is the head. */
void entry_cut(struct store *store, uint32_t id, struct version *first_gone);

/* Appends the head as a message. */
void entry_put(const struct store *store, uint32_t id, struct buf *out);

/* ---- budgets.c */

/* Adds `amount`, which may be negative, to what the namespace of `key` holds. */
void budgets_count(struct store *store, const char *key, enum share_kind kind, int64_t amount);
/* Fails with ERROR_LIMIT if the write's namespace has used its share. `current` may be NULL. */
int budgets_check(const struct store *store, const struct store_request *request,
                  const struct version *current, struct error *error);
void budgets_validate(const struct store *store);

/* ---- tombstones.c */

/* Moves tombstones in and out of the digest; drops the oldest above the limit. */
void tombstones_settle(struct store *store);
/* Returns true if a tombstone that is about to be inserted is older than a settled one. */
bool tombstone_is_among_settled(const struct store *store, const struct entry_probe *probe);
/* Returns true if the tombstone is too old to keep, and its serial is already deleted. */
bool tombstone_was_dropped(const struct store *store, const struct version *tombstone);
/* Adds an entry to the digest, or to the hash of the old tombstones; and the reverse. */
void entry_count(struct store *store, const struct entry *entry);
void entry_uncount(struct store *store, const struct entry *entry);
void tombstones_validate(const struct store *store);

/* ---- set_aside.c */

void set_aside_fini(struct store *store);
bool set_aside_has(const struct store *store, const char *key);
/* Schedules a search for objects whose serial is deleted. */
void set_aside_schedule_sweep(struct store *store);
/* Returns false if the record from the disk does not decode. */
bool set_aside_load(struct store *store, struct bytes payload);

/* ---- persist.c */

/* Keys in EFFECT_TABLE_META: one of these prefixes, and two numbers. */
#define PERSIST_SERIALS_PREFIX   EFFECT_META_PREFIX "deleted/"
#define PERSIST_SET_ASIDE_PREFIX EFFECT_META_PREFIX "set-aside/"
/* Copies `payload`; an empty one deletes the key. */
void persist_meta(struct store *store, const char *prefix, uint64_t high, uint64_t low,
                  struct bytes payload);
void persist_put_u64(uint8_t out[static 8], uint64_t value);
/* The version that stands in the OBJECT table for a key: the current one or the newest tombstone;
 * may be NULL. */
struct version *persist_face(const struct store *store, const char *key);
/* A kept version is let go: buries it, and deletes it from the disk unless it was the face. */
void persist_let_go(struct store *store, struct version *version);
/* Ends a change of `key` whose face was `before`; `added` (may be NULL) is new, whether kept or
 * buried. */
void persist_end(struct store *store, const char *key, struct version *before,
                 struct version *added);

#endif
