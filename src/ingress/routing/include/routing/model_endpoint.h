/* A model endpoint: the routes that have the same host and path, and name models (docs/adr/0320).
 * Decides whose rules apply to it, and which paths of the model servers it exposes. */
#ifndef SHOAL_ROUTING_MODEL_ENDPOINT_H
#define SHOAL_ROUTING_MODEL_ENDPOINT_H

#include "routing/routes.h"

/* It borrows the routes, so it is valid until the table changes. */
struct endpoint {
    const struct route *routes; /* Oldest first. Those without a model are not part of it. */
    size_t count;
    /* The route whose access and CORS rules apply to all models. It is the oldest that restricts
     * access, so that adding or deleting a route without rules never opens the endpoint. */
    const struct route *rules;
};

/* `found` is a result of `routes_find` that names a model. O(routes of the endpoint). */
struct endpoint endpoint_of(const struct route *routes, size_t count, const struct route *found);
/* Returns the oldest route for this model, or NULL. */
const struct route *endpoint_find_model(const struct endpoint *endpoint, const char *name);
/* Returns false if the route has access rules of its own that those of the endpoint do not cover.
 * It then gets no requests, because it would be less protected than its owner expects. */
bool endpoint_serves(const struct endpoint *endpoint, const struct route *route);

struct endpoint_route {
    struct route route;
    struct access_policy access;
};
/* Returns a copy of `route`, in `space`, that has the rules of the endpoint. A route with rate
 * limits keeps its own. */
const struct route *endpoint_apply_rules(const struct endpoint *endpoint, const struct route *route,
                                         struct endpoint_route *space);

/* These take the normalized target that the route's server would receive. The first returns true
 * for a request that only uses a model, and the second for one of the route's `model_paths`. */
bool endpoint_is_inference(const struct route *route, struct bytes method, struct bytes target);
bool endpoint_is_listed(const struct route *route, struct bytes target);

#endif
