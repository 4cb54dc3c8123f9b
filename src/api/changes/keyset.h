/* A set of hashes. Uses 16 to 32 bytes per entry. */
#ifndef SHOAL_API_CHANGES_KEYSET_H
#define SHOAL_API_CHANGES_KEYSET_H

#include <stddef.h>
#include <stdint.h>

/* An open-addressing table in which 0 marks an empty bucket. A zeroed struct is an empty set. */
struct keyset {
    uint64_t *buckets;
    size_t count, capacity; /* `capacity` is 0 or a power of two. */
};

void keyset_fini(struct keyset *set);
bool keyset_has(const struct keyset *set, uint64_t hash);
/* Adds the hash if `in` is true, and removes it otherwise. O(1) on average. */
void keyset_set(struct keyset *set, uint64_t hash, bool in);

#endif
