/* Decodes Services and the parts of pod templates that Services need. Input that is not canonical
 * fails with ERROR_CORRUPT. Each struct is one allocation, freed by its _fini. */
#ifndef SHOAL_MODEL_DECODE_SERVICE_H
#define SHOAL_MODEL_DECODE_SERVICE_H

#include <stddef.h>
#include <stdint.h>

#include <jansson.h>

#include "base/buf.h"
#include "base/error.h"
#include "model/decode/network_policy.h"
#include "model/types.h"

#define MODEL_NODE_PORT_MIN     30000
#define MODEL_NODE_PORT_MAX     32767
#define MODEL_SERVICE_PORTS_MAX 100
#define MODEL_SOURCE_RANGES_MAX 256 /* Each is a kernel element for each port. */

/* The predecessor of loadBalancerSourceRanges, with commas between the ranges. */
#define MODEL_ANNOTATION_SOURCE_RANGES "service.beta.kubernetes.io/load-balancer-source-ranges"

/* With "true", the cluster IP forwards every port to the same port of the selected pods. */
#define MODEL_ANNOTATION_ALL_PORTS "shoal.dev/all-ports"
/* With "true", a dot in a DNS query stands for a dash in the Service's name. */
#define MODEL_ANNOTATION_DOTTED_NAME "shoal.dev/dotted-name"

/* The built-in Service for the API. No stored Service may use its name or address, because pods
 * send their tokens there. */
#define MODEL_API_SERVICE_NAMESPACE "default"
#define MODEL_API_SERVICE_NAME      "kubernetes"
/* The built-in Service of the DNS server. */
#define MODEL_DNS_SERVICE_NAMESPACE "kube-system"
#define MODEL_DNS_SERVICE_NAME      "kube-dns"

/* Returns true if these are the namespace and name of the API's Service. */
bool model_service_is_api(const char *namespace_name, const char *name);

struct model_service_port {
    const char *name; /* May be "" only if this is the Service's only port. */
    enum model_protocol protocol;
    uint16_t port;
    uint16_t node_port;       /* 0 if there is none. */
    uint16_t target_port;     /* 0 if `target_name` is set. */
    const char *target_name;  /* "" if `target_port` is set. */
    const char *app_protocol; /* "" if unset. */
};

struct model_service {
    const char *namespace_name;
    const char *name;
    enum kube_service_type type;
    bool headless;             /* clusterIP: None */
    uint32_t cluster_ip;       /* Host byte order; 0 if there is none. */
    const char *external_name; /* "" unless the type is ExternalName. */
    struct model_pairs selector;
    const struct model_service_port *ports;
    size_t ports_count;
    bool client_affinity; /* sessionAffinity: ClientIP */
    /* 0 if the timeout is the default of three hours or longer. Such affinity does not expire. */
    uint32_t affinity_timeout_s;
    bool publish_not_ready;
    bool all_ports; /* See MODEL_ANNOTATION_ALL_PORTS. Implies a cluster IP and a selector. */
    /* externalTrafficPolicy or internalTrafficPolicy is Local. */
    bool external_local, internal_local;
    bool prefers_local; /* trafficDistribution: PreferSameNode */
    /* It is a name of a Compose service. As in Swarm, tasks.NAME then resolves to its pods. */
    bool has_tasks_name;
    bool has_dotted_name; /* See MODEL_ANNOTATION_DOTTED_NAME. */
    /* It has the published ports of a Compose service. As in Docker, they are also open on
     * 127.0.0.1. */
    bool wants_loopback;
    /* The stored floating address of a LoadBalancer, in host byte order, or 0. A Service that has
     * one does not use its ports on the nodes' own addresses. */
    uint32_t floating_ip;
    bool floating_is_requested; /* `model_service_address_request` names that address. */
    const char *sharing_key;    /* MetalLB's annotation allow-shared-ip; "" if there is none. */
    /* A LoadBalancer that accepts only clients in `sources`, which are distinct and none of which
     * is 0.0.0.0/0. There may be none, because IPv6 and invalid ranges match no client. */
    bool restricts_sources;
    const struct model_subnet *sources;
    size_t sources_count;

    void *memory;
};

/* A Service's request for a particular floating address. */
struct model_address_request {
    const char *field; /* The path of the field or annotation; NULL if there is no request. */
    uint32_t ip;       /* Its first IPv4 address in host byte order; 0 if it has none. */
    bool has_others;   /* It or another such field has further addresses. */
};
/* Reads the annotations of MetalLB and kube-vip, and then loadBalancerIP. */
struct model_address_request model_service_address_request(const struct kube_service *service);

/* Returns true if a Service has MODEL_ANNOTATION_ALL_PORTS set to "true". */
bool model_service_wants_all_ports(const json_t *service);
/* Returns a new array of the trimmed strings in a Service's loadBalancerSourceRanges, or else in
 * its MODEL_ANNOTATION_SOURCE_RANGES. Stops after the first one beyond MODEL_SOURCE_RANGES_MAX. */
json_t *model_service_source_ranges(const struct kube_service *service);
/* `canonical` is one canonical Service. */
int model_service_decode(struct bytes canonical, struct model_service *ret_service,
                         struct error *error);
void model_service_fini(struct model_service *service); /* Accepts a zeroed struct. */

/* The parts of a pod template that Services and DNS need. */
struct model_pod_template {
    struct model_pairs labels;
    /* Keys of the labels that hold the pod's name and slot number, or NULL. */
    const char *name_label, *index_label;
    const char *hostname; /* If "", the hostname is the pod's name. */
    /* For an Indexed Job, the part of the hostname before the pod's index; otherwise "". */
    const char *host_prefix;
    const char *subdomain; /* The headless Service under which the pod has a DNS name, or "". */
    struct model_pod_template_port {
        const char *name; /* Never "". */
        enum model_protocol protocol;
        uint16_t port;
    } *ports; /* Named ports only. */
    size_t ports_count;

    void *memory;
};

struct model_pod_origin;
/* `canonical` must be an object that has pods. The labels include those that depend on `origin`. */
int model_pod_template_decode(struct bytes canonical, const struct model_pod_origin *origin,
                              struct model_pod_template *ret_template, struct error *error);
void model_pod_template_fini(struct model_pod_template *template);

#endif
