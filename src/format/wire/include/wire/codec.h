/* Decoding results and the arena for decoded lists, shared by all generated messages.
 * proto/README.md specifies the encoding. */
#ifndef SHOAL_WIRE_CODEC_H
#define SHOAL_WIRE_CODEC_H

#include <stddef.h>
#include <stdint.h>

#include "base/arena.h"
#include "base/buf.h"

/* The size limit of one struct's unknown fields (proto/README.md 5). */
#define WIRE_UNKNOWN_BYTES_MAX 4096
/* The nesting limit inside an unknown field or message. */
#define WIRE_DEPTH_MAX 16
/* Decoding takes at most this many bytes of arena for each byte of input. */
#define WIRE_EXPANSION_MAX 256
/* The largest map key or message ID. The smallest is 1. */
#define WIRE_KEY_MAX 65535

enum wire_verdict {
    WIRE_OK = 0,
    WIRE_UNKNOWN_TYPE,   /* A well-formed message from a newer peer. Skip the consumed size. */
    WIRE_TRUNCATED,      /* The input ends inside a value. */
    WIRE_BAD_TYPE,       /* The wrong MessagePack type, or the invalid byte 0xc1. */
    WIRE_OUT_OF_RANGE,   /* A number, enum value, key, ID or fixed size violates the schema. */
    WIRE_TOO_LARGE,      /* A string, bytes, list or the unknown fields exceed their limit. */
    WIRE_MISSING_FIELD,  /* A required field is absent. */
    WIRE_BAD_UTF8,       /* A string is not UTF-8 or contains a NUL. */
    WIRE_DUPLICATE_KEY,  /* A map repeats a key. */
    WIRE_TOO_DEEP,       /* An unknown value is nested deeper than `WIRE_DEPTH_MAX`. */
    WIRE_NOT_CANONICAL,  /* Unsorted keys, an overlong number or length, or an encoded default. */
    WIRE_TRAILING_BYTES, /* Bytes follow a standalone struct. */
    WIRE_ARENA_FULL,     /* The decoded lists exceed the arena's limit. */
};
#define WIRE_VERDICTS_COUNT (WIRE_ARENA_FULL + 1)

/* Returns a name such as "ok" or "truncated", never NULL. */
const char *wire_verdict_name(enum wire_verdict verdict);

/* Returns true if `text` is valid for a text field: UTF-8 per RFC 3629, without NUL. */
bool wire_is_text(struct bytes text);

/* An arena for the arrays of decoded lists. The input determines their size, so exceeding the limit
 * returns `WIRE_ARENA_FULL` instead of asserting. Use one arena per step or request. Decoded
 * messages are valid until it is reset. */
struct wire_arena {
    struct arena arena;
};

void wire_arena_init(struct wire_arena *arena, size_t limit_bytes);
void wire_arena_fini(struct wire_arena *arena);
void wire_arena_reset(struct wire_arena *arena);
/* Returns zeroed memory aligned for any type, or NULL if the size exceeds the limit or
 * overflows. */
void *wire_arena_alloc(struct wire_arena *arena, size_t count, size_t size_bytes);

/* Appends message `id` like `wire_put_*`, from a struct that is already encoded. */
void wire_put_encoded(struct buf *out, uint32_t id, struct bytes encoded);

#endif
