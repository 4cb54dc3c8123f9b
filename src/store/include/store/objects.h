/*
 * Objects (T1): what users submitted. A name (key) holds versions of one or more UIDs; the largest
 * version whose UID is not deleted and that is newer than every deletion of the name is current
 * (proto/state.md 3).
 */
#ifndef SHOAL_STORE_OBJECTS_H
#define SHOAL_STORE_OBJECTS_H

#include "store/store.h"

/* One version. Same members in the same order as struct brain_object. */
struct store_object {
    const char *key;
    uint8_t uid[16];
    struct wire_version version; /* hlc is the resourceVersion */
    uint64_t generation;
    wall_ms_t created_wall_ms;
    struct bytes body; /* canonical JSON; empty for a tombstone */
};

/* ---- Writing at this peer. */

enum store_verb {
    STORE_CREATE,  /* ERROR_EXISTS when there */
    STORE_REPLACE, /* ERROR_NOT_FOUND when not there */
    STORE_APPLY,   /* create or replace */
    STORE_DELETE,  /* ERROR_NOT_FOUND when not there */
};

struct store_request {
    enum store_verb verb;
    const char *key;
    struct bytes body;   /* empty for delete */
    bool spec_changed;   /* with replace: the generation rises */
    uint8_t new_uid[16]; /* fresh and unique; used when this creates */
    /* 0: none; else ERROR_CONFLICT unless it is a revision of the current version */
    uint64_t precondition_hlc;
    const uint8_t *precondition_uid; /* 16 bytes or NULL */
    bool dry_run;                    /* checks everything, writes nothing */
    bool no_client;                  /* no client ever writes this object: any clock will do */
    /* Not 0: the version is one of `new_uid`, which was created at that time and has lost the key
     * to a concurrent creation. It becomes current again (proto/state.md 3.7). */
    wall_ms_t reinstated_wall_ms;
};

/*
 * Builds and takes the next version. A body equal to the current one keeps the version
 * (STORE_DUPLICATE). On success *ret_change->object is the result (after a deletion, ->before is
 * what was deleted); after a dry run it is the current object. ERROR_LIMIT, ERROR_UNAVAILABLE (this
 * clock is ahead), ERROR_INVALID as named above.
 */
int store_write(struct store *store, struct instant now, const struct store_request *request,
                struct store_change *ret_change, struct error *error);
/* Keeps store_write within what every peer can hold. Until it is called, this peer's own limits
 * apply; they always do for what peers send. */
void store_limit_writes(struct store *store, size_t objects_max, size_t body_bytes_max);
size_t store_objects_count(const struct store *store); /* as the limit counts them. O(1) */
/* store_apply for an object that the caller holds as a struct. */
enum store_verdict store_put_object(struct store *store, struct instant now,
                                    const struct wire_object *object, enum store_origin origin,
                                    struct store_change *ret_change);

/* ---- Reading. */

/* NULL when there is none, or only a tombstone. O(log n). */
const struct store_object *store_object(const struct store *store, const char *key);
/* The same by UID: the object whose current version has it. O(log n). */
const struct store_object *store_object_by_uid(const struct store *store,
                                               const uint8_t uid[static 16]);
/* The key of the current object with that UID, else that of a tombstone or losing version whose key
 * begins with `prefix`; NULL: there is none. O(log n) for a current object, else O(those keys). */
const char *store_key_of_uid(const struct store *store, const char *prefix,
                             const uint8_t uid[static 16]);
/* In key order, those that begin with `prefix` ("" for all). The callback returns false to stop. */
typedef bool (*store_object_visit)(void *context, const struct store_object *object);
void store_each_object(const struct store *store, const char *prefix, store_object_visit visit,
                       void *context);
/* The same from the first key after `after` on; "": from the beginning. */
void store_each_object_after(const struct store *store, const char *prefix, const char *after,
                             store_object_visit visit, void *context);
/* What clients see as its resourceVersion: rises with the object and with its claims. O(log n). */
uint64_t store_revision(const struct store *store, const struct store_object *object);
/* Earlier and losing versions of a name, newest first, the current one left out. */
void store_each_version(const struct store *store, const char *key, store_object_visit visit,
                        void *context);
/* The most UIDs that are live under one key (proto/state.md 3.2). */
#define STORE_LIVE_UIDS_MAX 4
/* Returns how many UIDs of the key are neither deleted nor outlived: more than one after concurrent
 * creations. `ret_objects` gets the newest version of each, the current one first, or NULL for one
 * that is quarantined. O(log n). */
size_t store_live_objects(const struct store *store, const char *key,
                          const struct store_object *ret_objects[static STORE_LIVE_UIDS_MAX]);
/* Whether this version, one that a reader was handed, lost against a concurrent write: whoever
 * wrote the next newer one, or the current one, had not seen it (proto/state.md 3.4), and wrote
 * something else: nodes whose controllers act at once write the same. */
bool store_has_lost(const struct store *store, const struct store_object *object);
/* Names the object in digests, hints and `want` (proto/state.md 6.1). */
uint64_t store_key_hash(const struct store_object *object);
/* Appends the name's current version as a record for peers; nothing when there is none. */
void store_put_current(const struct store *store, const char *key, struct buf *out);
/* When an object of that name was last deleted, by the clock of versions; 0: not as far as is
 * remembered. */
uint64_t store_last_deletion(const struct store *store, const char *key);
/* False only when nothing at all is held under this name: no version, no tombstone, and no object
 * that was set aside. */
bool store_name_known(const struct store *store, const char *key);
/* Whether this version, or one that takes its place here (newer, or a deletion that ends it), is
 * held. */
bool store_covers(const struct store *store, const char *key, const uint8_t uid[static 16],
                  const struct wire_version *version, bool deleted);
/* True when the UID was deleted under this key and that is still remembered. */
bool store_is_deleted(const struct store *store, const char *key, const uint8_t uid[static 16]);

#endif
