/* Terminating namespaces: their status, their finalizers, and the refusal of new objects. */
#ifndef SHOAL_API_STRATEGIES_NAMESPACE_LIFECYCLE_H
#define SHOAL_API_STRATEGIES_NAMESPACE_LIFECYCLE_H

#include "src/api/request/request.h"

/* Checks that the request can write the object `key` in its namespace. An object that exists can
 * always be updated, so that its finalizers can be removed. Sends an error response and returns
 * false otherwise. */
bool namespace_admits(struct api_request *request, const struct resource_path *path,
                      const struct model_key *key);

bool namespace_choose(struct api_request *request, const struct resource_path *path, json_t *json);
/* The `grant` hook. Carries over the recorded usage, and checks a change of trust. */
bool namespace_keep_trust(struct api_request *request, const struct resource_path *path,
                          struct model_object *object);

#endif
