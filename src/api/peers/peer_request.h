/* The only way for this module to send a request to another node (enforced by scripts/check). Each
 * tunnel carries one request, so it has only one user identity. See
 * docs/adr/0052-one-identity-per-tunnel.md. */
#ifndef SHOAL_API_PEERS_PEER_REQUEST_H
#define SHOAL_API_PEERS_PEER_REQUEST_H

#include "api/host/peers.h"
#include "api/peer_target.h"
#include "src/api/request/request.h"

struct peer_request {
    const struct peer_target *target;
    /* The client whose method, body, upgrade headers and identity are forwarded, along with the
     * `tail` and `fields` of a proxy request. If NULL, the
     * request is anonymous, which works only for routes that allow anonymous peers. */
    const struct api_request *client;
    const char *method; /* For an anonymous request; NULL means GET. */
    struct bytes body;  /* For an anonymous request. */
};

/* Builds the target of a forwarded request from the decoded path that was authorized here, not from
 * the client's raw URL. */
struct peer_target relay_target(const struct api_request *request);
/* Returns true if the request is forwarded with its Upgrade headers. */
bool peer_request_upgrades(const struct api_request *request);

/* Opens a tunnel and sends the request. The caller owns `*ret_peer`, as with
 * `api_host.peers->open`. Fails with ERROR_INVALID if the request cannot be represented in HTTP, or
 * with an error from `peer_open`. */
int peer_request_send(struct api *api, uint64_t node, const struct peer_request *request,
                      const struct api_peer_callbacks *callbacks, void **ret_peer,
                      struct error *error);

#endif
