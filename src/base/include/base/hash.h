/* The stable 64-bit hash (XXH3) for values that peers must agree on: rendezvous scores, digests and
 * template hashes. Changing it changes the protocol. It is not cryptographic, so do not use it for
 * maps with untrusted keys. */
#ifndef SHOAL_BASE_HASH_H
#define SHOAL_BASE_HASH_H

#include <stddef.h>
#include <stdint.h>

uint64_t hash64(const void *data, size_t size_bytes, uint64_t seed);
/* Hashes a string without its NUL. */
uint64_t hash64_string(const char *string, uint64_t seed);
/* Hashes two words. The order matters. */
uint64_t hash64_pair(uint64_t a, uint64_t b);

#endif
