/* A slab of equal-sized items addressed by small integer IDs, which avoids the cost of pointers and
 * malloc headers. An item's address is stable until it is freed. IDs are reused. */
#ifndef SHOAL_STORE_CONTAINERS_SLAB_H
#define SHOAL_STORE_CONTAINERS_SLAB_H

#include <stddef.h>
#include <stdint.h>

#include "base/assert.h"

#define SLAB_NONE        UINT32_MAX
#define SLAB_BLOCK_ITEMS 64

struct slab {
    size_t item_bytes;
    uint8_t **blocks;
    size_t blocks_count, blocks_capacity;
    uint32_t used_count; /* Items currently allocated. */
    uint32_t end;        /* One above the largest ID ever allocated. */
    uint32_t free_first; /* Free list, linked through the first four bytes of each item. */
};

/* `item_bytes` must be at least 4. */
void slab_init(struct slab *slab, size_t item_bytes);
void slab_fini(struct slab *slab);
/* Allocates a zeroed item. */
uint32_t slab_add(struct slab *slab);
void slab_remove(struct slab *slab, uint32_t id);

static inline void *slab_at(const struct slab *slab, uint32_t id)
{
    ASSERT(id < slab->end);
    return slab->blocks[id / SLAB_BLOCK_ITEMS] + (id % SLAB_BLOCK_ITEMS) * slab->item_bytes;
}

#endif
