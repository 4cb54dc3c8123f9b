/* A range of IPv4 or IPv6 addresses. */
#ifndef SHOAL_BASE_CIDR_H
#define SHOAL_BASE_CIDR_H

#include "base/address.h"

struct cidr {
    uint8_t ip[16]; /* As in `struct address`. */
    uint8_t bits;   /* Prefix length, 0 to 128. An IPv4 /8 is 104. */
};

/* Parses "10.0.0.0/8", "fd00::/64" or a single address. Fails with ERROR_INVALID. */
int cidr_parse(const char *text, struct cidr *ret_cidr, struct error *error);
bool cidr_contains(const struct cidr *cidr, const uint8_t ip[static 16]);

#endif
