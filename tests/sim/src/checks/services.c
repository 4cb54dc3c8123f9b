/* Invariant 20: after the faults, all nodes agree on the addresses, ports and endpoints of
 * Services, and no two Services share an address. To provoke conflicts, all simulated Services
 * request the same address. */
#include <string.h>

#include "base/hash.h"
#include "base/text.h"
#include "service/service.h"
#include "tests/sim/src/sim_internal.h"

static void apply(struct sim *sim, struct sim_node *node, const char *key, const char *body)
{
    request_send(sim, node,
                 (struct core_request){.verb = CORE_APPLY,
                                       .key = key,
                                       .body = {(const uint8_t *)body, strlen(body)}});
}

/* Writes a user-managed EndpointSlice. */
static void write_slice(struct sim *sim, struct sim_node *node, uint32_t number)
{
    char key[64], body[512];
    TEXT_FORMAT(key, "endpointslices.discovery.k8s.io/default/e%u", number);
    TEXT_FORMAT(body,
                "{\"addressType\":\"IPv4\",\"apiVersion\":\"discovery.k8s.io/v1\",\"endpoints\":[{"
                "\"addresses\":[\"192.0.2.%u\"]}],\"kind\":\"EndpointSlice\",\"metadata\":{"
                "\"labels\":{\"kubernetes.io/service-name\":\"s%u\"},\"name\":\"e%u\","
                "\"namespace\":\"default\"},\"ports\":[{\"port\":80,\"protocol\":\"TCP\"}]}",
                1 + number % 250, number, number);
    apply(sim, node, key, body);
}

void users_write_service(struct sim *sim, struct sim_node *node, uint32_t number)
{
    char key[64], body[512];
    TEXT_FORMAT(key, "services/default/s%u", number);
    TEXT_FORMAT(body,
                "{\"apiVersion\":\"v1\",\"kind\":\"Service\",\"metadata\":{\"name\":\"s%u\","
                "\"namespace\":\"default\"},\"spec\":{\"clusterIP\":\"10.96.1.1\",\"ports\":[{"
                "\"nodePort\":30080,\"port\":80,\"protocol\":\"TCP\",\"targetPort\":8080}],"
                "\"selector\":{\"app\":\"w%u\"},\"type\":\"NodePort\"}}",
                number, number);
    apply(sim, node, key, body);
    if (number % 2 == 0)
        write_slice(sim, node, number);
}

struct summary {
    struct sim *sim;
    const struct services *services;
    uint32_t node;
    uint64_t hash;
    size_t count;
};

static void mix(struct summary *summary, const void *data, size_t size_bytes)
{
    summary->hash = hash64(data, size_bytes, summary->hash);
}

static bool visit(void *context, const struct service *service)
{
    struct summary *summary = context;
    /* Skip headless Services, such as a gang's. */
    if (service->cluster_ip != 0 &&
        (services_at(summary->services, service->cluster_ip) != service ||
         services_at_port(summary->services, MODEL_PROTOCOL_TCP, service->node_ports[0]) !=
             service))
        sim_break(summary->sim, "invariant 20: m%u gives the address of %s to two Services",
                  summary->node, service->name);
    mix(summary, service->name, strlen(service->name));
    mix(summary, &service->cluster_ip, sizeof(service->cluster_ip));
    mix(summary, &service->node_ports[0], sizeof(service->node_ports[0]));
    for (size_t i = 0; i < service->endpoints_count; i++) {
        /* A node that started after another one died may not presume the same about its pods. */
        if (service->endpoints[i].is_silent)
            continue;
        mix(summary, service->endpoints[i].pod_uid, sizeof(service->endpoints[i].pod_uid));
        mix(summary, &service->endpoints[i].ready, sizeof(service->endpoints[i].ready));
    }
    summary->count++;
    return true;
}

void check_services(struct sim *sim)
{
    struct summary first = {.count = 0};
    bool any = false;
    for (uint32_t i = 0; i < sim->options.nodes && !sim->result->broken; i++) {
        if (sim->nodes[i].core == NULL)
            continue;
        struct summary summary = {
            .sim = sim, .services = core_services(sim->nodes[i].core), .node = i};
        services_each(summary.services, NULL, visit, &summary);
        if (any && (summary.hash != first.hash || summary.count != first.count))
            sim_break(sim, "invariant 20: m%u and m%u disagree about Services", first.node, i);
        first = summary;
        any = true;
    }
}
