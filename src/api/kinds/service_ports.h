/* Decides whether a namespace may use a port on the nodes that a Service has released. */
#ifndef SHOAL_API_KINDS_SERVICE_PORTS_H
#define SHOAL_API_KINDS_SERVICE_PORTS_H

#include "api/api.h"
#include "model/types.h"

/* Returns true if a port on the nodes is kept from the namespace's tenants for its last owner. */
bool service_port_is_kept(struct api *api, const char *namespace_name, enum model_protocol protocol,
                          uint16_t port);
/* Returns true if the namespace may take a port back (see `services_may_return`). */
bool service_may_return(struct api *api, const char *namespace_name, enum model_protocol protocol,
                        uint16_t port);

#endif
