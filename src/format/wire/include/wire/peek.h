/* Reads selected fields of an encoded struct without decoding the rest, in linear time. The bytes
 * must come from an encoder or have decoded as `WIRE_OK`; anything else asserts. After each
 * `wire_peek_key`, read or skip the value exactly once. */
#ifndef SHOAL_WIRE_PEEK_H
#define SHOAL_WIRE_PEEK_H

#include "base/buf.h"

struct wire_peek {
    const uint8_t *at, *end;
};

/* Starts at the first pair of the map that `encoded` begins with. */
struct wire_peek wire_peek_map(struct bytes encoded);
/* Returns the next key, or 0 at the end. */
uint32_t wire_peek_key(struct wire_peek *peek);
/* Reads a number, an enum, or a bool as 0 or 1. */
uint64_t wire_peek_unsigned(struct wire_peek *peek);
/* Reads a string or bytes without copying. */
struct bytes wire_peek_bytes(struct wire_peek *peek);
void wire_peek_skip(struct wire_peek *peek);

#endif
