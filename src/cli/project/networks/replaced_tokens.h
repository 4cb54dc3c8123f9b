/* Keeps an `up`, its reversal and a rollback from restoring a token that has been replaced. The
 * last two also do not open a route that has been protected since. */
#ifndef SHOAL_CLI_PROJECT_NETWORKS_REPLACED_TOKENS_H
#define SHOAL_CLI_PROJECT_NETWORKS_REPLACED_TOKENS_H

#include <jansson.h>

struct error;
struct project;

/* Gives each Ingress among `manifests` the token or keys that its route had last. `states` has
 * arrays of the project's objects: the live ones, and then any earlier ones, newest first. Returns
 * true if that has changed a manifest. */
bool route_keys_keep(json_t *manifests, const json_t *states);
/* Does the same for one manifest of a rollback, with the routes as they are now. Call it just
 * before the manifest is applied, because another user may have replaced the token meanwhile. */
int route_keys_refresh(const struct project *project, json_t *manifest, struct error *error);
/* Returns true if the manifest's auth-secret names a Secret, and not a group of keys. */
bool route_keys_has_token(const json_t *manifest);

/* These do nothing unless `manifest` is one of the project's routes, and has a token or keys. */

/* Fails if the route would get a token back that was replaced. `objects` is from project_list(). */
int route_keys_check(const struct project *project, const json_t *manifest, const json_t *objects,
                     struct error *error);
/* Marks the route's earlier tokens as replaced. Call it just before the route is applied, because
 * an `up` that fails earlier has replaced nothing. Fails if its own was replaced meanwhile. */
int route_keys_record(const struct project *project, const json_t *manifest, struct error *error);

#endif
