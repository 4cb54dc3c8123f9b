/* The stable 64-bit hash (XXH3) for values that peers must agree on: rendezvous scores, digests and
 * template hashes. Changing it changes the protocol. It is not cryptographic: unless the seed is
 * secret, a tenant can find an input for any result. scripts/checks/hashes.allow lists its uses. */
#ifndef SHOAL_BASE_HASH_H
#define SHOAL_BASE_HASH_H

#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"

uint64_t hash64(const void *data, size_t size_bytes, uint64_t seed);
/* Hashes a string without its NUL. */
uint64_t hash64_string(const char *string, uint64_t seed);
/* Hashes two words. The order matters. */
uint64_t hash64_pair(uint64_t a, uint64_t b);

/* Returns the first 8 bytes of the SHA-256 of `number` followed by `data`. Both numbers are
 * big-endian. Making an input match another's result takes about 2^64 attempts, but two inputs that
 * are both chosen can be made to collide.
 *
 * Use it to tell tenants apart where only a number fits, as in a message or in the key of a
 * counter. A decision about access must compare the names themselves. */
uint64_t secure_hash64(struct bytes data, uint64_t number);

#endif
