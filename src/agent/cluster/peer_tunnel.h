/* Tunnels from the API to the API of another node. */
#ifndef SHOAL_AGENT_CLUSTER_PEER_TUNNEL_H
#define SHOAL_AGENT_CLUSTER_PEER_TUNNEL_H

#include "api/host/peers.h"

extern const struct api_host_peers host_peers;

#endif
