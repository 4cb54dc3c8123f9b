/* The DNS server. Answers UDP and TCP queries from the zone, the cache or upstream servers. */
#ifndef SHOAL_INGRESS_DNS_SERVER_H
#define SHOAL_INGRESS_DNS_SERVER_H

#include <uv.h>

#include "dns/networks.h"
#include "dns/zone.h"
#include "src/ingress/dns/dns_tcp.h"

struct dns_server;

/* The server has no use for more descriptors than this. With fewer, it lowers its limits. */
#define DNS_SERVER_FILES_MAX 6400

/* A descriptor of -1 disables that protocol. Queries wait until `dns_server_start`, because an
 * empty table would produce false NXDOMAIN answers. It opens at most `files_count` sockets. */
struct dns_server *dns_server_new(uv_loop_t *loop, int udp_fd, int tcp_fd, size_t files_count,
                                  uint64_t seed);
void dns_server_start(struct dns_server *dns_server, struct dns_tcp_handover handover);
void dns_server_set_domain(struct dns_server *dns_server, const char *domain);
/* Sets the upstream servers and the search list from the contents of a resolv.conf. */
void dns_server_set_resolver(struct dns_server *dns_server, struct bytes text);
/* Sets the `own_domain` (dns/resolve.h) of the client with this IPv4 address: "" if it has none, or
 * NULL to forget the client. Unknown clients count as pods of the default namespace. The clients
 * with one `namespace_name`, which may be NULL, use one share of the forwarded queries. `member`
 * is its member name (dns/networks.h), or NULL. */
void dns_server_set_client(struct dns_server *dns_server, const uint8_t ip[static 4],
                           const char *own_domain, const char *namespace_name, const char *member);
/* Sets the addresses of this node's pods, in host byte order. An unknown client among them gets no
 * response to a query that a member of networks would have answered differently. */
void dns_server_set_pod_range(struct dns_server *dns_server, uint32_t first_ip, uint32_t last_ip);
/* Return the zone and the networks, which the caller fills. */
struct dns_zone *dns_server_zone(struct dns_server *dns_server);
struct dns_networks *dns_server_networks(struct dns_server *dns_server);
/* Stops accepting queries. Pending ones are still answered. */
void dns_server_stop(struct dns_server *dns_server);
/* Returns the number of pending queries. */
size_t dns_server_pending_count(const struct dns_server *dns_server);

#endif
