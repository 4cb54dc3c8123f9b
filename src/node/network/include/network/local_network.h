/* The network of a local cluster (docs/adr/0261): a bridge on the host with a /24, whose first
 * address is the host's. Nodes reach other networks through NAT, and only the host reaches them.
 * Addresses are in host byte order. All functions block. */
#ifndef SHOAL_NETWORK_LOCAL_NETWORK_H
#define SHOAL_NETWORK_LOCAL_NETWORK_H

#include <stddef.h>
#include <stdint.h>

#include "base/error.h"

/* The bridge and its nftables table, which podnet_purge() removes. The name starts with
 * PODNET_LINK_PREFIX, so the rules that admit pods in a host's firewall admit the nodes too. */
#define PODNET_LOCAL_NAME "shoal-local"
/* Receives what nodes send to the host's port 53, which a DNS server of the host may occupy. */
#define PODNET_LOCAL_DNS_PORT 7653
/* On a node's 127.0.0.1, receives the connections that are meant for the host's localhost. */
#define PODNET_LOCAL_RELAY_PORT  7654
#define PODNET_LOCAL_PREFIX_BITS 24
#define PODNET_LOCAL_PORTS_MAX   32

/* TCP ports. Unused items are 0. */
struct podnet_local_ports {
    uint16_t items[PODNET_LOCAL_PORTS_MAX];
    size_t count;
};

/* Returns true if the host has a route to a /16 or a smaller network that overlaps the /24. */
bool podnet_local_is_taken(uint32_t network);
/* Creates or repairs the network, and enables forwarding as podnet_open() does. */
int podnet_local_create(uint32_t network, struct error *error);
/* Moves the calling process into a new network namespace, whose eth0 is on the bridge. `node` has
 * at most nine characters. */
int podnet_local_enter(const char *node, uint32_t ip, struct error *error);
/* Finds the ports on which the calling node listens on all addresses. */
void podnet_local_listeners(struct podnet_local_ports *ret_ports);
/* Adds a port, unless the list has it or is full. */
void podnet_local_ports_add(struct podnet_local_ports *ports, uint16_t port);
/* Replaces the rules of the calling node. Its own connections to the `relayed` ports of 127.0.0.0/8
 * go to PODNET_LOCAL_RELAY_PORT. Those of its pods to their gateway go to `host_ip`, unless the
 * port is that of a pod or a Service, or is in `own`. */
int podnet_local_redirect(uint32_t host_ip, uint32_t pod_network,
                          const struct podnet_local_ports *relayed,
                          const struct podnet_local_ports *own, struct error *error);
/* Removes the link of a node, if it exists. */
int podnet_local_disconnect(const char *node, struct error *error);

#endif
