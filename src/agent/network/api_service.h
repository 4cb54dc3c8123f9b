/* The built-in Service "kubernetes" in the default namespace. It forwards to the API of any live
 * node, so pods can reach the API while their own node's agent restarts. model/decode/service.h
 * defines its name and address. */
#ifndef SHOAL_AGENT_NETWORK_API_SERVICE_H
#define SHOAL_AGENT_NETWORK_API_SERVICE_H

#include "base/arena.h"
#include "service/service.h"

struct agent;

#define API_SERVICE_PORT 443

/* Builds the Service in `arena`. Its `revision` is a hash of the endpoints. */
const struct service *api_service_build(const struct agent *agent, struct arena *arena);

#endif
