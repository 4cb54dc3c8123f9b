/* Resolves a client config to the server that a request goes to. */
#ifndef SHOAL_API_CALLS_DESTINATION_H
#define SHOAL_API_CALLS_DESTINATION_H

#include "api/host/https.h"
#include "src/api/calls/call.h"

/* See `struct api_https_target`. `path` is escaped, and may be empty. */
struct call_destination {
    struct buf authority, path, endpoint, ca_pem;
    bool skips_verification, as_front_proxy;
};

/* Chooses a ready endpoint at random if the server is a Service. Fails with ERROR_NOT_FOUND if the
 * Service or its port does not exist, ERROR_UNAVAILABLE if it has no ready endpoint, or
 * ERROR_INVALID. Even then, `authority` and `path` are set, and the destination must be freed. */
int call_destination_init(struct call_destination *destination, struct api *api,
                          const struct call_server *server, struct error *error);
void call_destination_fini(struct call_destination *destination);
/* The result borrows from `destination`. */
struct api_https_target call_destination_target(const struct call_destination *destination);

#endif
