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
    REQUEST_HOST_PORT,   /* A port of this node where no host program listens, but a pod may. */
    REQUEST_RESERVED,    /* A gossip port, or a node's address in the pod network. */
};

/* The agent acts as a pod with these labels in this namespace. */
struct tenant_request {
    const char *namespace_name;
    struct model_pairs labels;
    enum request_place (*locate)(void *context, const struct address *address);
    void *context;
};

#endif
