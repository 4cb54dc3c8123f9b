/* Measures Service and Ingress budget usage in the namespace that uses the most. */
#ifndef SHOAL_SERVICE_LIMITS_H
#define SHOAL_SERVICE_LIMITS_H

#include "base/limit.h"
#include "service/service.h"

#define SERVICES_NODE_PORTS_COUNT (MODEL_NODE_PORT_MAX - MODEL_NODE_PORT_MIN + 1)

/* Returns how many node ports a single port of an exposed Service consumes. */
uint64_t services_node_ports_taken(bool is_balancer, int64_t port);
/* Returns how many node ports a Service of any type consumes. */
uint64_t services_node_ports_of(const struct model_service *spec);

/* Sets the Service and Ingress entries of `limits`, as of the last refresh. O(Services). */
void services_measure_limits(const struct services *services, struct limits *limits);

#endif
