#include "src/core/store/containers/blobs.h"

#include <string.h>

#include "base/memory.h"

/* One page, including malloc's header. */
#define BLOCK_BYTES ((size_t)4080)

static size_t class_of(size_t size_bytes)
{
    return size_bytes == 0 ? 0 : (size_bytes - 1) / BLOBS_STEP_BYTES;
}

void blobs_fini(struct blobs *blobs)
{
    for (size_t i = 0; i < blobs->blocks_count; i++)
        mem_free(blobs->blocks[i]);
    mem_free(blobs->blocks);
    *blobs = (struct blobs){.blocks = NULL};
}

/* Allocates from the last block, or abandons its remainder and starts a new one. */
static uint8_t *carve(struct blobs *blobs, size_t size_bytes)
{
    if (blobs->free_bytes < size_bytes) {
        MEM_GROW(blobs->blocks, blobs->blocks_count, blobs->blocks_capacity);
        blobs->blocks[blobs->blocks_count++] = mem_alloc(1, BLOCK_BYTES);
        blobs->free_bytes = BLOCK_BYTES;
    }
    uint8_t *run = blobs->blocks[blobs->blocks_count - 1] + BLOCK_BYTES - blobs->free_bytes;
    blobs->free_bytes -= size_bytes;
    return run;
}

const uint8_t *blobs_add(struct blobs *blobs, struct bytes run)
{
    if (run.size_bytes > BLOBS_SHARE_BYTES_MAX)
        return mem_dup(run.data, run.size_bytes);
    size_t class = class_of(run.size_bytes);
    void *copy = blobs->unused[class];
    if (copy != NULL)
        blobs->unused[class] = blobs->unused[class]->next;
    else
        copy = carve(blobs, (class + 1) * BLOBS_STEP_BYTES);
    memcpy(copy, run.data, run.size_bytes);
    return copy;
}

void blobs_remove(struct blobs *blobs, struct bytes run)
{
    struct blob_unused *own = NULL;
    memcpy(&own, &run.data, sizeof(run.data));
    if (own == NULL || run.size_bytes > BLOBS_SHARE_BYTES_MAX) {
        mem_free(own);
        return;
    }
    size_t class = class_of(run.size_bytes);
    own->next = blobs->unused[class];
    blobs->unused[class] = own;
}
