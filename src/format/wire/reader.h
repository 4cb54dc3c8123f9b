/* The cursor that generated decoders use. Errors are sticky: after the first, every call does
 * nothing and returns 0, so decoders need no checks. No call reads past `end`, recurses, or
 * allocates more than `WIRE_EXPANSION_MAX` times the input size. */
#ifndef SHOAL_WIRE_READER_H
#define SHOAL_WIRE_READER_H

#include "wire/codec.h"

struct wire_reader {
    const uint8_t *at;
    const uint8_t *end;
    struct wire_arena *arena;
    enum wire_verdict verdict;
};

/* A map being read. `key` is the last key read, or 0. */
struct wire_map {
    const uint8_t *pair; /* Start of the current pair. */
    size_t left_count;
    uint32_t key;
    uint64_t seen; /* Bit i is set if the schema's field i is required and present. */
};

void wire_reader_init(struct wire_reader *reader, struct bytes in, struct wire_arena *arena);
/* Fails if bytes follow a standalone struct. */
void wire_read_end(struct wire_reader *reader);

/* Reads the start of [id, map] and returns the ID, or 0 on failure. */
uint32_t wire_read_message(struct wire_reader *reader);
/* Skips an unknown message's map and sets `WIRE_UNKNOWN_TYPE`. */
void wire_read_unknown_message(struct wire_reader *reader);

void wire_read_map(struct wire_reader *reader, struct wire_map *ret_map);
/* Reads the next key into `map->key`. Returns false at the end or after a failure. */
bool wire_read_key(struct wire_reader *reader, struct wire_map *map);
/* Fails unless `map->seen` has all bits of `required`. */
void wire_read_map_end(struct wire_reader *reader, const struct wire_map *map, uint64_t required);
/* Skips the value of an unknown key and adds the pair to `*unknown`. */
void wire_read_unknown(struct wire_reader *reader, const struct wire_map *map,
                       struct bytes *unknown);

bool wire_read_bool(struct wire_reader *reader);
uint64_t wire_read_unsigned(struct wire_reader *reader, uint64_t min, uint64_t max);
int64_t wire_read_signed(struct wire_reader *reader, int64_t min, int64_t max);
/* Reads an enum value, which `known` must accept. If `known` is NULL, any value up to `INT32_MAX`
 * is valid. */
uint32_t wire_read_enum(struct wire_reader *reader, bool (*known)(uint64_t value));
struct bytes wire_read_text(struct wire_reader *reader, size_t min_bytes, size_t max_bytes);
struct bytes wire_read_bytes(struct wire_reader *reader, size_t min_bytes, size_t max_bytes);
void wire_read_fixed(struct wire_reader *reader, uint8_t *ret, size_t size_bytes);
/* Reads a list header and returns zeroed memory for its elements, each of which takes at least
 * `element_min_bytes` of input. Returns NULL and a count of 0 for an empty list or on failure. */
void *wire_read_list(struct wire_reader *reader, size_t min_count, size_t max_count,
                     size_t element_min_bytes, size_t element_size_bytes, size_t *ret_count);
/* Fails if an optional field was encoded with its default value. */
void wire_read_not_default(struct wire_reader *reader, bool differs);

#endif
