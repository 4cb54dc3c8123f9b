#include "src/agent/network/frontends.h"

#include <string.h>

#include "api/tenants.h"
#include "base/array.h"
#include "base/bytes.h"
#include "base/hash.h"
#include "base/integer.h"
#include "base/memory.h"
#include "base/text.h"
#include "dns/message.h"
#include "model/admission/pod_security.h"
#include "model/decode/address_pool.h"
#include "model/kube/shoal.h"
#include "model/pod/compose_network.h"
#include "model/pod/compose_settings.h"
#include "network/dns_port.h"
#include "seal/digest.h"
#include "service/floating.h"
#include "service/port_requests.h"
#include "src/agent/agent_internal.h"
#include "src/agent/network/port_watch_polling.h"
#include "src/agent/network/scale_to_zero_activity.h"
#include "src/agent/node_capacity.h"
#include "src/agent/state/problems.h"

bool frontends_is_node(const struct frontends *batch, uint32_t ip)
{
    if (!model_service_range_contains(batch->spared.range, ip))
        return false;
    for (size_t i = 0; i < batch->spared.count; i++)
        if (batch->spared.ips[i] == ip)
            return true;
    return false;
}

/* ---- Converting a Service to frontends */

static uint8_t protocol_of(enum model_protocol protocol)
{
    static const uint8_t numbers[] = {[MODEL_PROTOCOL_TCP] = IPPROTO_TCP,
                                      [MODEL_PROTOCOL_UDP] = IPPROTO_UDP,
                                      [MODEL_PROTOCOL_SCTP] = IPPROTO_SCTP};
    return numbers[protocol];
}

/* Returns true if the endpoint is outside the pod network: a host-network pod or an external
 * address. */
static bool is_outside_pod_network(const struct frontends *batch,
                                   const struct service_endpoint *endpoint)
{
    if (endpoint->pod_name[0] == '\0')
        return true;
    const struct wire_member *member = core_member_record(batch->agent->core, endpoint->node);
    return member != NULL && endpoint->ip == load_be32(member->address.ip + 12);
}

static bool is_local(const struct frontends *batch, const struct service_endpoint *endpoint)
{
    return endpoint->node == batch->agent->identity.id ||
           string_equal(endpoint->node_name, batch->agent->name);
}

/* Behind NAT, the node may not reach its own advertised address. */
static uint32_t backend_ip_of(const struct frontends *batch,
                              const struct service_endpoint *endpoint)
{
    const struct agent *agent = batch->agent;
    return endpoint->ip == load_be32(agent->advertise.ip + 12) && is_local(batch, endpoint)
               ? load_be32(agent->local_address.ip + 12)
               : endpoint->ip;
}

enum selection {
    SELECT_READY,
    /* Only this node's pods, which preserves the client's address and avoids a second hop. */
    SELECT_LOCAL_READY,
    SELECT_LOCAL_SERVING, /* Also those that are terminating. */
};

static void put_backends(struct frontends *batch, const struct service *service, size_t port,
                         enum selection selection, struct podnet_frontend *frontend)
{
    struct podnet_backend *backends =
        arena_alloc(&batch->arena, service->endpoints_count + 1, sizeof(backends[0]));
    for (size_t i = 0; i < service->endpoints_count; i++) {
        const struct service_endpoint *endpoint = &service->endpoints[i];
        if (!(selection == SELECT_LOCAL_SERVING ? endpoint->serving
                                                : service_endpoint_is_used(endpoint)) ||
            endpoint->ports[port] == 0 || (selection != SELECT_READY && !is_local(batch, endpoint)))
            continue;
        backends[frontend->backends_count++] = (struct podnet_backend){
            .ip = backend_ip_of(batch, endpoint), .port = endpoint->ports[port]};
        frontend->masqueraded = frontend->masqueraded || is_outside_pod_network(batch, endpoint);
    }
    frontend->backends = backends;
}

static void put_single_backend(struct frontends *batch, uint32_t ip, uint16_t port,
                               struct podnet_frontend *frontend)
{
    struct podnet_backend *backend = arena_alloc(&batch->arena, 1, sizeof(*backend));
    *backend = (struct podnet_backend){.ip = ip, .port = port};
    frontend->backends = backend;
    frontend->backends_count = 1;
}

/* Returns true if the Service's port on the nodes lacks the approval of an administrator. */
static bool is_confined(const struct frontends *batch, const struct service *service, size_t index,
                        uint16_t port)
{
    return service_port_request(service, service->spec->ports[index].protocol, port).is_by_tenant &&
           !port_watch_trusts(batch->agent, service->namespace_name);
}

