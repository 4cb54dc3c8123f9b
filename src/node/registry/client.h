/* The worker that talks to the endpoints of one repository (client.c), as registry.c uses it. */
#ifndef SHOAL_REGISTRY_CLIENT_H
#define SHOAL_REGISTRY_CLIENT_H

#include "src/node/registry/config_mirrors_credential_order.h"
#include "worker/worker.h"

/* An address appears once per matching credential. */
#define ENDPOINTS_MAX (2 * CONFIG_ENDPOINTS_MAX)

/* Its request is the repository's name, followed by 1 to ENDPOINTS_MAX endpoints. It sends
 * WORKER_DONE once it is ready. Then each connection carries one `struct client_query`, which gets
 * any number of CLIENT_DATA messages. */
extern const struct worker_kind registry_client;

void client_put_endpoint(struct buf *request, const struct http_url *url, bool listed,
                         const struct credentials *credentials, const struct http_tls_options *tls);

enum { CLIENT_MANIFEST = 1, CLIENT_BLOB, CLIENT_DATA };

struct client_query {
    char path[IMAGE_TAG_BYTES_MAX + 32]; /* Below the repository. */
    uint64_t offset_bytes;               /* For a blob. */
    /* If a manifest still has this digest, the query gets no data. May be "". */
    char cached[IMAGE_DIGEST_BYTES_MAX];
};

#endif
