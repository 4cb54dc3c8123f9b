/* The built-in Service "kubernetes" in the default namespace. Its endpoints are the APIs of the
 * live nodes. model/decode/service.h defines its name and address. */
#ifndef SHOAL_API_API_SERVICE_H
#define SHOAL_API_API_SERVICE_H

#include "base/arena.h"
#include "service/service.h"

struct core;

#define API_SERVICE_PORT 443

/* Builds the Service in `arena`. Its `revision` is a hash of the endpoints. */
const struct service *api_service_build(const struct core *core, struct arena *arena);

enum api_service_nodes { API_SERVICE_ALL_NODES, API_SERVICE_THIS_NODE, API_SERVICE_OTHER_NODES };
/* Like api_service_build(), with the endpoints of only these nodes. If none of them serves the API,
 * uses all nodes. */
const struct service *api_service_preferring(const struct core *core, enum api_service_nodes nodes,
                                             struct arena *arena);

#endif
