/*
 * What the cluster's Services come to, as plain values: addresses, ports and endpoints. The same on
 * every peer that holds the same objects and claims. Pure.
 *
 * Shells get the table from brain_services (shoal/brain.h), after an EFFECT_SERVICES or whenever
 * they like. What they are handed is valid until the next brain_step or brain_services.
 *
 *     static uint64_t seen;
 *     const struct services *services = brain_services(brain);
 *     if (!services_each_changed(services, seen, visit, context))
 *         services_each(services, NULL, visit, context);     // start afresh
 *     seen = services_revision(services);
 */
#ifndef SHOAL_SERVICE_SERVICE_H
#define SHOAL_SERVICE_SERVICE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "spec/service.h"

/* A pod, or an address that a user wrote into an Endpoints or EndpointSlice. */
struct service_endpoint {
    uint8_t pod_uid[16];   /* of an address: only different from all others */
    uint64_t node;         /* of an address: 0 */
    uint32_t ip;           /* IPv4, host order; never 0 */
    const char *pod_name;  /* in the Service's namespace; "" : an address */
    const char *node_name; /* of an address, as its author wrote it; else "" */
    /* The pod is known as HOSTNAME.SERVICE.NAMESPACE.svc.cluster.local; "" : it has no name of its
     * own there. */
    const char *hostname;
    bool serving;     /* the pod's probes say that it can take requests */
    bool terminating; /* it is about to be stopped */
    /* Gets new requests: serving and not terminating, or publishNotReadyAddresses, or serving while
     * no other is ready. */
    bool ready;
    /* For each port of the Service the pod's own, host order; 0: it has none of that name. */
    const uint16_t *ports;
};

/* Ports of the machines that the agents themselves use, and that no Service gets; 0: none. */
struct service_agent_ports {
    uint16_t members;    /* TCP and UDP */
    uint16_t api;        /* TCP */
    uint16_t tunnels[2]; /* UDP */
};

struct service {
    const struct spec_service *spec; /* namespace, name, type, ports, ...; NULL: it is removed */
    const char *namespace_name;
    const char *name;
    uint8_t uid[16];
    /* The virtual address, host order; 0: headless, or an external name. `address_taken`: it is not
     * the one of the spec, which an older Service or the API has. */
    uint32_t cluster_ip;
    bool address_taken;
    /* For each port: where the machines listen for it, host order; 0: nowhere. `balancer_ports` are
     * those of type LoadBalancer. `port_taken`: an older Service, or the Ingresses if the oldest is
     * older, have one of them; a node port is another one then, a balancer port 0. A port of the
     * agents is taken, too, and 0. */
    const uint16_t *node_ports, *balancer_ports;
    bool port_taken;
    const struct service_endpoint *endpoints; /* in the order of their pods' uids */
    size_t endpoints_count;
    /* Clients are shown EndpointSlices made from `endpoints`: of pods, or of Endpoints that a user
     * wrote. False: they stand in EndpointSlices that a user wrote. */
    bool makes_slices;
    /* It has no endpoints and no ports of the machines, because it does not fit into what the
     * Services with lower names have left of the namespace's budget. */
    bool over_budget;
    uint64_t revision; /* of the last change of any of this */
};

struct services;

/* NULL: there is none of this name. A stored Service with the name of the API's is never in the
 * table. O(log n). */
const struct service *services_find(const struct services *services, const char *namespace_name,
                                    const char *name);
typedef bool (*service_visit)(void *context, const struct service *service); /* false to stop */
/* In the order of namespaces and names; NULL: of all namespaces. */
void services_each(const struct services *services, const char *namespace_name, service_visit visit,
                   void *context);

/* Rises with each change of a Service. */
uint64_t services_revision(const struct services *services);
/* Those that changed after `revision`, oldest change first, removed ones included (their `spec` is
 * NULL). False, and nothing visited: that is too long ago (or 0), take all of them. O(changes). */
bool services_each_changed(const struct services *services, uint64_t revision, service_visit visit,
                           void *context);

/* Appends why nobody answers there: "no pod matches app=wbe; did you mean app=web?". False:
 * somebody does. O(workloads). */
bool service_why(const struct services *services, const struct service *service, struct buf *text);

/* A virtual address that nobody has or wants, for a new Service: by its name, so that two peers
 * choose the same. 0: there is none. O(n). */
uint32_t services_choose_address(const struct services *services, const char *namespace_name,
                                 const char *name);
/* A free node port for the port with this index, other than those in `avoid`. 0: there is none. */
uint16_t services_choose_port(const struct services *services, enum spec_protocol protocol,
                              const char *namespace_name, const char *name, size_t index,
                              const uint16_t *avoid, size_t avoid_count);

/* Who has the virtual address, or the port of all machines; NULL: nobody. O(n). */
const struct service *services_at(const struct services *services, uint32_t cluster_ip);
const struct service *services_at_port(const struct services *services, enum spec_protocol protocol,
                                       uint16_t port);
/* Where machines take requests for Ingresses: HTTP and HTTPS, 0: nowhere. If a Service is at such a
 * port (services_at_port), it is older than all of them and has it alone. */
const uint16_t *services_ingress_ports(const struct services *services);
/* Appends which ports it wants and others have: "port 80 of the machines leads to Service a/b". */
void service_ports_taken(const struct services *services, const struct service *service,
                         struct buf *text);
void services_ingress_ports_taken(const struct services *services, struct buf *text);

#endif
