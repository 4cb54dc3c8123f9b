/* Encodes and decodes msgpack maps with small integer keys, the format of the runtime's files and
 * shim messages. Default values (0, false, NULL, empty) are omitted and unknown keys are skipped,
 * so different versions can interoperate. */
#ifndef SHOAL_RUNTIME_COMMON_CODEC_H
#define SHOAL_RUNTIME_COMMON_CODEC_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <msgpack.h>

#include "arena.h"
#include "base/buf.h"
#include "base/error.h"

#define CODEC_DEPTH_MAX 8

/* `open` holds the `depth` unfinished maps and arrays, with the offset of each one's count. */
struct encoder {
    struct buf *out;
    int depth;
    struct {
        size_t count_at;
        uint32_t count;
        bool is_array;
    } open[CODEC_DEPTH_MAX];
};

void encoder_init(struct encoder *encoder, struct buf *out);
/* Begins the outermost map, or the next element of the open array. */
void encode_map_begin(struct encoder *encoder);
/* Begin a map or an array as the value of `key`. */
void encode_map_key_begin(struct encoder *encoder, uint32_t key);
void encode_array_begin(struct encoder *encoder, uint32_t key);
void encode_end(struct encoder *encoder);

void encode_u64(struct encoder *encoder, uint32_t key, uint64_t value);
void encode_i64(struct encoder *encoder, uint32_t key, int64_t value);
void encode_bool(struct encoder *encoder, uint32_t key, bool value);
void encode_text(struct encoder *encoder, uint32_t key, const char *text);
void encode_bytes(struct encoder *encoder, uint32_t key, const void *data, size_t size_bytes);
void encode_texts(struct encoder *encoder, uint32_t key, const char *const *texts, size_t count);
void encode_u32s(struct encoder *encoder, uint32_t key, const uint32_t *values, size_t count);

/* Appends a value that is already encoded. */
void encode_raw(struct encoder *encoder, uint32_t key, const struct buf *value);

/* A decoded message. `bad` is set by any value of the wrong type or out of range, and stays set, so
 * check it once at the end. */
struct decoder {
    msgpack_unpacked unpacked;
    struct arena *arena;
    bool bad;
};

/* A map within a decoded message. */
struct decoded {
    struct decoder *decoder;
    const msgpack_object *map;
};

/* Fails with ERROR_CORRUPT unless `data` is exactly one map. `data` must outlive the decoder. */
int decoder_init(struct decoder *decoder, struct arena *arena, const void *data, size_t size_bytes,
                 struct decoded *ret_root, struct error *error);
void decoder_fini(struct decoder *decoder);

uint64_t decode_u64(const struct decoded *from, uint32_t key, uint64_t max);
int64_t decode_i64(const struct decoded *from, uint32_t key, int64_t min, int64_t max);
bool decode_bool(const struct decoded *from, uint32_t key);
/* Returns a copy in the arena, or NULL if absent. An embedded NUL sets `bad`. */
const char *decode_text(const struct decoded *from, uint32_t key);
/* Copies a string into `text`, truncating if necessary. An absent key yields "". */
void decode_text_into(const struct decoded *from, uint32_t key, char *text, size_t size_bytes);
/* Return copies in the arena, or NULL and 0 if absent. */
const uint8_t *decode_bytes(const struct decoded *from, uint32_t key, size_t size_bytes_max,
                            size_t *ret_size_bytes);
const char *const *decode_texts(const struct decoded *from, uint32_t key, size_t count_max,
                                size_t *ret_count);
const uint32_t *decode_u32s(const struct decoded *from, uint32_t key, size_t count_max,
                            size_t *ret_count);
/* Return the length of an array of maps (0 if absent) and one of its elements. */
size_t decode_array_count(const struct decoded *from, uint32_t key, size_t count_max);
struct decoded decode_array_at(const struct decoded *from, uint32_t key, size_t index);
/* Returns an empty map if the key is absent. */
struct decoded decode_map(const struct decoded *from, uint32_t key);

#endif
