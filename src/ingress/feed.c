#include "ingress/feed.h"

#include <string.h>

#include "base/assert.h"

/* The default buckets of the Prometheus client libraries. */
const uint32_t ingress_buckets_ms[INGRESS_BUCKETS_COUNT] = {5,   10,   25,   50,   100,  250,
                                                            500, 1000, 2500, 5000, 10000};

static void put_number(struct buf *out, uint64_t number, size_t size_bytes)
{
    for (size_t i = size_bytes; i > 0; i--)
        buf_append_byte(out, (uint8_t)(number >> (8 * (i - 1))));
}

static uint64_t get_number(const uint8_t *data, size_t size_bytes)
{
    uint64_t number = 0;
    for (size_t i = 0; i < size_bytes; i++)
        number = number << 8 | data[i];
    return number;
}

void ingress_put_frame(struct buf *out, enum ingress_frame_kind kind, struct bytes key,
                       struct bytes value)
{
    size_t size_bytes = INGRESS_HEADER_BYTES + key.size_bytes + value.size_bytes;
    ASSERT(key.size_bytes <= UINT16_MAX && size_bytes <= INGRESS_FRAME_BYTES_MAX);
    put_number(out, size_bytes - 4, 4);
    put_number(out, kind, 1);
    put_number(out, key.size_bytes, 2);
    buf_append(out, key.data, key.size_bytes);
    buf_append(out, value.data, value.size_bytes);
}

bool ingress_take_frame(struct bytes input, struct ingress_frame *ret_frame, size_t *ret_size_bytes)
{
    *ret_size_bytes = 0;
    if (input.size_bytes < INGRESS_HEADER_BYTES)
        return true;
    size_t size_bytes = 4 + (size_t)get_number(input.data, 4);
    size_t key_bytes = (size_t)get_number(input.data + 5, 2);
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
    put_number(value, number, 1);
}

void ingress_put_u16(struct buf *value, uint16_t number)
{
    put_number(value, number, 2);
}

void ingress_put_u32(struct buf *value, uint32_t number)
{
    put_number(value, number, 4);
}

void ingress_put_u64(struct buf *value, uint64_t number)
{
    put_number(value, number, 8);
}

void ingress_put_string(struct buf *value, const char *text)
{
    buf_append(value, text, strlen(text) + 1);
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
    return get_number(data, size_bytes);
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
