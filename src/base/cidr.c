/* Ranges of IPv4 or IPv6 addresses in CIDR notation. */
#include "base/cidr.h"

#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/text.h"

/* Parses a prefix length. Returns a number above 128 if it is invalid. */
static unsigned parse_bits(const char *text)
{
    unsigned bits = 0;
    size_t count = 0;
    for (; count < 3 && text[count] >= '0' && text[count] <= '9'; count++)
        bits = 10 * bits + (unsigned)(text[count] - '0');
    return count > 0 && text[count] == '\0' ? bits : 999;
}

int cidr_parse(const char *text, struct cidr *ret_cidr, struct error *error)
{
    char ip[ADDRESS_TEXT_BYTES_MAX];
    struct address address;
    struct error ignored = ERROR_INIT;
    const char *slash = strchr(text, '/');
    size_t ip_bytes = slash != NULL ? (size_t)(slash - text) : strlen(text);
    TEXT_FORMAT(ip, "%.*s", (int)ip_bytes, text);
    unsigned bits =
        slash != NULL ? parse_bits(slash + 1) + (strchr(ip, ':') == NULL ? 96 : 0) : 128;
    if (ip_bytes >= sizeof(ip) || bits > 128 || address_parse(ip, 0, &address, &ignored) < 0 ||
        address.port != 0)
        return error_set(error, ERROR_INVALID,
                         "'%.60s' is not an IP address or a CIDR such as 10.0.0.0/24", text);
    ARRAY_COPY(ret_cidr->ip, address.ip);
    ret_cidr->bits = (uint8_t)bits;
    return 0;
}

bool cidr_contains(const struct cidr *cidr, const uint8_t ip[static 16])
{
    size_t whole = cidr->bits / 8;
    unsigned rest = cidr->bits % 8;
    return memcmp(cidr->ip, ip, whole) == 0 &&
           (rest == 0 || (cidr->ip[whole] ^ ip[whole]) >> (8 - rest) == 0);
}
