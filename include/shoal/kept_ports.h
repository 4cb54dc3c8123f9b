#ifndef SHOAL_KEPT_PORTS_H
#define SHOAL_KEPT_PORTS_H

#include "shoal/core.h"

/* Returns the namespace whose recently deleted Service had a port on the nodes, or NULL.
 * `protocol` is an `enum model_protocol`. */
const char *core_port_owner(const struct core *core, uint8_t protocol, uint16_t port);

#endif
