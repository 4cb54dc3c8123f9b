/* Invariant 88: the node that takes over a pod had predicted it. */
#ifndef SHOAL_SIM_CHECKS_SUCCESSORS_H
#define SHOAL_SIM_CHECKS_SUCCESSORS_H

#include "tests/sim/src/sim_internal.h"

struct sim_forecast;

/* Lets the pods of the node `victim` age, and records the predictions of all nodes. */
struct sim_forecast *check_successors_begin(struct sim *sim, uint64_t victim);
/* Compares them with the placement after the failover, and frees `forecast`. */
void check_successors(struct sim *sim, struct sim_forecast *forecast);

#endif
