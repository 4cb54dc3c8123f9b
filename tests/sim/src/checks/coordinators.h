/* The `--rollouts` mode. */
#ifndef SHOAL_SIM_CHECKS_COORDINATORS_H
#define SHOAL_SIM_CHECKS_COORDINATORS_H

#include "tests/sim/src/sim_internal.h"

/* Injects its own faults, and ignores `options.faults`. Needs at least two nodes. */
void coordinators_run(struct sim *sim);

#endif
