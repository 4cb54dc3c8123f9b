/* Aggregated discovery: apidiscovery.k8s.io/v2. Each function takes ownership of its JSON argument.
 */
#ifndef SHOAL_API_READ_AGGREGATED_DISCOVERY_H
#define SHOAL_API_READ_AGGREGATED_DISCOVERY_H

#include "src/api/request/request.h"

#define AGGREGATED_DISCOVERY_TYPE                                                                  \
    "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList"

/* Returns true if the client prefers this format to legacy discovery. */
bool aggregated_discovery_is_wanted(const struct api_request *request);

/* Converts the `resources` of an APIResourceList. */
json_t *aggregated_discovery_version(const char *version, json_t *entries);
/* Builds a group from its versions, with the preferred version first. */
json_t *aggregated_discovery_group(const char *name, json_t *versions);
json_t *aggregated_discovery_list(json_t *groups);

#endif
