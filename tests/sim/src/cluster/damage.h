/* Simulates the loss of data on a node's disk. */
#ifndef SHOAL_SIM_CLUSTER_DAMAGE_H
#define SHOAL_SIM_CLUSTER_DAMAGE_H

#include "tests/sim/src/sim_internal.h"

/* Drops about half of the objects of a stopped agent, and marks the loss as a repair does. */
void node_damage_disk(struct sim *sim, struct sim_node *node, bool loses_votes);

#endif
