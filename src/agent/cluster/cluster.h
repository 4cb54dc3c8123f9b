/* The node's membership in its cluster: seeds, labels and the identity check. */
#ifndef SHOAL_AGENT_CLUSTER_CLUSTER_H
#define SHOAL_AGENT_CLUSTER_CLUSTER_H

struct agent;

void cluster_init(struct agent *agent);
void cluster_free(struct agent *agent);

/* Lets this node start generating the keys that the cluster lacks. */
void secrets_open(struct agent *agent);

#endif
