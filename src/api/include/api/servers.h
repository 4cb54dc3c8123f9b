/* The servers on whose word the cluster acts: webhooks, extension API servers and the identity
 * provider. A tenant must run none of them, however their names resolve (docs/adr/0310). */
#ifndef SHOAL_API_SERVERS_H
#define SHOAL_API_SERVERS_H

#include "api/api.h"
#include "base/address.h"

struct api_server {
    const char *host; /* As in the request's Host header, without the port. */
    struct address address;
    bool is_node;      /* The address is that of a node, or loopback. */
    uint64_t pod_node; /* Otherwise the node whose pod subnet has it, or 0. */
};

/* Fails with ERROR_DENIED if a request would reach a namespace that has tenants and is not trusted
 * with them. An address of the cluster that has no owner is rejected too, because this node may not
 * have heard of it yet. */
int api_check_server(struct api *api, const struct api_server *server, struct error *error);

#endif
