/* Decodes user-written Endpoints and EndpointSlices. Input that is not canonical fails with
 * ERROR_CORRUPT. The result is one allocation, freed by _fini. */
#ifndef SHOAL_MODEL_DECODE_ENDPOINTS_H
#define SHOAL_MODEL_DECODE_ENDPOINTS_H

#include "base/address.h"
#include "model/decode/service.h"

/* Maximum addresses per EndpointSlice or Endpoints subset, as in Kubernetes. */
#define MODEL_ENDPOINTS_MAX 1000
/* Maximum subsets per Endpoints object. */
#define MODEL_ENDPOINT_GROUPS_MAX 100
#define MODEL_LABEL_SERVICE_NAME  "kubernetes.io/service-name"

struct model_endpoint {
    uint32_t ip;           /* Host byte order; never 0. */
    const char *hostname;  /* "" if there is none. */
    const char *node_name; /* "" if not on a cluster node. */
    bool ready, serving, terminating;
};

struct model_endpoint_port {
    const char *name; /* Name of the Service port; "" if unnamed. */
    enum model_protocol protocol;
    uint16_t port; /* 0 if the object has no valid port number. */
};

/* A set of addresses that all serve the same ports. */
struct model_endpoint_group {
    struct model_endpoint_port *ports;
    size_t ports_count;
    struct model_endpoint *endpoints;
    size_t endpoints_count;
};

struct model_endpoints {
    const char *service; /* "" if they belong to no Service. */
    struct model_endpoint_group *groups;
    size_t groups_count;

    void *memory;
};

/* Returns why a Service cannot forward to the address, or NULL if it can. */
const char *model_endpoint_problem(const struct address *address);

/* `canonical` is one canonical Endpoints or EndpointSlice. Skips the addresses that
 * model_endpoint_problem() rejects. */
int model_endpoints_decode(struct bytes canonical, struct model_endpoints *ret_endpoints,
                           struct error *error);
void model_endpoints_fini(struct model_endpoints *endpoints); /* Accepts a zeroed struct. */

#endif
