#include "ingress/feed.h"

#include <string.h>

#include "base/assert.h"
#include "base/big_endian.h"
#include "base/bytes.h"

/* The default buckets of the Prometheus client libraries. */
const uint32_t ingress_buckets_ms[INGRESS_BUCKETS_COUNT] = {5,   10,   25,   50,   100,  250,
                                                            500, 1000, 2500, 5000, 10000};

void ingress_put_frame(struct buf *out, enum ingress_frame_kind kind, struct bytes key,
                       struct bytes value)
{
    size_t size_bytes = INGRESS_HEADER_BYTES + key.size_bytes + value.size_bytes;
    ASSERT(key.size_bytes <= UINT16_MAX && size_bytes <= INGRESS_FRAME_BYTES_MAX);
    buf_append_be(out, size_bytes - 4, 4);
    buf_append_be(out, kind, 1);
    buf_append_be(out, key.size_bytes, 2);
    buf_append_bytes(out, key);
    buf_append_bytes(out, value);
}

bool ingress_take_frame(struct bytes input, struct ingress_frame *ret_frame, size_t *ret_size_bytes)
{
    *ret_size_bytes = 0;
    if (input.size_bytes < INGRESS_HEADER_BYTES)
        return true;
    size_t size_bytes = 4 + (size_t)load_be(input.data, 4);
    size_t key_bytes = (size_t)load_be(input.data + 5, 2);
    uint8_t kind = input.data[4];
    if (size_bytes > INGRESS_FRAME_BYTES_MAX || size_bytes < INGRESS_HEADER_BYTES + key_bytes ||
        kind == 0 || kind >= INGRESS_KINDS_COUNT)
        return false;
    if (input.size_bytes < size_bytes)
        return true;
    const uint8_t *key = input.data + INGRESS_HEADER_BYTES;
    *ret_frame = (struct ingress_frame){
        .kind = (enum ingress_frame_kind)kind,
        .key = {key, key_bytes},
        .value = {key + key_bytes, size_bytes - INGRESS_HEADER_BYTES - key_bytes},
    };
    *ret_size_bytes = size_bytes;
    return true;
}

void ingress_put_u8(struct buf *value, uint8_t number)
{
    buf_append_be(value, number, 1);
}

void ingress_put_u16(struct buf *value, uint16_t number)
{
    buf_append_be(value, number, 2);
}

void ingress_put_u32(struct buf *value, uint32_t number)
{
    buf_append_be(value, number, 4);
}

void ingress_put_u64(struct buf *value, uint64_t number)
{
    buf_append_be(value, number, 8);
}

void ingress_put_string(struct buf *value, const char *text)
{
    buf_append(value, text, strlen(text) + 1);
}

void ingress_put_bytes(struct buf *value, struct bytes data)
{
    buf_append_be(value, data.size_bytes, 4);
    buf_append_bytes(value, data);
}

bool ingress_has_more(const struct ingress_reader *reader)
{
    return !reader->bad && reader->at < reader->end;
}

uint64_t ingress_take_number(struct ingress_reader *reader, size_t size_bytes)
{
    if (reader->bad || (size_t)(reader->end - reader->at) < size_bytes) {
        reader->bad = true;
        return 0;
    }
    const uint8_t *data = reader->at;
    reader->at += size_bytes;
    return load_be(data, size_bytes);
}

const char *ingress_take_string(struct ingress_reader *reader)
{
    size_t left_bytes = reader->bad ? 0 : (size_t)(reader->end - reader->at);
    const uint8_t *end = left_bytes > 0 ? memchr(reader->at, 0, left_bytes) : NULL;
    if (end == NULL) {
        reader->bad = true;
        return "";
    }
    const char *text = (const char *)reader->at;
    reader->at = end + 1;
    return text;
}

struct bytes ingress_take_bytes(struct ingress_reader *reader)
{
    size_t size_bytes = (size_t)ingress_take_number(reader, 4);
    reader->bad = reader->bad || (size_t)(reader->end - reader->at) < size_bytes;
    if (reader->bad)
        return (struct bytes){.data = NULL};
    reader->at += size_bytes;
    return (struct bytes){reader->at - size_bytes, size_bytes};
}