/* Limits a frontend to the Service's source ranges. This node and its pods count as the node's
 * address, which is what other nodes see of them. */
static void put_sources(struct frontends *batch, const struct model_service *spec,
                        struct podnet_frontend *frontend)
{
    const uint32_t node_ip = load_be32(batch->agent->local_address.ip + 12);
    struct podnet_source *sources =
        arena_alloc(&batch->arena, spec->sources_count + 2, sizeof(sources[0]));
    bool has_node = false, has_frontend = frontend->ip == 0;
    size_t count = 0;
    for (size_t i = 0; i < spec->sources_count; i++) {
        const struct model_subnet *subnet = &spec->sources[i];
        const struct number_range range = ranges_of_subnet(subnet->network, subnet->prefix_bits);
        sources[count++] = (struct podnet_source){subnet->network, subnet->prefix_bits};
        has_node |= range.first <= node_ip && node_ip <= range.last;
        has_frontend |= range.first <= frontend->ip && frontend->ip <= range.last;
    }
    if (has_node)
        sources[count++] = (struct podnet_source){.prefix_bits = 0};
    /* The host connects to one of its addresses from that same address. */
    if (has_node && !has_frontend)
        sources[count++] = (struct podnet_source){frontend->ip, 32};
    frontend->restricted = true;
    frontend->sources = sources;
    frontend->sources_count = count;
}

/* Programs trust 127.0.0.1 more than other addresses, so a port there counts as a host port. */
static bool allows_host_ports(const struct agent *agent, const char *namespace_name)
{
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_key key;
    const struct store_object *object = NULL;
    model_privileges_t forbidden = 0;
    if (model_key_set(&key, MODEL_KIND_NAMESPACE, "", namespace_name))
        object = core_get(agent->core, model_key_format(&key, text));
    const struct bytes body = object != NULL ? object->body : (struct bytes){.data = NULL};
    return host_forbidden(agent->options->forbid, &forbidden, &ERROR_INIT) == 0 &&
           (forbidden & model_privilege_find("hostPort")) == 0 &&
           model_pod_security_of(body, "enforce").level == MODEL_POD_SECURITY_PRIVILEGED;
}

static void put_port(struct frontends *batch, const struct service *service, size_t port,
                     struct podnet_owner *owner)
{
    const struct model_service *spec = service->spec;
    const bool floats = service->floating_ip != 0 && !service->over_budget &&
                        !batch->is_host_address(batch->agent, service->floating_ip);
    /* A frontend of its own would open the port to other hosts that route to the cluster IP. */
    const bool is_covered = spec->all_ports && !spec->client_affinity &&
                            spec->ports[port].target_port == spec->ports[port].port;
    const bool held = on_demand_holds(batch->agent, service, port);
    const bool has_loopback = service->node_ports[port] != 0 && !spec->restricts_sources &&
                              allows_host_ports(batch->agent, service->namespace_name);
    const struct {
        uint32_t ip;
        uint16_t port;
        bool local;
    } places[] = {
        {service->cluster_ip, service->cluster_ip != 0 && !is_covered ? spec->ports[port].port : 0,
         spec->internal_local},
        {0, service->node_ports[port], spec->external_local},
        {INADDR_LOOPBACK, has_loopback ? service->node_ports[port] : 0, false},
        {service->floating_ip, floats ? spec->ports[port].port : service->balancer_ports[port],
         spec->external_local},
    };
    for (size_t i = 0; i < ARRAY_LENGTH(places); i++) {
        if (places[i].port == 0 || (i > 0 && service->over_budget))
            continue;
        struct podnet_frontend *frontend = &owner->frontends[owner->frontends_count++];
        *frontend = (struct podnet_frontend){.ip = places[i].ip,
                                             .protocol = protocol_of(spec->ports[port].protocol),
                                             .port = places[i].port,
                                             .masqueraded = places[i].ip == INADDR_LOOPBACK,
                                             .held = held,
                                             .sticky = spec->client_affinity,
                                             .sticky_timeout_s = spec->affinity_timeout_s};
        if (frontend->ip == 0 || frontend->ip == INADDR_LOOPBACK)
            frontend->is_confined = is_confined(batch, service, port, frontend->port);
        if (spec->restricts_sources)
            put_sources(batch, spec, frontend);
        if (places[i].local || spec->prefers_local)
            put_backends(batch, service, port, SELECT_LOCAL_READY, frontend);
        if (!places[i].local && frontend->backends_count == 0)
            put_backends(batch, service, port, SELECT_READY, frontend);
        /* Terminating pods serve until the address has moved. */
        if (floats && frontend->ip == service->floating_ip && frontend->backends_count == 0)
            put_backends(batch, service, port, SELECT_LOCAL_SERVING, frontend);
        /* With externalTrafficPolicy Local and no local backends, still serve the host and its
         * pods. The policy applies only to external clients. */
        frontend->inside_only =
            frontend->ip == 0 && places[i].local && frontend->backends_count == 0;
        if (frontend->inside_only)
            put_backends(batch, service, port, SELECT_READY, frontend);
    }
}

