/* Prints JSON into ordinary memory. For modules that use jansson. */
#ifndef SHOAL_BASE_JSON_DUMP_H
#define SHOAL_BASE_JSON_DUMP_H

#include <jansson.h>

#include "base/buf.h"

static inline int json_dump_append(const char *text, size_t size_bytes, void *buf)
{
    buf_append(buf, text, size_bytes);
    return 0;
}

/* Like json_dumps(), whose result only jansson's allocator can free. Free this one with mem_free().
 * Returns NULL if `json` is NULL or cannot be encoded with these flags. */
static inline char *json_dump_text(const json_t *json, size_t flags)
{
    buf_auto_t text = {.limit_bytes = SIZE_MAX / 2};
    if (json_dump_callback(json, json_dump_append, &text, flags) < 0)
        return NULL;
    return (char *)buf_take(&text, NULL);
}

#endif
