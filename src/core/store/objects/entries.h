/* The object table: one entry per (key, UID), with its versions and indexes. */
#ifndef SHOAL_STORE_OBJECTS_ENTRIES_H
#define SHOAL_STORE_OBJECTS_ENTRIES_H

#include "src/core/store/store_internal.h"

/* The generation of a tombstone that orphans its dependents (proto/state.md 3.10). */
#define GENERATION_ORPHANING ((uint64_t)INT64_MAX)
/* The generation of a tombstone that orphans only the PVCs of a StatefulSet. */
#define GENERATION_RETAINING (GENERATION_ORPHANING - 1)

/* A search key for the entry indexes. */
struct entry_probe {
    const char *key;
    const uint8_t *uid; /* NULL sorts first. */
    bool deleted;
    /* If set, a search in `tombstones` finds the first young tombstone and ignores the other
     * fields. */
    bool first_young;
    uint64_t hlc, node, key_hash;
};

void entries_init(struct store *store);
void entries_fini(struct store *store);

static inline struct entry *entry_at(const struct store *store, uint32_t id)
{
    return slab_at(&store->entries, id);
}
struct entry_probe entry_probe_of(const struct entry *entry);
/* Compare versions by (hlc, node). */
int object_stamp_compare(struct wire_version a, struct wire_version b);
int object_version_compare(const struct version *a, const struct version *b);
/* Returns the `high` word of the version's summary: its HLC, with the top bit set for a deletion,
 * so that deletions sort above live versions. */
static inline uint64_t entry_high(const struct version *version)
{
    return version->view.version.hlc | (version->deleted ? UINT64_C(1) << 63 : 0);
}

/* Returns a copy of `object` that belongs to no entry yet. */
struct version *object_version_new(struct store *store, const struct wire_object *object);
/* Appends the record exactly as it was received. */
void object_version_encode(const struct version *version, struct buf *out);
/* Returns the version that first had this content, which is its own unless it is a reissue. */
struct wire_version object_version_original(const struct version *version);
/* Returns the node that created the object of which this is a live version. */
static inline uint64_t object_version_creator(const struct version *version)
{
    return version->creator != 0 ? version->creator : version->view.version.node;
}
/* Returns zeros if there is no parent. */
static inline struct wire_version object_version_parent(const struct version *version)
{
    return (struct wire_version){.hlc = version->parent_hlc, .node = version->parent_node};
}
/* Schedules the version to be freed by the next call that changes the store. */
void object_version_retire(struct store *store, struct version *version);

/* Returns the hash of (key, UID) used in digests and summaries (proto/state.md 6.1). */
uint64_t object_key_hash(const char *key, const uint8_t uid[static 16]);
uint32_t entry_find(const struct store *store, const char *key, const uint8_t uid[static 16]);
/* `entry_first` returns the key's newest live entry, or else its newest deleted one. Both functions
 * return `INDEX_NONE` if there is no such entry. */
uint32_t entry_first(const struct store *store, const char *key);
uint32_t entry_newest_tombstone(const struct store *store, const char *key);
/* Most tombstones delete only their own UID. One with WIRE_TOMBSTONE_SCOPE_NAME also deletes all
 * older versions of its key, whatever their UID (proto/state.md 3.9). Returns the key's newest such
 * tombstone if it is at least as new as `version`, and otherwise `INDEX_NONE`. O(log n + newer
 * tombstones of the key). */
uint32_t entry_superseding(const struct store *store, const char *key,
                           const struct wire_version *version);
/* Returns the tombstone of `uid` under `key`, or NULL. */
const struct version *entry_tombstone(const struct store *store, const char *key,
                                      const uint8_t uid[static 16]);
/* Returns the key's live entries, newest first. */
size_t entry_live(const struct store *store, const char *key, uint32_t ret_ids[UIDS_MAX]);
/* Returns the key's current version, or NULL. */
struct version *entry_current(const struct store *store, const char *key);

/* To change an entry, detach it from the indexes and digest, change its versions, and then attach
 * or drop it. */
uint32_t entry_add(struct store *store, struct version *head);
void entry_detach(struct store *store, uint32_t id);
void entry_attach(struct store *store, uint32_t id);
/* Frees a detached entry and discards its versions. */
void entry_drop(struct store *store, uint32_t id);
/* Inserts a version in order. Detach the entry first if the version becomes its head. */
void entry_link(struct store *store, uint32_t id, struct version *version);
/* Discards `first_dropped`, which may be NULL, and all older versions. If it is the entry's head,
 * detach the entry first. */
