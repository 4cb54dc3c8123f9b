/* Operations on this node as a member of the cluster. */
#ifndef SHOAL_API_HOST_NODE_H
#define SHOAL_API_HOST_NODE_H

#include <jansson.h>

#include "api/host.h"
#include "model/types.h"

enum api_port_owner { API_PORT_FREE, API_PORT_OWN, API_PORT_FOREIGN };

struct api_host_node {
    /* Persistently sets this node's labels, taints and cordon state from `node`, a validated Node
     * object. */
    void (*set_metadata)(void *context, const json_t *node);
    /* Appends the cluster's CA certificate as base64-encoded PEM, the kubeconfig format. Returns
     * false if there is none yet. */
    bool (*authority)(void *context, struct buf *text);
    /* Returns when the CA that issues the nodes' certificates expires, or 0 if there is none. */
    wall_ms_t (*authority_end)(void *context);
    /* Probes the network connectivity of this node. Calls `done` exactly once, from the event loop,
     * and passes it ownership of the array. */
    void (*net_check)(void *context, void (*done)(void *user, json_t *probes), void *user);
    /* Returns true if containers are started by a shim from another build. */
    bool (*has_outdated_shim)(void *context);
    /* Signals that this node has left the cluster. The agent exits after the response is sent. */
    void (*left)(void *context);
    /* Returns whether this node keeps a port for the namespace's Services, or against them for
     * other Services or the Ingresses, even deleted ones. May be NULL. */
    enum api_port_owner (*port_owner)(void *context, const char *namespace_name,
                                      enum model_protocol protocol, uint16_t port);
};

static inline enum api_port_owner api_host_port_owner(const struct api_host *host,
                                                      const char *namespace_name,
                                                      enum model_protocol protocol, uint16_t port)
{
    return host->node->port_owner != NULL
               ? host->node->port_owner(host->context, namespace_name, protocol, port)
               : API_PORT_FREE;
}

#endif
