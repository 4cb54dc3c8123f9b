/* Decides whether a pod could open the connection that the agent is about to open for it. */
#include "base/address_scope.h"
#include "base/big_endian.h"
#include "base/integer.h"
#include "model/decode/workload.h"
#include "src/core/service/policy_check.h"

#define LOCAL_ADDRESS "the address is loopback or link-local"

static uint32_t ip_of(const struct address *address)
{
    return load_be32(address->ip + 12);
}

static const char *check_policies(const struct services *services, const struct store *store,
                                  const struct tenant_request *request, const struct address *to,
                                  bool is_pod)
{
    struct pod_namespace own = {.name = request->namespace_name};
    struct connection connection = {.client = {.space = &own, .labels = &request->labels},
                                    .server.ip = ip_of(to),
                                    .port = to->port};
    const char *problem = NULL;
    if (services->policies_count == 0)
        return NULL;
    (void)pod_namespace_read(&own, store, own.name);
    if (is_pod)
        connection.server = party_at(services, ip_of(to));
    if (is_pod && connection.server.space == NULL)
        problem = "no pod has this address";
    else if (!policies_allow(services, &connection, MODEL_POLICY_EGRESS))
        problem = "the NetworkPolicies of this namespace do not allow egress to it";
    else if (is_pod && !policies_allow(services, &connection, MODEL_POLICY_INGRESS))
        problem = "the NetworkPolicies of the server do not allow ingress from this namespace";
    pod_namespace_fini(&own);
    return problem;
}

/* ---- Services */

/* Replaces `to` by the first ready endpoint. Returns false if there is none. */
static bool choose_endpoint(const struct service *service, struct address *to)
{
    const bool on_node = ip_of(to) != service->cluster_ip && ip_of(to) != service->floating_ip;
    for (size_t i = 0; i < service->spec->ports_count; i++) {
        const struct model_service_port *port = &service->spec->ports[i];
        bool matches =
            on_node ? service->node_ports[i] == to->port || service->balancer_ports[i] == to->port
                    : port->port == to->port;
        for (size_t j = 0;
             matches && port->protocol == MODEL_PROTOCOL_TCP && j < service->endpoints_count; j++) {
            const struct service_endpoint *endpoint = &service->endpoints[j];
            if (!service_endpoint_is_used(endpoint) || endpoint->ports[i] == 0)
                continue;
            store_be(to->ip + 12, endpoint->ip, 4);
            to->port = endpoint->ports[i];
            return true;
        }
    }
    bool all_ports = service->spec->all_ports && ip_of(to) == service->cluster_ip;
    for (size_t i = 0; all_ports && i < service->endpoints_count; i++)
        if (service_endpoint_is_used(&service->endpoints[i]) &&
            service->endpoints[i].pod_name[0] != '\0') {
            store_be(to->ip + 12, service->endpoints[i].ip, 4);
            return true;
        }
    return false;
}

static bool is_virtual(const struct services *services, const struct address *address)
{
    return model_service_range_contains(services->range, ip_of(address));
}

/* Returns the Service that the kernel would forward the connection to, or NULL. */
static const struct service *service_behind(const struct services *services,
                                            const struct tenant_request *request,
                                            const struct address *to)
{
    if (is_virtual(services, to))
        return services_at(services, ip_of(to));
    const struct floating_address *floating = services_floating_at(services, ip_of(to));
    if (floating != NULL && floating->service != NULL) {
        const struct service *service = floating_service_at(floating, MODEL_PROTOCOL_TCP, to->port);
        return service != NULL ? service : floating->service;
    }
    enum request_place place = request->locate(request->context, to);
    return floating != NULL || place == REQUEST_NODE || place == REQUEST_HOST_PORT
               ? services_at_port(services, MODEL_PROTOCOL_TCP, to->port)
               : NULL;
}

const char *services_route_request(const struct services *services, const struct store *store,
                                   const struct tenant_request *request, struct address *to)
{
    if (!address_is_ipv4(to) || to->port == 0)
        return "pods connect only to IPv4 addresses and ports above 0";
    if (!address_is_allowed(to, ADDRESS_SCOPES_TENANT))
        return LOCAL_ADDRESS;
    const struct service *service = service_behind(services, request, to);
    if (service != NULL && !choose_endpoint(service, to))
        return "the Service has no ready endpoint for this port";
    if (is_virtual(services, to) || service_behind(services, request, to) != NULL)
        return service != NULL ? "the Service forwards to another Service"
                               : "no Service has this address";
    if (!address_is_allowed(to, ADDRESS_SCOPES_TENANT))
        return LOCAL_ADDRESS;
    enum request_place place = request->locate(request->context, to);
    if (place == REQUEST_HOST_PORT)
        return "no program on the node listens on this port; address a pod through its Service";
    if (place == REQUEST_RESERVED)
        return "the address is reserved for traffic between nodes";
    return check_policies(services, store, request, to, place == REQUEST_POD_NETWORK);
}
