/* Finds where JSON strings and values end, without parsing or allocating. Everything that reads
 * JSON in place is built on these functions. They are safe on any input and do not validate it.
 *
 * Strings make up most of a document and are crossed with memchr(3). */
#ifndef SHOAL_BASE_JSON_SKIP_H
#define SHOAL_BASE_JSON_SKIP_H

#include <string.h>

#include "base/buf.h"

/* Returns the offset after the string whose opening quote is at `at`, or the size of `text` if the
 * string is not terminated. */
static inline size_t json_skip_string(struct bytes text, size_t at)
{
    const uint8_t *begin = text.data + at + 1, *end = text.data + text.size_bytes, *quote = NULL;
    for (; (quote = memchr(begin, '"', (size_t)(end - begin))) != NULL; begin = quote + 1) {
        const uint8_t *escapes = quote;
        while (escapes > begin && escapes[-1] == '\\')
            escapes--;
        if ((quote - escapes) % 2 == 0)
            return (size_t)(quote + 1 - text.data);
    }
    return text.size_bytes;
}

/* Returns the offset of the comma or closing bracket that follows the value at `at`, or the size of
 * `text` if there is none. */
size_t json_skip_value(struct bytes text, size_t at);

/* Counts the values of a document, so that it can be rejected before a parser allocates memory for
 * it. An empty array or object counts as if it had one value. */
size_t json_count_values(struct bytes text);

#endif
