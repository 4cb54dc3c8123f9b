/* Runs the API on a simulated node. These functions do nothing with `options.no_api`. */
#ifndef SHOAL_SIM_API_HOST_H
#define SHOAL_SIM_API_HOST_H

#include "tests/sim/src/sim_internal.h"

/* Creates the API of an agent whose core has started. */
void sim_api_start(struct sim *sim, struct sim_node *node);
/* Resets the node's connections and frees its API. Call it before the core is freed. */
void sim_api_stop(struct sim *sim, struct sim_node *node);
/* Returns NULL while the node has no API. */
struct api *sim_api_of(const struct sim_node *node);

/* Passes on an effect of the core, if it concerns the API. */
void sim_api_effect(struct sim_node *node, const struct effect *effect);
/* Call after the effects of each step. Delivers the core's replies, which may step it again. */
void sim_api_stepped(struct sim_node *node);
void sim_api_services_changed(struct sim_node *node);
/* Call it after any call into the API. */
void sim_api_wake(struct sim_node *node);
/* Lets the APIs that were woken run their requests, and sets their timers. Call it between
 * events. */
void sim_api_flush(struct sim *sim);
void sim_api_tick(struct sim_node *node, const struct sim_event *event);

#endif
