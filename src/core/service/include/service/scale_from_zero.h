/* Services whose connections wake a workload from zero replicas (docs/adr/0203). Addresses are IPv4
 * in host byte order. */
#ifndef SHOAL_SERVICE_SCALE_FROM_ZERO_H
#define SHOAL_SERVICE_SCALE_FROM_ZERO_H

#include "service/service.h"

struct store;

/* The 16 bytes of `counted_uid` name the object whose requests the autoscaler of `target_key`
 * counts. It is NULL if requests only wait, and wake nothing. The arguments are valid during the
 * call. */
typedef void (*on_demand_service_visit)(void *context, const struct service *service,
                                        const uint8_t *counted_uid, const char *target_key);

struct on_demand_search {
    const struct services *services;
    const struct store *store;
    on_demand_service_visit visit;
    void *context;
};
/* Visits the Service `counted_key` or, if that is another object, the Services that select the pods
 * of the target. Skips those whose connections cannot be held: headless ones, and those that
 * forward all ports. */
void services_each_on_demand(const struct on_demand_search *search, const char *counted_key,
                             const char *target_key);

/* Returns the index of the port that serves a TCP connection to `ip` and `port`, or SIZE_MAX. An
 * address that belongs to no Service is taken to be the node's. */
size_t service_port_at(const struct services *services, const struct service *service, uint32_t ip,
                       uint16_t port);
/* Returns an endpoint for the port that is ready and not terminating, or NULL. */
const struct service_endpoint *service_lasting_endpoint(const struct service *service,
                                                        size_t port_index);

struct waking_connection {
    const struct service *service;
    size_t port_index;
    const char *target_key;
    uint32_t client_ip;
    uint32_t node_ip; /* The pod may see this address instead of an external client's. */
};
/* Implements `core_may_wake`. */
bool services_may_wake(const struct services *services, const struct store *store,
                       const struct waking_connection *waking);

#endif
