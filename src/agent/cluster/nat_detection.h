/* Finds out whether peers can connect to this node (proto/gossip.md 5.3). */
#ifndef SHOAL_AGENT_CLUSTER_NAT_DETECTION_H
#define SHOAL_AGENT_CLUSTER_NAT_DETECTION_H

#include "base/address.h"
#include "base/error.h"

struct agent;

/* Before a node's first contact with members, listens on `listen` and runs the event loop until a
 * seed has connected to the advertised address. If seeds respond but none connects, the node is
 * behind NAT, which fails without WireGuard or if its address `is_given`. Sets `agent->behind_nat`,
 * also on later starts. */
int reachability_check(struct agent *agent, const struct address *listen, bool is_given,
                       struct error *error);

#endif
