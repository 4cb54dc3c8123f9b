/* Helpers for ASCII characters and strings. Unlike <ctype.h>, they do not depend on the locale. */
#ifndef SHOAL_BASE_ASCII_H
#define SHOAL_BASE_ASCII_H

#include <stdint.h>

#include "base/text.h"

static inline bool is_digit(char c)
{
    return c >= '0' && c <= '9';
}

/* Returns the value of a hexadecimal digit in either case, or -1 for any other character. */
static inline int hex_digit_value(int c)
{
    if (c >= '0' && c <= '9')
        return c - '0';
    c |= 0x20;
    return c >= 'a' && c <= 'f' ? c - 'a' + 10 : -1;
}

/* Writes 2 * `size_bytes` lowercase digits and a NUL. */
static inline void hex_encode(const uint8_t *data, size_t size_bytes, char *ret_string)
{
    for (size_t i = 0; i < size_bytes; i++) {
        *ret_string++ = "0123456789abcdef"[data[i] >> 4];
        *ret_string++ = "0123456789abcdef"[data[i] & 15];
    }
    *ret_string = '\0';
}

#endif
