/* Converts Services to a batch of frontends for the pod network. */
#ifndef SHOAL_AGENT_NETWORK_FRONTENDS_H
#define SHOAL_AGENT_NETWORK_FRONTENDS_H

#include <jansson.h>

#include "base/arena.h"
#include "network/podnet.h"
#include "service/service.h"

/* The addresses of nodes in the Service range. The API gives no Service the address of a node, but
 * a node can get the address of a Service. */
struct spared {
    struct number_range range;
    uint32_t *ips;
    size_t count, capacity;
    uint64_t hash;
};

/* `owners` and `names` point only into `arena`. */
struct frontends {
    struct agent *agent;
    bool (*is_host_address)(const struct agent *agent, uint32_t ip);
    struct arena arena;
    struct podnet_owner *owners;
    const char **names; /* "namespace/name" of each owner. */
    size_t owners_count, owners_capacity, names_capacity;
    bool begin; /* The batch replaces all earlier ones. */
    /* These remain from one batch to the next: */
    struct spared spared;
    uint32_t dns_ip;  /* The backend of "kube-dns". */
    json_t *grantees; /* The namespaces whose frontends depend on a grant, as keys. */
};

/* A `service_visit` whose context is the batch. */
bool frontends_add_service(void *context, const struct service *service);
/* Adds the floating addresses of the Ingresses, Gateways and the API, and returns their hash. */
uint64_t frontends_add_floating(struct frontends *batch, const struct services *services);
void frontends_add_dns(struct frontends *batch, const struct services *services);

/* Updates `spared`, and returns true if it has changed. O(nodes). */
bool frontends_find_nodes(struct frontends *batch);
/* Returns true if the address is in `spared`. */
bool frontends_is_node(const struct frontends *batch, uint32_t ip);
/* Removes the frontends that would take traffic from a node. */
void frontends_spare_nodes(struct frontends *batch);

#endif
