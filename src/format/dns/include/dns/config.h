/* Parses the parts of resolv.conf(5) that a forwarding DNS server needs. Performs no I/O. */
#ifndef SHOAL_DNS_CONFIG_H
#define SHOAL_DNS_CONFIG_H

#include "dns/resolve.h"

/* libc uses three servers. A few more cost nothing. */
#define DNS_SERVERS_MAX 8

struct dns_config {
    char servers[DNS_SERVERS_MAX][46]; /* IPv4 or IPv6 addresses. */
    size_t servers_count;              /* At least 1; the default is 127.0.0.1. */
    struct dns_name searches[DNS_SEARCHES_MAX];
    size_t searches_count;
    bool rotates; /* "options rotate" */
};

/* Skips what it does not understand, as libc does. That includes addresses with a zone. */
void dns_config_parse(struct bytes text, struct dns_config *ret_config);

#endif
