/* Simulates nodes that need a large state over slow links. */
#ifndef SHOAL_SIM_SCENARIO_JOINS_H
#define SHOAL_SIM_SCENARIO_JOINS_H

#include "tests/sim/src/sim_internal.h"

#define JOINS_NODES_MIN 5

/* Erases all nodes before each round. */
void joins_run(struct sim *sim, uint64_t rounds_count);

#endif
