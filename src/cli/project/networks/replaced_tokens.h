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
/* Returns true if the manifest's auth-secret names a Secret, and not a group of keys. */
bool route_keys_has_token(const json_t *manifest);

/* Fails if the token in `secret` has been replaced on the route. Writes nothing, and uses only the
 * project's client and namespace. */
int route_keys_check_secret(const struct project *project, const json_t *route,
                            const json_t *secret, struct error *error);

/* These do nothing unless `manifest` is one of the project's routes. */

/* Fails if the route would get a token back that was replaced. `objects` is from project_list(). */
int route_keys_check(const struct project *project, const json_t *manifest, const json_t *objects,
                     struct error *error);
/* Repeats route_keys_keep() for a rollback, and then the check, because another user may have
 * replaced the token meanwhile. Marks the route's earlier tokens as replaced, so call it just
 * before the route is applied: an `up` that fails earlier has replaced nothing. Appends to `others`
 * the manifests that give the token to the other models of the endpoint; apply those next. */
int route_keys_prepare(const struct project *project, json_t *manifest, bool is_rollback,
                       json_t *others, struct error *error);

/* Marks the tokens of routes that have moved as replaced. Call it after a successful deployment,
 * which has applied the `manifests` and deleted the `orphans` among the objects `before`. */
int route_keys_finish(const struct project *project, const json_t *manifests, const json_t *before,
                      const json_t *orphans, struct error *error);

#endif
