/* Converts between C structs and MessagePack maps, the format of the runtime's files and shim
 * messages. The tables and the typed functions in "codecs.h" are generated from proto/runtime/,
 * whose README describes the format. */
#ifndef SHOAL_RUNTIME_COMMON_CODEC_H
#define SHOAL_RUNTIME_COMMON_CODEC_H

#include <stddef.h>
#include <stdint.h>

#include "base/arena.h"
#include "base/buf.h"

enum codec_kind {
    CODEC_UINT,
    CODEC_INT,
    CODEC_BOOL,
    CODEC_TEXT,
    CODEC_CHARS,
    CODEC_BYTES,
    CODEC_FIXED,
    CODEC_ENCODED,
    CODEC_STRUCT,
};

enum codec_condition { CODEC_ALWAYS, CODEC_FLAG, CODEC_WHEN, CODEC_UNLESS };

/* Describes one field. Offsets are relative to the struct that contains it. */
struct codec_field {
    uint16_t key;
    enum codec_kind kind;
    const struct codec_type *type; /* The nested type, for CODEC_STRUCT. */
    size_t offset;
    size_t size_bytes;   /* Size of the member, or of one element of a list. */
    size_t count_offset; /* Offset of the length of a list or of CODEC_BYTES. */
    size_t max_items;    /* 0 unless the field is a list. */
    int64_t min;
    uint64_t max;
    bool required, plus_one;
    enum codec_condition condition;
    size_t condition_offset;
};

struct codec_type {
    const struct codec_field *fields;
    size_t fields_count;
    size_t size_bytes;
};

enum codec_result {
    CODEC_OK,
    CODEC_BAD_FIELD, /* A field is missing or invalid. All valid fields were decoded. */
    CODEC_MALFORMED, /* The input is not exactly one MessagePack map. */
};

/* Appends one map. Check `out->overflowed` afterward. */
void codec_encode(const struct codec_type *type, const void *value, struct buf *out);
/* Overwrites `ret_value`, even on failure. Strings, bytes and lists are copied into `arena`, and a
 * list of strings ends with NULL. Takes time proportional to input size times schema depth. */
enum codec_result codec_decode(const struct codec_type *type, struct bytes in, struct arena *arena,
                               void *ret_value);

#endif
