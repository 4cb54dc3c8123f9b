/* Which port of a pod a port of a Service leads to. */
#ifndef SHOAL_CLI_SERVICE_PORT_H
#define SHOAL_CLI_SERVICE_PORT_H

#include <jansson.h>
#include <stdint.h>

#include "base/error.h"

/* `service` and `pod` as the API shows them. ERROR_NOT_FOUND: the Service has no such port, or the
 * pod has no container port of the name that targetPort gives. */
int service_port_find(const json_t *service, const json_t *pod, uint16_t port, uint16_t *ret_port,
                      struct error *error);

#endif
