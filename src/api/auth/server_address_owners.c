/* Finds the namespaces behind the address of a server that the agent is about to call. The
 * functions add them to the set `owners`. */
#include <string.h>

#include "api/servers.h"
#include "base/integer.h"
#include "base/json_foreach.h"
#include "model/pod/identity.h"
#include "service/floating.h"
#include "service/port_requests.h"
#include "shoal/finished.h"
#include "shoal/kept_ports.h"
#include "src/api/api_internal.h"
#include "src/api/auth/namespace_references.h"
#include "src/api/auth/trust.h"
#include "src/api/pods/pod_status.h"

static void add_server_owner(json_t *owners, const char *namespace_name)
{
    if (namespace_name != NULL)
        json_object_set_new(owners, namespace_name, json_true());
}

static void add_pod_owners(const struct core *core, uint64_t node, uint32_t ip, json_t *owners)
{
    struct model_key key;
    STORE_NODE_PODS_FOREACH (assignment, core_store(core), node)
        if (assignment->ip.size_bytes == 16 && load_be32(assignment->ip.data + 12) == ip &&
            !pod_has_ended(assignment) && model_workload_key(assignment->workload_key, &key))
            add_server_owner(owners, key.namespace_name);
}

/* Adds the namespaces that can receive a Service's traffic to `owners`. Besides the Service's own,
 * these are the namespaces of the pods that now have the addresses in a user-written EndpointSlice,
 * because such an address may have been reassigned to another pod. */
static void add_service_owners(const struct core *core, const struct service *service,
                               json_t *owners)
{
    if (service == NULL)
        return;
    add_server_owner(owners, service->namespace_name);
    for (size_t i = 0; i < service->endpoints_count; i++)
        if (service->endpoints[i].node == 0)
            CORE_MEMBERS_FOREACH (member, core)
                add_pod_owners(core, member->node, service->endpoints[i].ip, owners);
}

/* A node may still forward a port that its Service has just released. */
static void add_port_owners(struct api *api, const struct api_server *server, json_t *owners)
{
    struct core *core = api->host.core;
    const struct services *services = core_services(core);
    const uint16_t port = server->address.port;
    const struct service *service = services_at_port(services, MODEL_PROTOCOL_TCP, port);
    const struct kept_port *kept = core_kept_port(core, MODEL_PROTOCOL_TCP, port);
    add_service_owners(core, service, owners);
    if (service != NULL)
        return;
    if (services_is_ingress_port(services, MODEL_PROTOCOL_TCP, port))
        servers_add_route_owners(services, server->host, owners);
    else if (kept != NULL)
        add_server_owner(owners, kept->namespace_name);
    CORE_OBJECTS_FOREACH (stored, core, "namespaces/")
        if (trust_has_host_port(api, model_key_name(stored->key), port))
            add_server_owner(owners, model_key_name(stored->key));
}

/* Returns true if only a namespace can have the address. */
static bool add_address_owners(struct api *api, const struct api_server *server, json_t *owners)
{
    struct core *core = api->host.core;
    const struct services *services = core_services(core);
    const uint32_t ip = address_is_ipv4(&server->address) ? load_be32(server->address.ip + 12) : 0;
    const struct floating_address *floating = services_floating_at(services, ip);
    struct model_key gateway;
    if (floating != NULL && floating->service != NULL) {
        add_service_owners(
            core, floating_service_at(floating, MODEL_PROTOCOL_TCP, server->address.port), owners);
        return true;
    }
    if (floating != NULL && model_key_parse(floating->gateway, &gateway))
        add_server_owner(owners, gateway.namespace_name);
    if (floating != NULL || server->is_node) {
        add_port_owners(api, server, owners);
        return false;
    }
    if (server->pod_node != 0) {
        add_pod_owners(core, server->pod_node, ip, owners);
        return true;
    }
    if (!model_service_range_contains(services_range(services), ip))
        return false;
    add_service_owners(core, services_at(services, ip), owners);
    return true;
}

struct endpoint_search {
    struct api *api;
    const struct address *address;
    bool is_found;
};

static bool find_pod_endpoint(void *context, const struct service *service)
{
    struct endpoint_search *search = context;
    for (size_t i = 0; i < service->endpoints_count; i++) {
        const struct service_endpoint *endpoint = &service->endpoints[i];
        for (size_t j = 0; j < service->spec->ports_count; j++)
            search->is_found |= endpoint->node != 0 && endpoint->serving &&
                                endpoint->ip == load_be32(search->address->ip + 12) &&
                                endpoint->ports[j] == search->address->port &&
                                service->spec->ports[j].protocol == MODEL_PROTOCOL_TCP &&
                                trust_is_granted(search->api, service->namespace_name);
    }
    return !search->is_found;
}

/* A pod with hostNetwork keeps its port, even if a tenant's Service asks for it. */
static bool is_pod_of_host(struct api *api, const struct api_server *server)
{
    struct endpoint_search search = {api, &server->address, false};
    if (server->is_node && address_is_ipv4(&server->address))
        services_each(core_services(api->host.core), NULL, find_pod_endpoint, &search);
    return search.is_found;
}

int api_check_server(struct api *api, const struct api_server *server, struct error *error)
{
    char text[ADDRESS_TEXT_BYTES_MAX];
    json_auto_t *owners = json_object();
    buf_auto_t who = BUF_INIT;
    address_format(&server->address, text);
    if (add_address_owners(api, server, owners) && json_object_size(owners) == 0)
        return error_set(error, ERROR_DENIED, "no pod or Service is known at %s", text);
    JSON_OBJECT_FOREACH (name, unused, owners)
        if (!trust_is_granted(api, name) && trust_find_tenant(api, name, &who) &&
            !is_pod_of_host(api, server))
            return error_set(error, ERROR_DENIED,
                             "%s leads to namespace %s, which has tenants; run the server in a "
                             "namespace that is trusted with the nodes",
                             text, name);
    return 0;
}