/* Returns true if the Service's project has a service on the host's network, which may run on any
 * node and expects the project's ports on 127.0.0.1. */
static bool is_on_every_localhost(const struct agent *agent, const struct service *service)
{
    struct model_key key;
    if (model_pairs_get(&service->spec->selector, MODEL_LABEL_COMPOSE_PROJECT) == NULL ||
        !model_key_set(&key, MODEL_KIND_SERVICE, service->namespace_name, service->name))
        return false;
    const struct kube_object_meta *meta =
        KUBE_METADATA(core_get(agent->core, MODEL_KEY_TEXT(&key)));
    return string_equal(model_pairs_text(&meta->annotations, MODEL_ANNOTATION_LOCALHOST), "true");
}

/* A Service that is no balancer stands for the host ports of its pods. Their grant is checked here
 * too, because 0.4.0 stores such a Service without any check. */
static bool lacks_grant(struct frontends *batch, const struct service *service, size_t index)
{
    const struct model_service_port *port = &service->spec->ports[index];
    if (service->spec->wants_loopback &&
        !service_port_request(service, port->protocol, port->port).needs_grant)
        return false;
    json_object_set_new(batch->grantees, service->namespace_name, json_true());
    return !api_allows_host_port(batch->agent->api, service->namespace_name, port->port);
}

/* Opens a project's published ports on 127.0.0.1, if this node has a pod for them or if that is
 * wanted everywhere. */
static void put_loopback(struct frontends *batch, const struct service *service,
                         struct podnet_owner *owner)
{
    const struct model_service *spec = service->spec;
    const bool is_everywhere = is_on_every_localhost(batch->agent, service);
    if ((!spec->wants_loopback && (!is_everywhere || service->over_budget)) ||
        !allows_host_ports(batch->agent, service->namespace_name))
        return;
    for (size_t i = 0; i < spec->ports_count; i++) {
        struct podnet_frontend frontend = {.ip = INADDR_LOOPBACK,
                                           .protocol = protocol_of(spec->ports[i].protocol),
                                           .port = spec->wants_loopback ? service->balancer_ports[i]
                                                                        : spec->ports[i].port};
        frontend.is_confined = spec->wants_loopback
                                   ? is_confined(batch, service, i, frontend.port)
                                   : !port_watch_trusts(batch->agent, service->namespace_name);
        put_backends(batch, service, i, SELECT_LOCAL_READY, &frontend);
        if (frontend.backends_count == 0 && is_everywhere) {
            put_backends(batch, service, i, SELECT_READY, &frontend);
            frontend.masqueraded = true;
        }
        if (frontend.port != 0 && frontend.port != service->node_ports[i] &&
            frontend.backends_count > 0 && (is_everywhere || !frontend.masqueraded) &&
            !lacks_grant(batch, service, i))
            owner->frontends[owner->frontends_count++] = frontend;
    }
}

/* Forwards all ports of the cluster IP. If no pod is ready, any will do: services often reach each
 * other before their health checks pass. */
static void put_all_ports(struct frontends *batch, const struct service *service,
                          struct podnet_owner *owner)
{
    struct podnet_backend *backends =
        arena_alloc(&batch->arena, service->endpoints_count + 1, sizeof(backends[0]));
    struct podnet_frontend *frontend = &owner->frontends[owner->frontends_count++];
    *frontend = (struct podnet_frontend){
        .ip = service->cluster_ip, .protocol = PODNET_ALL_PORTS, .backends = backends};
    enum { LOCAL_READY, READY, ANY };
    for (int pass = service->spec->prefers_local ? LOCAL_READY : READY;
         pass <= ANY && frontend->backends_count == 0; pass++)
        for (size_t i = 0; i < service->endpoints_count; i++) {
            const struct service_endpoint *endpoint = &service->endpoints[i];
            if ((pass != ANY && !service_endpoint_is_used(endpoint)) ||
                endpoint->pod_name[0] == '\0' ||
                ((service->spec->internal_local || pass == LOCAL_READY) &&
                 !is_local(batch, endpoint)))
                continue;
            backends[frontend->backends_count++] =
                (struct podnet_backend){.ip = backend_ip_of(batch, endpoint)};
            frontend->masqueraded =
                frontend->masqueraded || is_outside_pod_network(batch, endpoint);
        }
}

