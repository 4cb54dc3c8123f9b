#include "src/agent/network/net_check.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include <arpa/inet.h>

#include "api/api_service.h"
#include "base/arena.h"
#include "base/integer.h"
#include "base/memory.h"
#include "base/text.h"
#include "os/file.h"
#include "runtime/runtime.h"
#include "service/service.h"
#include "src/agent/addresses/peer_nodes.h"
#include "src/agent/agent_internal.h"
#include "src/agent/network/net_probes.h"
#include "src/agent/network/peer_paths.h"

/* Maximum nodes and Services to probe. In a large cluster, a sample is enough. */
#define MEMBERS_MAX  256
#define SERVICES_MAX 32

struct net_check {
    struct agent *agent;
    void (*done)(void *user, json_t *probes);
    void *user;
    struct net_probes probes;
    size_t members_count, services_count;
};

/* ---- Listing the probes */

/* Sends the largest packet that pods may send, over the path that they use. */
static void add_pods_probe(struct net_check *check, const struct podnet_paths *paths,
                           struct net_probe *probe)
{
    static const char *const hints[] = {
        [PODNET_PATH_NONE] =
            "there is no route, or the route requires WireGuard and a kernel lacks it",
        [PODNET_PATH_LINK] = "packets are routed directly to the node",
        [PODNET_PATH_WIREGUARD] = "packets use WireGuard, UDP port 7602",
        [PODNET_PATH_VXLAN] = "packets use VXLAN, UDP port 7601"};
    const struct path_peer *peer = &paths->peer;
    const uint16_t mtu =
        peer->choice.mtu != 0 ? peer->choice.mtu : peer->mtu_max[peer->choice.kind];
    const enum podnet_path path = podnet_chosen_path(paths);
    probe->method = NET_PROBE_ECHO;
    probe->is_from_pod = true;
    probe->kind = peer->choice.kind;
    probe->ip = path_probe_ip(peer->network, peer->prefix_bits, probe->kind);
    probe->port = PATH_PROBE_PORT;
    probe->size_bytes = mtu != 0 ? mtu : PATH_MTU_MIN;
    probe->what = "pods";
    probe->hint = paths->is_relayed ? "packets pass through another node" : hints[path];
    probe->is_plain = path == PODNET_PATH_VXLAN;
    probe->traffic = path != PODNET_PATH_NONE ? FIREWALL_FORWARDED | FIREWALL_TUNNELS : 0;
    (void)net_probes_add(&check->probes, probe);
}

static void add_member(struct net_check *check, const struct core_member *member)
{
    const struct wire_member *record = member->record;
    const struct address node = peer_node_address(check->agent->core, record);
    struct podnet_paths paths;
    if (member->self || !address_is_ipv4(&node) ||
        (member->status != CORE_MEMBER_ALIVE && member->status != CORE_MEMBER_SUSPECT))
        return;
    struct net_probe probe = {
        .what = "node", .ip = load_be32(node.ip + 12), .port = record->address.port};
    TEXT_FORMAT(probe.to, "%.*s", (int)record->name.size_bytes, (const char *)record->name.data);
    (void)net_probes_add(&check->probes, &probe);
    if (peer_paths_find(check->agent, member, &paths))
        add_pods_probe(check, &paths, &probe);
    check->members_count++;
}

/* Connects from the host, because NetworkPolicies may reject a probe endpoint. */
static bool add_service(void *context, const struct service *service)
{
    struct net_check *check = context;
    const struct model_service *spec = service->spec;
    bool ready = false;
    for (size_t i = 0; i < service->endpoints_count; i++)
        ready = ready || service->endpoints[i].ready;
    /* With the traffic policy Local, nodes without a pod of the Service do not respond. */
    for (size_t i = 0; i < spec->ports_count && ready && !spec->internal_local; i++) {
        if (spec->ports[i].protocol != MODEL_PROTOCOL_TCP || service->cluster_ip == 0)
            continue;
        struct net_probe probe = {
            .what = "service", .ip = service->cluster_ip, .port = spec->ports[i].port};
        TEXT_FORMAT(probe.to, "%s/%s", service->namespace_name, service->name);
        (void)net_probes_add(&check->probes, &probe);
        probe.what = "node port";
        probe.ip = load_be32(check->agent->local_address.ip + 12);
        probe.port = service->node_ports[i];
        if (probe.port != 0 && !spec->external_local)
            (void)net_probes_add(&check->probes, &probe);
        check->services_count++;
        break;
    }
    return check->services_count < SERVICES_MAX;
}

