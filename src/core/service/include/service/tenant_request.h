/* Checks TCP connections that the agent opens on behalf of a namespace, such as to an MLflow
 * server. The kernel lets a node reach everything, so the agent applies the rules for pods
 * itself. */
#ifndef SHOAL_SERVICE_TENANT_REQUEST_H
#define SHOAL_SERVICE_TENANT_REQUEST_H

#include "base/address.h"
#include "model/types.h"

enum request_place {
    REQUEST_OUTSIDE,     /* Not a known address of the cluster. */
    REQUEST_POD_NETWORK, /* In a node's pod subnet. */
    REQUEST_NODE,        /* A node's address. */
    /* A port of this node that no host process listens on, but that a pod may use. */
    REQUEST_HOST_PORT,
    REQUEST_RESERVED, /* A node's gossip port, or its own address in the pod network. */
};

/* The pod identity (namespace and labels) under which the agent connects. */
struct tenant_request {
    const char *namespace_name;
    struct model_pairs labels;
    enum request_place (*locate)(void *context, const struct address *address);
    void *context;
};

#endif
