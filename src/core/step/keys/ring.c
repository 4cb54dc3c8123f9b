/* Merges key rings. The merge is a lattice join, so nodes agree on the keys whatever the order in
 * which they hear of a rotation. */
#include "src/core/step/keys/ring.h"

#include <string.h>

#include "base/array.h"
#include "base/assert.h"
#include "base/hash.h"

/* Maximum timestamp of a key (proto/gossip.toml). */
#define CLOCK_MAX UINT64_C(4611686018427387904)

static const uint8_t no_secret[sizeof(((struct wire_ring_key *)NULL)->secret)];

static bool has_secret(const struct wire_ring_key *key)
{
    return memcmp(key->secret, no_secret, sizeof(no_secret)) != 0;
}

static bool is_own(const struct wire_ring_key *key)
{
    return key->purpose == WIRE_KEY_PURPOSE_CLUSTER;
}

static bool is_valid(const struct wire_ring_key *key)
{
    return key->fingerprint != 0 && key->id != 0 && key->changed != 0 &&
           key->changed <= CLOCK_MAX && has_secret(key) == (key->phase != WIRE_KEY_PHASE_REMOVED);
}

/* Returns true if key `a` takes precedence over `b`. There are no ties, because fingerprints are
 * unique. */
static bool counts_before(const struct wire_ring_key *a, const struct wire_ring_key *b)
{
    if (a->phase != b->phase)
        return a->phase == WIRE_KEY_PHASE_USED;
    if (a->changed != b->changed)
        return a->changed > b->changed;
    return a->fingerprint > b->fingerprint;
}

static bool has_id(const struct wire_ring_key *const *live, size_t count, uint8_t id)
{
    for (size_t i = 0; i < count; i++)
        if (live[i]->id == id)
            return true;
    return false;
}

/* A selection sort, with at most 8 * 64 comparisons. */
size_t ring_live(const struct ring *ring, const struct wire_ring_key *ret_live[RING_LIVE_MAX])
{
    size_t count = 0;
    while (count < RING_LIVE_MAX) {
        const struct wire_ring_key *best = NULL;
        for (size_t i = 0; i < ring->count; i++) {
            const struct wire_ring_key *key = &ring->keys[i];
            if (!is_own(key) || key->phase == WIRE_KEY_PHASE_REMOVED ||
                has_id(ret_live, count, key->id))
                continue;
            if (best == NULL || counts_before(key, best))
                best = key;
        }
        if (best == NULL)
            break;
        ret_live[count++] = best;
    }
    return count;
}

const struct wire_ring_key *ring_find_live(const struct ring *ring, uint8_t id)
{
    const struct wire_ring_key *live[RING_LIVE_MAX];
    size_t count = ring_live(ring, live);
    for (size_t i = 0; i < count; i++)
        if (live[i]->id == id)
            return live[i];
    return NULL;
}

const struct wire_ring_key *ring_find(const struct ring *ring, uint64_t fingerprint)
{
    for (size_t i = 0; i < ring->count; i++)
        if (ring->keys[i].fingerprint == fingerprint)
            return &ring->keys[i];
    return NULL;
}

size_t ring_of_purpose(const struct ring *ring, enum wire_key_purpose purpose,
                       const struct wire_ring_key **ret_keys, size_t limit)
{
    size_t count = 0;
    for (size_t i = 0; i < ring->count; i++) {
        const struct wire_ring_key *key = &ring->keys[i];
        size_t at = count;
        if (key->purpose != purpose || key->phase == WIRE_KEY_PHASE_REMOVED)
            continue;
        while (at > 0 && counts_before(key, ret_keys[at - 1]))
            at--;
        if (at == limit)
            continue;
        count += count < limit;
        memmove(&ret_keys[at + 1], &ret_keys[at], (count - at - 1) * sizeof(*ret_keys));
        ret_keys[at] = key;
    }
    return count;
}

uint64_t ring_others_digest(const struct ring *ring)
{
    uint64_t digest = 1;
    for (size_t i = 0; i < ring->count; i++) {
        const struct wire_ring_key *key = &ring->keys[i];
        if (is_own(key) || key->phase == WIRE_KEY_PHASE_REMOVED)
            continue;
        digest = hash64_pair(hash64_pair(digest, key->fingerprint), (uint64_t)key->purpose);
        if (key->phase == WIRE_KEY_PHASE_INSTALLED)
            digest = hash64_pair(digest, 0);
    }
    return digest != 0 ? digest : 1;
}

/* ---- Joining */

static int compare(const struct wire_ring_key *a, const struct wire_ring_key *b)
{
    if (a->purpose != b->purpose)
        return a->purpose < b->purpose ? -1 : 1;
    return (a->fingerprint > b->fingerprint) - (a->fingerprint < b->fingerprint);
}

/* Returns the number of cluster keys, which come first. */
static size_t count_own(const struct ring *ring)
{
    size_t count = 0;
    while (count < ring->count && is_own(&ring->keys[count]))
        count++;
    return count;
}

/* Returns false if the ring is full. */
static bool add(struct ring *ring, const struct wire_ring_key *key)
{
    size_t at = 0;
    size_t own_count = count_own(ring);
    if (is_own(key) ? own_count == RING_KEYS_MAX : ring->count - own_count == RING_OTHERS_MAX)
        return false;
    while (at < ring->count && compare(&ring->keys[at], key) < 0)
        at++;
    memmove(&ring->keys[at + 1], &ring->keys[at], (ring->count - at) * sizeof(*key));
    ring->keys[at] = *key;
    ring->keys[at].unknown = (struct bytes){.data = NULL};
    ring->count++;
    return true;
}

