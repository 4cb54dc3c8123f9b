/* Helpers for borrowed byte ranges. The `data` of an empty range may be NULL. */
#ifndef SHOAL_BASE_BYTES_H
#define SHOAL_BASE_BYTES_H

#include <string.h>

#include "base/buf.h"

/* Expands to the two arguments that "%.*s" takes. */
#define BYTES_ARGS(bytes) (int)(bytes).size_bytes, (const char *)(bytes).data

/* Returns the bytes of `string`, excluding the NUL, without copying them. */
static inline struct bytes bytes_of_string(const char *string)
{
    return (struct bytes){(const uint8_t *)string, strlen(string)};
}

/* Returns the contents of `buf`, valid until it changes. */
static inline struct bytes bytes_of_buf(const struct buf *buf)
{
    return (struct bytes){buf->data, buf->size_bytes};
}

static inline bool bytes_equal(struct bytes a, struct bytes b)
{
    return a.size_bytes == b.size_bytes &&
           (a.size_bytes == 0 || memcmp(a.data, b.data, a.size_bytes) == 0);
}

/* Compares like memcmp(3). A prefix comes first. */
static inline int bytes_compare(struct bytes a, struct bytes b)
{
    size_t size_bytes = a.size_bytes < b.size_bytes ? a.size_bytes : b.size_bytes;
    int order = size_bytes == 0 ? 0 : memcmp(a.data, b.data, size_bytes);
    if (order != 0 || a.size_bytes == b.size_bytes)
        return order;
    return a.size_bytes < b.size_bytes ? -1 : 1;
}

static inline bool bytes_equal_string(struct bytes bytes, const char *string)
{
    return bytes_equal(bytes, bytes_of_string(string));
}

static inline bool bytes_have_prefix(struct bytes bytes, const char *prefix)
{
    return bytes.size_bytes >= strlen(prefix) &&
           bytes_equal_string((struct bytes){bytes.data, strlen(prefix)}, prefix);
}

static inline void buf_append_bytes(struct buf *buf, struct bytes bytes)
{
    buf_append(buf, bytes.data, bytes.size_bytes);
}

#endif
