/*
 * A Service as its author wrote it, and what Services see of pods. Decoded from canonical bytes;
 * others are refused with ERROR_CORRUPT. Each struct holds one block of memory, freed by its _fini.
 */
#ifndef SHOAL_SPEC_SERVICE_H
#define SHOAL_SPEC_SERVICE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/error.h"
#include "spec/types.h"

/* The virtual addresses, 10.96.0.0/12, as a number in host order. */
#define SPEC_SERVICE_NETWORK     UINT32_C(0x0a600000)
#define SPEC_SERVICE_PREFIX_BITS 12
#define SPEC_NODE_PORT_MIN       30000
#define SPEC_NODE_PORT_MAX       32767
#define SPEC_SERVICE_PORTS_MAX   100

/* The built-in Service that leads to the API. Pods send their tokens there, so no stored Service
 * may have its name or address. The address is the one that most Kubernetes clusters use. */
#define SPEC_API_SERVICE_NAMESPACE "default"
#define SPEC_API_SERVICE_NAME      "kubernetes"
#define SPEC_API_SERVICE_IP        (SPEC_SERVICE_NETWORK + 1)
#define SPEC_API_SERVICE_IP_TEXT   "10.96.0.1"

/* Returns true if these are the namespace and name of the API's Service. */
bool spec_service_is_api(const char *namespace_name, const char *name);

enum spec_service_type {
    SPEC_SERVICE_CLUSTER_IP = 0,
    SPEC_SERVICE_NODE_PORT,
    SPEC_SERVICE_LOAD_BALANCER,
    SPEC_SERVICE_EXTERNAL_NAME,
};

struct spec_service_port {
    const char *name; /* "" : unnamed, and the only one */
    enum spec_protocol protocol;
    uint16_t port;
    uint16_t node_port;       /* 0: none */
    uint16_t target_port;     /* 0: the pod's port of the name `target_name` */
    const char *target_name;  /* "" : a number is given */
    const char *app_protocol; /* "" : not given */
};

struct spec_service {
    const char *namespace_name;
    const char *name;
    enum spec_service_type type;
    bool headless;             /* clusterIP: None */
    uint32_t cluster_ip;       /* host order; 0: none */
    const char *external_name; /* "" unless SPEC_SERVICE_EXTERNAL_NAME */
    struct spec_pairs selector;
    const struct spec_service_port *ports;
    size_t ports_count;
    bool client_affinity; /* sessionAffinity: ClientIP */
    bool publish_not_ready;
    bool external_local, internal_local; /* traffic policy Local */

    void *memory;
};

/* `canonical` is one canonical Service. */
int spec_service_decode(struct bytes canonical, struct spec_service *ret_service,
                        struct error *error);
void spec_service_fini(struct spec_service *service); /* zeroed structs are fine */

/* What others see of the pods that one version of a workload makes. */
struct spec_pod_face {
    struct spec_pairs labels;
    /* Labels that differ between these pods: their names, and the numbers of their slots. NULL:
     * none does. */
    const char *name_label, *index_label;
    const char *hostname;    /* "" : the pod's name */
    const char *host_prefix; /* before the number of its slot, of an Indexed Job's pods; "" : no */
    const char *subdomain;   /* the headless Service under whose name the pod has one; "" : none */
    struct spec_pod_face_port {
        const char *name; /* never "" */
        enum spec_protocol protocol;
        uint16_t port;
    } * ports; /* those with names */
    size_t ports_count;

    void *memory;
};

/* `canonical` is an object with pods. */
int spec_pod_face_decode(struct bytes canonical, struct spec_pod_face *ret_face,
                         struct error *error);
void spec_pod_face_fini(struct spec_pod_face *face);

#endif
