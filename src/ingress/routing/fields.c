#include "routing/fields.h"

#include <string.h>

bool fields_find(const struct http1_head *head, const char *name, struct bytes *ret_value)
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
bool fields_find_cookie(const struct http1_head *head, const char *name, struct bytes *ret_value)
{
    for (size_t i = 0; i < head->fields_count; i++)
        if (http1_equals_nocase(head->fields[i].name, "cookie") &&
            find_pair(head->fields[i].value, name, ret_value))
            return true;
    return false;
}
