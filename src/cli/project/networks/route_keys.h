/* Keeps a rollback from restoring a token that has been replaced, or from opening a route that has
 * been protected since. */
#ifndef SHOAL_CLI_PROJECT_NETWORKS_ROUTE_KEYS_H
#define SHOAL_CLI_PROJECT_NETWORKS_ROUTE_KEYS_H

#include <jansson.h>

/* Gives each Ingress among `manifests` the token or keys that its host and path require among the
 * `live` objects, if any. Returns true if that has changed one. */
bool route_keys_keep(json_t *manifests, const json_t *live);

#endif
