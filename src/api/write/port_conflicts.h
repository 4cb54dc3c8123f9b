/* Admission checks that keep one namespace from taking the traffic of another (docs/adr/0056). */
#ifndef SHOAL_API_WRITE_PORT_CONFLICTS_H
#define SHOAL_API_WRITE_PORT_CONFLICTS_H

#include "server/server.h"

/* Checks an Ingress's hosts and namespace budget, a LoadBalancer Service's ports, or a workload's
 * host ports. Sends an error response and returns false on denial. */
bool exposure_allows(struct api_connection *connection, const char *key,
                     const struct model_object *object);

#endif
