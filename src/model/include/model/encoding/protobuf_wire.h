/* The protobuf wire format (protobuf.dev, "Encoding"). Nothing here allocates or copies. */
#ifndef SHOAL_MODEL_ENCODING_PROTOBUF_WIRE_H
#define SHOAL_MODEL_ENCODING_PROTOBUF_WIRE_H

#include <stdint.h>

#include "base/buf.h"

/* Kubernetes uses no 32-bit fixed-width numbers and no groups. */
enum protobuf_wire_type {
    PROTOBUF_WIRE_VARINT = 0,
    PROTOBUF_WIRE_FIXED64 = 1,
    PROTOBUF_WIRE_BYTES = 2
};

/* One occurrence of a field. `type` selects `value` or `bytes`; the other is zero. */
struct protobuf_record {
    uint32_t number;
    enum protobuf_wire_type type;
    uint64_t value;
    struct bytes bytes;
};

/* Read a varint or a record and advance `input` past it. Return false if it is malformed. */
bool model_protobuf_take_varint(struct bytes *input, uint64_t *ret_value);
bool model_protobuf_take_record(struct bytes *input, struct protobuf_record *ret_record);

/* Reads a message whose fields are numbered from 1 and are not repeated. `layout` has one letter
 * for each field: 'v' for a varint, 'b' for bytes. Field N is stored in ret_records[N - 1], which
 * is zero if the field is absent. Returns false if the message does not match the layout. */
bool model_protobuf_split(struct bytes message, const char *layout,
                          struct protobuf_record *ret_records);

#endif
