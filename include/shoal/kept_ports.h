/* Looks up the ports on the nodes that are kept for their last owner (store/kept_ports.h). */
#ifndef SHOAL_KEPT_PORTS_H
#define SHOAL_KEPT_PORTS_H

#include "shoal/core.h"
#include "store/kept_ports.h"

/* Returns `store_kept_port` for the current time. `protocol` is an `enum model_protocol`. */
const struct kept_port *core_kept_port(const struct core *core, uint8_t protocol, uint16_t port);

#endif
