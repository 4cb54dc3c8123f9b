/* Writes in two parts, for coordinated writes (proto/commits.md): one node builds the next version
 * of an object, and merges it only after the key's coordinator has accepted it. */
#ifndef SHOAL_STORE_PROPOSALS_H
#define SHOAL_STORE_PROPOSALS_H

#include "store/objects.h"

/* `record` points into this struct, and to the key and body of the request. */
struct store_proposal {
    bool changes; /* False for a dry run or an unchanged body. `record` is then unset. */
    struct wire_object record;
    uint8_t namespace_uid[16];
    uint8_t other_serials[WIRE_OBJECT_OTHER_SERIALS_BYTES_MAX];
    uint8_t ports[WIRE_OBJECT_PORTS_BYTES_MAX];
};

/* Checks the request and builds its version as `store_write` does, but stores nothing. */
int store_propose(struct store *store, struct instant now, const struct store_request *request,
                  struct store_proposal *ret_proposal, struct error *error);
/* Merges a record that this node proposed. Newer versions may have arrived in the meantime. */
int store_accept(struct store *store, struct instant now, const struct wire_object *record,
                 struct store_change *ret_change, struct error *error);
/* Gives the record a version above every version that the store has seen. */
void store_restamp(struct store *store, struct instant now, struct store_proposal *proposal);

/* Returns true if the store has no version of `key` that the record's writer had not seen.
 * `base_precedence` is that of the record's parent. */
bool store_may_follow(const struct store *store, const char *key, const struct wire_object *record,
                      uint64_t base_precedence);
/* Returns true if this node's version of `uid` with `precedence` might prevail over the key's
 * newest one. A `precedence` of 0 never does. */
bool store_may_overrule(const struct store *store, const char *key, const uint8_t uid[static 16],
                        uint64_t precedence);

/* What the stored versions of a key reveal about a proposed one. */
enum store_outcome {
    STORE_OUTCOME_OPEN,    /* The store has neither this version nor a newer one. */
    STORE_OUTCOME_WON,     /* It is the newest version, or an ancestor of a newer one. */
    STORE_OUTCOME_LOST,    /* The newest version does not descend from it. */
    STORE_OUTCOME_UNKNOWN, /* The history does not reach back to it. */
};
/* Returns what has become of a proposed version, as far as the stored versions of `key` show. O(log
 * n + history) for each version that is newer than `version`. */
enum store_outcome store_outcome_of(const struct store *store, const char *key,
                                    struct wire_version version);
/* Returns true if the precedence of the newer versions shows that they do not descend from the
 * proposed `record`. This needs no history, which a large object lacks. */
bool store_has_bypassed(const struct store *store, const char *key,
                        const struct wire_object *record, uint64_t base_precedence);
/* Returns true if a controller has deleted the object without having seen the version. */
bool store_lost_to_collection(const struct store *store, const char *key,
                              const uint8_t uid[static 16], struct wire_version version);
/* Returns true if a version that a coordinator has accepted has lost to a concurrent write after
 * all, or may have. The latter is the case if the key has since been written in another term
 * (store/precedence.h), and the history is too short to show that those writes descend from it. */
bool store_may_have_lost(const struct store *store, const char *key, const uint8_t uid[static 16],
                         struct wire_version version, uint64_t precedence);

/* Gets the version of the key's current object, or else of its newest tombstone. Returns false if
 * there is neither. */
bool store_newest_version(const struct store *store, const char *key,
                          struct wire_version *ret_version);
/* Returns true if the key has another version than `hlc`, where 0 means that there was no object.
 * An older one counts too, because it may have a higher precedence or be a deletion. */
bool store_has_changed_since(const struct store *store, const char *key, uint64_t hlc);
/* Appends the newest version as a message, if there is one. */
void store_put_newest_version(const struct store *store, const char *key, struct buf *out);
/* Appends the tombstone of `uid` as a message. Returns false if there is none. */
bool store_put_tombstone(const struct store *store, const char *key, const uint8_t uid[static 16],
                         struct buf *out);

#endif
