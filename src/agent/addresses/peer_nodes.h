/* Translates what the core knows about a member into the terms of the pod network. */
#ifndef SHOAL_AGENT_ADDRESSES_PEER_NODES_H
#define SHOAL_AGENT_ADDRESSES_PEER_NODES_H

#include "network/podnet.h"
#include "shoal/core.h"

struct podnet_node peer_node_of(const struct core *core, const struct wire_member *peer);
/* Returns where the peer's agent accepts connections from this node. If the peer is behind NAT or
 * relayed, that is its gateway in the pod network (docs/adr/0324). */
struct address peer_node_address(const struct core *core, const struct wire_member *peer);

#endif
