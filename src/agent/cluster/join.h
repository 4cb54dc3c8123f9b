/* Exchanges a join token for the cluster's keys, before the core and the sockets exist. The node
 * opens a stream to a seed, which the token permits until it expires, and retries until a peer
 * responds. A node whose keys do not include the token's key may have missed a rotation. It also
 * sends the request, but continues with its own keys if that fails. */
#ifndef SHOAL_AGENT_CLUSTER_JOIN_H
#define SHOAL_AGENT_CLUSTER_JOIN_H

#include "base/error.h"

struct agent;

/* Runs the event loop until a peer exchanges the token for the keys or the agent stops. Returns -1
 * if the token is rejected and there are no keys on disk. Does nothing if no token is needed. */
int join_run(struct agent *agent, struct error *error);

#endif
