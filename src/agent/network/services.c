#include "src/agent/network/services.h"

#include <string.h>

#include "api/api.h"
#include "api/api_service.h"
#include "base/arena.h"
#include "base/array.h"
#include "base/backoff.h"
#include "base/hash.h"
#include "base/integer.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "base/text.h"
#include "dns/message.h"
#include "model/admission/pod_security.h"
#include "model/decode/address_pool.h"
#include "network/dns_port.h"
#include "network/holding.h"
#include "pool/pool.h"
#include "service/floating.h"
#include "service/port_requests.h"
#include "service/service.h"
#include "shoal/quarantine.h"
#include "src/agent/agent_internal.h"
#include "src/agent/host_info.h"
#include "src/agent/network/floating.h"
#include "src/agent/network/network_internal.h"
#include "src/agent/network/on_demand.h"
#include "src/agent/network/policies.h"
#include "src/agent/network/port_watch.h"
#include "src/agent/state/crashes.h"
#include "src/agent/state/problems.h"
#include "src/agent/state/step.h"

/* Retry interval after a failure, or while a port has another owner. */
#define RETRY_MS 30000
/* Delay before the first retry after a port was released, so that its previous owner has time to
 * close it. */
#define RETRY_SOON_MS 250

/* The addresses of nodes in the Service range. The API gives no Service the address of a node, but
 * a node can get the address of a Service. */
struct spared {
    struct number_range range;
    uint32_t *ips;
    size_t count, capacity;
};

/* `owners` points only into `arena`. The worker has exclusive use of both while `working`. */
struct service_feed {
    struct agent *agent;
    uv_timer_t timer, retry_timer;
    uint64_t retry_ms;            /* Doubles up to RETRY_MS. */
    struct trail_subject suspect; /* The object to blame if the worker crashes. */
    bool working, stopped;
    bool changed;          /* Set if anything changed since the last batch. */
    uint64_t revision;     /* Table revision of the last batch; 0 forces a full update. */
    uint64_t api_revision; /* Revision of the API Service in the last batch. */
    uint64_t node_hash; /* Hash of the frontends of the Ingresses and the API in the last batch. */
    json_t *conflicts;  /* For each "namespace/name" that lacks a port, why. */
    struct spared spared;
    uint64_t spared_hash; /* Hash of `spared` in the last batch. */
    uint32_t dns_ip;      /* The backend of "kube-dns" in the last batch. */
    bool has_api;         /* The last batch had the API Service, which a stored one can hide. */
    bool was_installed;   /* A batch has reached the kernel. */
    /* The `core_routing_sequence` of the last batch, the kernel, the ingress proxy and the last
     * EVENT_ROUTED. */
    struct {
        uint64_t batch, kernel, proxy, reported;
    } routing;
    /* Inputs and results of the worker: */
    struct arena arena;
    struct podnet_owner *owners;
    const char **names; /* "namespace/name" of each owner. */
    size_t owners_count, owners_capacity, names_capacity;
    uint16_t hold_queue;
    bool begin, settle;
    bool settled;
    struct error error, hold_error;
};

