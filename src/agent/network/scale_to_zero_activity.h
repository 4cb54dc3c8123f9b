/* Tracks the Services whose workloads scale to zero, and reports their connections to the core
 * (docs/adr/0203). */
#ifndef SHOAL_AGENT_NETWORK_SCALE_TO_ZERO_ACTIVITY_H
#define SHOAL_AGENT_NETWORK_SCALE_TO_ZERO_ACTIVITY_H

#include <jansson.h>

#include "base/error.h"
#include "base/limit.h"
#include "service/service.h"

struct agent;

/* `on_change` is called when `on_demand_next_outdated` has a result. */
void on_demand_open(struct agent *agent, void (*on_change)(struct agent *agent));
/* Call `on_demand_free` after the event loop has stopped. */
void on_demand_close(struct agent *agent);
void on_demand_free(struct agent *agent);

/* Notes a change of an autoscaler, or of an object that it may refer to. */
void on_demand_changed(struct agent *agent, const char *namespace_name);
/* Processes those changes. Returns a new object whose keys are the namespaces for which
 * `on_demand_holds` may give new results. */
json_t *on_demand_refresh(struct agent *agent);
/* Returns true if new connections to this port of the Service must wait for a pod. */
bool on_demand_holds(struct agent *agent, const struct service *service, size_t port_index);
/* Returns a Service for which `on_demand_holds` may give a new result, or NULL. */
const struct service *on_demand_next_outdated(const struct agent *agent);
/* Returns the number of the hold queue, or 0. Sets `error` if it is needed and did not open. */
uint16_t on_demand_queue(const struct agent *agent, struct error *error);
void on_demand_measure_limits(const struct agent *agent, struct limits *limits);

/* Visits the objects that count connections, with whether they have had any since the last call. */
void on_demand_each_activity(struct agent *agent,
                             void (*visit)(void *context, const uint8_t *counted_uid,
                                           bool is_active),
                             void *context);

#endif
