/* Reports the pods that were stopped because their leases could not be renewed. */
#ifndef SHOAL_CONTROLLERS_LEASE_STOPS_H
#define SHOAL_CONTROLLERS_LEASE_STOPS_H

#include "controllers/control.h"

/* Describes the pods that this node has stopped for their leases in the last hour, or returns "".
 * The result is valid until the next call into the module. */
const char *control_lease_stops(const struct control *control, boot_ms_t now_boot_ms);

/* Reports that the pod's processes were gone when the agent started, without a reboot. If it had a
 * lease, counts the stop in `assignment`. Call it before the pod is adopted or resumed. */
void control_pod_killed(struct control *control, const struct control_view *view,
                        struct wire_assignment *assignment, const struct control_output *output);
/* Returns true while this node is giving up a lease that nothing uses. If it stopped now, the next
 * pod would wait for that lease to expire. O(leases). */
bool control_is_releasing(const struct control *control);

#endif
