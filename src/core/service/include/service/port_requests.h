/* When a Service asked for each of its ports on the nodes, and who did (docs/adr/0273). The API
 * records this in the member "shoal", which clients cannot write. A port without a record was
 * requested by a cluster administrator when the Service was created. */
#ifndef SHOAL_SERVICE_PORT_REQUESTS_H
#define SHOAL_SERVICE_PORT_REQUESTS_H

#include <jansson.h>

#include "base/time.h"
#include "service/service.h"
#include "store/kept_ports.h"

struct port_request {
    wall_ms_t wall_ms;
    bool is_by_tenant; /* Not by a cluster administrator. */
    /* Nor by anyone else who is trusted with the nodes. It never gets a port of the proxy. */
    bool is_confined;
    /* A confined writer has asked for it on 127.0.0.1, where it counts as a host port. 0.4.0 does
     * not record this, so its Services keep their ports there. */
    bool needs_grant;
};

/* Returns the member "shoal" for the canonical Service `after`, or NULL if it needs none. Ports
 * that `before` lacks get `request`. All get its `needs_grant` if the write opens them on
 * 127.0.0.1. `before` is empty for a new Service. */
json_t *service_record_requests(struct bytes before, struct bytes after,
                                struct port_request request);
/* Returns true if the namespace has released the port, and only a tenant's later request, which was
 * waiting, has got it since. `kept` may be NULL. */
bool services_may_return(const struct services *services, const char *namespace_name,
                         const struct kept_port *kept);
/* Gives the request for that port its former date. Consumes `record`, from
 * `service_record_requests`, and returns its replacement. */
json_t *service_record_return(const struct kept_port *kept, struct port_request request,
                              json_t *record);
/* `service` must be in the table. */
struct port_request service_port_request(const struct service *service,
                                         enum model_protocol protocol, uint16_t port);

/* Returns true for the ports of this node's ingress proxy, even while it does not listen. */
bool services_is_ingress_port(const struct services *services, enum model_protocol protocol,
                              uint32_t port);
/* Marks an Ingress or Gateway, `json`, that a tenant creates, or that is marked as `stored`.
 * Returns true if it did. */
bool ingress_record_request(struct bytes stored, bool is_by_tenant, json_t *json);
/* Records in `json`, an Ingress, Gateway or route with that key and body, the dates of the claims
 * that do not count from its creation. Returns true if there are any. */
bool ingress_record_hosts(const struct services *services, const char *key, struct bytes body,
                          wall_ms_t now_wall_ms, json_t *json);
/* Adds to `keys` the objects that have yet to inherit the date of a host's owner, and until then
 * come after a claim of another namespace. O(claims). */
void services_list_outranked(const struct services *services, json_t *keys);
/* Returns true if the proxy may have a port that a node still keeps for the namespace `owner`: an
 * Ingress or Gateway is that namespace's own, or an administrator's. O(n). */
bool services_routes_may_take_port(const struct services *services, const char *owner);

#endif
