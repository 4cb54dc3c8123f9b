/* Connects a worker thread's HTTP socket to an encrypted tunnel to a peer. */
#ifndef SHOAL_AGENT_CLUSTER_PEER_BRIDGE_H
#define SHOAL_AGENT_CLUSTER_PEER_BRIDGE_H

#include <stdint.h>

struct agent;

/* Takes ownership of `fd` and relays bytes between it and the API of `node` until either side
 * closes. Closes `fd` immediately if the node is unreachable. */
void bridge_open(struct agent *agent, uint64_t node, int fd);

#endif
