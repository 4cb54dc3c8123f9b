/* Keeps a node from joining if its peers cannot connect to it (proto/gossip.md 5.3). */
#ifndef SHOAL_AGENT_CLUSTER_REACHABILITY_H
#define SHOAL_AGENT_CLUSTER_REACHABILITY_H

#include "base/address.h"
#include "base/error.h"

struct agent;

/* Before a node's first contact with members, listens on `listen` and runs the event loop until a
 * seed has connected to the advertised address. Returns -1 if seeds respond, but none connects. */
int reachability_check(struct agent *agent, const struct address *listen, struct error *error);

#endif
