/* An agent that starts without --join creates a cluster. If nobody has used that cluster, the node
 * may still join another one. */
#ifndef SHOAL_AGENT_STATE_UNUSED_CLUSTER_H
#define SHOAL_AGENT_STATE_UNUSED_CLUSTER_H

#include "base/error.h"

struct agent;
struct seal_cluster;

/* Does nothing unless the agent has --join and the token of another cluster than that of its open
 * state. Then moves the state and the keys to DATA_DIR/cluster-ID, and opens an empty state. Fails
 * with ERROR_CONFLICT, and changes nothing, if there is another node, a volume, or any object but
 * credentials. */
int unused_cluster_set_aside(struct agent *agent, const struct seal_cluster *token,
                             struct error *error);

#endif
