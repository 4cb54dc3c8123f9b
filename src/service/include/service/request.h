/*
 * TCP connections that the agent opens on behalf of a namespace, such as to an MLflow server. The
 * kernel lets a node reach everything, so the agent applies the rules for pods itself. Pure.
 */
#ifndef SHOAL_SERVICE_REQUEST_H
#define SHOAL_SERVICE_REQUEST_H

#include "base/address.h"
#include "spec/types.h"

enum request_place {
    REQUEST_OUTSIDE,     /* not a known address of the cluster */
    REQUEST_POD_NETWORK, /* in the pod subnet of a node */
    REQUEST_NODE,        /* of a node */
    REQUEST_HOST_PORT,   /* of this node, but no program on it listens there: a pod may */
    REQUEST_RESERVED,    /* a gossip port, or a node's address in the pod network */
};

/* The agent acts as a pod with these labels in this namespace. */
struct tenant_request {
    const char *namespace_name;
    struct spec_pairs labels;
    enum request_place (*locate)(void *context, const struct address *address);
    void *context;
};

#endif