/* Appends an owner with room for `frontends_max` frontends. Its ID derives from the name, because
 * only that is known after a Service is deleted. The hash is cryptographic, because a Service with
 * another's ID would replace its frontends. */
static struct podnet_owner *add_owner(struct frontends *batch, const char *namespace_name,
                                      const char *service_name, size_t frontends_max)
{
    uint8_t digest[SEAL_DIGEST_BYTES];
    buf_auto_t name = BUF_INIT;
    MEM_GROW(batch->owners, batch->owners_count, batch->owners_capacity);
    MEM_GROW(batch->names, batch->owners_count, batch->names_capacity);
    struct podnet_owner *owner = &batch->owners[batch->owners_count];
    *owner = (struct podnet_owner){
        .namespace_name =
            (const char *)arena_copy(&batch->arena, namespace_name, strlen(namespace_name)).data,
        .frontends = arena_alloc(&batch->arena, frontends_max + 1, sizeof(owner->frontends[0]))};
    buf_printf(&name, "%s/%s", namespace_name, service_name);
    seal_digest(bytes_of_buf(&name), digest);
    memcpy(owner->id, digest, sizeof(owner->id));
    batch->names[batch->owners_count++] =
        (const char *)arena_copy(&batch->arena, name.data, name.size_bytes).data;
    return owner;
}

bool frontends_add_service(void *context, const struct service *service)
{
    struct frontends *batch = context;
    size_t ports_count = service->spec != NULL ? service->spec->ports_count : 0;
    struct podnet_owner *owner =
        add_owner(batch, service->namespace_name, service->name, 5 * ports_count + 1);
    if (service->spec != NULL && service->spec->all_ports && service->cluster_ip != 0)
        put_all_ports(batch, service, owner);
    for (size_t i = 0; i < ports_count; i++)
        put_port(batch, service, i, owner);
    if (ports_count > 0)
        put_loopback(batch, service, owner);
    return true;
}

/* ---- The floating addresses of the Ingresses, Gateways and the API */

/* Forwards a TCP port of a floating address to the same port of `to`. Returns `hash` with the
 * frontend mixed in. */
static uint64_t put_node_port(struct frontends *batch, uint32_t ip, uint16_t port,
                              const struct address *to, struct podnet_owner *owner, uint64_t hash)
{
    if (port == 0 || !address_is_ipv4(to) || batch->is_host_address(batch->agent, ip))
        return hash;
    for (size_t i = 0; i < owner->frontends_count; i++)
        if (owner->frontends[i].ip == ip && owner->frontends[i].port == port)
            return hash;
    struct podnet_frontend *frontend = &owner->frontends[owner->frontends_count++];
    *frontend = (struct podnet_frontend){.ip = ip, .protocol = IPPROTO_TCP, .port = port};
    put_single_backend(batch, load_be32(to->ip + 12), port, frontend);
    return hash64_pair(hash64_pair(hash, (uint64_t)ip << 16 | port), frontend->backends[0].ip);
}

/* Refuses whatever no other frontend of a floating address takes, which would reach the node's own
 * ports. A packet is translated only once, and one that then has a cluster IP is refused. */
static uint64_t put_refusal(struct frontends *batch, uint32_t ip, struct podnet_owner *owner,
                            uint64_t hash)
{
    const struct number_range range = batch->agent->service_range;
    if (batch->is_host_address(batch->agent, ip) || model_service_range_contains(range, ip))
        return hash;
    struct podnet_frontend *frontend = &owner->frontends[owner->frontends_count++];
    *frontend = (struct podnet_frontend){.ip = ip, .protocol = PODNET_ALL_PORTS};
    put_single_backend(batch,
                       frontends_is_node(batch, model_api_service_ip(range))
                           ? model_dns_service_ip(range)
                           : model_api_service_ip(range),
                       0, frontend);
    return hash64_pair(hash, ip);
}

