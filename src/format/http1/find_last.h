/* Replaces memrchr(3), which macOS lacks. */
#ifndef SHOAL_HTTP1_FIND_LAST_H
#define SHOAL_HTTP1_FIND_LAST_H

#include "base/bytes.h"

/* Returns the last occurrence of `byte`, or NULL. */
static inline const uint8_t *find_last(struct bytes bytes, uint8_t byte)
{
    for (size_t i = bytes.size_bytes; i > 0; i--)
        if (bytes.data[i - 1] == byte)
            return bytes.data + i - 1;
    return NULL;
}

#endif
