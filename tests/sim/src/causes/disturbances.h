/* Invariant 330: a node's failure has a cause. Several guarantees do not apply once a running node
 * has been declared dead, and several checks need a node that is synchronized and accepts writes. A
 * core must not escape those checks by reporting problems while the simulator causes none. */
#ifndef SHOAL_SIM_CAUSES_DISTURBANCES_H
#define SHOAL_SIM_CAUSES_DISTURBANCES_H

#include "tests/sim/src/sim_internal.h"

/* Notes whether the cluster is disturbed. Call it for each event. */
void disturbances_sample(struct sim *sim);
/* Call before an agent starts. */
void disturbances_note_start(struct sim *sim, struct sim_node *node);
/* Call when the observer declares a member dead. That may be the ID that `node` had before it lost
 * its disk. */
void disturbances_check_death(struct sim *sim, const struct sim_node *observer,
                              struct sim_node *node, uint64_t node_id);
/* Call instead of a check that cannot run because of `problem`. Fails unless a recent disturbance
 * explains that. */
void disturbances_expect(struct sim *sim, const char *problem);

#endif
