#include "src/agent/json_pool.h"

#include <jansson.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/queue.h>

#include "base/assert.h"

/* Class i has blocks of (i + 1) * STEP_BYTES. Larger blocks come from malloc(), as do all blocks
 * while every slab is in use. */
#define STEP_BYTES    8
#define CLASSES_COUNT 16
#define SLAB_BYTES    ((size_t)64 << 10) /* A multiple of every page size. */
#define SLABS_MAX     2048

struct block {
    struct block *next;
};

struct slab {
    LIST_ENTRY(slab) link; /* A full slab is in no list. */
    struct block *freed;   /* If NULL, the blocks in use are the first ones of the slab. */
    uint32_t block_bytes, used_bytes;
};

static struct {
    uint8_t *memory;
    size_t slabs_count;
    LIST_HEAD(, slab) partial[CLASSES_COUNT], empty, drained;
    _Atomic(struct block *) returned; /* Freed by other threads. */
    struct slab slabs[SLABS_MAX];
} json_pool;
static _Thread_local bool has_pool;

static uint8_t *slab_memory(const struct slab *slab)
{
    return json_pool.memory + (size_t)(slab - json_pool.slabs) * SLAB_BYTES;
}

static bool slab_is_full(const struct slab *slab)
{
    return slab->used_bytes + slab->block_bytes > SLAB_BYTES;
}

static void slab_free_block(struct block *block)
{
    const size_t offset = (size_t)((uint8_t *)block - json_pool.memory);
    struct slab *slab = &json_pool.slabs[offset / SLAB_BYTES];
    ASSERT(slab->used_bytes > 0 && block != slab->freed); /* A double free. */
    if (slab_is_full(slab))
        LIST_INSERT_HEAD(&json_pool.partial[slab->block_bytes / STEP_BYTES - 1], slab, link);
    block->next = slab->freed;
    slab->freed = block;
    slab->used_bytes -= slab->block_bytes;
    if (slab->used_bytes == 0) {
        LIST_REMOVE(slab, link);
        LIST_INSERT_HEAD(&json_pool.empty, slab, link);
    }
}

static void free_returned_blocks(void)
{
    for (struct block *block = atomic_exchange(&json_pool.returned, NULL); block != NULL;) {
        struct block *next = block->next;
        slab_free_block(block);
        block = next;
    }
}

/* Returns NULL if every slab is in use. */
static struct slab *slab_new(size_t index)
{
    free_returned_blocks();
    struct slab *slab =
        LIST_FIRST(LIST_EMPTY(&json_pool.empty) ? &json_pool.drained : &json_pool.empty);
    if (slab != NULL)
        LIST_REMOVE(slab, link);
    else if (json_pool.slabs_count < SLABS_MAX)
        slab = &json_pool.slabs[json_pool.slabs_count++];
    else
        return NULL;
    *slab = (struct slab){.block_bytes = (uint32_t)(index + 1) * STEP_BYTES};
    LIST_INSERT_HEAD(&json_pool.partial[index], slab, link);
    return slab;
}

static void *allocate(size_t size_bytes)
{
    const size_t index = (size_bytes - 1) / STEP_BYTES;
    if (!has_pool || index >= CLASSES_COUNT)
        return malloc(size_bytes);
    struct slab *slab = LIST_FIRST(&json_pool.partial[index]);
    if (slab == NULL && (slab = slab_new(index)) == NULL)
        return malloc(size_bytes);
    void *block = slab->freed;
    if (block != NULL)
        slab->freed = slab->freed->next;
    else
        block = slab_memory(slab) + slab->used_bytes;
    slab->used_bytes += slab->block_bytes;
    if (slab_is_full(slab))
        LIST_REMOVE(slab, link);
    return block;
}

static void release(void *memory)
{
    struct block *block = memory;
    if ((uintptr_t)memory - (uintptr_t)json_pool.memory >= SLABS_MAX * SLAB_BYTES) {
        free(memory);
    } else if (has_pool) {
        slab_free_block(block);
    } else {
        struct block *first = NULL;
        do
            block->next = first;
        while (!atomic_compare_exchange_weak(&json_pool.returned, &first, block));
    }
}

void json_pool_install(void)
{
    json_pool.memory = mmap(NULL, SLABS_MAX * SLAB_BYTES, PROT_READ | PROT_WRITE,
                            MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
    if (json_pool.memory == MAP_FAILED)
        return;
    (void)madvise(json_pool.memory, SLABS_MAX * SLAB_BYTES, MADV_NOHUGEPAGE);
    has_pool = true;
    json_set_alloc_funcs(allocate, release);
}

size_t json_pool_drain(void)
{
    size_t size_bytes = 0;
    free_returned_blocks();
    for (; !LIST_EMPTY(&json_pool.empty); size_bytes += SLAB_BYTES) {
        struct slab *slab = LIST_FIRST(&json_pool.empty);
        LIST_REMOVE(slab, link);
        LIST_INSERT_HEAD(&json_pool.drained, slab, link);
        (void)madvise(slab_memory(slab), SLAB_BYTES, MADV_DONTNEED);
    }
    return size_bytes;
}
