/* The proxy subresources of pods, Services and nodes (docs/adr/0079). */
#ifndef SHOAL_API_PROXY_PROXY_H
#define SHOAL_API_PROXY_PROXY_H

#include "src/api/request/request.h"

/* ---- proxy.c */
void proxy_pod_handle(struct api_request *request, const struct resource_path *path);
void proxy_service_handle(struct api_request *request, const struct resource_path *path);
void proxy_node_handle(struct api_request *request, const struct resource_path *path);

/* ---- exchange.c */
/* Saves the headers of a request that may reach a pod in `request->fields`. */
void proxy_keep_fields(struct api_request *request, const struct http1_head *head);

struct proxy_target {
    const uint8_t *pod_uid; /* A pod on this node. */
    const char *ip;
    uint16_t port;
    bool tls;
};
/* Sends the request to the pod, and streams its response to the client. */
void proxy_exchange(struct api_request *request, const struct proxy_target *target);
/* Sends `head` and the request's body to an extension API server, and streams its response to the
 * client. The response must begin within REQUEST_TIMEOUT_MS. */
struct api_https_target;
void proxy_exchange_extension(struct api_request *request, const struct api_https_target *target,
                              const struct buf *head);

/* ---- extensions.c */
/* Returns the extension that serves the request's path, or NULL. */
const struct extension *extension_of_request(struct api_request *request);
/* Forwards an authorized request and streams the response. Serves discovery from the last check. */
void extension_serve(struct api_request *request, const struct extension *extension);

#endif