/* No NetworkPolicy protects the API, so it is probed from a pod. */
static void add_api(struct net_check *check)
{
    struct arena arena;
    const size_t index = check->probes.count;
    arena_init(&arena, SIZE_MAX);
    (void)add_service(check, api_service_build(check->agent->core, &arena));
    arena_fini(&arena);
    if (index == check->probes.count)
        return;
    check->probes.items[index].is_from_pod = true;
    check->probes.items[index].hint = "from a pod";
    check->probes.items[index].traffic = FIREWALL_TO_NODE;
}

/* ---- Reporting */

static const char *describe_failure(const struct net_probe *probe)
{
    switch (probe->errnum) {
    case ETIMEDOUT:
        return "no response within 1 s: packets are being dropped in transit";
    case EBADMSG:
        return "the DNS server cannot resolve " NET_PROBE_NAME;
    case ENODEV:
        return "the node has not set up its pod network";
    }
    return strerror(probe->errnum);
}

static void add_fix(json_t *json, const struct firewall_survey *firewalls, unsigned traffic)
{
    buf_auto_t commands = BUF_INIT;
    firewall_advise(firewalls, traffic, &commands);
    if (commands.size_bytes > 0)
        json_object_set_new(json, "fix", json_string(buf_text(&commands)));
}

static json_t *probe_to_json(const struct net_probe *probe, const struct firewall_survey *firewalls)
{
    char address[INET_ADDRSTRLEN] = "";
    inet_ntop(AF_INET, &(struct in_addr){htonl(probe->ip)}, address, sizeof(address));
    json_t *json =
        json_pack("{s:s, s:s, s:s, s:i, s:i}", "what", probe->what, "to", probe->to, "address",
                  address, "port", (int)probe->port, "milliseconds", (int)probe->took_ms);
    if (probe->is_plain)
        json_object_set_new(json, "plain", json_true());
    if (probe->errnum == 0)
        return json;
    json_object_set_new(json, "error",
                        probe->hint != NULL
                            ? json_sprintf("%s (%s)", describe_failure(probe), probe->hint)
                            : json_string(describe_failure(probe)));
    add_fix(json, firewalls, probe->traffic);
    return json;
}

/* Returns true if the host has a route to external networks. Sends nothing. */
static bool has_route_outside(void)
{
    struct sockaddr_in anywhere = {.sin_family = AF_INET, .sin_port = htons(9)};
    /* A documentation address (RFC 5737). */
    (void)inet_pton(AF_INET, "192.0.2.1", &anywhere.sin_addr);
    fd_auto_t fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    return fd >= 0 && connect(fd, (const struct sockaddr *)&anywhere, sizeof(anywhere)) == 0;
}

/* Reports external connectivity, which is inferred from the pods' own traffic. */
static json_t *external_to_json(const struct agent *agent, const struct firewall_survey *firewalls)
{
    const struct core_member_details self = core_member_details(agent->core, agent->identity.id);
    json_t *json = json_pack("{s:s, s:s}", "what", "external", "to", "external networks");
    if (self.network_problem.size_bytes > 0) {
        json_object_set_new(
            json, "error",
            json_stringn((const char *)self.network_problem.data, self.network_problem.size_bytes));
        add_fix(json, firewalls, FIREWALL_FORWARDED);
    } else if (!has_route_outside()) {
        json_object_set_new(json, "error", json_string("the host has no default route"));
    }
    return json;
}

static void on_checked(void *user, const struct net_probes *results)
{
    struct net_check *check = user;
    json_t *probes = json_array();
    for (size_t i = 0; i < results->count; i++)
        json_array_append_new(probes, probe_to_json(&results->items[i], &results->firewalls));
    json_array_append_new(probes, external_to_json(check->agent, &results->firewalls));
    check->done(check->user, probes);
    mem_free(check);
}

void net_check_begin(void *context, void (*done)(void *user, json_t *probes), void *user)
{
    struct agent *agent = context;
    struct net_check *check = MEM_NEW(struct net_check);
    *check = (struct net_check){
        .agent = agent, .done = done, .user = user, .probes.needs_firewalls = true};
    runtime_start_ingress_proxy(agent->runtime);
    net_probes_add_local(agent, &check->probes);
    CORE_MEMBERS_FOREACH (member, agent->core)
        if (check->members_count < MEMBERS_MAX)
            add_member(check, member);
    add_api(check);
    services_each(core_services(agent->core), NULL, add_service, check);
    net_probes_run(agent, &check->probes, on_checked, check);
}
