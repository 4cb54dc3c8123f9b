/* Admission checks that keep one namespace from taking the traffic of another (docs/adr/0056). */
#ifndef SHOAL_API_WRITE_PORT_CONFLICTS_H
#define SHOAL_API_WRITE_PORT_CONFLICTS_H

#include "server/server.h"

/* Checks the hosts and the budget of an Ingress, the ports of a LoadBalancer Service, and the host
 * ports of a workload. Sends an error response and returns false on denial. */
bool exposure_allows(struct api_connection *connection, const char *key,
                     const struct model_object *object);

#endif
