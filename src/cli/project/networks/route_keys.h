/* Keeps a rollback, or the reversal of a failed `up`, from restoring a token that has been
 * replaced, or from opening a route that has been protected since. */
#ifndef SHOAL_CLI_PROJECT_NETWORKS_ROUTE_KEYS_H
#define SHOAL_CLI_PROJECT_NETWORKS_ROUTE_KEYS_H

#include <jansson.h>

/* Gives each Ingress among `manifests` the token or keys that its route had last. `states` has
 * arrays of the project's objects: the live ones, and then any earlier ones, newest first. Returns
 * true if that has changed a manifest. */
bool route_keys_keep(json_t *manifests, const json_t *states);
/* Returns true if the manifest's auth-secret names a Secret, and not a group of keys. */
bool route_keys_has_token(const json_t *manifest);

#endif