static bool join_key(struct ring *ring, const struct wire_ring_key *theirs)
{
    for (size_t i = 0; i < ring->count; i++) {
        struct wire_ring_key *ours = &ring->keys[i];
        if (compare(ours, theirs) != 0)
            continue;
        const bool is_later =
            ours->purpose == WIRE_KEY_PURPOSE_DATA && theirs->changed != ours->changed
                ? theirs->changed > ours->changed
                : theirs->phase > ours->phase;
        if (is_later && has_secret(theirs) != has_secret(ours))
            ARRAY_COPY(ours->secret, theirs->secret);
        if (is_later)
            ours->phase = theirs->phase;
        if (theirs->changed > ours->changed)
            ours->changed = theirs->changed;
        return true;
    }
    return add(ring, theirs);
}

bool ring_put(struct ring *ring, const struct wire_ring_key *key)
{
    for (size_t i = 0; i < ring->count; i++)
        if (compare(&ring->keys[i], key) == 0) {
            ring->keys[i] = *key;
            return true;
        }
    return add(ring, key);
}

static void drop_old_tombstones(struct ring *ring, bool own, size_t removed_max)
{
    for (;;) {
        size_t removed_count = 0;
        size_t oldest = 0;
        for (size_t i = 0; i < ring->count; i++) {
            const struct wire_ring_key *key = &ring->keys[i];
            if (is_own(key) != own || key->phase != WIRE_KEY_PHASE_REMOVED)
                continue;
            if (removed_count == 0 || key->changed < ring->keys[oldest].changed)
                oldest = i;
            removed_count++;
        }
        if (removed_count <= removed_max)
            return;
        memmove(&ring->keys[oldest], &ring->keys[oldest + 1],
                (ring->count - oldest - 1) * sizeof(ring->keys[0]));
        ring->count--;
    }
}

static bool is_usable(const struct ring *ring)
{
    const struct wire_ring_key *live[RING_LIVE_MAX];
    return ring_live(ring, live) > 0 && live[0]->phase == WIRE_KEY_PHASE_USED;
}

bool ring_equal(const struct ring *a, const struct ring *b)
{
    if (a->count != b->count)
        return false;
    for (size_t i = 0; i < a->count; i++)
        if (!wire_ring_key_equal(&a->keys[i], &b->keys[i]))
            return false;
    return true;
}

static bool join_keys(struct ring *ring, const struct wire_ring_key *theirs, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (!is_valid(&theirs[i]) || !join_key(ring, &theirs[i]))
            return false;
    return true;
}

static enum ring_verdict settle(struct ring *ring, struct ring *joined)
{
    drop_old_tombstones(joined, true, RING_REMOVED_MAX);
    drop_old_tombstones(joined, false, RING_OTHERS_REMOVED_MAX);
    if (!is_usable(joined))
        return RING_REJECTED;
    if (ring_equal(joined, ring))
        return RING_SAME;
    *ring = *joined;
    return RING_CHANGED;
}

enum ring_verdict ring_join(struct ring *ring, const struct wire_ring_key *theirs, size_t count)
{
    struct ring joined = *ring;
    return join_keys(&joined, theirs, count) ? settle(ring, &joined) : RING_REJECTED;
}

enum ring_verdict ring_join_message(struct ring *ring, const struct wire_key_ring *theirs)
{
    struct ring joined = *ring;
    for (size_t i = 0; i < theirs->keys_count; i++)
        if (!is_own(&theirs->keys[i]))
            return RING_REJECTED;
    for (size_t i = 0; i < theirs->others_count; i++)
        if (is_own(&theirs->others[i]))
            return RING_REJECTED;
    if (!join_keys(&joined, theirs->keys, theirs->keys_count) ||
        !join_keys(&joined, theirs->others, theirs->others_count))
        return RING_REJECTED;
    return settle(ring, &joined);
}

uint64_t ring_next_clock(const struct ring *ring, uint64_t wall_ms)
{
    uint64_t next = wall_ms < CLOCK_MAX >> 16 ? wall_ms << 16 : 0;
    for (size_t i = 0; i < ring->count; i++)
        if (ring->keys[i].changed >= next)
            next = ring->keys[i].changed + 1;
    return next <= CLOCK_MAX ? next : 0;
}

struct wire_key_ring ring_message(const struct ring *ring)
{
    size_t own_count = count_own(ring);
    struct wire_key_ring message = {.keys_count = own_count,
                                    .others_count = ring->count - own_count};
    const struct wire_ring_key *keys = ring->keys, *others = &ring->keys[own_count];
    memcpy(&message.keys, &keys, sizeof(message.keys)); /* Casts away const; encoders only read. */
    memcpy(&message.others, &others, sizeof(message.others));
    return message;
}

void ring_validate(const struct ring *ring)
{
    size_t own_count = count_own(ring);
    ASSERT(own_count >= 1 && own_count <= RING_KEYS_MAX);
    ASSERT(ring->count - own_count <= RING_OTHERS_MAX);
    for (size_t i = 0; i < ring->count; i++) {
        ASSERT(is_valid(&ring->keys[i]));
        ASSERT(i == 0 || compare(&ring->keys[i - 1], &ring->keys[i]) < 0);
    }
    ASSERT(is_usable(ring));
}
