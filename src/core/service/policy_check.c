/* Evaluates the NetworkPolicies for a single connection, without compiling them. This is for
 * connections that the kernel's rules do not see, such as one that wakes a workload. */
#include "src/core/service/policy_check.h"

#include <string.h>

#include "base/ranges.h"
#include "base/text.h"
#include "model/decode/workload.h"

static bool is_in(uint32_t ip, struct model_subnet subnet)
{
    struct number_range range = ranges_of_subnet(subnet.network, subnet.prefix_bits);
    return ip >= range.first && ip <= range.last;
}

/* A party without an address matches only a block that covers all addresses. */
static bool block_matches(const struct model_policy_peer *peer, uint32_t ip)
{
    if (ip == 0)
        return peer->block.prefix_bits == 0 && peer->except_count == 0;
    for (size_t i = 0; i < peer->except_count; i++)
        if (is_in(ip, peer->except[i]))
            return false;
    return is_in(ip, peer->block);
}

static bool peer_matches(const struct connection *connection, const struct model_policy_peer *peer,
                         bool egress)
{
    const struct party *other = egress ? &connection->server : &connection->client;
    if (peer->is_block)
        return block_matches(peer, other->ip);
    if (other->space == NULL || !model_selector_matches(peer->pods, other->labels))
        return false;
    return peer->selects_namespaces
               ? model_selector_matches(peer->namespaces, &other->space->labels)
               : string_equal(connection->client.space->name, connection->server.space->name);
}

static bool port_matches(const struct connection *connection, const struct model_policy_port *port)
{
    if (port->protocol != MODEL_PROTOCOL_TCP)
        return false;
    if (port->name[0] == '\0')
        return connection->port >= port->first && connection->port <= port->last;
    return connection->server.group != NULL &&
           pod_group_port(connection->server.group, port) == connection->port;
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

bool policies_allow(const struct services *services, const struct connection *connection,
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
        if (!side->enabled || !model_selector_matches(policies[i].spec.pods, own->labels))
            continue;
        selected = true;
        for (size_t j = 0; j < side->rules_count; j++)
            if (rule_matches(connection, &side->rules[j], egress))
                return true;
    }
    return !selected;
}

static const struct pod_group *group_at(const struct pod_groups *groups, uint32_t ip)
{
    for (size_t i = 0; i < groups->count; i++)
        for (size_t j = 0; j < groups->items[i].pods_count; j++)
            if (groups->items[i].pods[j].ip == ip)
                return &groups->items[i];
    return NULL;
}

struct party party_at(const struct services *services, uint32_t ip)
{
    for (size_t i = 0; i < services->workloads_count; i++) {
        const struct workload *workload = services->workloads[i];
        const struct pod_group *group = group_at(&workload->groups, ip);
        if (group != NULL)
            return (struct party){pod_index_find(services, workload->namespace_name),
                                  &group->labels, group, ip};
    }
    return (struct party){.ip = ip};
}
