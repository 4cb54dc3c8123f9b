/* Delta encoding. Assignments of one workload differ in few fields, so each is stored as a delta
 * against a reference, in about 40 bytes instead of 300 (proto/state.md 8).
 *
 * A delta is a sequence of tokens:
 * - n (0x01..0x7f): n literal bytes follow, and the reference position advances by n.
 * - 0x80|n (n is 1..63): copy n bytes from the reference position.
 * - 0xc0|n: move the position by the following big-endian int16, then copy n bytes. */
#ifndef SHOAL_STORE_ENCODING_DELTA_H
#define SHOAL_STORE_ENCODING_DELTA_H

#include "base/buf.h"

/* Only this many bytes of a reference are searched for matches. */
#define DELTA_REFERENCE_BYTES_MAX 4096

/* Appends the delta from `reference` to `target`. */
void delta_encode(struct bytes reference, struct bytes target, struct buf *out);
/* Appends the target. Returns false for a malformed delta, after appending unspecified bytes. */
bool delta_decode(struct bytes reference, struct bytes delta, struct buf *out);

#endif
