/* API objects. A key holds versions of one or more UIDs. The current version is the largest one
 * that no tombstone deletes (proto/state.md 3). */
#ifndef SHOAL_STORE_OBJECTS_H
#define SHOAL_STORE_OBJECTS_H

#include "base/memo.h"
#include "store/store.h"

/* One version of an object. */
struct store_object {
    const char *key;
    uint8_t uid[16];
    struct wire_version version; /* `version.hlc` is the resourceVersion. */
    uint64_t generation;
    wall_ms_t created_wall_ms;
    struct bytes body; /* Canonical JSON; empty for a tombstone. */
    /* What has been decoded from `body` (KUBE_OF). A view of any other bytes needs its own. */
    struct memo *memo;
};

/* ---- Local writes */

enum store_verb {
    STORE_CREATE,  /* Fails with `ERROR_EXISTS` if present. */
    STORE_REPLACE, /* Fails with `ERROR_NOT_FOUND` if absent. */
    STORE_APPLY,   /* Creates or replaces. */
    STORE_DELETE,  /* Fails with `ERROR_NOT_FOUND` if absent. */
};

struct store_request {
    enum store_verb verb;
    const char *key;
    struct bytes body;   /* Empty for a deletion. */
    bool spec_changed;   /* If set, a replacement increments the generation. */
    uint8_t new_uid[16]; /* A unique UID, used if the object is created. */
    /* If nonzero, the write fails with `ERROR_CONFLICT` unless this is a revision of the current
     * version. */
    uint64_t precondition_hlc;
    const uint8_t *precondition_uid; /* 16 bytes, or NULL. */
    bool dry_run;                    /* Validates without writing. */
    /* If nonzero, an unchanged body is reissued (proto/state.md 3.12), at this time or later. */
    wall_ms_t touch_wall_ms;
    bool is_reissue; /* The body is the current content in another encoding. */
    /* Allows the write while the clock is unverified. For objects that clients never write. */
    bool no_client;
    /* The write may exceed the store's limits by their reserve (store/limits.h), because recovery
     * from a failure may depend on it. */
    bool uses_reserve;
    bool by_controller; /* No user made the write, so its loss is not reported. */
    /* The schema that a reader of `body` needs (proto/state.md 3.13). */
    uint16_t schema;
    enum wire_tombstone_scope scope; /* For a deletion. */
    enum wire_deletion_mark mark;    /* For a deletion, even if it only marks the object. */
    const uint8_t *namespace_uid;    /* For a creation: 16 bytes, or NULL (proto/state.md 3.11). */
    bool orphans;      /* For a deletion that leaves the dependents behind (proto/state.md 3.10). */
    bool retains_pvcs; /* For a deletion that leaves a StatefulSet's PVCs behind (3.10). */
    /* Nonzero to reinstate `new_uid` after it lost the key to a concurrent creation. Holds its
     * original creation time (proto/state.md 3.7). */
    wall_ms_t reinstated_wall_ms;
};

/* Writes the next version of an object. An unchanged body keeps the version (`STORE_DUPLICATE`). On
 * success, `ret_change->object` is the result, or the current object after a dry run. After a
 * deletion, `ret_change->before` is the deleted object. Also fails with `ERROR_LIMIT`,
 * `ERROR_INVALID`, or `ERROR_UNAVAILABLE` if this node's clock is ahead. */
int store_write(struct store *store, struct instant now, const struct store_request *request,
                struct store_change *ret_change, struct error *error);
/* Deletes one live UID of `key`, other than `uid`, whose version is at most `hlc` (proto/state.md
 * 3.9). Returns false if there is none. */
bool store_discard_duplicate(struct store *store, struct instant now, const char *key,
                             const uint8_t uid[static 16], uint64_t hlc,
                             struct store_change *ret_change);
/* Makes `store_write` enforce limits that every peer can meet. Until this is called, it enforces
 * this node's own limits. Records from peers are always checked against this node's limits. */
void store_limit_writes(struct store *store, size_t objects_max);
/* Returns the number of objects that count toward the object limit. O(1). */
size_t store_objects_count(const struct store *store);
/* Like `store_apply`, but for a decoded object. */
enum store_verdict store_put_object(struct store *store, struct instant now,
                                    const struct wire_object *object, enum store_origin origin,
                                    struct store_change *ret_change);

/* ---- Reading. */

/* Limits the memory of decoded objects. Invalidates every value in a `memo`. */
void store_trim_memos(struct store *store);

