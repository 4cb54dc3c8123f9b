/* Finds the Services whose connections wake a workload, and the clients that may do so. Such a
 * workload has no pods, so Services and NetworkPolicies are matched against its template. */
#include "service/scale_from_zero.h"

#include <string.h>

#include "base/array.h"
#include "base/text.h"
#include "model/decode/workload.h"
#include "model/pod/identity.h"
#include "src/core/service/policy_check.h"
#include "store/objects.h"

/* Reads the labels and ports of the pods that the workload would start. */
static bool decode_target(const struct store *store, const char *key,
                          struct model_pod_template *ret_template)
{
    struct error ignored = ERROR_INIT;
    const struct store_object *target = store_object(store, key);
    return target != NULL &&
           model_pod_template_decode(target->body, &(struct model_pod_origin){target->uid, 0},
                                     ret_template, &ignored) == 0;
}

struct on_demand_match {
    const struct on_demand_search *search;
    /* The object whose requests the workload's autoscaler counts. */
    const struct store_object *counted;
    const char *target_key;
    const struct model_pairs *labels; /* If not NULL, the Service must select them. */
};

static bool match_on_demand(void *context, const struct service *service)
{
    const struct on_demand_match *match = context;
    const struct model_pairs *selector = &service->spec->selector;
    if (service->cluster_ip != 0 && !service->spec->all_ports &&
        (match->labels == NULL ||
         (selector->count > 0 && model_pairs_contain(match->labels, selector))))
        match->search->visit(
            match->search->context, service,
            !string_equal(match->counted->key, match->target_key) ? match->counted->uid : NULL,
            match->target_key);
    return true;
}

void services_each_on_demand(const struct on_demand_search *search, const char *counted_key,
                             const char *target_key)
{
    struct on_demand_match match = {search, store_object(search->store, counted_key), target_key,
                                    NULL};
    struct model_pod_template pod_template;
    struct model_key key;
    if (match.counted == NULL || !model_key_parse(counted_key, &key))
        return;
    const struct service *service = services_find(search->services, key.namespace_name, key.name);
    if (service != NULL && ARRAY_EQUAL(service->uid, match.counted->uid)) {
        (void)match_on_demand(&match, service);
    } else if (decode_target(search->store, target_key, &pod_template)) {
        match.labels = &pod_template.labels;
        services_each(search->services, key.namespace_name, match_on_demand, &match);
        model_pod_template_fini(&pod_template);
    }
}

size_t service_port_at(const struct services *services, const struct service *service, uint32_t ip,
                       uint16_t port)
{
    const bool is_own = ip == service->cluster_ip || ip == service->floating_ip;
    const bool is_on_node = !model_service_range_contains(services->range, ip);
    for (size_t i = 0; i < service->spec->ports_count && port != 0; i++) {
        if (service->spec->ports[i].protocol != MODEL_PROTOCOL_TCP)
            continue;
        if ((is_own && service->spec->ports[i].port == port) ||
            (is_on_node && service->node_ports[i] == port) ||
            (is_on_node && service->balancer_ports[i] == port &&
             services_floating_at(services, ip) == NULL))
            return i;
    }
    return SIZE_MAX;
}

const struct service_endpoint *service_lasting_endpoint(const struct service *service,
                                                        size_t port_index)
{
    for (size_t i = 0; i < service->endpoints_count; i++) {
        const struct service_endpoint *endpoint = &service->endpoints[i];
        if (endpoint->ready && !endpoint->terminating && endpoint->ports[port_index] != 0)
            return endpoint;
    }
    return NULL;
}

/* Applies the NetworkPolicies. A client that is not a pod is allowed under its own address or under
 * `node_ip`, because the pod may see either. */
static bool allows_waking(const struct services *services, struct connection *connection,
                          uint32_t node_ip)
{
    if (connection->client.space != NULL)
        return policies_allow(services, connection, MODEL_POLICY_EGRESS) &&
               policies_allow(services, connection, MODEL_POLICY_INGRESS);
    if (policies_allow(services, connection, MODEL_POLICY_INGRESS))
        return true;
    connection->client.ip = node_ip;
    return policies_allow(services, connection, MODEL_POLICY_INGRESS);
}

bool services_may_wake(const struct services *services, const struct store *store,
                       const struct waking_connection *waking)
{
    const struct model_service_port *port = &waking->service->spec->ports[waking->port_index];
    const struct model_policy_port named = {.protocol = port->protocol, .name = port->target_name};
    struct pod_template pod_template = {.filters = NULL};
    if (services->policies_count == 0 ||
        !decode_target(store, waking->target_key, &pod_template.spec))
        return true;
    /* An autoscaler may count the requests of a Service that does not select its workload. The
     * template then says nothing about the Service's pods, so allow the connection. */
    bool is_allowed =
        !model_pairs_contain(&pod_template.spec.labels, &waking->service->spec->selector);
    struct pod_namespace space = {.name = waking->service->namespace_name};
    const struct pod_group group = {.pod_template = &pod_template};
    (void)pod_namespace_read(&space, store, space.name);
    /* The pod has no address yet. Match ipBlock rules against the client's address instead. */
    struct connection connection = {
        .client = party_at(services, waking->client_ip),
        .server = {&space, &pod_template.spec.labels, &group, waking->client_ip},
        .port = port->target_port != 0 ? port->target_port : pod_group_port(&group, &named)};
    is_allowed = is_allowed || allows_waking(services, &connection, waking->node_ip);
    pod_namespace_fini(&space);
    model_pod_template_fini(&pod_template.spec);
    return is_allowed;
}
