/* Applications for scenarios with many nodes and pods. An application is a Deployment with the
 * default strategy, and a Service that selects its pods. */
#ifndef SHOAL_SIM_SCENARIO_APPS_H
#define SHOAL_SIM_SCENARIO_APPS_H

#include "tests/sim/src/sim_internal.h"

#define APPS_MAX 2000

/* Returns a random node that accepts writes. Fails the run and returns NULL if there is none. */
struct sim_node *apps_pick_writer(struct sim *sim);
/* Creates `count` more applications, each through a random node. */
void apps_create(struct sim *sim, uint32_t count, uint32_t replicas);
/* Gives the next `count` applications a new template. The first follows the last. */
void apps_roll(struct sim *sim, uint32_t count);
void apps_free(struct sim *sim);

/* Call before a node loses power. */
void apps_lose_node(struct sim *sim, struct sim_node *node);
/* Checks invariant 20. Call before a node learns the result of a readiness probe. */
void apps_check_ready(struct sim *sim, struct sim_node *node, const struct sim_pod *pod);
/* Checks maxSurge (invariant 9). Call when a pod starts. */
void apps_check_start(struct sim *sim, const struct sim_node *node, const struct sim_pod *pod);
/* Checks invariants 9, 11 and 25. Call when a node tells a pod to stop. */
void apps_check_stop(struct sim *sim, const struct sim_node *node, const struct sim_pod *pod);
/* Checks invariant 17 for a random application on a random node. */
void apps_check_reasons(struct sim *sim);
/* Returns true if `core` sees one Ready, current pod per slot. Otherwise sets `reason`. */
bool apps_settled(struct sim *sim, struct core *core, char *reason);
/* Checks invariants 4, 5 and 20 on every node. The cluster must have settled. */
void apps_check(struct sim *sim);

#endif