/* Returns the current object, or NULL if it is unknown or deleted. O(log n). */
const struct store_object *store_object(const struct store *store, const char *key);
/* Returns the object whose current version has this UID, or NULL. O(log n). */
const struct store_object *store_object_by_uid(const struct store *store,
                                               const uint8_t uid[static 16]);
/* Returns the key of the object with `uid`, or NULL. O(log n) for a current object. Otherwise it
 * scans the keys that start with `prefix` for a tombstone or losing version. */
const char *store_key_of_uid(const struct store *store, const char *prefix,
                             const uint8_t uid[static 16]);
/* Returns false to stop. */
typedef bool (*store_object_visit)(void *context, const struct store_object *object);
/* Returns the resourceVersion that clients see. It increases when the object or its assignments
 * change. O(log n). */
uint64_t store_revision(const struct store *store, const struct store_object *object);
/* Visits the earlier and losing versions of `key`, newest first. */
void store_each_version(const struct store *store, const char *key, store_object_visit visit,
                        void *context);
/* Returns the most recent deletion mark in the history of the current object. Deleting an object
 * that has finalizers only marks it, and a concurrent edit may have replaced the marked version. */
enum wire_deletion_mark store_last_mark(const struct store *store, const char *key);
/* Returns the UID of the Namespace in which the current object was created, or NULL if that is
 * unknown. */
const uint8_t *store_namespace_uid(const struct store *store, const char *key);
/* Returns the node that created the current object, or 0 if there is no object. Nodes that have the
 * same version agree on it, whatever their histories. */
uint64_t store_creator(const struct store *store, const char *key);
/* Returns the `schema` of the current object, or 0 if there is none. */
uint16_t store_schema_of(const struct store *store, const char *key);
/* Returns the largest `schema` of any live object, which no stored version exceeds. O(1). */
uint16_t store_required_schema(const struct store *store);
/* Returns the key of an object that has that `schema`, or "" if there are no objects. O(n). */
const char *store_newest_schema_key(const struct store *store);
/* The maximum number of live UIDs under one key (proto/state.md 3.2). */
#define STORE_LIVE_UIDS_MAX 4
/* Returns the number of live UIDs of `key`, which exceeds one after concurrent creations.
 * `ret_objects` receives the newest version of each, the current one first, or NULL for a
 * quarantined version. O(log n). */
size_t store_live_objects(const struct store *store, const char *key,
                          const struct store_object *ret_objects[static STORE_LIVE_UIDS_MAX]);
/* Returns true if the stored version `object` lost to a concurrent write, whose writer had not seen
 * it (proto/state.md 3.4). Only a user's write counts, and only if the bodies differ. */
bool store_has_lost(const struct store *store, const struct store_object *object);
/* Returns the hash that identifies the object in digests, hints and `want` (proto/state.md 6.1). */
uint64_t store_key_hash(const struct store_object *object);
/* Appends the current version of `key`, if any, as a wire record. */
void store_put_current(const struct store *store, const char *key, struct buf *out);
/* Returns the version clock of the last known deletion of `key`, or 0. An older object may have
 * survived it. */
uint64_t store_last_deletion(const struct store *store, const char *key);
/* Returns true if `key` has a version, a tombstone, or an object that was set aside. */
bool store_name_known(const struct store *store, const char *key);
/* Returns true if the store holds this version, or a newer version or deletion that supersedes
 * it. */
bool store_covers(const struct store *store, const char *key, const uint8_t uid[static 16],
                  const struct wire_version *version, bool deleted);
/* Returns true if a tombstone after `hlc` has deleted every earlier version of `key`, whatever its
 * UID. */
bool store_supersedes(const struct store *store, const char *key, uint64_t hlc);
/* Returns true if the store has a tombstone of `uid` under `key`. */
bool store_has_tombstone(const struct store *store, const char *key, const uint8_t uid[static 16]);
/* Like `store_has_tombstone`, but false for a discarded duplicate, which nobody asked to delete.
 * Only this justifies the deletion of an object's dependents or data. */
bool store_is_deleted(const struct store *store, const char *key, const uint8_t uid[static 16]);
/* Returns true if the tombstone of `uid` records a deletion that leaves the object's dependents
 * behind. */
bool store_is_orphaning(const struct store *store, const char *key, const uint8_t uid[static 16]);
/* Returns true if the tombstone of `uid` records a deletion that leaves only the PVCs of a
 * StatefulSet behind. */
bool store_retains_pvcs(const struct store *store, const char *key, const uint8_t uid[static 16]);

#endif
