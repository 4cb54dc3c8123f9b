/* An arena whose memory is freed together with the decoded struct that owns it. */
#ifndef SHOAL_SPEC_ARENA_H
#define SHOAL_SPEC_ARENA_H

#include <stddef.h>

struct spec_arena_chunk;

/* Invariant: every allocation lies within one chunk and is aligned for any type. */
struct spec_arena {
    struct spec_arena_chunk *chunks; /* Newest first. Copy this pointer to transfer ownership. */
};

/* Returns zeroed memory; never NULL. */
void *spec_arena_alloc(struct spec_arena *arena, size_t count, size_t size_bytes);
char *spec_arena_text(struct spec_arena *arena, const char *text, size_t size_bytes);
void spec_arena_free(struct spec_arena_chunk *chunks);

#define SPEC_ARENA_ARRAY(arena, type, n) ((type *)spec_arena_alloc((arena), (n), sizeof(type)))

#endif
