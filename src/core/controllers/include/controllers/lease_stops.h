/* Reports the pods that were stopped because their leases could not be renewed. */
#ifndef SHOAL_CONTROLLERS_LEASE_STOPS_H
#define SHOAL_CONTROLLERS_LEASE_STOPS_H

#include "controllers/control.h"

/* Describes the pods that this node has stopped for their leases in the last hour, or returns "".
 * The result is valid until the next call into the module. */
const char *control_lease_stops(const struct control *control, boot_ms_t now_boot_ms);

#endif
