/* Asks a server whether a request may pass, as ingress-nginx does with auth-url (docs/adr/0215). */
#ifndef SHOAL_ROUTING_FORWARD_AUTH_H
#define SHOAL_ROUTING_FORWARD_AUTH_H

#include "http1/forward.h"
#include "routing/routes.h"

/* Returns the route that serves the auth-url of `route`, for a request to `host`. Returns NULL
 * unless it is a route without access rules that the same namespace has set up for this purpose.
 * `routes` and `count` are those of `routes_find`. */
const struct route *forward_auth_find_route(const struct route *routes, size_t count,
                                            const struct route *route, struct bytes host);
/* Appends the request for `target` that describes the client's request `head` to the server. */
void forward_auth_write_request(const struct forward_auth *auth, const struct http1_head *head,
                                const struct http1_client *from, struct bytes target,
                                struct buf *out);
/* Appends `auth->signin` with nginx's values for its variables, such as $escaped_request_uri. */
void forward_auth_write_signin(const struct forward_auth *auth, const struct http1_head *head,
                               bool is_secure, struct buf *out);
/* Appends the lines of those fields of `head` that are in the comma-separated list `names`. */
void forward_auth_copy_fields(const struct http1_head *head, const char *names, struct buf *out);

#endif
