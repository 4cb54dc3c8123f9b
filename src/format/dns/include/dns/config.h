/* Parses the parts of resolv.conf(5) that a forwarding DNS server needs, with the defaults and
 * limits of glibc. Performs no I/O. */
#ifndef SHOAL_DNS_CONFIG_H
#define SHOAL_DNS_CONFIG_H

#include "dns/resolve.h"

#define DNS_SERVERS_MAX 3

struct dns_server_address {
    uint8_t ip[16];     /* Network byte order; IPv4 is ::ffff:a.b.c.d. */
    char interface[16]; /* The zone of a link-local address, as a name or an index; or "". */
};

struct dns_config {
    struct dns_server_address servers[DNS_SERVERS_MAX];
    size_t servers_count; /* At least 1; the default is 127.0.0.1. */
    struct dns_search_list search;
    unsigned timeout_s, attempts_count; /* Both are at least 1. */
    bool rotates, uses_edns, uses_tcp;  /* The options "rotate", "edns0" and "use-vc". */
};

/* Parses the file. Like libc, skips unknown input. */
void dns_config_parse(struct bytes text, struct dns_config *ret_config);

#endif
