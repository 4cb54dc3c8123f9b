/* Chooses the node's addresses, `agent->advertise` and `agent->local_address`, and keeps them
 * current (docs/adr/0156). */
#ifndef SHOAL_AGENT_NETWORK_NODE_ADDRESS_H
#define SHOAL_AGENT_NETWORK_NODE_ADDRESS_H

#include "base/address.h"

struct agent;

/* Sets both addresses at startup. `bound` is the transport's address. Fails if an option is invalid
 * or the host has only IPv6. A host without any address uses 127.0.0.1 until it gets one. */
int node_address_choose(struct agent *agent, const struct address *bound, struct error *error);
/* Returns true if --advertise or --listen names the address. */
bool node_address_is_given(const struct agent *agent, const struct address *bound);
/* Returns false if --listen or --interface confines the API to the local address and loopback. */
bool node_address_serves_api_everywhere(const struct agent *agent);
/* Call after the host's addresses or routes have changed. Moves the node if its address is gone, or
 * if another network now leads to its peers. */
void node_address_host_changed(struct agent *agent);
/* Call when a peer has connected to `local`. A node that is alone moves to that address. */
void node_address_contacted(struct agent *agent, const struct address *local);
/* Call when the members have changed. When it first has peers, a node that reaches none of them
 * from its address moves to their network. */
void node_address_members_changed(struct agent *agent);

#endif