/* Forwards these addresses to permanent ones of this node. A socket on the floating address itself
 * could no longer send once the address has moved, and a client that waits for its response would
 * hang. */
uint64_t frontends_add_floating(struct frontends *batch, const struct services *services)
{
    const struct agent *agent = batch->agent;
    const uint16_t *ports = services_ingress_ports(services);
    struct address gateway;
    size_t count = 0;
    uint64_t hash = 0;
    const struct floating_address *addresses = services_floating(services, &count);
    struct podnet_owner *owner = add_owner(batch, "", "floating", 4 * count);
    podnet_gateway(agent->podnet, &gateway);
    for (size_t i = 0; i < count; i++) {
        hash = put_refusal(batch, addresses[i].ip, owner, hash);
        if (addresses[i].api)
            hash = put_node_port(batch, addresses[i].ip, agent->options->api_port,
                                 &agent->local_address, owner, hash);
        /* The proxy does not listen on a port that a Service has. */
        for (size_t j = 0; j < 2 && floating_is_for_proxy(&addresses[i]); j++)
            if (services_at_port(services, MODEL_PROTOCOL_TCP, ports[j]) == NULL)
                hash = put_node_port(batch, addresses[i].ip, ports[j], &gateway, owner, hash);
    }
    return hash;
}

/* ---- The Service "kube-dns" */

/* Returns the address of this node's DNS server, or 0 if a stored Service has that of "kube-dns".
 */
static uint32_t find_dns_backend(const struct frontends *batch, const struct services *services)
{
    struct address gateway;
    podnet_gateway(batch->agent->podnet, &gateway);
    return services_at(services, model_dns_service_ip(services_range(services))) == NULL
               ? load_be32(gateway.ip + 12)
               : 0;
}

/* Adds the frontends only if they changed, because that makes the worker scan all UDP flows. */
void frontends_add_dns(struct frontends *batch, const struct services *services)
{
    static const uint8_t protocols[] = {IPPROTO_TCP, IPPROTO_UDP};
    uint32_t ip = find_dns_backend(batch, services);
    if (!batch->begin && ip == batch->dns_ip)
        return;
    batch->dns_ip = ip;
    struct podnet_owner *owner = add_owner(batch, "", "dns", sizeof(protocols));
    for (size_t i = 0; i < sizeof(protocols) && ip != 0; i++) {
        struct podnet_frontend *frontend = &owner->frontends[owner->frontends_count++];
        *frontend = (struct podnet_frontend){.ip = model_dns_service_ip(services_range(services)),
                                             .protocol = protocols[i],
                                             .port = DNS_PORT};
        put_single_backend(batch, ip, PODNET_DNS_SERVER_PORT, frontend);
    }
}

/* ---- Nodes in the Service range */

static void add_spared(struct spared *spared, uint32_t ip)
{
    if (!model_service_range_contains(spared->range, ip))
        return;
    MEM_GROW(spared->ips, spared->count, spared->capacity);
    spared->ips[spared->count++] = ip;
}

bool frontends_find_nodes(struct frontends *batch)
{
    struct spared *spared = &batch->spared;
    uint64_t hash = 0;
    spared->range = batch->agent->service_range;
    spared->count = 0;
    CORE_MEMBERS_FOREACH (member, batch->agent->core)
        if (member->status != CORE_MEMBER_LEFT)
            add_spared(spared, load_be32(member->record->address.ip + 12));
    add_spared(spared, load_be32(batch->agent->local_address.ip + 12));
    for (size_t i = 0; i < spared->count; i++)
        hash += hash64_pair(spared->ips[i], 0);
    const bool has_changed = hash != spared->hash;
    spared->hash = hash;
    return has_changed;
}

void frontends_spare_nodes(struct frontends *batch)
{
    char text[MODEL_IPV4_TEXT_BYTES];
    for (size_t i = 0; i < batch->owners_count; i++) {
        struct podnet_owner *owner = &batch->owners[i];
        size_t kept = 0;
        uint32_t taken = 0;
        for (size_t j = 0; j < owner->frontends_count; j++)
            if (frontends_is_node(batch, owner->frontends[j].ip))
                taken = owner->frontends[j].ip;
            else
                owner->frontends[kept++] = owner->frontends[j];
        owner->frontends_count = kept;
        if (taken != 0)
            agent_warn("Service %s: cluster IP %s is the address of a node and is not forwarded; "
                       "delete the Service and create it again",
                       batch->names[i], model_ipv4_format(taken, text));
    }
}
