/* Makes it visible that a pod was stopped for its lease (docs/adr/0189). */
#ifndef SHOAL_CONTROLLERS_LEASES_LEASE_STOPS_COUNTER_H
#define SHOAL_CONTROLLERS_LEASES_LEASE_STOPS_COUNTER_H

#include "src/core/controllers/control_internal.h"

/* Logs the stop of a local pod, reports it as a problem, and counts it in `assignment`, which the
 * caller publishes. */
void lease_stops_record(const struct reconcile_context *ctx, struct wire_assignment *assignment,
                        const char *reason);
/* Notes any node's assignment, so that the next pod of its slot can continue the count. */
void lease_stops_observe(struct control *control, const struct wire_assignment *assignment);
/* Returns the count for a pod of the slot that is about to start. */
uint32_t lease_stops_inherit(const struct control *control,
                             const struct wire_assignment *assignment);

#endif
