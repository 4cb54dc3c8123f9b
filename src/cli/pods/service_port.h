/* Maps a Service port to a pod's target port. */
#ifndef SHOAL_CLI_PODS_SERVICE_PORT_H
#define SHOAL_CLI_PODS_SERVICE_PORT_H

#include <jansson.h>
#include <stdint.h>

#include "base/error.h"

/* `service` and `pod` are API objects. Fails with ERROR_NOT_FOUND if the Service has no such port,
 * or the pod lacks the port named by targetPort. */
int service_port_find(const json_t *service, const json_t *pod, uint16_t port, uint16_t *ret_port,
                      struct error *error);

#endif
