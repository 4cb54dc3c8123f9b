/* Parses the parts of resolv.conf(5) that a forwarding DNS server needs. Performs no I/O. */
#ifndef SHOAL_DNS_CONFIG_H
#define SHOAL_DNS_CONFIG_H

#include "dns/resolve.h"

/* Maximum name servers; libc uses only three. */
#define DNS_SERVERS_MAX 8

struct dns_config {
    char servers[DNS_SERVERS_MAX][46]; /* IPv4 or IPv6 addresses. */
    size_t servers_count;              /* At least 1; the default is 127.0.0.1. */
    struct dns_name searches[DNS_SEARCHES_MAX];
    size_t searches_count;
    bool rotates; /* Set by "options rotate". */
};

/* Parses the file. Like libc, skips unknown input, including addresses with an IPv6 zone. */
void dns_config_parse(struct bytes text, struct dns_config *ret_config);

#endif
