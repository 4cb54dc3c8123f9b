/* An arena whose memory is freed together with the decoded struct that owns it. */
#ifndef SHOAL_MODEL_KUBE_ARENA_H
#define SHOAL_MODEL_KUBE_ARENA_H

#include <stddef.h>

struct model_arena_chunk;

/* Invariant: every allocation lies within one chunk and is aligned for pointers and integers. */
struct model_arena {
    struct model_arena_chunk *chunks; /* Newest first. Copy this pointer to transfer ownership. */
    size_t size_bytes;                /* Of all chunks. */
};

/* Returns zeroed memory; never NULL, even if `count` is 0. */
void *model_arena_alloc(struct model_arena *arena, size_t count, size_t size_bytes);
char *model_arena_text(struct model_arena *arena, const char *text, size_t size_bytes);
void model_arena_free(struct model_arena_chunk *chunks);

#define MODEL_ARENA_ARRAY(arena, type, n) ((type *)model_arena_alloc((arena), (n), sizeof(type)))

#endif
