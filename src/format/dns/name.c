#include "dns/name.h"

#include <string.h>

#include "base/assert.h"
#include "base/text.h"

static uint8_t lower(uint8_t byte)
{
    return byte >= 'A' && byte <= 'Z' ? (uint8_t)(byte + ('a' - 'A')) : byte;
}

static bool is_plain(uint8_t byte)
{
    return byte > ' ' && byte < 0x7f && byte != '.' && byte != '\\';
}

bool dns_name_parse(const char *text, struct dns_name *ret_name)
{
    struct dns_name name = {.size_bytes = 0};
    size_t size_bytes = 0;
    if (string_equal(text, "."))
        text = "";
    while (*text != '\0') {
        size_t label_bytes = strcspn(text, ".");
        if (label_bytes == 0 || label_bytes > DNS_LABEL_BYTES_MAX ||
            size_bytes + label_bytes + 2 > DNS_NAME_BYTES_MAX)
            return false;
        name.data[size_bytes++] = (uint8_t)label_bytes;
        for (size_t i = 0; i < label_bytes; i++) {
            if (!is_plain((uint8_t)text[i]))
                return false;
            name.data[size_bytes++] = lower((uint8_t)text[i]);
        }
        text += label_bytes + (text[label_bytes] == '.');
    }
    name.size_bytes = (uint8_t)(size_bytes + 1);
    *ret_name = name;
    return true;
}

bool dns_name_equal(const struct dns_name *a, const struct dns_name *b)
{
    return a->size_bytes == b->size_bytes && memcmp(a->data, b->data, a->size_bytes) == 0;
}

size_t dns_name_labels_count(const struct dns_name *name)
{
    size_t count = 0;
    for (size_t at = 0; name->data[at] != 0; at += 1 + (size_t)name->data[at])
        count++;
    return count;
}

/* Returns the offset after the first `count` labels. */
static size_t skip_labels(const struct dns_name *name, size_t count)
{
    size_t at = 0;
    while (count > 0 && name->data[at] != 0) {
        at += 1 + (size_t)name->data[at];
        count--;
    }
    return at;
}

void dns_name_parent(const struct dns_name *name, size_t count, struct dns_name *ret_name)
{
    size_t at = skip_labels(name, count);
    struct dns_name parent = {.size_bytes = (uint8_t)(name->size_bytes - at)};
    memcpy(parent.data, name->data + at, parent.size_bytes);
    *ret_name = parent;
}

bool dns_name_is_below(const struct dns_name *name, const struct dns_name *ancestor)
{
    size_t at = 0;
    while (name->size_bytes - at > ancestor->size_bytes)
        at += 1 + (size_t)name->data[at];
    return name->size_bytes - at == ancestor->size_bytes &&
           memcmp(name->data + at, ancestor->data, ancestor->size_bytes) == 0;
}

bool dns_name_join(const struct dns_name *name, size_t count, const struct dns_name *suffix,
                   struct dns_name *ret_name)
{
    size_t prefix_bytes = skip_labels(name, count);
    size_t size_bytes = prefix_bytes + suffix->size_bytes;
    struct dns_name joined;
    if (size_bytes > DNS_NAME_BYTES_MAX)
        return false;
    memcpy(joined.data, name->data, prefix_bytes);
    memcpy(joined.data + prefix_bytes, suffix->data, suffix->size_bytes);
    joined.size_bytes = (uint8_t)size_bytes;
    ASSERT(joined.data[size_bytes - 1] == 0);
    *ret_name = joined;
    return true;
}

bool dns_name_dashed_address(const struct dns_name *name, uint8_t ret_address[static 4])
{
    const uint8_t *at = name->data + 1, *end = at + name->data[0];
    uint8_t address[4];
    for (size_t i = 0; i < sizeof(address); i++) {
        if (i > 0 && (at == end || *at++ != '-'))
            return false;
        const uint8_t *first = at;
        unsigned number = 0;
        while (at < end && *at >= '0' && *at <= '9' && number <= UINT8_MAX)
            number = 10 * number + (unsigned)(*at++ - '0');
        /* Reject a leading zero, as CoreDNS does, because some parsers read it as octal. */
        if (at == first || number > UINT8_MAX || (*first == '0' && at > first + 1))
            return false;
        address[i] = (uint8_t)number;
    }
    if (at != end)
        return false;
    memcpy(ret_address, address, sizeof(address));
    return true;
}
