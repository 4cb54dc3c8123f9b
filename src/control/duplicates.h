/*
 * A PersistentVolumeClaim that was created twice, by nodes that did not know of each other. The
 * store makes the later one current. If the other one has a volume, it is made current again, so
 * that the claim keeps its UID, its PersistentVolume and its data (docs/adr/0062).
 */
#ifndef SHOAL_CONTROL_DUPLICATES_H
#define SHOAL_CONTROL_DUPLICATES_H

#include "control/control.h"
#include "spec/volume.h"

enum claim_fate {
    CLAIM_LIVE,    /* never deleted, though perhaps not current */
    CLAIM_DELETED, /* deleted, being deleted, or older than a deletion of its name */
    CLAIM_UNKNOWN, /* neither it nor its deletion has arrived, or it is quarantined */
};

/* Returns what became of the claim with that key and UID. `created_wall_ms` is its creation time,
 * or 0 if that is not known. O(log n). */
enum claim_fate duplicates_fate(const struct store *store, const char *key,
                                const uint8_t uid[static 16], wall_ms_t created_wall_ms);
/* Finds a claim of the same name as the current `claim` that was never deleted and has a volume.
 * Returns false if there is none, or if `claim` has a volume itself. */
bool duplicates_find_bound(const struct store *store, const struct store_object *claim,
                           struct spec_binding *ret_binding);
/* Prepares the write that makes the claim of `binding` current in place of `claim`. It points into
 * the store. Returns false if `claim` is being deleted, which must not be undone. */
bool duplicates_reinstate(const struct store *store, const struct store_object *claim,
                          const struct spec_binding *binding, struct control_write *ret_write);

#endif
