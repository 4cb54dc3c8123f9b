/* Invariant 181: a UID is never on two nodes. */
#ifndef SHOAL_SIM_CHECKS_IDENTITY_H
#define SHOAL_SIM_CHECKS_IDENTITY_H

#include "tests/sim/src/sim_internal.h"

void identity_pod_started(struct sim *sim, const struct sim_node *node,
                          const struct wire_assignment *assignment);
/* Lets both sides of a partition start one Pending pod. The cluster must have converged. */
void check_identity(struct sim *sim);

#endif
