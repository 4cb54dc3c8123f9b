#include "model/decode/endpoints.h"

#include <string.h>

#include "base/integer.h"
#include "base/text.h"
#include "model/kind.h"
#include "src/model/decode/derive.h"

/* Endpoints with this label are ignored, as Kubernetes does not mirror them to EndpointSlices. */
#define LABEL_SKIP "endpointslice.kubernetes.io/skip-mirror"

const char *model_endpoint_problem(const struct address *address)
{
    if (!address_is_ipv4(address))
        return "must be an IPv4 address; Services do not support IPv6";
    return NULL;
}

/* Appends `endpoint` with the address `text`, unless model_endpoint_problem() rejects it. */
static void add_endpoint(struct derivation *decoder, const char *text,
                         struct model_endpoint endpoint, struct model_endpoint_group *group)
{
    struct address address;
    struct error ignored = ERROR_INIT;
    bool is_address = address_parse(text, 0, &address, &ignored) == 0;
    if (is_address && model_endpoint_problem(&address) != NULL)
        return;
    endpoint.ip = is_address ? load_be32(address.ip + 12) : 0;
    if (endpoint.ip == 0)
        derive_fail(decoder, "address");
    endpoint.hostname = derive_text(decoder, endpoint.hostname);
    endpoint.node_name = derive_text(decoder, endpoint.node_name);
    group->endpoints[group->endpoints_count++] = endpoint;
}

static struct model_endpoint_group group_new(struct derivation *decoder, size_t ports_count,
                                             size_t endpoints_count)
{
    return (struct model_endpoint_group){
        .ports = MODEL_ARENA_ARRAY(&decoder->arena, struct model_endpoint_port, ports_count),
        .endpoints = MODEL_ARENA_ARRAY(&decoder->arena, struct model_endpoint, endpoints_count)};
}

static struct model_endpoint_group decode_subset(struct derivation *decoder,
                                                 const struct kube_endpoint_subset *subset)
{
    struct model_endpoint_group group = group_new(
        decoder, subset->ports.count, subset->addresses.count + subset->not_ready_addresses.count);
    KUBE_FOREACH (port, subset->ports)
        group.ports[group.ports_count++] =
            (struct model_endpoint_port){derive_text(decoder, port->name),
                                         derive_protocol(port->protocol), (uint16_t)port->port};
    for (int ready = 1; ready >= 0; ready--)
        KUBE_FOREACH (item, ready ? subset->addresses : subset->not_ready_addresses)
            add_endpoint(decoder, item->ip,
                         (struct model_endpoint){.hostname = item->hostname,
                                                 .node_name = item->node_name,
                                                 .ready = ready,
                                                 .serving = ready},
                         &group);
    return group;
}

static struct model_endpoint_group decode_slice(struct derivation *decoder,
                                                const struct kube_endpoint_slice *slice)
{
    struct model_endpoint_group group =
        group_new(decoder, slice->ports.count, slice->endpoints.count);
    KUBE_FOREACH (port, slice->ports)
        group.ports[group.ports_count++] = (struct model_endpoint_port){
            derive_text(decoder, port->name), derive_protocol(port->protocol),
            port->port > 0 && port->port <= UINT16_MAX ? (uint16_t)port->port : 0};
    if (slice->address_type != KUBE_ADDRESS_TYPE_IPV4)
        return group;
    KUBE_FOREACH (item, slice->endpoints) {
        /* Defaults follow discovery/v1 EndpointConditions. */
        const struct kube_endpoint_conditions *conditions = item->conditions;
        const bool ready = conditions->ready || !conditions->has_ready;
        const struct model_endpoint endpoint = {
            .hostname = item->hostname,
            .node_name = item->node_name,
            .ready = ready,
            .serving = conditions->has_serving ? conditions->serving : ready,
            .terminating = conditions->terminating};
        add_endpoint(decoder, item->addresses.count > 0 ? item->addresses.items[0] : "", endpoint,
                     &group);
    }
    return group;
}

int model_endpoints_decode(struct bytes canonical, struct model_endpoints *ret_endpoints,
                           struct error *error)
{
    KUBE_LOCAL(endpoints, root, canonical);
    const struct kube_object_meta *meta = root->metadata;
    struct derivation decoder = {.invalid_field = meta->is_set ? root->invalid_field : "metadata"};
    /* An EndpointSlice has no subsets, but needs one group. */
    struct model_endpoints endpoints = {.groups = MODEL_ARENA_ARRAY(&decoder.arena,
                                                                    struct model_endpoint_group,
                                                                    root->subsets.count + 1)};
    if (string_equal(root->kind, model_kind_endpoints.name)) {
        const bool skips = string_equal(model_pairs_text(&meta->labels, LABEL_SKIP), "true");
        endpoints.service = skips ? "" : derive_text(&decoder, meta->name);
        KUBE_FOREACH (subset, root->subsets)
            endpoints.groups[endpoints.groups_count++] = decode_subset(&decoder, subset);
    } else {
        KUBE_LOCAL(endpoint_slice, slice, canonical);
        derive_fail(&decoder, slice->invalid_field);
        endpoints.service =
            derive_text(&decoder, model_pairs_text(&meta->labels, MODEL_LABEL_SERVICE_NAME));
        endpoints.groups[endpoints.groups_count++] = decode_slice(&decoder, slice);
    }
    if (derive_end(&decoder, &endpoints.memory, error) < 0)
        return -1;
    *ret_endpoints = endpoints;
    return 0;
}

void model_endpoints_fini(struct model_endpoints *endpoints)
{
    model_arena_free(endpoints->memory);
    *endpoints = (struct model_endpoints){.memory = NULL};
}
