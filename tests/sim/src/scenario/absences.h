/* Simulates long absences and node replacement. */
#ifndef SHOAL_SIM_SCENARIO_ABSENCES_H
#define SHOAL_SIM_SCENARIO_ABSENCES_H

#include "tests/sim/src/sim_internal.h"

#define ABSENCES_NODES_MIN 3

/* Starts or restarts all nodes with small tombstone limits, and plays the rounds. */
void absences_run(struct sim *sim, uint64_t rounds_count);
/* Hooks for agent starts and object changes. They do nothing outside `absences_run`. */
void absences_configure(const struct sim *sim, const struct sim_node *node,
                        struct core_config *config);
void absences_check_object(struct sim *sim, const struct sim_node *node, const char *key);

#endif
