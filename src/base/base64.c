/* Encodes and decodes padded base64 (RFC 4648 section 4). */
#include "base/base64.h"

#include <string.h>

/* Output is appended in chunks of this size, because single bytes are slow. Must be a multiple of
 * 4. */
#define CHUNK_BYTES 256

static const char alphabet[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

/* Maps an ASCII code to its digit value, or -1. A table is several times faster than comparisons,
 * because sealed data is random and defeats branch prediction. */
/* clang-format off */
static const int8_t values[128] = {
    -1, -1, -1, -1, -1, -1, -1, -1, -1, -1, -1, -1, -1, -1, -1, -1,
    -1, -1, -1, -1, -1, -1, -1, -1, -1, -1, -1, -1, -1, -1, -1, -1,
    -1, -1, -1, -1, -1, -1, -1, -1, -1, -1, -1, 62, -1, -1, -1, 63,
    52, 53, 54, 55, 56, 57, 58, 59, 60, 61, -1, -1, -1, -1, -1, -1,
    -1,  0,  1,  2,  3,  4,  5,  6,  7,  8,  9, 10, 11, 12, 13, 14,
    15, 16, 17, 18, 19, 20, 21, 22, 23, 24, 25, -1, -1, -1, -1, -1,
    -1, 26, 27, 28, 29, 30, 31, 32, 33, 34, 35, 36, 37, 38, 39, 40,
    41, 42, 43, 44, 45, 46, 47, 48, 49, 50, 51, -1, -1, -1, -1, -1,
};
/* clang-format on */

static int value_of(char c)
{
    return (uint8_t)c < sizeof(values) ? values[(uint8_t)c] : -1;
}

static bool is_break(char c)
{
    return c == '\n' || c == '\r';
}

bool base64_is_valid(const char *text)
{
    size_t count = 0, padding = 0;
    for (; *text != '\0'; text++) {
        if (is_break(*text))
            continue;
        count++;
        padding += *text == '=';
        if (*text != '=' && (padding > 0 || value_of(*text) < 0))
            return false;
    }
    return padding <= 2 && count % 4 == 0;
}

void base64_decode(const char *text, struct buf *data)
{
    uint32_t bits = 0;
    unsigned int bits_count = 0;
    uint8_t chunk[CHUNK_BYTES];
    size_t count = 0;
    for (; is_break(*text) || value_of(*text) >= 0; text++) {
        if (is_break(*text))
            continue;
        bits = bits << 6 | (uint32_t)value_of(*text);
        bits_count += 6;
        if (bits_count < 8)
            continue;
        bits_count -= 8;
        chunk[count++] = (uint8_t)(bits >> bits_count);
        if (count == sizeof(chunk)) {
            buf_append(data, chunk, count);
            count = 0;
        }
    }
    buf_append(data, chunk, count);
}

void base64_encode(struct bytes data, struct buf *text)
{
    char chunk[CHUNK_BYTES];
    size_t count = 0;
    for (size_t i = 0; i < data.size_bytes; i += 3) {
        size_t left_bytes = data.size_bytes - i;
        uint32_t bits = (uint32_t)data.data[i] << 16;
        bits |= left_bytes > 1 ? (uint32_t)data.data[i + 1] << 8 : 0;
        bits |= left_bytes > 2 ? data.data[i + 2] : 0;
        char four[4] = {alphabet[bits >> 18], alphabet[bits >> 12 & 63],
                        left_bytes > 1 ? alphabet[bits >> 6 & 63] : '=',
                        left_bytes > 2 ? alphabet[bits & 63] : '='};
        memcpy(chunk + count, four, sizeof(four));
        count += sizeof(four);
        if (count == sizeof(chunk) || left_bytes <= 3) {
            buf_append(text, chunk, count);
            count = 0;
        }
    }
}

void base64url_encode(struct bytes data, struct buf *text)
{
    buf_auto_t padded = BUF_INIT;
    base64_encode(data, &padded);
    for (const char *at = buf_text(&padded); *at != '\0' && *at != '='; at++)
        buf_append_byte(text, *at == '+' ? (uint8_t)'-' : *at == '/' ? (uint8_t)'_' : (uint8_t)*at);
}

bool base64url_decode(const char *text, size_t length, struct buf *data)
{
    buf_auto_t plain = BUF_INIT;
    for (size_t i = 0; i < length; i++)
        buf_append_byte(&plain, text[i] == '-'   ? (uint8_t)'+'
                                : text[i] == '_' ? (uint8_t)'/'
                                                 : (uint8_t)text[i]);
    while (plain.size_bytes % 4 != 0)
        buf_append_byte(&plain, '=');
    bool valid = base64_is_valid(buf_text(&plain));
    if (valid)
        base64_decode(buf_text(&plain), data);
    return valid;
}