static bool is_spared(const struct service_feed *feed, uint32_t ip)
{
    if (!model_service_range_contains(feed->spared.range, ip))
        return false;
    for (size_t i = 0; i < feed->spared.count; i++)
        if (feed->spared.ips[i] == ip)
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
static bool is_outside_pod_network(const struct service_feed *feed,
                                   const struct service_endpoint *endpoint)
{
    struct core_member member;
    if (endpoint->pod_name[0] == '\0')
        return true;
    if (!core_member(feed->agent->core, endpoint->node, &member))
        return false;
    const uint8_t *ip = member.record->address.ip + 12;
    return endpoint->ip == (load_be32(ip));
}

static bool is_local(const struct service_feed *feed, const struct service_endpoint *endpoint)
{
    return endpoint->node == feed->agent->identity.id ||
           string_equal(endpoint->node_name, feed->agent->name);
}

/* Behind NAT, the node may not reach its own advertised address. */
static uint32_t backend_ip_of(const struct service_feed *feed,
                              const struct service_endpoint *endpoint)
{
    const struct agent *agent = feed->agent;
    return endpoint->ip == load_be32(agent->advertise.ip + 12) && is_local(feed, endpoint)
               ? load_be32(agent->local_address.ip + 12)
               : endpoint->ip;
}

enum selection {
    SELECT_READY,
    /* Only this node's pods, which preserves the client's address and avoids a second hop. */
    SELECT_LOCAL_READY,
    SELECT_LOCAL_SERVING, /* Also those that are terminating. */
};

static void put_backends(struct service_feed *feed, const struct service *service, size_t port,
                         enum selection selection, struct podnet_frontend *frontend)
{
    struct podnet_backend *backends =
        arena_alloc(&feed->arena, service->endpoints_count + 1, sizeof(backends[0]));
    for (size_t i = 0; i < service->endpoints_count; i++) {
        const struct service_endpoint *endpoint = &service->endpoints[i];
        if (!(selection == SELECT_LOCAL_SERVING ? endpoint->serving : endpoint->ready) ||
            endpoint->ports[port] == 0 || (selection != SELECT_READY && !is_local(feed, endpoint)))
            continue;
        backends[frontend->backends_count++] = (struct podnet_backend){
            .ip = backend_ip_of(feed, endpoint), .port = endpoint->ports[port]};
        frontend->masqueraded = frontend->masqueraded || is_outside_pod_network(feed, endpoint);
    }
    frontend->backends = backends;
}

static void put_single_backend(struct service_feed *feed, uint32_t ip, uint16_t port,
                               struct podnet_frontend *frontend)
{
    struct podnet_backend *backend = arena_alloc(&feed->arena, 1, sizeof(*backend));
    *backend = (struct podnet_backend){.ip = ip, .port = port};
    frontend->backends = backend;
    frontend->backends_count = 1;
}

/* Returns true if the Service's port on the nodes lacks the approval of an administrator. */
static bool is_confined(const struct service_feed *feed, const struct service *service,
                        size_t index, uint16_t port)
{
    return service_port_request(service, service->spec->ports[index].protocol, port).is_by_tenant &&
           !port_watch_trusts(feed->agent, service->namespace_name);
}

/* Limits a frontend to the Service's source ranges. This node and its pods count as the node's
 * address, which is what other nodes see of them. */
static void put_sources(struct service_feed *feed, const struct model_service *spec,
                        struct podnet_frontend *frontend)
{
    const uint32_t node_ip = load_be32(feed->agent->local_address.ip + 12);
    struct podnet_source *sources =
        arena_alloc(&feed->arena, spec->sources_count + 2, sizeof(sources[0]));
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

static void put_port(struct service_feed *feed, const struct service *service, size_t port,
                     struct podnet_owner *owner)
{
    const struct model_service *spec = service->spec;
    const bool floats = service->floating_ip != 0 && !service->over_budget &&
                        !floating_is_host_address(feed->agent, service->floating_ip);
    /* A frontend of its own would open the port to other hosts that route to the cluster IP. */
    const bool is_covered = spec->all_ports && !spec->client_affinity &&
                            spec->ports[port].target_port == spec->ports[port].port;
    const bool held = on_demand_holds(feed->agent, service, port);
    const bool has_loopback = service->node_ports[port] != 0 && !spec->restricts_sources &&
                              allows_host_ports(feed->agent, service->namespace_name);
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
            frontend->is_confined = is_confined(feed, service, port, frontend->port);
        if (spec->restricts_sources)
            put_sources(feed, spec, frontend);
        if (places[i].local || spec->prefers_local)
            put_backends(feed, service, port, SELECT_LOCAL_READY, frontend);
        if (!places[i].local && frontend->backends_count == 0)
            put_backends(feed, service, port, SELECT_READY, frontend);
        /* Terminating pods serve until the address has moved. */
        if (floats && frontend->ip == service->floating_ip && frontend->backends_count == 0)
            put_backends(feed, service, port, SELECT_LOCAL_SERVING, frontend);
        /* With externalTrafficPolicy Local and no local backends, still serve the host and its
         * pods. The policy applies only to external clients. */
        frontend->inside_only =
            frontend->ip == 0 && places[i].local && frontend->backends_count == 0;
        if (frontend->inside_only)
            put_backends(feed, service, port, SELECT_READY, frontend);
    }
}

/* Opens the balancer's ports on 127.0.0.1, if this node has a pod for them. */
static void put_loopback(struct service_feed *feed, const struct service *service,
                         struct podnet_owner *owner)
{
    for (size_t i = 0; i < service->spec->ports_count; i++) {
        struct podnet_frontend frontend = {.ip = INADDR_LOOPBACK,
                                           .protocol =
                                               protocol_of(service->spec->ports[i].protocol),
                                           .port = service->balancer_ports[i]};
        frontend.is_confined = is_confined(feed, service, i, frontend.port);
        put_backends(feed, service, i, SELECT_LOCAL_READY, &frontend);
        if (frontend.port != 0 && frontend.port != service->node_ports[i] &&
            frontend.backends_count > 0 && !frontend.masqueraded)
            owner->frontends[owner->frontends_count++] = frontend;
    }
}

/* Forwards all ports of the cluster IP. If no pod is ready, any will do: services often reach each
 * other before their health checks pass. */
static void put_all_ports(struct service_feed *feed, const struct service *service,
                          struct podnet_owner *owner)
{
    struct podnet_backend *backends =
        arena_alloc(&feed->arena, service->endpoints_count + 1, sizeof(backends[0]));
    struct podnet_frontend *frontend = &owner->frontends[owner->frontends_count++];
    *frontend = (struct podnet_frontend){
        .ip = service->cluster_ip, .protocol = PODNET_ALL_PORTS, .backends = backends};
    enum { LOCAL_READY, READY, ANY };
    for (int pass = service->spec->prefers_local ? LOCAL_READY : READY;
         pass <= ANY && frontend->backends_count == 0; pass++)
        for (size_t i = 0; i < service->endpoints_count; i++) {
            const struct service_endpoint *endpoint = &service->endpoints[i];
            if ((pass != ANY && !endpoint->ready) || endpoint->pod_name[0] == '\0' ||
                ((service->spec->internal_local || pass == LOCAL_READY) &&
                 !is_local(feed, endpoint)))
                continue;
            backends[frontend->backends_count++] =
                (struct podnet_backend){.ip = backend_ip_of(feed, endpoint)};
            frontend->masqueraded = frontend->masqueraded || is_outside_pod_network(feed, endpoint);
        }
}

/* Appends an owner with room for `frontends_max` frontends. Its ID derives from the name, because
 * only that is known after a Service is deleted. */
static struct podnet_owner *add_owner(struct service_feed *feed, const char *namespace_name,
                                      const char *service_name, size_t frontends_max)
{
    buf_auto_t name = BUF_INIT;
    MEM_GROW(feed->owners, feed->owners_count, feed->owners_capacity);
    MEM_GROW(feed->names, feed->owners_count, feed->names_capacity);
    struct podnet_owner *owner = &feed->owners[feed->owners_count];
    *owner = (struct podnet_owner){
        .namespace_name =
            (const char *)arena_copy(&feed->arena, namespace_name, strlen(namespace_name)).data,
        .frontends = arena_alloc(&feed->arena, frontends_max + 1, sizeof(owner->frontends[0]))};
    buf_printf(&name, "%s/%s", namespace_name, service_name);
    for (uint64_t i = 0; i < 2; i++) {
        uint64_t hash = hash64(name.data, name.size_bytes, i);
        memcpy(owner->id + 8 * i, &hash, sizeof(hash));
    }
    feed->names[feed->owners_count++] =
        (const char *)arena_copy(&feed->arena, name.data, name.size_bytes).data;
    return owner;
}

static bool visit(void *context, const struct service *service)
{
    struct service_feed *feed = context;
    size_t ports_count = service->spec != NULL ? service->spec->ports_count : 0;
    struct podnet_owner *owner =
        add_owner(feed, service->namespace_name, service->name, 5 * ports_count + 1);
    if (service->spec != NULL && service->spec->all_ports && service->cluster_ip != 0)
        put_all_ports(feed, service, owner);
    for (size_t i = 0; i < ports_count; i++)
        put_port(feed, service, i, owner);
    if (ports_count > 0 && service->spec->wants_loopback &&
        allows_host_ports(feed->agent, service->namespace_name))
        put_loopback(feed, service, owner);
    return true;
}

/* ---- The floating addresses of the Ingresses, Gateways and the API */

/* Forwards a TCP port of a floating address to the same port of `to`. Returns `hash` with the
 * frontend mixed in. */
static uint64_t put_node_port(struct service_feed *feed, uint32_t ip, uint16_t port,
                              const struct address *to, struct podnet_owner *owner, uint64_t hash)
{
    if (port == 0 || !address_is_ipv4(to) || floating_is_host_address(feed->agent, ip))
        return hash;
    for (size_t i = 0; i < owner->frontends_count; i++)
        if (owner->frontends[i].ip == ip && owner->frontends[i].port == port)
            return hash;
    struct podnet_frontend *frontend = &owner->frontends[owner->frontends_count++];
    *frontend = (struct podnet_frontend){.ip = ip, .protocol = IPPROTO_TCP, .port = port};
    put_single_backend(feed, load_be32(to->ip + 12), port, frontend);
    return hash64_pair(hash64_pair(hash, (uint64_t)ip << 16 | port), frontend->backends[0].ip);
}

/* Refuses whatever no other frontend of a floating address takes, which would reach the node's own
 * ports. A packet is translated only once, and one that then has a cluster IP is refused. */
static uint64_t put_refusal(struct service_feed *feed, uint32_t ip, struct podnet_owner *owner,
                            uint64_t hash)
{
    const struct number_range range = feed->agent->service_range;
    if (floating_is_host_address(feed->agent, ip) || model_service_range_contains(range, ip))
        return hash;
    struct podnet_frontend *frontend = &owner->frontends[owner->frontends_count++];
    *frontend = (struct podnet_frontend){.ip = ip, .protocol = PODNET_ALL_PORTS};
    put_single_backend(feed,
                       is_spared(feed, model_api_service_ip(range)) ? model_dns_service_ip(range)
                                                                    : model_api_service_ip(range),
                       0, frontend);
    return hash64_pair(hash, ip);
}

/* Forwards these addresses to permanent ones of this node. A socket on the floating address itself
 * could no longer send once the address has moved, and a client that waits for its response would
 * hang. Returns a hash of the frontends. */
static uint64_t put_node_frontends(struct service_feed *feed, const struct services *services)
{
    const struct agent *agent = feed->agent;
    const uint16_t *ports = services_ingress_ports(services);
    struct address gateway;
    size_t count = 0;
    uint64_t hash = 0;
    const struct floating_address *addresses = services_floating(services, &count);
    struct podnet_owner *owner = add_owner(feed, "", "floating", 4 * count);
    podnet_gateway(agent->podnet, &gateway);
    for (size_t i = 0; i < count; i++) {
        hash = put_refusal(feed, addresses[i].ip, owner, hash);
        if (addresses[i].api)
            hash = put_node_port(feed, addresses[i].ip, agent->options->api_port,
                                 &agent->local_address, owner, hash);
        /* The proxy does not listen on a port that a Service has. */
        for (size_t j = 0; j < 2 && floating_is_for_proxy(&addresses[i]); j++)
            if (services_at_port(services, MODEL_PROTOCOL_TCP, ports[j]) == NULL)
                hash = put_node_port(feed, addresses[i].ip, ports[j], &gateway, owner, hash);
    }
    return hash;
}

/* ---- The Service "kube-dns" */

/* Returns the address of this node's DNS server, or 0 if a stored Service has that of "kube-dns".
 */
static uint32_t find_dns_backend(const struct service_feed *feed, const struct services *services)
{
    struct address gateway;
    podnet_gateway(feed->agent->podnet, &gateway);
    return services_at(services, model_dns_service_ip(services_range(services))) == NULL
               ? load_be32(gateway.ip + 12)
               : 0;
}

/* Adds the frontends only if they changed, because that makes the worker scan all UDP flows. */
static void put_dns_frontends(struct service_feed *feed, const struct services *services)
{
    static const uint8_t protocols[] = {IPPROTO_TCP, IPPROTO_UDP};
    uint32_t ip = find_dns_backend(feed, services);
    if (!feed->begin && ip == feed->dns_ip)
        return;
    feed->dns_ip = ip;
    struct podnet_owner *owner = add_owner(feed, "", "dns", sizeof(protocols));
    for (size_t i = 0; i < sizeof(protocols) && ip != 0; i++) {
        struct podnet_frontend *frontend = &owner->frontends[owner->frontends_count++];
        *frontend = (struct podnet_frontend){.ip = model_dns_service_ip(services_range(services)),
                                             .protocol = protocols[i],
                                             .port = DNS_PORT};
        put_single_backend(feed, ip, podnet_dns_port(feed->agent->podnet), frontend);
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

/* Lists the addresses, and forces a full update if they have changed. */
static void find_spared(struct service_feed *feed)
{
    struct spared *spared = &feed->spared;
    uint64_t hash = 0;
    spared->range = feed->agent->service_range;
    spared->count = 0;
    CORE_MEMBERS_FOREACH (member, feed->agent->core)
        if (member->status != CORE_MEMBER_LEFT)
            add_spared(spared, load_be32(member->record->address.ip + 12));
    add_spared(spared, load_be32(feed->agent->local_address.ip + 12));
    for (size_t i = 0; i < spared->count; i++)
        hash += hash64_pair(spared->ips[i], 0);
    if (hash != feed->spared_hash)
        feed->revision = 0;
    feed->spared_hash = hash;
}

/* Removes the frontends that would take traffic from a node. */
static void spare_nodes(struct service_feed *feed)
{
    char text[MODEL_IPV4_TEXT_BYTES];
    for (size_t i = 0; i < feed->owners_count; i++) {
        struct podnet_owner *owner = &feed->owners[i];
        size_t kept = 0;
        uint32_t taken = 0;
        for (size_t j = 0; j < owner->frontends_count; j++)
            if (is_spared(feed, owner->frontends[j].ip))
                taken = owner->frontends[j].ip;
            else
                owner->frontends[kept++] = owner->frontends[j];
        owner->frontends_count = kept;
        if (taken != 0)
            agent_warn("Service %s: cluster IP %s is the address of a node and is not forwarded; "
                       "delete the Service and create it again",
                       feed->names[i], model_ipv4_format(taken, text));
    }
}

/* ---- In the worker */

static void install(void *context)
{
    struct service_feed *feed = context;
    struct podnet *podnet = feed->agent->podnet;
    podnet_set_hold_queue(podnet, feed->hold_queue);
    if (feed->begin)
        podnet_begin_frontends(podnet);
    if (podnet_set_frontends(podnet, feed->owners, feed->owners_count, &feed->error) == 0 &&
        feed->settle)
        (void)podnet_sync_frontends(podnet, &feed->error);
    (void)podnet_check_holding(podnet, &feed->hold_error);
}

static void work(void *context)
{
    struct service_feed *feed = context;
    crashes_run(&feed->suspect, install, feed);
}

/* ---- On the event loop */

static void wake(struct service_feed *feed);

static void on_retry(uv_timer_t *timer)
{
    struct service_feed *feed = timer->data;
    feed->revision = 0;
    feed->settled = false;
    wake(feed);
}

/* Returns true if a backend, such as a pod with hostNetwork, has the same port on this node. */
static bool is_served_directly(const struct service_feed *feed,
                               const struct podnet_frontend *frontend)
{
    for (size_t i = 0; i < frontend->backends_count; i++)
        if (frontend->backends[i].ip == load_be32(feed->agent->local_address.ip + 12) &&
            frontend->backends[i].port == frontend->port)
            return true;
    return false;
}

static void note_port_conflicts(struct service_feed *feed, const struct podnet_owner *owner,
                                const char *name)
{
    buf_auto_t text = BUF_INIT;
    for (size_t i = 0; i < owner->frontends_count; i++) {
        const struct podnet_frontend *frontend = &owner->frontends[i];
        /* A process on 127.0.0.1 leaves the port's other addresses to the Service. */
        if (frontend->rejected != NULL && frontend->ip != INADDR_LOOPBACK &&
            !is_served_directly(feed, frontend))
            buf_printf(&text, ", %s port %u of Service %s", frontend->rejected, frontend->port,
                       name);
    }
    (void)(text.size_bytes > 0
               ? json_object_set_new(feed->conflicts, name, json_string(buf_text(&text)))
               : json_object_del(feed->conflicts, name));
}

/* A batch may have only the Services that changed, and the conflicts of the others remain. */
static void report_port_conflicts(struct service_feed *feed)
{
    buf_auto_t text = BUF_INIT;
    const char *name;
    json_t *conflict;
    if (feed->begin)
        json_object_clear(feed->conflicts);
    for (size_t i = 0; i < feed->owners_count; i++)
        note_port_conflicts(feed, &feed->owners[i], feed->names[i]);
    json_object_foreach(feed->conflicts, name, conflict)
    {
        buf_append_text(&text, json_text(conflict) + (text.size_bytes == 0 ? strlen(", ") : 0));
    }
    agent_problem(feed->agent, "ServicePortInUse", PROBLEM_WARNING, buf_text(&text));
    if (text.size_bytes == 0 ||
        (feed->retry_ms == RETRY_MS && uv_is_active((uv_handle_t *)&feed->retry_timer)))
        return;
    uv_timer_start(&feed->retry_timer, on_retry, feed->retry_ms, 0);
    feed->retry_ms = backoff_next_ms(feed->retry_ms, RETRY_SOON_MS, RETRY_MS);
}

static void report_routed(struct service_feed *feed)
{
    const uint64_t sequence =
        min_u64(feed->routing.kernel, feed->agent->serves_http ? feed->routing.proxy : UINT64_MAX);
    if (sequence <= feed->routing.reported)
        return;
    feed->routing.reported = sequence;
    agent_step(feed->agent, &(struct event){.kind = EVENT_ROUTED, .sequence = sequence});
}

static void finish_batch(struct service_feed *feed)
{
    feed->routing.kernel = feed->routing.batch;
    report_routed(feed);
}

static void on_worked(void *context)
{
    struct service_feed *feed = context;
    const struct error *error = &feed->error;
    feed->working = false;
    if (feed->stopped)
        return;
    bool failed = error->code != ERROR_NONE;
    agent_failure(feed->agent, "ServicesUnavailable", "Services do not work on this node", error);
    agent_failure(feed->agent, "ConnectionsNotHeld",
                  "connections from this node cannot wake workloads", &feed->hold_error);
    feed->settled = feed->settle && !failed;
    if (failed)
        uv_timer_start(&feed->retry_timer, on_retry, RETRY_MS, 0);
    else
        report_port_conflicts(feed);
    if (feed->settled && !feed->was_installed)
        floating_changed(feed->agent);
    feed->was_installed = feed->was_installed || feed->settled;
    if (feed->settle) /* Also after a failure, because no pod waits as long as RETRY_MS. */
        finish_batch(feed);
    if (feed->changed)
        wake(feed);
}

/* Refreshes the Service table, over several iterations if needed, then starts the worker. */
static void on_timer(uv_timer_t *timer)
{
    struct service_feed *feed = timer->data;
    struct core *core = feed->agent->core;
    feed->routing.batch = core_routing_sequence(core);
    if (!core_refresh_services(core, SERVICES_STEPS_PER_ITERATION)) {
        wake(feed);
        return;
    }
    const struct services *services = core_services(core);
    if (feed->changed)
        api_services_changed(feed->agent->api);
    feed->changed = false;
    policies_update(feed->agent);
    floating_changed(feed->agent);
    arena_clear(&feed->arena);
    feed->owners_count = 0;
    find_spared(feed);
    if (on_demand_refresh(feed->agent))
        feed->revision = 0;
    feed->hold_queue = on_demand_queue(feed->agent, &feed->hold_error);
    const uint64_t node_hash = put_node_frontends(feed, services);
    /* A pod that uses its own node reads its own writes, and its connections do not hang when
     * another node fails. */
    const struct service *api = api_service_preferring(core, API_SERVICE_THIS_NODE, &feed->arena);
    if (feed->settled && feed->revision == services_revision(services) &&
        feed->api_revision == api->revision && feed->node_hash == node_hash &&
        on_demand_next_outdated(feed->agent) == NULL) {
        finish_batch(feed);
        return;
    }
    static const char *const sources[] = {"services/", "endpoints/",
                                          "endpointslices.discovery.k8s.io/", NULL};
    core_enter_newest(core, sources, agent_now().wall_ms);
    crashes_capture(&feed->suspect);
    feed->error = ERROR_INIT;
    feed->begin = !services_each_changed(services, feed->revision, visit, feed);
    if (feed->begin)
        services_each(services, NULL, visit, feed);
    for (const struct service *outdated; (outdated = on_demand_next_outdated(feed->agent)) != NULL;)
        (void)visit(feed, outdated);
    feed->has_api = services_find(services, api->namespace_name, api->name) == NULL;
    if (feed->has_api)
        (void)visit(feed, api);
    put_dns_frontends(feed, services);
    spare_nodes(feed);
    feed->revision = services_revision(services);
    feed->api_revision = api->revision;
    feed->node_hash = node_hash;
    /* Keep the frontends that the previous agent process installed until this one has
     * synchronized. */
    feed->settle = feed->agent->serves_api;
    core_leave(core);
    feed->working = true;
    pool_submit(feed->agent->loop, POOL_NETWORK, work, on_worked, feed);
}

static void wake(struct service_feed *feed)
{
    if (!feed->working && !feed->stopped)
        uv_timer_start(&feed->timer, on_timer, 0, 0);
}

void services_changed(struct agent *agent)
{
    if (agent->network->services == NULL)
        return;
    agent->network->services->changed = true;
    wake(agent->network->services);
}

void services_autoscaling_changed(struct agent *agent, const char *namespace_name)
{
    if (agent->network->services == NULL)
        return;
    on_demand_changed(agent, namespace_name);
    services_changed(agent);
}

void services_member_changed(struct agent *agent)
{
    if (agent->network->services != NULL)
        wake(agent->network->services);
}

void services_proxy_updated(struct agent *agent, uint64_t routing_sequence)
{
    if (agent->network->services == NULL)
        return;
    agent->network->services->routing.proxy = routing_sequence;
    report_routed(agent->network->services);
}

bool services_are_installed(const struct agent *agent)
{
    return agent->network->services != NULL && agent->network->services->was_installed;
}

uint32_t services_dns_ip(const struct agent *agent)
{
    const struct service_feed *feed = agent->network->services;
    const uint32_t ip = model_dns_service_ip(agent->service_range);
    return services_are_installed(agent) && feed->dns_ip != 0 && !is_spared(feed, ip) ? ip : 0;
}

void services_reinstall(struct agent *agent)
{
    if (agent->network->services == NULL)
        return;
    agent->network->services->revision = 0;
    services_changed(agent);
}

void services_try_again(struct agent *agent)
{
    struct service_feed *feed = agent->network->services;
    if (feed == NULL || feed->stopped)
        return;
    feed->retry_ms = RETRY_SOON_MS;
    if (uv_is_active((uv_handle_t *)&feed->retry_timer))
        uv_timer_start(&feed->retry_timer, on_retry, RETRY_SOON_MS, 0);
}

void services_open(struct agent *agent)
{
    struct service_feed *feed = MEM_NEW(struct service_feed);
    feed->agent = agent;
    feed->conflicts = json_object();
    feed->retry_ms = RETRY_MS;
    arena_init(&feed->arena, SIZE_MAX);
    loop_timer_init(agent, &feed->timer, feed);
    loop_timer_init(agent, &feed->retry_timer, feed);
    agent->network->services = feed;
    on_demand_open(agent, services_changed);
    services_changed(agent);
}

void services_close(struct agent *agent)
{
    if (agent->network->services == NULL)
        return;
    agent->network->services->stopped = true;
    on_demand_close(agent);
    uv_close((uv_handle_t *)&agent->network->services->timer, NULL);
    uv_close((uv_handle_t *)&agent->network->services->retry_timer, NULL);
}

/* Sends the pods to the API of the other nodes, until the next agent has synchronized. */
static void hand_over_api(struct service_feed *feed)
{
    struct core *core = feed->agent->core;
    struct error error = ERROR_INIT;
    const struct service *api = api_service_preferring(core, API_SERVICE_OTHER_NODES, &feed->arena);
    feed->owners_count = 0;
    (void)visit(feed, api);
    spare_nodes(feed);
    if (podnet_set_frontends(feed->agent->podnet, feed->owners, feed->owners_count, &error) < 0)
        agent_warn("pods cannot reach the API until the agent starts again: %s", error.message);
}

void services_release(struct agent *agent)
{
    struct service_feed *feed = agent->network->services;
    if (feed == NULL)
        return;
    if (feed->has_api)
        hand_over_api(feed);
    on_demand_free(agent);
    arena_fini(&feed->arena);
    mem_free(feed->owners);
    mem_free(feed->names);
    json_decref(feed->conflicts);
    mem_free(feed->spared.ips);
    mem_free(feed);
    agent->network->services = NULL;
}
