/* Formats values for trace lines, truncating long ones. */
#ifndef SHOAL_WIRE_DUMP_H
#define SHOAL_WIRE_DUMP_H

#include "wire/codec.h"

#define WIRE_DUMP_BYTES_MAX 32  /* Bytes shown in hex. */
#define WIRE_DUMP_TEXT_MAX  128 /* Bytes shown of a string. */

/* Appends `*gap` and "name=", and then sets `*gap` to a space. */
void wire_dump_field(struct buf *out, const char **gap, const char *name);
void wire_dump_comma(struct buf *out, size_t index);
void wire_dump_bool(struct buf *out, bool value);
void wire_dump_unsigned(struct buf *out, uint64_t value);
/* Pads with leading zeros, as for node IDs. */
void wire_dump_hex(struct buf *out, uint64_t value, unsigned digits);
void wire_dump_signed(struct buf *out, int64_t value);
/* Appends the name, or the number if the name is "?". */
void wire_dump_enum(struct buf *out, const char *name, uint32_t value);
/* Appends a quoted string, escaping quotes, backslashes and control characters as \xNN. */
void wire_dump_text(struct buf *out, struct bytes text);
void wire_dump_bytes(struct buf *out, struct bytes run);
/* Appends only the length, so that traces do not leak secrets. */
void wire_dump_secret(struct buf *out, struct bytes run);
void wire_dump_unknown(struct buf *out, const char *gap, struct bytes unknown);

#endif
