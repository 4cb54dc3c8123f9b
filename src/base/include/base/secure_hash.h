/* A 64-bit hash for numbers that must tell tenants apart. It is a truncated SHA-256, so making one
 * input match another's hash takes about 2^64 attempts. Two inputs that are both chosen can still
 * be made to collide. It is about 50 times slower than base/hash.h.
 *
 * Use it where only a number fits, as in a message or in the key of a counter. A decision about
 * access must compare the names themselves. */
#ifndef SHOAL_BASE_SECURE_HASH_H
#define SHOAL_BASE_SECURE_HASH_H

#include <stdint.h>

#include "base/buf.h"

/* Returns the first 8 bytes of the SHA-256 of `number` followed by `data`. Both numbers are
 * big-endian. Peers compare the results, so they must never change. */
uint64_t secure_hash64(struct bytes data, uint64_t number);

#endif
