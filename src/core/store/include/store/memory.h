/* Lets the host provide the memory of large objects, which it may back with its disk
 * (docs/adr/0289). Nothing that the store returns depends on where the bytes are. */
#ifndef SHOAL_STORE_MEMORY_H
#define SHOAL_STORE_MEMORY_H

#include "store/store.h"

/* A body is large from this size. */
#define STORE_LARGE_BODY_BYTES ((size_t)8 << 10)
/* A store whose objects take less than this keeps new ones in the heap. */
#define STORE_HEAP_BYTES ((size_t)4 << 20)

struct store_memory {
    /* Returns a copy that stays unchanged until it is released, or NULL to use the heap. `record`
     * equals the payload of the version's disk writes. */
    const uint8_t *(*copy)(struct bytes record);
    void (*release)(const uint8_t *copy);
    /* Does not return if `data` points into a copy that the disk has changed. */
    void (*verify)(const uint8_t *data);
};

/* Makes the store use the host's memory for large objects from now on. Call it at most once. */
void store_use_memory(struct store *store, struct store_memory memory);
/* The store verifies every version that it encodes, replaces or returns. Call this before using a
 * body from a walk that `is_unverified`, or from an earlier step. */
void store_verify_body(const struct store *store, struct bytes body);

#endif
