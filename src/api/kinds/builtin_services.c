#include "api/api_service.h"

#include <string.h>

#include "base/array.h"
#include "base/hash.h"
#include "base/integer.h"
#include "model/decode/address_pool.h"
#include "src/api/kinds/implicit.h"

/* Maximum number of nodes used as endpoints. */
#define ENDPOINTS_MAX 16

struct collector {
    struct arena *arena;
    enum api_service_nodes nodes;
    struct service_endpoint *endpoints;
    size_t count;
    uint64_t hash;
};

static void add(struct collector *collector, const struct core_member *member)
{
    const struct wire_member *record = member->record;
    const uint8_t *ip = record->address.ip;
    uint16_t *port = arena_alloc(collector->arena, 1, sizeof(*port));
    struct service_endpoint *endpoint = &collector->endpoints[collector->count++];
    *port = record->api_port;
    *endpoint = (struct service_endpoint){.node = member->node,
                                          .ip = load_be32(ip + 12),
                                          .pod_name = "",
                                          .hostname = "",
                                          .node_name = "",
                                          .serving = true,
                                          .ready = true,
                                          .ports = port};
    collector->hash = hash64_pair(collector->hash, (uint64_t)endpoint->ip << 16 | *port);
}

static void add_members(const struct core *core, struct collector *collector)
{
    static const uint8_t ipv4[12] = {[10] = 0xff, [11] = 0xff};
    CORE_MEMBERS_FOREACH (member, core) {
        const struct wire_member *record = member->record;
        bool is_live = member->status == CORE_MEMBER_ALIVE || member->status == CORE_MEMBER_SUSPECT;
        bool is_wanted =
            collector->nodes != (member->self ? API_SERVICE_OTHER_NODES : API_SERVICE_THIS_NODE);
        /* Only its own pods can use a node behind NAT. The list of all nodes is the same on each.
         */
        bool is_reachable = !record->behind_nat || collector->nodes == API_SERVICE_THIS_NODE;
        if (is_wanted && is_live && is_reachable && !member->banned && record->api_port != 0 &&
            ARRAY_EQUAL(ipv4, record->address.ip))
            add(collector, member);
        if (collector->count == ENDPOINTS_MAX)
            break;
    }
}

const struct service *api_service_preferring(const struct core *core, enum api_service_nodes nodes,
                                             struct arena *arena)
{
    static const struct model_service_port port = {.name = "https",
                                                   .protocol = MODEL_PROTOCOL_TCP,
                                                   .port = API_SERVICE_PORT,
                                                   .target_name = "",
                                                   .app_protocol = ""};
    const uint32_t ip = model_api_service_ip(core_service_range(core));
    struct model_service *spec = arena_alloc(arena, 1, sizeof(*spec));
    *spec = (struct model_service){.namespace_name = MODEL_API_SERVICE_NAMESPACE,
                                   .name = MODEL_API_SERVICE_NAME,
                                   .cluster_ip = ip,
                                   .external_name = "",
                                   .ports = &port,
                                   .ports_count = 1};
    static const uint16_t none = 0;
    struct collector collector = {
        .arena = arena,
        .nodes = nodes,
        .endpoints = arena_alloc(arena, ENDPOINTS_MAX, sizeof(*collector.endpoints))};
    struct service *service = arena_alloc(arena, 1, sizeof(*service));
    add_members(core, &collector);
    if (collector.count == 0) {
        collector.nodes = API_SERVICE_ALL_NODES;
        add_members(core, &collector);
    }
    *service = (struct service){.spec = spec,
                                .namespace_name = spec->namespace_name,
                                .name = spec->name,
                                .cluster_ip = ip,
                                .node_ports = &none,
                                .balancer_ports = &none,
                                .endpoints = collector.endpoints,
                                .endpoints_count = collector.count,
                                .revision = collector.hash};
    return service;
}

const struct service *api_service_build(const struct core *core, struct arena *arena)
{
    return api_service_preferring(core, API_SERVICE_ALL_NODES, arena);
}

/* ---- The built-in Services as API objects */

#define DNS_PORT 53

/* Takes the references to `labels` and `ports`. */
static void fill_service(json_t *object, json_t *labels, uint32_t cluster_ip, json_t *ports)
{
    char ip[MODEL_IPV4_TEXT_BYTES];
    (void)model_ipv4_format(cluster_ip, ip);
    json_object_set_new(json_object_get(object, "metadata"), "labels", labels);
    json_object_set_new(object, "spec",
                        json_pack("{s:s, s:s, s:[s], s:[s], s:s, s:s, s:s, s:o}", "type",
                                  "ClusterIP", "clusterIP", ip, "clusterIPs", ip, "ipFamilies",
                                  "IPv4", "ipFamilyPolicy", "SingleStack", "internalTrafficPolicy",
                                  "Cluster", "sessionAffinity", "None", "ports", ports));
    json_object_set_new(object, "status", json_pack("{s:{}}", "loadBalancer"));
}

static void fill(struct api *api, json_t *object)
{
    struct arena arena;
    arena_init(&arena, 0);
    const struct service *service = api_service_build(api->host.core, &arena);
    int target = service->endpoints_count > 0 ? service->endpoints[0].ports[0] : API_SERVICE_PORT;
    json_t *ports = json_pack("[{s:s, s:s, s:i, s:i}]", "name", service->spec->ports[0].name,
                              "protocol", "TCP", "port", API_SERVICE_PORT, "targetPort", target);
    arena_fini(&arena);
    fill_service(object,
                 json_pack("{s:s, s:s}", "component", "apiserver", "provider", "kubernetes"),
                 model_api_service_ip(core_service_range(api->host.core)), ports);
}

static void fill_dns(struct api *api, json_t *object)
{
    json_t *ports =
        json_pack("[{s:s, s:s, s:i, s:i}, {s:s, s:s, s:i, s:i}]", "name", "dns", "protocol", "UDP",
                  "port", DNS_PORT, "targetPort", DNS_PORT, "name", "dns-tcp", "protocol", "TCP",
                  "port", DNS_PORT, "targetPort", DNS_PORT);
    fill_service(object, json_pack("{s:s}", "k8s-app", "kube-dns"),
                 model_dns_service_ip(core_service_range(api->host.core)), ports);
}

/* service_ip_and_ports.c rejects the writes that would store a Service under this name. */
static const struct implicit implicit_dns_service = {.namespace_name = MODEL_DNS_SERVICE_NAMESPACE,
                                                     .name = MODEL_DNS_SERVICE_NAME,
                                                     .fill = fill_dns};

const struct implicit implicit_api_service = {.namespace_name = MODEL_API_SERVICE_NAMESPACE,
                                              .name = MODEL_API_SERVICE_NAME,
                                              .fill = fill,
                                              .read_only = true,
                                              .next = &implicit_dns_service};
