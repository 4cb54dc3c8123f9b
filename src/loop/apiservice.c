#include "apiservice.h"

#include <string.h>

#include "base/hash.h"

/* Number of nodes that serve as endpoints. More are not needed. */
#define ENDPOINTS_MAX 16

struct gathering {
    struct arena *arena;
    struct service_endpoint *endpoints;
    size_t count;
    uint64_t hash;
};

static void add(struct gathering *gathering, const struct brain_member *member)
{
    const struct wire_member *record = member->record;
    const uint8_t *ip = record->address.ip;
    uint16_t *port = arena_alloc(gathering->arena, 1, sizeof(*port));
    struct service_endpoint *endpoint = &gathering->endpoints[gathering->count++];
    *port = record->api_port;
    *endpoint = (struct service_endpoint){.node = member->node,
                                          .ip = (uint32_t)ip[12] << 24 | (uint32_t)ip[13] << 16 |
                                                (uint32_t)ip[14] << 8 | ip[15],
                                          .pod_name = "",
                                          .hostname = "",
                                          .node_name = "",
                                          .serving = true,
                                          .ready = true,
                                          .ports = port};
    gathering->hash = hash64_pair(gathering->hash, (uint64_t)endpoint->ip << 16 | *port);
}

static bool visit(void *context, const struct brain_member *member)
{
    static const uint8_t ipv4[12] = {[10] = 0xff, [11] = 0xff};
    struct gathering *gathering = context;
    const struct wire_member *record = member->record;
    bool lives = member->status == BRAIN_MEMBER_ALIVE || member->status == BRAIN_MEMBER_SUSPECT;
    if (record != NULL && lives && !member->banned && record->api_port != 0 &&
        memcmp(record->address.ip, ipv4, sizeof(ipv4)) == 0)
        add(gathering, member);
    return gathering->count < ENDPOINTS_MAX;
}

const struct service *apiservice_make(const struct agent *agent, struct arena *arena)
{
    static const struct spec_service_port port = {.name = "https",
                                                  .protocol = SPEC_PROTOCOL_TCP,
                                                  .port = APISERVICE_PORT,
                                                  .target_name = "",
                                                  .app_protocol = ""};
    static const struct spec_service spec = {.namespace_name = SPEC_API_SERVICE_NAMESPACE,
                                             .name = SPEC_API_SERVICE_NAME,
                                             .cluster_ip = SPEC_API_SERVICE_IP,
                                             .external_name = "",
                                             .ports = &port,
                                             .ports_count = 1};
    static const uint16_t none = 0;
    struct gathering gathering = {
        .arena = arena,
        .endpoints = arena_alloc(arena, ENDPOINTS_MAX, sizeof(*gathering.endpoints))};
    struct service *service = arena_alloc(arena, 1, sizeof(*service));
    brain_each_member(agent->brain, visit, &gathering);
    *service = (struct service){.spec = &spec,
                                .namespace_name = spec.namespace_name,
                                .name = spec.name,
                                .cluster_ip = SPEC_API_SERVICE_IP,
                                .node_ports = &none,
                                .balancer_ports = &none,
                                .endpoints = gathering.endpoints,
                                .endpoints_count = gathering.count,
                                .revision = gathering.hash};
    return service;
}
