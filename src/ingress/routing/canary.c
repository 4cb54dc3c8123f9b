#include "routing/canary.h"

#include <string.h>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/hash.h"

/* Returns false if the request has no such field. */
static bool find_field(const struct http1_head *head, const char *name, struct bytes *ret_value)
{
    for (size_t i = 0; i < head->fields_count; i++)
        if (http1_equals_nocase(head->fields[i].name, name)) {
            *ret_value = head->fields[i].value;
            return true;
        }
    return false;
}

/* Finds "NAME=VALUE" in a semicolon-separated list (RFC 6265 4.2.1). */
static bool find_pair(struct bytes list, const char *name, struct bytes *ret_value)
{
    size_t name_bytes = strlen(name);
    const uint8_t *at = list.data, *end = at + list.size_bytes;
    while (at < end) {
        const uint8_t *semicolon = memchr(at, ';', (size_t)(end - at));
        const uint8_t *next = semicolon != NULL ? semicolon : end;
        while (at < next && *at == ' ')
            at++;
        if ((size_t)(next - at) > name_bytes && memcmp(at, name, name_bytes) == 0 &&
            at[name_bytes] == '=') {
            at += name_bytes + 1;
            *ret_value = (struct bytes){at, (size_t)(next - at)};
            return true;
        }
        at = next + 1;
    }
    return false;
}

/* HTTP/2 may send each cookie as a separate field (RFC 9113 8.2.3). */
static bool find_cookie(const struct http1_head *head, const char *name, struct bytes *ret_value)
{
    for (size_t i = 0; i < head->fields_count; i++)
        if (http1_equals_nocase(head->fields[i].name, "cookie") &&
            find_pair(head->fields[i].value, name, ret_value))
            return true;
    return false;
}

bool canary_selects(const struct canary *canary, const struct http1_head *head, uint64_t draw)
{
    struct bytes value;
    ASSERT(canary->weight_total > 0);
    if (canary->header[0] != '\0' && find_field(head, canary->header, &value)) {
        bool any = canary->header_value[0] == '\0';
        if (bytes_equal_string(value, any ? "always" : canary->header_value))
            return true;
        if (any && bytes_equal_string(value, "never"))
            return false;
    }
    if (canary->cookie[0] != '\0' && find_cookie(head, canary->cookie, &value)) {
        if (bytes_equal_string(value, "always"))
            return true;
        if (bytes_equal_string(value, "never"))
            return false;
        draw = hash64(value.data, value.size_bytes, 0);
    }
    return draw % canary->weight_total < canary->weight;
}
