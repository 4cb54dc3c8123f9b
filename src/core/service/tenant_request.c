/* Decides whether a pod could open the connection that the agent is about to open for it. */
#include <string.h>

#include "base/address_scope.h"
#include "base/big_endian.h"
#include "base/integer.h"
#include "base/ranges.h"
#include "model/decode/workload.h"
#include "pod_index.h"

#define LOCAL_ADDRESS "the address is loopback or link-local"

/* One end of the connection. `space` is NULL if it is not a pod. */
struct party {
    struct pod_namespace *space;
    const struct model_pairs *labels;
};

struct connection {
    struct pod_index *index;
    struct party client, server;
    const struct pod_group *server_group; /* NULL if the server is not a pod. */
    uint32_t ip;
    uint16_t port;
};

static uint32_t ip_of(const struct address *address)
{
    return load_be32(address->ip + 12);
}

static bool is_in(uint32_t ip, struct model_subnet subnet)
{
    struct number_range range = ranges_of_subnet(subnet.network, subnet.prefix_bits);
    return ip >= range.first && ip <= range.last;
}

/* ---- NetworkPolicies */

/* Returns true if the ipBlock matches. The client has no address, so an ingress rule matches only
 * if its block covers all addresses. */
static bool block_matches(const struct connection *connection, const struct model_policy_peer *peer,
                          bool egress)
{
    if (!egress)
        return peer->block.prefix_bits == 0 && peer->except_count == 0;
    for (size_t i = 0; i < peer->except_count; i++)
        if (is_in(connection->ip, peer->except[i]))
            return false;
    return is_in(connection->ip, peer->block);
}

static bool peer_matches(const struct connection *connection, const struct model_policy_peer *peer,
                         bool egress)
{
    const struct party *other = egress ? &connection->server : &connection->client;
    if (peer->is_block)
        return block_matches(connection, peer, egress);
    if (other->space == NULL || !model_selector_matches(&peer->pods, other->labels))
        return false;
    return peer->selects_namespaces
               ? model_selector_matches(&peer->namespaces,
                                        pod_index_labels(connection->index, other->space))
               : strcmp(connection->client.space->name, connection->server.space->name) == 0;
}

static bool port_matches(const struct connection *connection, const struct model_policy_port *port)
{
    if (port->protocol != MODEL_PROTOCOL_TCP)
        return false;
    if (port->name[0] == '\0')
        return connection->port >= port->first && connection->port <= port->last;
    return connection->server_group != NULL &&
           pod_group_port(connection->server_group, port) == connection->port;
}

static bool rule_matches(const struct connection *connection, const struct model_policy_rule *rule,
                         bool egress)
{
    bool port = rule->ports_count == 0, peer = rule->all_peers;
    for (size_t i = 0; i < rule->ports_count && !port; i++)
        port = port_matches(connection, &rule->ports[i]);
    for (size_t i = 0; i < rule->peers_count && port && !peer; i++)
        peer = peer_matches(connection, &rule->peers[i], egress);
    return port && peer;
}

static bool policies_allow(const struct services *services, const struct connection *connection,
                           enum model_policy_direction direction)
{
    bool egress = direction == MODEL_POLICY_EGRESS, selected = false;
    const struct party *own = egress ? &connection->client : &connection->server;
    size_t count;
    const struct policy *policies = services_policies_of(services, own->space->name, &count);
    if (services_unreadable_policy(policies, count) != NULL)
        return false;
    for (size_t i = 0; i < count; i++) {
        const struct model_policy_side *side = &policies[i].spec.sides[direction];
        if (!side->enabled || !model_selector_matches(&policies[i].spec.pods, own->labels))
            continue;
        selected = true;
        for (size_t j = 0; j < side->rules_count; j++)
            if (rule_matches(connection, &side->rules[j], egress))
                return true;
    }
    return !selected;
}

static void find_server(struct connection *connection)
{
    struct pod_index *index = connection->index;
    for (size_t i = 0; i < index->namespaces_count; i++) {
        struct pod_namespace *space = &index->namespaces[i];
        for (size_t j = space->groups_begin; j < space->groups_end; j++)
            for (size_t k = index->groups[j].pods_begin; k < index->groups[j].pods_end; k++)
                if (index->pods[k].ip == connection->ip) {
                    connection->server_group = &index->groups[j];
                    connection->server = (struct party){space, &index->groups[j].labels};
                    return;
                }
    }
}

static const char *check_policies(const struct services *services, const struct store *store,
                                  const struct tenant_request *request, const struct address *to,
                                  bool is_pod)
{
    struct pod_index index;
    struct pod_namespace own = {.name = request->namespace_name};
    struct connection connection = {
        .index = &index, .client = {&own, &request->labels}, .ip = ip_of(to), .port = to->port};
    const char *problem = NULL;
    if (services->policies_count == 0)
        return NULL;
    pod_index_init(&index, services, store);
    if (is_pod)
        find_server(&connection);
    if (is_pod && connection.server.space == NULL)
        problem = "no pod has this address";
    else if (!policies_allow(services, &connection, MODEL_POLICY_EGRESS))
        problem = "the NetworkPolicies of this namespace do not allow egress to it";
    else if (is_pod && !policies_allow(services, &connection, MODEL_POLICY_INGRESS))
        problem = "the NetworkPolicies of the server do not allow ingress from this namespace";
    model_labels_free(own.memory);
    pod_index_fini(&index);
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
            if (!endpoint->ready || endpoint->ports[i] == 0)
                continue;
            store_be(to->ip + 12, endpoint->ip, 4);
            to->port = endpoint->ports[i];
            return true;
        }
    }
    bool all_ports = service->spec->all_ports && ip_of(to) == service->cluster_ip;
    for (size_t i = 0; all_ports && i < service->endpoints_count; i++)
        if (service->endpoints[i].ready && service->endpoints[i].pod_name[0] != '\0') {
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
    if (floating != NULL && floating->service != NULL)
        return floating->service;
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
