/* Wraps XXH3. Peers compare its results, so they must never change. */
#include "base/hash.h"

#include <string.h>

#define XXH_INLINE_ALL
#include <xxhash.h>

uint64_t hash64(const void *data, size_t size_bytes, uint64_t seed)
{
    return XXH3_64bits_withSeed(data, size_bytes, seed);
}

uint64_t hash64_string(const char *string, uint64_t seed)
{
    return hash64(string, strlen(string), seed);
}

/* Applies the MurmurHash3 finalizer to both words (Appleby, public domain constants). */
uint64_t hash64_pair(uint64_t a, uint64_t b)
{
    uint64_t x = a ^ (b * 0x9E3779B97F4A7C15u) ^ (b >> 29);
    x ^= x >> 33;
    x *= 0xFF51AFD7ED558CCDu;
    x ^= x >> 33;
    x *= 0xC4CEB9FE1A85EC53u;
    x ^= x >> 33;
    return x;
}
