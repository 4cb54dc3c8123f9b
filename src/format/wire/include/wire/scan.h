/* Reads arbitrary MessagePack, for formats that do not follow the rules of peer messages. */
#ifndef SHOAL_WIRE_SCAN_H
#define SHOAL_WIRE_SCAN_H

#include "base/buf.h"

enum wire_head_kind {
    WIRE_HEAD_UNSIGNED,
    WIRE_HEAD_NEGATIVE,
    WIRE_HEAD_BOOL,
    WIRE_HEAD_TEXT,
    WIRE_HEAD_BYTES,
    WIRE_HEAD_ARRAY,
    WIRE_HEAD_MAP,
    WIRE_HEAD_OTHER, /* nil, float or ext, which can only be skipped. */
};

/* The header of a MessagePack value. */
struct wire_head {
    enum wire_head_kind kind;
    uint64_t value; /* The number (two's complement), item count, or body size. */
    bool shortest;
};

/* Consumes one header from `in`. Returns false if it is truncated or invalid. */
bool wire_scan_head(struct bytes *in, struct wire_head *ret_head);
/* Consumes one complete value from `in` and returns its bytes. The result is empty if the value is
 * truncated, invalid or nested more than WIRE_DEPTH_MAX deep. */
struct bytes wire_scan_value(struct bytes *in);

#endif
