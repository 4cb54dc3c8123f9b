/* The state of an object of the Gateway API in the Ingress table. The passes run in this order:
 * `gateways_attach`, `gateways_claim`, `ingress_table_settle`, and `gateways_resolve`. Each
 * recomputes its part for all objects, so no pointer to another record outlives a change. */
#ifndef SHOAL_SERVICE_GATEWAY_RECORD_H
#define SHOAL_SERVICE_GATEWAY_RECORD_H

#include "service/gateway.h"

struct ingress_record;
struct ingress_table;
struct store;

/* One host name of a route on one listener. */
struct attachment {
    const struct ingress_record *route, *gateway;
    size_t parent, listener; /* Indexes in the specs of those two. */
    const char *host;
    /* The Gateway's namespace if `host` is the listener's own, and otherwise the route's. */
    const char *owner;

    /* Set by `gateways_resolve`. */
    bool is_served;
    struct attachment *next; /* Of the served attachments of the Gateway. */
};

struct gateway_record {
    struct gateway_report report;
    /* A Gateway: */
    wall_ms_t since_wall_ms; /* Since when both it and its class exist. */
    struct attachment *served;
    /* A route: */
    struct attachment *attachments;
    size_t attachments_count, attachments_capacity;
    /* The routes that each attachment adds to the proxy's table, and their size without the host.
     */
    size_t entries_count, entries_bytes;
    size_t work;       /* The comparisons that attaching it took. */
    bool is_too_large; /* It exceeds a limit of gateway_allowed_routes.c, and has no attachments. */
};

/* One combination that a ReferenceGrant permits. `to_name` is "" for every name. */
struct grant {
    const char *to_namespace, *to_kind, *to_name, *from_namespace, *from_kind;
};

/* ---- gateway_allowed_routes.c */
/* Decides which objects are Shoal's, and attaches the routes to listeners. Sets the usage and
 * `is_served` of their records. */
void gateways_attach(struct ingress_table *table, const struct store *store);
/* Does the same for a `record` that would replace `stored`, which may be NULL. Returns false and
 * appends the reason if it becomes too large. */
bool gateways_attach_draft(const struct ingress_table *table, const struct store *store,
                           const struct ingress_record *stored, struct ingress_record *record,
                           struct buf *reason);
/* Returns the Gateway that a route names, whatever its class, or NULL. */
const struct ingress_record *gateways_find_parent(const struct ingress_table *table,
                                                  const struct model_gateway_ref *parent);
/* Returns true if the listener has the `sectionName` and `port` that the reference sets. */
bool gateways_names_listener(const struct model_gateway_ref *parent,
                             const struct model_gateway_listener *listener);

/* ---- gateway_hostname_claims.c */
/* Returns true if the object can be half of a catch-all: of only `owner`, or with NULL, of anyone.
 */
bool gateways_is_half(const struct ingress_record *record, const char *owner);
/* Returns true if a half could be part of a catch-all that its stored version could not. */
bool gateways_extends_half(const struct ingress_record *stored,
                           const struct ingress_record *record);
/* Adds the claims of all Gateways and routes, if a GatewayClass names Shoal. */
void gateways_claim(struct ingress_table *table);

/* ---- gateway_references.c */
/* Completes the reports, and gives a new revision to each record whose outcome has changed. */
void gateways_resolve(struct services *services, const struct store *store);
/* Checks a reference of the route to a Service. Sets `ret_h2` if its pods use HTTP/2. */
struct model_gateway_problem gateways_check_backend(const struct services *services,
                                                    const struct model_gateway_object *route,
                                                    const struct model_gateway_ref *ref,
                                                    bool *ret_h2);
/* Returns true if the listener at `index` serves its hosts. */
bool gateways_listener_is_open(const struct ingress_record *gateway, size_t index);
/* Returns true if the Gateway may use the Secret that the listener names. */
bool gateways_may_use_secret(const struct services *services,
                             const struct model_gateway_object *gateway,
                             const struct model_gateway_listener *listener);

#endif