void entry_truncate(struct store *store, uint32_t id, struct version *first_dropped);
/* Replaces `*link`, which is not a head, with a copy that has no body, also on disk. */
void entry_drop_body(struct store *store, struct version **link);

/* Appends the entry's newest version as a message. */
void entry_put(const struct store *store, uint32_t id, struct buf *out);

/* ---- precedence.c */

/* Compares contents by (precedence, original version). A reissue equals its parent. */
int precedence_compare(const struct version *a, const struct version *b);
/* Returns true if the content of `loser` must replace the larger version `winner`. */
bool precedence_overrules(const struct version *loser, const struct version *winner);
/* Returns a child of `version` with the same content, which is larger than all stored versions and
 * belongs to no entry yet. */
struct version *precedence_reissue(struct store *store, const struct version *version);

/* ---- namespace_budgets.c */

/* Adds `amount`, which may be negative, to the usage of the namespace of `key`. */
void budgets_count(struct store *store, const char *key, enum share_kind kind, int64_t amount);
/* Fails with ERROR_LIMIT if the write's namespace has used its share. `current` may be NULL. */
int budgets_check(const struct store *store, const struct store_request *request,
                  const struct version *current, struct error *error);
void budgets_release(struct store *store);
void budgets_validate(const struct store *store);

/* ---- tombstones.c */

/* Moves tombstones into and out of the digest, and drops the oldest ones above the limit. */
void tombstones_settle(struct store *store);
/* Returns true if a new tombstone is older than some tombstone that is already excluded from the
 * digest. */
bool tombstone_is_among_settled(const struct store *store, const struct entry_probe *probe);
/* Returns true if the tombstone is too old to keep, and its serial is already deleted. */
bool tombstone_was_dropped(const struct store *store, const struct version *tombstone);
/* Add an entry's hash to the digest, or remove it. Old tombstones go into `settled_hash`
 * instead. */
void entry_count(struct store *store, const struct entry *entry);
void entry_uncount(struct store *store, const struct entry *entry);
void tombstones_validate(const struct store *store);

/* ---- set_aside.c */

void set_aside_fini(struct store *store);
/* Schedules a search for objects whose serial is deleted. */
void set_aside_schedule_sweep(struct store *store);
/* Loads a set-aside object from disk. Returns false if it does not decode. */
bool set_aside_load(struct store *store, struct bytes payload);

/* ---- persist.c */

/* A key in `EFFECT_TABLE_META` is one of these prefixes followed by two numbers. */
#define PERSIST_SERIALS_PREFIX   EFFECT_META_PREFIX "deleted/"
#define PERSIST_SET_ASIDE_PREFIX EFFECT_META_PREFIX "set-aside/"
/* Persists a copy of `payload`. An empty payload deletes the key. */
void persist_meta(struct store *store, const char *prefix, uint64_t high, uint64_t low,
                  struct bytes payload);
void persist_put_u64(uint8_t out[static 8], uint64_t value);
/* Returns the key's version in the OBJECT table: the current version, the newest tombstone, or
 * NULL. */
struct version *persist_primary(const struct store *store, const char *key);
void persist_history(struct store *store, struct version *version);
/* Schedules a version to be freed, and deletes it from disk if it is in the HISTORY table. */
void persist_discard(struct store *store, struct version *version);
/* Queues the disk writes for a change of `key`. `before` was its `persist_primary` version. `added`
 * is the new version, even if it was retired, or NULL. */
void persist_end(struct store *store, const char *key, struct version *before,
                 struct version *added);

/* Returns the encoded list of recently released Service ports that the version carries
 * (store/kept_ports.h). */
struct bytes object_version_ports(const struct version *version);

/* ---- kept_ports.c */
/* Sets the list of released ports in `record`, which replaces `current`. It has the ports that this
 * write releases, and those from `earlier`, the list of `current`, that are still kept. The list is
 * encoded in `data`. */
void kept_ports_stamp(const struct store *store, const struct version *current,
                      struct bytes earlier, struct wire_object *record,
                      uint8_t data[static WIRE_OBJECT_PORTS_BYTES_MAX]);
/* Adds the released ports that a newly stored version lists to the table that `store_kept_port`
 * searches. */
void kept_ports_note(struct store *store, const struct version *version, struct bytes ports);

#endif
