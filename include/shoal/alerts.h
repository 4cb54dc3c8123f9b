/* The state of alerts (docs/adr/0100). */
#ifndef SHOAL_ALERTS_H
#define SHOAL_ALERTS_H

#include "alerts/alerts.h"
#include "shoal/core.h"

/* Returns the node that sends all alerts, as this node sees it, or 0 if none can. O(members). */
uint64_t core_alerts_sender(const struct core *core);
/* `key` is that of an existing receiver. O(alerts). */
void core_alerts_status(const struct core *core, const char *key, struct alerts_status *ret_status);

#endif
