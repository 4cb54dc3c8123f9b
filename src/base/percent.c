/* Percent-encodes and decodes the parts of URLs (RFC 3986 2.1). */
#include "base/percent.h"

#include "base/ascii.h"
#include "base/bytes.h"

#define ESCAPE_BYTES 3

bool percent_is_kept(uint8_t byte, const char *kept)
{
    const bool is_letter = (byte | 0x20) >= 'a' && (byte | 0x20) <= 'z';
    return is_letter || is_digit((char)byte) ||
           (byte != '\0' && (strchr("-._~", byte) != NULL || strchr(kept, byte) != NULL));
}

void percent_escape_except(struct buf *out, struct bytes text, const char *kept)
{
    for (size_t i = 0; i < text.size_bytes; i++)
        if (percent_is_kept(text.data[i], kept))
            buf_append_byte(out, text.data[i]);
        else
            buf_printf(out, "%%%02X", text.data[i]);
}

void percent_escape(struct buf *out, const char *text)
{
    percent_escape_except(out, bytes_of_string(text), "");
}

void percent_append(struct buf *out, const char *prefix, const char *text)
{
    if (text == NULL)
        return;
    buf_append_text(out, prefix);
    percent_escape(out, text);
}

int percent_escaped_at(struct bytes text, size_t at)
{
    if (at + ESCAPE_BYTES > text.size_bytes || text.data[at] != '%')
        return -1;
    const int high = hex_digit_value(text.data[at + 1]), low = hex_digit_value(text.data[at + 2]);
    return high < 0 || low < 0 ? -1 : high << 4 | low;
}

struct bytes percent_unescape(struct buf *out, struct bytes text, bool is_query)
{
    struct bytes invalid = {.data = NULL};
    for (size_t at = 0; at < text.size_bytes;) {
        const uint8_t byte = text.data[at];
        const size_t left_bytes = text.size_bytes - at;
        const int escaped = percent_escaped_at(text, at);
        if (byte == '%' && escaped < 0 && invalid.data == NULL)
            invalid = (struct bytes){&text.data[at],
                                     left_bytes < ESCAPE_BYTES ? left_bytes : ESCAPE_BYTES};
        buf_append_byte(out, escaped >= 0              ? (uint8_t)escaped
                             : is_query && byte == '+' ? ' '
                                                       : byte);
        at += escaped >= 0 ? ESCAPE_BYTES : 1;
    }
    return invalid;
}
