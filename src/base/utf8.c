/* Validates and converts UTF-8 (RFC 3629). */
#include "base/utf8.h"

#include <string.h>

#include "base/assert.h"

/* Returns the length of the valid sequence at `at`, or 0 (RFC 3629 4, "Syntax of UTF-8 Byte
 * Sequences"). */
static size_t sequence_bytes(struct bytes text, size_t at)
{
    const uint8_t *data = text.data + at;
    size_t left_bytes = text.size_bytes - at;
    uint8_t lead = data[0];
    if (lead < 0x80)
        return lead != 0;
    size_t size_bytes = lead < 0xc2 ? 0 : lead < 0xe0 ? 2 : lead < 0xf0 ? 3 : lead < 0xf5 ? 4 : 0;
    if (size_bytes == 0 || size_bytes > left_bytes)
        return 0;
    for (size_t i = 1; i < size_bytes; i++) {
        if ((data[i] & 0xc0) != 0x80)
            return 0;
    }
    bool overlong = (lead == 0xe0 && data[1] < 0xa0) || (lead == 0xf0 && data[1] < 0x90);
    bool surrogate = lead == 0xed && data[1] >= 0xa0;
    bool beyond = lead == 0xf4 && data[1] >= 0x90;
    return overlong || surrogate || beyond ? 0 : size_bytes;
}

size_t utf8_valid_bytes(struct bytes text)
{
    size_t at = 0, size_bytes = 0;
    while (at < text.size_bytes && (size_bytes = sequence_bytes(text, at)) > 0)
        at += size_bytes;
    return at;
}

struct bytes utf8_prefix(const char *text, size_t size_bytes_max)
{
    struct bytes prefix = {(const uint8_t *)text, strlen(text)};
    if (prefix.size_bytes > size_bytes_max)
        prefix.size_bytes = size_bytes_max;
    prefix.size_bytes = utf8_valid_bytes(prefix);
    return prefix;
}

void utf8_repair(char *text)
{
    size_t size_bytes = strlen(text);
    for (size_t at = 0; at < size_bytes; at++) {
        at += utf8_valid_bytes((struct bytes){(const uint8_t *)text + at, size_bytes - at});
        if (at < size_bytes)
            text[at] = '?';
    }
}

void utf8_append(struct buf *out, uint32_t code_point)
{
    static const uint8_t leads[] = {0x00, 0xc0, 0xe0, 0xf0};
    int more = (code_point >= 0x80) + (code_point >= 0x800) + (code_point >= 0x10000);
    ASSERT(code_point <= 0x10ffff);
    buf_append_byte(out, (uint8_t)(leads[more] | code_point >> 6 * more));
    while (more-- > 0)
        buf_append_byte(out, (uint8_t)(0x80 | (code_point >> 6 * more & 0x3f)));
}
