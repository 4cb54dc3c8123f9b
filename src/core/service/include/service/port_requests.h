/* When a Service asked for each of its ports on the nodes, and who did (docs/adr/0273). The API
 * records this in the member "shoal", which clients cannot write. A port without a record was
 * requested by a cluster administrator when the Service was created. */
#ifndef SHOAL_SERVICE_PORT_REQUESTS_H
#define SHOAL_SERVICE_PORT_REQUESTS_H

#include <jansson.h>

#include "base/time.h"
#include "service/service.h"

struct port_request {
    wall_ms_t wall_ms;
    bool is_by_tenant;
};

/* Returns the member "shoal" for the canonical Service `after`, or NULL if it needs none. Ports
 * that `before` lacks get `request`. `before` is empty for a new Service. */
json_t *service_record_requests(struct bytes before, struct bytes after,
                                struct port_request request);
/* Dates the request of `after` for a TCP port, if it has one, before the oldest Ingress. There must
 * be an Ingress. Consumes `record`, from the function above, and returns its replacement. */
json_t *service_record_return(const struct services *services, struct bytes after, uint16_t port,
                              bool is_by_tenant, json_t *record);
/* `service` must be in the table. */
struct port_request service_port_request(const struct service *service,
                                         enum model_protocol protocol, uint16_t port);

/* Marks an Ingress or Gateway, `json`, that a tenant creates, or that is marked as `stored`.
 * Returns true if it did. */
bool ingress_record_request(struct bytes stored, bool is_by_tenant, json_t *json);
/* Records in `json`, an Ingress, Gateway or route with that key and body, since when its namespace
 * has owned its hosts, if that is longer than the object exists. Returns true if it did. */
bool ingress_record_hosts(const struct services *services, const char *key, struct bytes body,
                          json_t *json);
/* Returns true if tenants have created all served Ingresses and Gateways. O(n). */
bool services_routes_are_by_tenants(const struct services *services);
/* Returns true if the proxy may have a port that a node still keeps for the namespace `owner`: an
 * Ingress or Gateway is that namespace's own, or an administrator's. O(n). */
bool services_routes_may_take_port(const struct services *services, const char *owner);
/* Writes the namespace of all served Ingresses and Gateways, or "" if they have several. Returns
 * false if none is served. */
bool services_routes_namespace(const struct services *services, char *ret_name, size_t size_bytes);

#endif
