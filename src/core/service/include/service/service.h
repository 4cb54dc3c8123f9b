/* The cluster's Services, resolved to addresses, ports and endpoints. The result is the same on
 * every node that has the same objects and assignments, and presumes the same about silent nodes.
 * Only `is_avoided` differs.
 *
 * Callers get the table from `core_services` (shoal/core.h), after an EFFECT_SERVICES or at any
 * time. It is valid until the next `core_step` or `core_services`. To follow changes, call
 * `services_each_changed` with the last `services_revision`, and fall back to `services_each` if it
 * returns false. */
#ifndef SHOAL_SERVICE_H
#define SHOAL_SERVICE_H

#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "model/decode/service.h"
#include "model/decode/service_range.h"

/* A pod, or a manual address from an Endpoints or EndpointSlice object. */
struct service_endpoint {
    uint8_t pod_uid[16];    /* For a manual address, an arbitrary unique value. */
    uint8_t object_uid[16]; /* The UID that clients see, which differs for a standalone Pod. */
    uint64_t node;          /* The pod's node; 0 for a manual address. */
    uint32_t ip;            /* IPv4 in host byte order; never 0. */
    const char *pod_name;   /* In the Service's namespace; "" for a manual address. */
    const char *node_name;  /* The node name given for a manual address; otherwise "". */
    /* The pod's DNS name is HOSTNAME.SERVICE.NAMESPACE.svc.cluster.local; "" if it has none. */
    const char *hostname;
    bool serving;     /* The pod passes its readiness probes. */
    bool terminating; /* The pod is about to be stopped. */
    /* The endpoint gets new requests: it is serving and not terminating, or
     * publishNotReadyAddresses is set, or it is serving and no other endpoint is ready. */
    bool ready;
    /* Its node is unreachable, and it is ready only because no other endpoint is. */
    bool is_silent;
    /* This node has no direct path to its node, but has one to another ready endpoint. */
    bool is_avoided;
    /* The target port for each Service port, in host byte order; 0 if the pod has no port of that
     * name. */
    const uint16_t *ports;
    uint64_t source_hash; /* Private: identifies the assignment and template that it came from. */
};

/* Returns true if this node sends new requests to the endpoint. */
static inline bool service_endpoint_is_used(const struct service_endpoint *endpoint)
{
    return endpoint->ready && !endpoint->is_avoided;
}

/* Host ports that the agents use and no Service can have; 0 for none. */
struct service_agent_ports {
    uint16_t members;    /* The gossip port, TCP and UDP. */
    uint16_t api;        /* The API port, TCP. */
    uint16_t tunnels[2]; /* The tunnel ports, UDP. */
};

struct service {
    const struct model_service *spec; /* NULL if the Service was removed. */
    const char *namespace_name;
    const char *name;
    uint8_t uid[16];
    /* The cluster IP in host byte order; 0 for headless and ExternalName Services. `address_taken`
     * means that an older Service or the API has the requested IP, or that it is outside the
     * Service range, so `cluster_ip` differs from the spec. */
    uint32_t cluster_ip;
    bool address_taken;
    /* The host port for each Service port, in host byte order, or 0. `balancer_ports` are for type
     * LoadBalancer. `port_taken` is set if an older Service or Ingress, or the agent, has a
     * requested port. Such a port is 0, except that a node port lost to a Service or Ingress is
     * reassigned. */
    const uint16_t *node_ports, *balancer_ports;
    bool port_taken;
    /* The floating address in host byte order, or 0. If the spec has one and this is 0, either an
     * older Service has it and cannot share it, which sets `floating_taken`, or no AddressPool
     * permits it. */
    uint32_t floating_ip;
    bool floating_taken;
    const struct service *next_sharing;       /* The next newer Service on that address, or NULL. */
    const struct service_endpoint *endpoints; /* Sorted by pod UID. */
    size_t endpoints_count;
    /* The Service has no endpoints or host ports, because Services that sort before it by name used
     * up the namespace's budget. */
    bool over_budget;
    uint64_t revision; /* The revision of the last change to any field. */
};

struct services;

/* Returns the Service, or NULL. A stored Service with the API Service's name is never in the table.
 * O(log n). */
const struct service *services_find(const struct services *services, const char *namespace_name,
                                    const char *name);
/* Visitor callback. Returns false to stop the iteration. */
typedef bool (*service_visit)(void *context, const struct service *service);
/* Visits Services by namespace and name. A NULL `namespace_name` selects all namespaces. */
void services_each(const struct services *services, const char *namespace_name, service_visit visit,
                   void *context);

/* Returns a number that increases with each change of a Service. */
uint64_t services_revision(const struct services *services);
/* Visits the Services that changed after `revision`, oldest change first. Removed ones have a NULL
 * `spec`. Returns false without visiting any if `revision` is 0 or too old. O(changes). */
bool services_each_changed(const struct services *services, uint64_t revision, service_visit visit,
                           void *context);

/* Returns true, and appends why, if the Service has no working endpoint: "no pod matches app=wbe;
 * did you mean app=web?". O(workloads). */
bool service_why(const struct services *services, const struct service *service, struct buf *text);

/* Returns the range of cluster IPs. */
struct number_range services_range(const struct services *services);
/* Returns a free cluster IP for a new Service, or 0. The IP derives from the name, so all nodes
 * agree. O(n). */
uint32_t services_choose_address(const struct services *services, const char *namespace_name,
                                 const char *name);
/* Returns a free node port, not in `avoid`, for the Service port at `index`; or 0. */
uint16_t services_choose_port(const struct services *services, enum model_protocol protocol,
                              const char *namespace_name, const char *name, size_t index,
                              const uint16_t *avoid, size_t avoid_count);

/* Return the Service that has a cluster IP or a host port, or NULL. O(n). */
const struct service *services_at(const struct services *services, uint32_t cluster_ip);
const struct service *services_at_port(const struct services *services,
                                       enum model_protocol protocol, uint16_t port);
/* Returns the host ports for Ingress HTTP and HTTPS; 0 for none. A Service that is older than all
 * Ingresses may hold such a port exclusively (`services_at_port`). */
const uint16_t *services_ingress_ports(const struct services *services);
/* Append a message for each requested port that is taken, such as "host port 80 is used by Service
 * a/b". */
void service_ports_taken(const struct services *services, const struct service *service,
                         struct buf *text);
void services_ingress_ports_taken(const struct services *services, struct buf *text);

#endif
