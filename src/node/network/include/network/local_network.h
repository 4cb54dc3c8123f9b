/* The network of a local cluster (docs/adr/0261): a bridge on the host with a /24, whose first
 * address is the host's. Nodes reach other networks through NAT, and only the host reaches them.
 * Addresses are in host byte order. All functions block. */
#ifndef SHOAL_NETWORK_LOCAL_NETWORK_H
#define SHOAL_NETWORK_LOCAL_NETWORK_H

#include <stdint.h>

#include "base/error.h"

/* The bridge and its nftables table, which podnet_purge() removes. The name starts with
 * PODNET_LINK_PREFIX, so the rules that admit pods in a host's firewall admit the nodes too. */
#define PODNET_LOCAL_NAME "shoal-local"
/* Receives what nodes send to the host's port 53, which a DNS server of the host may occupy. */
#define PODNET_LOCAL_DNS_PORT 7653

/* Creates or repairs the network, and enables forwarding as podnet_open() does. */
int podnet_local_create(uint32_t network, struct error *error);
/* Moves the calling process into a new network namespace, whose eth0 is on the bridge. `node` has
 * at most nine characters. */
int podnet_local_enter(const char *node, uint32_t ip, struct error *error);
/* Removes the link of a node, if it exists. */
int podnet_local_disconnect(const char *node, struct error *error);

#endif
