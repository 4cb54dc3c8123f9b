/* The DNS server. Answers UDP and TCP queries from the zone, the cache or upstream servers. */
#ifndef SHOAL_EDGE_NAMES_H
#define SHOAL_EDGE_NAMES_H

#include <uv.h>

#include "dns/zone.h"

struct names;

/* A descriptor of -1 disables that protocol. Queries wait until `dns_server_start`, because an
 * empty table would produce false NXDOMAIN answers. */
struct names *names_new(uv_loop_t *loop, int udp_fd, int tcp_fd, uint64_t seed);
void names_start(struct names *names);
void names_set_domain(struct names *names, const char *domain);
/* Sets the upstream servers and the search list from the contents of a resolv.conf. */
void names_set_resolver(struct names *names, struct bytes text);
/* Returns the zone, which the caller fills. */
struct dns_zone *names_zone(struct names *names);
/* Stops accepting queries. Pending ones are still answered. */
void names_stop(struct names *names);
/* Returns the number of pending queries. */
size_t names_waiting_count(const struct names *names);

struct names_counts {
    uint64_t queries, from_zone, from_cache, forwarded, failed;
};
const struct names_counts *names_counts(const struct names *names);

#endif
