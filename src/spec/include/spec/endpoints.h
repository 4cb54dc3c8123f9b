/*
 * Addresses that users wrote for a Service: an Endpoints or an EndpointSlice. Decoded from
 * canonical bytes; others are refused with ERROR_CORRUPT. One block of memory, freed by _fini.
 */
#ifndef SHOAL_SPEC_ENDPOINTS_H
#define SHOAL_SPEC_ENDPOINTS_H

#include "spec/service.h"

/* Of one EndpointSlice, and of a subset of Endpoints, as in Kubernetes. */
#define SPEC_ENDPOINTS_MAX 1000
/* Subsets of Endpoints. */
#define SPEC_ENDPOINT_GROUPS_MAX 100
#define SPEC_LABEL_SERVICE_NAME  "kubernetes.io/service-name"

struct spec_endpoint {
    uint32_t ip;           /* host order; never 0 */
    const char *hostname;  /* "" : none */
    const char *node_name; /* "" : on none of the cluster's */
    bool ready, serving, terminating;
};

struct spec_endpoint_port {
    const char *name; /* of the Service's port; "" : it has none */
    enum spec_protocol protocol;
    uint16_t port;
};

/* Each address has each of the ports. */
struct spec_endpoint_group {
    const struct spec_endpoint_port *ports;
    size_t ports_count;
    struct spec_endpoint *endpoints;
    size_t endpoints_count;
};

struct spec_endpoints {
    const char *namespace_name;
    const char *service; /* "" : none has them */
    struct spec_endpoint_group *groups;
    size_t groups_count;

    void *memory;
};

/* `canonical` is one canonical Endpoints or EndpointSlice. */
int spec_endpoints_decode(struct bytes canonical, struct spec_endpoints *ret_endpoints,
                          struct error *error);
void spec_endpoints_fini(struct spec_endpoints *endpoints); /* zeroed structs are fine */

#endif
