/* Exchanges a join token for the cluster's keys, before the core and the sockets exist. The node
 * uses the unexpired token to open a stream to a seed, and retries until a peer responds. A node
 * that has keys, but not the token's key, may have missed a rotation. It also requests the keys,
 * and continues with its own if that fails. */
#ifndef SHOAL_AGENT_CLUSTER_JOIN_H
#define SHOAL_AGENT_CLUSTER_JOIN_H

#include "base/address.h"
#include "base/error.h"

struct agent;

/* If the node needs a join token, runs the event loop until a peer sends the cluster keys in
 * exchange for it, or the agent stops. Returns -1 if the token is rejected and there are no keys on
 * disk. If no seed responds, it also waits at `listen` for members that are behind NAT. */
int join_run(struct agent *agent, const struct address *listen, struct error *error);

#endif
