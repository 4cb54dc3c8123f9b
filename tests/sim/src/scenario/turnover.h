/* Simulates nodes that are removed, banned, leave and join, while the cluster key is rotated. */
#ifndef SHOAL_SIM_SCENARIO_TURNOVER_H
#define SHOAL_SIM_SCENARIO_TURNOVER_H

#include "tests/sim/src/sim_internal.h"

/* Two nodes stay while a third is replaced, and two addresses are spare. */
#define TURNOVER_NODES_MIN 5

/* Erases all nodes, creates a cluster with a key ring, and plays the rounds. */
void turnover_run(struct sim *sim, uint64_t rounds_count);
/* The hook for agent starts. It does nothing outside `turnover_run`. */
void turnover_configure(const struct sim *sim, const struct sim_node *node, char name[static 16],
                        struct core_config *config);

#endif
