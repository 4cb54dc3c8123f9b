/* Reads and writes the varints and records of protobuf's wire format. */
#include "model/encoding/protobuf_wire.h"

#include <string.h>

#include "base/bytes.h"
#include "model/encoding/protobuf.h"

bool model_protobuf_take_varint(struct bytes *input, uint64_t *ret_value)
{
    *ret_value = 0;
    for (unsigned shift = 0; shift < 64 && input->size_bytes > 0; shift += 7) {
        uint8_t byte = *input->data++;
        input->size_bytes--;
        *ret_value |= (uint64_t)(byte & 0x7f) << shift;
        if ((byte & 0x80) == 0)
            return true;
    }
    return false;
}

static bool take_fixed64(struct bytes *input, uint64_t *ret_value)
{
    if (input->size_bytes < sizeof(*ret_value))
        return false;
    *ret_value = 0;
    for (unsigned shift = 0; shift < 64; shift += 8, input->size_bytes--)
        *ret_value |= (uint64_t)*input->data++ << shift;
    return true;
}

bool model_protobuf_take_record(struct bytes *input, struct protobuf_record *ret_record)
{
    uint64_t key = 0, value = 0;
    if (!model_protobuf_take_varint(input, &key) || key >> 3 == 0 || key >> 3 > UINT32_MAX)
        return false;
    const bool is_fixed = (key & 7) == PROTOBUF_WIRE_FIXED64;
    if (!(is_fixed ? take_fixed64(input, &value) : model_protobuf_take_varint(input, &value)))
        return false;
    *ret_record = (struct protobuf_record){.number = (uint32_t)(key >> 3)};
    if (is_fixed || (key & 7) == PROTOBUF_WIRE_VARINT) {
        ret_record->type = is_fixed ? PROTOBUF_WIRE_FIXED64 : PROTOBUF_WIRE_VARINT;
        ret_record->value = value;
        return true;
    }
    if ((key & 7) != PROTOBUF_WIRE_BYTES || value > input->size_bytes)
        return false;
    ret_record->type = PROTOBUF_WIRE_BYTES;
    ret_record->bytes = (struct bytes){input->data, (size_t)value};
    input->data += value;
    input->size_bytes -= (size_t)value;
    return true;
}

bool model_protobuf_split(struct bytes message, const char *layout,
                          struct protobuf_record *ret_records)
{
    size_t count = strlen(layout);
    for (size_t i = 0; i < count; i++)
        ret_records[i] = (struct protobuf_record){.type = layout[i] == 'v' ? PROTOBUF_WIRE_VARINT
                                                                           : PROTOBUF_WIRE_BYTES};
    while (message.size_bytes > 0) {
        struct protobuf_record record;
        if (!model_protobuf_take_record(&message, &record) || record.number > count ||
            record.type != ret_records[record.number - 1].type)
            return false;
        ret_records[record.number - 1] = record;
    }
    return true;
}

static void put_varint(uint64_t value, struct buf *output)
{
    for (; value > 0x7f; value >>= 7)
        buf_append_byte(output, (uint8_t)(value | 0x80));
    buf_append_byte(output, (uint8_t)value);
}

void model_protobuf_put_number(uint32_t number, uint64_t value, struct buf *output)
{
    put_varint((uint64_t)number << 3 | PROTOBUF_WIRE_VARINT, output);
    put_varint(value, output);
}

void model_protobuf_put_double(uint32_t number, double value, struct buf *output)
{
    uint64_t bits = 0;
    memcpy(&bits, &value, sizeof(bits));
    put_varint((uint64_t)number << 3 | PROTOBUF_WIRE_FIXED64, output);
    for (unsigned shift = 0; shift < 64; shift += 8)
        buf_append_byte(output, (uint8_t)(bits >> shift));
}

void model_protobuf_put_bytes(uint32_t number, struct bytes value, struct buf *output)
{
    put_varint((uint64_t)number << 3 | PROTOBUF_WIRE_BYTES, output);
    put_varint(value.size_bytes, output);
    if (value.size_bytes > 0)
        buf_append_bytes(output, value);
}
