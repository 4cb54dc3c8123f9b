/* A range of IPv4 or IPv6 addresses. */
#ifndef SHOAL_BASE_CIDR_H
#define SHOAL_BASE_CIDR_H

#include "base/address.h"

struct cidr {
    uint8_t ip[16]; /* as in struct address */
    uint8_t bits;   /* of the prefix, 0 to 128; an IPv4 /8 has 104 */
};

/* Parses "10.0.0.0/8", "fd00::/64" or a single address. ERROR_INVALID otherwise. */
int cidr_parse(const char *text, struct cidr *ret_cidr, struct error *error);
bool cidr_contains(const struct cidr *cidr, const uint8_t ip[static 16]);

#endif
