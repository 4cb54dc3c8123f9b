/* A few workloads of other kinds than Deployments with Services, so that their invariants apply to
 * a scenario. */
#ifndef SHOAL_SIM_SCENARIO_EXTRAS_H
#define SHOAL_SIM_SCENARIO_EXTRAS_H

#include "tests/sim/src/sim_internal.h"

void extras_create(struct sim *sim);
/* Deletes a Deployment, and starts more Jobs and the register clients. */
void extras_change(struct sim *sim);
/* For each kind of workload, marks a node that runs one of its pods. Returns the number of marked
 * nodes, which is at most `count_max`. */
uint32_t extras_mark_nodes(struct sim *sim, bool *marked, uint32_t count_max);

#endif
