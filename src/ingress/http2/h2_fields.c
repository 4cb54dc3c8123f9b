#include "src/ingress/http2/h2_fields.h"

#include "base/assert.h"

void h2_add_field(struct h2_fields *fields, struct bytes name, struct bytes value)
{
    ASSERT(fields->count < H2_FIELDS_MAX);
    fields->all[fields->count++] = (nghttp2_nv){.name = (uint8_t *)(uintptr_t)name.data,
                                                .value = (uint8_t *)(uintptr_t)value.data,
                                                .namelen = name.size_bytes,
                                                .valuelen = value.size_bytes};
}

/* Connection-specific fields (RFC 9113 8.2.2). */
static bool is_connection_specific(struct bytes name)
{
    return http1_equals_nocase(name, "connection") ||
           http1_equals_nocase(name, "transfer-encoding") ||
           http1_equals_nocase(name, "keep-alive") || http1_equals_nocase(name, "upgrade") ||
           http1_equals_nocase(name, "proxy-connection") || http1_equals_nocase(name, "host");
}

static void add_lower(struct h2_fields *fields, struct bytes name, struct bytes value)
{
    if (is_connection_specific(name))
        return;
    /* The name is in a writable buffer, so the cast is safe. */
    uint8_t *letters = (uint8_t *)(uintptr_t)name.data;
    for (size_t i = 0; i < name.size_bytes; i++)
        letters[i] |= letters[i] >= 'A' && letters[i] <= 'Z' ? 0x20 : 0;
    h2_add_field(fields, name, value);
}

void h2_add_head(struct h2_fields *fields, const struct http1_head *head)
{
    for (size_t i = 0; i < head->fields_count; i++)
        add_lower(fields, head->fields[i].name, head->fields[i].value);
}

void h2_add_lines(struct h2_fields *fields, struct bytes lines)
{
    const uint8_t *at = lines.data, *end = lines.data + lines.size_bytes;
    while (at < end && fields->count < H2_FIELDS_MAX) {
        const uint8_t *line_end = memchr(at, '\r', (size_t)(end - at));
        const uint8_t *colon = memchr(at, ':', (size_t)(end - at));
        if (line_end == NULL || colon == NULL || colon > line_end)
            return;
        const uint8_t *value = colon + 1;
        while (value < line_end && (*value == ' ' || *value == '\t'))
            value++;
        add_lower(fields, (struct bytes){at, (size_t)(colon - at)},
                  (struct bytes){value, (size_t)(line_end - value)});
        at = line_end + 2;
    }
}
