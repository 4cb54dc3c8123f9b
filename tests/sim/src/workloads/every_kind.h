/* Invariant 83: a watch of any kind ends up equal to a list, in all fields. */
#ifndef SHOAL_SIM_EVERY_KIND_H
#define SHOAL_SIM_EVERY_KIND_H

#include "tests/sim/src/sim_internal.h"

void every_kind_start(struct sim *sim);
void every_kind_stop(struct sim *sim);
/* Compares the informers' copies with lists. Takes virtual time only while they differ. */
void every_kind_check(struct sim *sim, const char *when);
/* Creates a workload whose status changes with time alone, and leaves it running. */
void check_status_over_time(struct sim *sim);

#endif
