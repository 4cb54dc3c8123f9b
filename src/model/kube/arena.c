#include "model/kube/arena.h"

#include <stdint.h>
#include <string.h>

#include "base/assert.h"
#include "base/memory.h"

/* Chunks start small, because there are thousands of arenas, and grow with their arena. */
#define CHUNK_BYTES_MIN 256

struct model_arena_chunk {
    struct model_arena_chunk *next;
    size_t used_bytes;
    size_t capacity_bytes;
    alignas(uint64_t) unsigned char data[];
};

static void chunk_add(struct model_arena *arena, size_t size_bytes)
{
    size_t usual_bytes = CHUNK_BYTES_MIN + arena->size_bytes / 8;
    size_t capacity_bytes = size_bytes > usual_bytes ? size_bytes : usual_bytes;
    struct model_arena_chunk *chunk = mem_alloc(1, sizeof(*chunk) + capacity_bytes);
    chunk->capacity_bytes = capacity_bytes;
    chunk->next = arena->chunks;
    arena->chunks = chunk;
    arena->size_bytes += sizeof(*chunk) + capacity_bytes;
}

void *model_arena_alloc(struct model_arena *arena, size_t count, size_t size_bytes)
{
    ASSERT(size_bytes > 0 && count <= (SIZE_MAX / 2) / size_bytes);
    size_t align = alignof(uint64_t);
    size_t needed_bytes = (count * size_bytes + align - 1) / align * align;
    struct model_arena_chunk *chunk = arena->chunks;
    if (chunk == NULL || chunk->capacity_bytes - chunk->used_bytes < needed_bytes) {
        chunk_add(arena, needed_bytes);
        chunk = arena->chunks;
    }
    void *memory = chunk->data + chunk->used_bytes;
    chunk->used_bytes += needed_bytes;
    return memory;
}

char *model_arena_text(struct model_arena *arena, const char *text, size_t size_bytes)
{
    char *copy = model_arena_alloc(arena, size_bytes + 1, 1);
    memcpy(copy, text, size_bytes);
    return copy;
}

void model_arena_free(struct model_arena_chunk *chunks)
{
    while (chunks != NULL) {
        struct model_arena_chunk *next = chunks->next;
        mem_free(chunks);
        chunks = next;
    }
}
