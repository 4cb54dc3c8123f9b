/* What Shoal makes of each object of the Gateway API (docs/adr/0237): which routes attach to which
 * listeners, and which references resolve. The routes themselves come from service/ingress.h. */
#ifndef SHOAL_SERVICE_GATEWAY_H
#define SHOAL_SERVICE_GATEWAY_H

#include "model/decode/gateway.h"
#include "service/service.h"

struct gateway_listener_report {
    struct model_gateway_problem accepted, conflict;
    struct model_gateway_problem certificate; /* It does not cover the content of the Secret. */
    bool is_port_taken;                       /* By a LoadBalancer Service. */
    size_t routes_count;                      /* The routes that it has accepted. */
};

struct gateway_parent_report {
    bool is_own; /* The parent is a Gateway of Shoal. Otherwise nothing else is set. */
    struct model_gateway_problem accepted;
    const char *lost_host; /* One of the hosts that belong to another namespace, or NULL. */
};

struct gateway_report {
    struct model_gateway_object spec;
    /* A GatewayClass or Gateway is Shoal's, or a route has such a Gateway as a parent. */
    bool is_own;
    struct model_gateway_problem accepted;     /* Of a GatewayClass or a Gateway. */
    struct gateway_listener_report *listeners; /* One for each in `spec`. */
    struct gateway_parent_report *parents;     /* One for each parent of a route in `spec`. */
    struct model_gateway_problem references;   /* The first invalid one of a route. */
    uint32_t ip;                               /* A Gateway's own floating address, or 0. */
    struct model_gateway_problem
        address; /* Why it lacks the one that it wants, and serves nothing. */
};

/* Returns NULL unless `key` is that of an object of the Gateway API. The report is valid as long as
 * the Service table. `services_each_changed_ingress` visits the key when it changes. O(log n). */
const struct gateway_report *services_gateway_report(const struct services *services,
                                                     const char *key);
/* Returns the value of MODEL_ANNOTATION_CATCH_ALL_OWNER for an object that is about to be written,
 * or NULL if it needs none. Valid until the next step. */
const char *services_catch_all_competitor(const struct services *services,
                                          enum model_gateway_kind kind, const char *namespace_name,
                                          struct bytes body);
/* Returns true if Shoal serves any Ingress or Gateway. O(1). */
bool services_have_routes(const struct services *services);

#endif
