/* The node's membership in its cluster: keys, seeds, labels and the identity check. */
#ifndef SHOAL_AGENT_CLUSTER_CLUSTER_H
#define SHOAL_AGENT_CLUSTER_CLUSTER_H

#include "api/host/node.h"

struct agent;

void cluster_init(struct agent *agent);
/* Also wipes the keys. */
void cluster_free(struct agent *agent);

extern const struct api_host_node host_node;

#endif
