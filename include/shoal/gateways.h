/* Checks writes of the objects of the Gateway API (docs/adr/0246). */
#ifndef SHOAL_GATEWAYS_H
#define SHOAL_GATEWAYS_H

#include "shoal/core.h"

/* Returns false and appends the reason if storing `body` under `key` would claim a host of another
 * namespace, or exceed a budget. Call `core_services` first. O(Gateways and routes). */
bool core_gateway_allows(const struct core *core, const char *key, struct bytes body,
                         struct buf *reason);

#endif
