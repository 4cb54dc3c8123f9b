/* A cache of recently received messages. An update reaches each member about ten times
 * (proto/gossip.md 8.2), and this cache skips the duplicates without decoding them. A miss only
 * costs a decode. Hashes use a per-node seed, so a peer cannot force a collision.
 *
 * Invariant: memory is constant, and a skipped message has the same hash as one noted in the last
 * `GOSSIP_HEARD_MS`. */
#ifndef SHOAL_GOSSIP_DUPLICATE_CACHE_H
#define SHOAL_GOSSIP_DUPLICATE_CACHE_H

#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/time.h"

/* Lifetime of a cache entry. It is longer than an update is retransmitted (11 rounds of 50 ms), and
 * shorter than any record takes to expire. */
#define GOSSIP_HEARD_MS 3000
/* The size of a message in a packet is not known until it is decoded, so the cache looks it up by a
 * prefix of this length, which holds a record's writer and version. The entry then supplies the
 * size and the hash of the whole message. Shorter messages are not cached. */
#define GOSSIP_HEARD_BEGIN_BYTES 24

struct gossip_heard;

struct gossip_heard *gossip_heard_new(uint64_t seed);
void gossip_heard_free(struct gossip_heard *heard); /* Accepts NULL. */

/* If the message at the start of `in` is cached, returns its size and sets `ret_key`. Otherwise
 * returns 0. O(size). */
size_t gossip_heard_size(const struct gossip_heard *heard, struct instant now, struct bytes in,
                         uint64_t *ret_key);
/* Notes that `message` has been applied, so that duplicates can be skipped. O(size). */
void gossip_heard_note(struct gossip_heard *heard, struct instant now, struct bytes message,
                       uint64_t key);

#endif
