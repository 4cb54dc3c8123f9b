/* The writer that generated encoders use. It wraps the msgpack-c packer, which always picks the
 * shortest form. Exceeding the buffer's limit sets its `overflowed` flag. */
#ifndef SHOAL_WIRE_WRITER_H
#define SHOAL_WIRE_WRITER_H

#include <msgpack/pack.h>

#include "wire/codec.h"

struct wire_writer {
    msgpack_packer packer;
    struct buf *out; /* NULL to only count bytes. */
    size_t size_bytes;
};

/* Initializes `writer`, which must not be moved afterward. */
void wire_writer_init(struct wire_writer *writer, struct buf *out);

/* Writes the start of [id, map]. */
void wire_write_message(struct wire_writer *writer, uint32_t id);
void wire_write_map(struct wire_writer *writer, size_t count);
void wire_write_array(struct wire_writer *writer, size_t count);
/* Writes a known key, after consuming the pairs of `*unknown` that sort before it. */
void wire_write_key(struct wire_writer *writer, struct bytes *unknown, uint32_t key);
/* Writes the remaining unknown pairs. */
void wire_write_rest(struct wire_writer *writer, struct bytes unknown);
/* Returns the number of pairs in `unknown`. */
size_t wire_unknown_count(struct bytes unknown);

void wire_write_bool(struct wire_writer *writer, bool value);
void wire_write_unsigned(struct wire_writer *writer, uint64_t value);
void wire_write_signed(struct wire_writer *writer, int64_t value);
void wire_write_text(struct wire_writer *writer, struct bytes text);
void wire_write_bytes(struct wire_writer *writer, struct bytes run);
void wire_write_fixed(struct wire_writer *writer, const uint8_t *data, size_t size_bytes);

#endif
