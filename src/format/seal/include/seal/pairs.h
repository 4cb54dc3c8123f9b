/* An LRU cache of the pairwise secrets that seal datagrams (proto/envelope.md 3.3). Each is derived
 * from one node's secret key and the other's public key, so not even another member can forge their
 * datagrams. */
#ifndef SHOAL_SEAL_PAIRS_H
#define SHOAL_SEAL_PAIRS_H

#include <stddef.h>
#include <stdint.h>

#include "seal/identity.h"

#define SEAL_PAIR_SECRET_BYTES 32
/* Cache capacity, larger than any cluster. Each entry takes about 120 bytes. */
#define SEAL_PAIRS_MAX 16384

struct seal_pairs;

/* Creates the cache, with a copy of `own`. */
struct seal_pairs *seal_pairs_new(const struct seal_identity *own, size_t pairs_max);
/* Wipes all secrets. Accepts NULL. */
void seal_pairs_free(struct seal_pairs *pairs);
const struct seal_identity *seal_pairs_own(const struct seal_pairs *pairs);
size_t seal_pairs_count(const struct seal_pairs *pairs);

/* Derives the secret shared with `public_key`, in about 60 us. Returns false if the key is
 * invalid. */
bool seal_pairs_derive(const struct seal_pairs *pairs,
                       const uint8_t public_key[static SEAL_PUBLIC_KEY_BYTES],
                       uint8_t ret_secret[static SEAL_PAIR_SECRET_BYTES]);
/* Caches a secret. The node must not be cached yet. */
void seal_pairs_add(struct seal_pairs *pairs, uint64_t node,
                    const uint8_t secret[static SEAL_PAIR_SECRET_BYTES]);
/* Derives and caches the secret, unless it is cached or the key is invalid. */
void seal_pairs_learn(struct seal_pairs *pairs,
                      const uint8_t public_key[static SEAL_PUBLIC_KEY_BYTES]);
/* Returns the cached secret, or NULL. This node's own is always present. Valid until the next
 * addition. */
const uint8_t *seal_pairs_find(struct seal_pairs *pairs, uint64_t node);

/* Returns true if the peer `node` is cached and has proven that it knows this node's public key. */
bool seal_pairs_is_introduced(const struct seal_pairs *pairs, uint64_t node);
void seal_pairs_introduced(struct seal_pairs *pairs, uint64_t node, bool introduced);

#endif
