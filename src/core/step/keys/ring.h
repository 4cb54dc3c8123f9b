/* The cluster's keys as replicated state (proto/keys.md 2): a set of keys by fingerprint, each of
 * which only moves forward (installed, used, removed), except that the latest change of a data key
 * wins. Merging two rings is a lattice join, so any order, repetition or grouping gives the same
 * result. A ring is a plain value.
 *
 * Keys with a purpose other than sealing packets (proto/keys.md 8) come after the cluster keys.
 *
 * Invariants (`ring_validate`): keys are unique and sorted by purpose and fingerprint; at least one
 * cluster key is used; exactly the removed keys have no secret. */
#ifndef SHOAL_STEP_KEYS_RING_H
#define SHOAL_STEP_KEYS_RING_H

#include <stddef.h>
#include <stdint.h>

#include "wire/wire.h"

#define RING_LIVE_MAX    8  /* Maximum live cluster keys (proto/envelope.md 2). */
#define RING_REMOVED_MAX 32 /* Maximum tombstones; the oldest are dropped. */
#define RING_KEYS_MAX    64
/* Limits on tombstones and on all entries for the keys that are not cluster keys. */
#define RING_OTHERS_REMOVED_MAX 8
#define RING_OTHERS_MAX         32

struct ring {
    struct wire_ring_key keys[RING_KEYS_MAX + RING_OTHERS_MAX];
    size_t count;
};

/* Returns the number of live keys and lists them: the sealing key, then earlier used keys (newest
 * first), then installed keys. Of two keys with the same ID, only the first is live. */
size_t ring_live(const struct ring *ring, const struct wire_ring_key *ret_live[RING_LIVE_MAX]);
/* Look up a live key by ID, or any key by fingerprint. Both return NULL if there is none. */
const struct wire_ring_key *ring_find_live(const struct ring *ring, uint8_t id);
const struct wire_ring_key *ring_find(const struct ring *ring, uint64_t fingerprint);
/* Lists up to `limit` keys with this purpose that are not removed, in the order of `ring_live`.
 * Returns their number. */
size_t ring_of_purpose(const struct ring *ring, enum wire_key_purpose purpose,
                       const struct wire_ring_key **ret_keys, size_t limit);
/* Returns a nonzero hash of all non-cluster keys that are not removed, and of their phases. */
uint64_t ring_others_digest(const struct ring *ring);

enum ring_verdict {
    RING_SAME,     /* Nothing changed. */
    RING_CHANGED,  /* The ring changed. */
    RING_REJECTED, /* The input is invalid or would leave no key. Nothing changed. */
};
/* Merges `theirs` into `ring`. O(n log n) in their total size. */
enum ring_verdict ring_join(struct ring *ring, const struct wire_ring_key *theirs, size_t count);
/* Merges both key lists of a message into `ring`. */
enum ring_verdict ring_join_message(struct ring *ring, const struct wire_key_ring *theirs);
/* Sets a key regardless of the rules for merging. Returns false if the ring is full. */
bool ring_put(struct ring *ring, const struct wire_ring_key *key);
bool ring_equal(const struct ring *a, const struct ring *b);
/* Returns a timestamp for a key change: above all timestamps in the ring, and not below the wall
 * clock. Returns 0 on overflow. */
uint64_t ring_next_clock(const struct ring *ring, uint64_t wall_ms);

/* Returns a message whose lists point into `ring`. */
struct wire_key_ring ring_message(const struct ring *ring);
void ring_validate(const struct ring *ring);

#endif
