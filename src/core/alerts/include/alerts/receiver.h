/* The receivers of alerts, as they are stored (docs/adr/0100). */
#ifndef SHOAL_ALERTS_RECEIVER_H
#define SHOAL_ALERTS_RECEIVER_H

#include "shoal/core.h"

#define ALERTS_PREFIX "alerts.shoal.dev//"
/* The key of a receiver is this prefix followed by its name. The body is {"data": {"url": sealed},
 * "format": "slack", "origin": "https://HOST"}. */
#define ALERTS_RECEIVER_PREFIX ALERTS_PREFIX "receiver."
#define ALERTS_RECEIVERS_MAX   8
#define ALERTS_KEY_BYTES       128
#define ALERTS_ERROR_BYTES     200

enum alerts_format { ALERTS_GENERIC, ALERTS_SLACK, ALERTS_ALERTMANAGER };
/* Returns false if there is no format with this name. */
bool alerts_format_find(const char *name, enum alerts_format *ret_format);
/* Returns the format of a stored receiver. */
enum alerts_format alerts_format_of(const struct core_object *receiver);

/* Returns the node that sends all alerts, as this node sees it, or 0 if none can. O(members). */
uint64_t alerts_sender(const struct core *core);

/* What the senders have recorded about a receiver. Times are 0 if the event has not happened. */
struct alerts_status {
    size_t firing_count, pending_count;
    wall_ms_t delivered_wall_ms;
    wall_ms_t failing_wall_ms;      /* Since when every request has failed. */
    char error[ALERTS_ERROR_BYTES]; /* Why; "" unless the receiver is failing. */
};
/* O(alerts). */
void alerts_status_of(const struct core *core, const struct core_object *receiver,
                      struct alerts_status *ret_status);

#endif
