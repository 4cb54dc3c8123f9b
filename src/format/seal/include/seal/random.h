/* Randomness and libsodium initialization. The rest of this module is deterministic. The core never
 * calls these functions. */
#ifndef SHOAL_SEAL_RANDOM_H
#define SHOAL_SEAL_RANDOM_H

#include <stddef.h>
#include <stdint.h>

#include "base/error.h"
#include "seal/cluster.h"
#include "seal/identity.h"

/* Initializes libsodium for this CPU. Call it before anything else in this module; repeated calls
 * do nothing. Returns -1 if the host has no source of randomness. */
int seal_init(struct error *error);

void seal_random_bytes(void *ret_data, size_t size_bytes);
/* Generates a node key, whose ID is never 0. */
void seal_random_identity(struct seal_identity *ret_identity);
/* Generates a cluster ID and one key with ID 1. */
void seal_random_cluster(struct seal_cluster *ret_cluster);
/* Returns a boot nonce (proto/envelope.md 3.2) with `generation` in the high bits and randomness in
 * the low bits. `generation` is max(persisted + 1, Unix seconds), must be below 2^40, and must be
 * on disk before the first packet. */
uint64_t seal_random_boot_nonce(uint64_t generation);

#endif
