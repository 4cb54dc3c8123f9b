#include "websocket/websocket.h"

#include <string.h>

#include <openssl/evp.h>

#include "base/assert.h"
#include "base/big_endian.h"
#include "base/bytes.h"

#define GUID       "258EAFA5-E914-47DA-95CA-C5AB0DC85B11"
#define SHA1_BYTES 20
#define FINAL      0x80
#define RESERVED   0x70
#define MASKED     0x80

void websocket_accept(const char *key, char ret_accept[static WEBSOCKET_ACCEPT_CHARS + 1])
{
    buf_auto_t text = BUF_INIT;
    uint8_t digest[EVP_MAX_MD_SIZE];
    buf_printf(&text, "%s" GUID, key);
    ASSERT(EVP_Digest(text.data, text.size_bytes, digest, NULL, EVP_sha1(), NULL) == 1);
    ASSERT(EVP_EncodeBlock((uint8_t *)ret_accept, digest, SHA1_BYTES) == WEBSOCKET_ACCEPT_CHARS);
}

static size_t head_bytes_of(const struct websocket_reader *reader)
{
    size_t bytes = 2 + (reader->from_client ? 4 : 0);
    uint8_t length = reader->head[1] & 0x7f;
    if (reader->head_bytes < 2)
        return 2;
    return bytes + (length == 126 ? 2 : length == 127 ? 8 : 0);
}

static bool is_control(enum websocket_opcode opcode)
{
    return opcode >= WEBSOCKET_CLOSE;
}

/* Parses a frame header. Returns -1 if it violates RFC 6455 5.2, 5.4 or 5.5. */
static int begin_frame(struct websocket_reader *reader)
{
    const uint8_t *head = reader->head;
    uint8_t opcode = head[0] & 0x0f, length = head[1] & 0x7f;
    bool known =
        opcode <= WEBSOCKET_BINARY || (opcode >= WEBSOCKET_CLOSE && opcode <= WEBSOCKET_PONG);
    size_t length_bytes = length == 126 ? 2 : length == 127 ? 8 : 0;
    reader->opcode = (enum websocket_opcode)opcode;
    reader->final = (head[0] & FINAL) != 0;
    reader->left_bytes = length_bytes == 0 ? length : 0;
    for (size_t i = 0; i < length_bytes; i++)
        reader->left_bytes = reader->left_bytes << 8 | head[2 + i];
    if (reader->from_client)
        memcpy(reader->mask, head + 2 + length_bytes, 4);
    reader->mask_at = reader->head_bytes = reader->bytes_count = 0;
    reader->in_frame = true;
    if (!known || (head[0] & RESERVED) != 0 || ((head[1] & MASKED) != 0) != reader->from_client ||
        reader->left_bytes > INT64_MAX)
        return -1;
    if (is_control(reader->opcode))
        return reader->final && length <= WEBSOCKET_CONTROL_BYTES_MAX ? 0 : -1;
    if ((opcode == WEBSOCKET_CONTINUATION) != reader->in_message)
        return -1;
    if (opcode != WEBSOCKET_CONTINUATION) {
        reader->message_opcode = reader->opcode;
        reader->message_begun = false;
    }
    reader->in_message = !reader->final;
    return 0;
}

/* Unmasks payload bytes and appends them to `reader->bytes`. */
static size_t take_bytes(struct websocket_reader *reader, struct bytes *data)
{
    size_t space = sizeof(reader->bytes) - reader->bytes_count;
    size_t count = data->size_bytes < space ? data->size_bytes : space;
    if (count > reader->left_bytes)
        count = (size_t)reader->left_bytes;
    for (size_t i = 0; i < count; i++)
        reader->bytes[reader->bytes_count++] =
            data->data[i] ^ (reader->from_client ? reader->mask[reader->mask_at++ & 3] : 0);
    data->data += count;
    data->size_bytes -= count;
    reader->left_bytes -= count;
    return count;
}

int websocket_read(struct websocket_reader *reader, struct bytes *data,
                   struct websocket_part *ret_part)
{
    while (!reader->in_frame) {
        if (reader->head_bytes >= 2 && reader->head_bytes == head_bytes_of(reader)) {
            if (begin_frame(reader) < 0)
                return -1;
            break;
        }
        if (data->size_bytes == 0)
            return 0;
        reader->head[reader->head_bytes++] = *data->data++;
        data->size_bytes--;
    }
    bool control = is_control(reader->opcode);
    size_t count = take_bytes(reader, data);
    if (reader->left_bytes > 0 && (control || count == 0))
        return 0;
    reader->in_frame = reader->left_bytes > 0;
    *ret_part = (struct websocket_part){
        .opcode = control ? reader->opcode : reader->message_opcode,
        .first = control || !reader->message_begun,
        .last = control || (!reader->in_frame && reader->final),
        .data = {reader->bytes, reader->bytes_count},
    };
    if (!control)
        reader->message_begun = true;
    reader->bytes_count = 0;
    return 1;
}

static void append(struct buf *out, struct bytes data, const uint8_t *mask, size_t *mask_at)
{
    if (mask == NULL) {
        buf_append_bytes(out, data);
        return;
    }
    for (size_t i = 0; i < data.size_bytes; i++)
        buf_append_byte(out, data.data[i] ^ mask[(*mask_at)++ & 3]);
}

void websocket_write(struct buf *out, enum websocket_opcode opcode, struct bytes head,
                     struct bytes body, const uint8_t mask[4])
{
    uint64_t size_bytes = (uint64_t)head.size_bytes + body.size_bytes;
    uint8_t masked = mask != NULL ? MASKED : 0;
    size_t length_bytes = size_bytes < 126 ? 0 : size_bytes <= UINT16_MAX ? 2 : 8;
    size_t mask_at = 0;
    uint8_t length = length_bytes == 0 ? (uint8_t)size_bytes : length_bytes == 2 ? 126 : 127;
    ASSERT(!is_control(opcode) || size_bytes <= WEBSOCKET_CONTROL_BYTES_MAX);
    buf_append_byte(out, (uint8_t)(FINAL | opcode));
    buf_append_byte(out, masked | length);
    buf_append_be(out, size_bytes, length_bytes);
    if (mask != NULL)
        buf_append(out, mask, 4);
    append(out, head, mask, &mask_at);
    append(out, body, mask, &mask_at);
}
