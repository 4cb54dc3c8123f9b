/* Formats DNS names, so that tests can compare them as strings. */
#ifndef SHOAL_TESTS_DNS_NAME_TEXT_H
#define SHOAL_TESTS_DNS_NAME_TEXT_H

#include <string.h>

#include "dns/name.h"

/* Returns `text`, which holds the name without a final dot, or "." for the root. */
static inline const char *dns_name_format(const struct dns_name *name,
                                          char text[static DNS_NAME_TEXT_BYTES_MAX])
{
    size_t length = 0;
    for (size_t at = 0; name->data[at] != 0; at += 1 + (size_t)name->data[at]) {
        if (length > 0)
            text[length++] = '.';
        memcpy(text + length, &name->data[at + 1], name->data[at]);
        length += name->data[at];
    }
    if (length == 0)
        text[length++] = '.';
    text[length] = '\0';
    return text;
}

#endif
