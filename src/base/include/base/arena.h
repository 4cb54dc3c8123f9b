/* A bump allocator for data that lives for one `core_step` or one request. Pointers stay valid
 * until `arena_clear`. Exceeding `limit_bytes` fails an assertion, so callers must bound their
 * input first. */
#ifndef SHOAL_BASE_ARENA_H
#define SHOAL_BASE_ARENA_H

#include <stddef.h>

#include "base/buf.h"

struct arena_block;

struct arena {
    struct arena_block *blocks;
    size_t used_bytes;
    size_t limit_bytes; /* 0 for BUF_LIMIT_BYTES_DEFAULT. */
};

void arena_init(struct arena *arena, size_t limit_bytes);
void arena_fini(struct arena *arena);
/* Frees all allocations. Keeps the newest block for reuse unless it is large. */
void arena_clear(struct arena *arena);
/* Returns zeroed memory that is aligned for any type. */
void *arena_alloc(struct arena *arena, size_t count, size_t size_bytes)
    __attribute__((returns_nonnull));
/* Copies `data` and adds a NUL, which the size does not include. */
struct bytes arena_copy(struct arena *arena, const void *data, size_t size_bytes);

#endif
