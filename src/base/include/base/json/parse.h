/* Parses JSON from a buffer. For modules that use jansson. */
#ifndef SHOAL_BASE_JSON_PARSE_H
#define SHOAL_BASE_JSON_PARSE_H

#include <jansson.h>

#include "base/buf.h"

/* Returns a new reference, or NULL unless `buf` holds a valid object or array. */
static inline json_t *json_parse_buf(const struct buf *buf)
{
    return json_loadb(buf_text(buf), buf->size_bytes, 0, NULL);
}

#endif
