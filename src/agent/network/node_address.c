#include "src/agent/network/node_address.h"

#include <arpa/inet.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/integer.h"
#include "network/floating_addresses.h"
#include "network/host_address.h"
#include "os/sockaddr.h"
#include "runtime/runtime.h"
#include "src/agent/agent_internal.h"
#include "src/agent/cluster/peer_file.h"
#include "src/agent/network/network_internal.h"
#include "src/agent/network/services.h"
#include "src/agent/state/step.h"
#include "transport/net.h"

/* ---- The host's addresses */

/* Replaces a floating address with the host's own. The kernel chooses one as the source to reach
 * that same address, which may be a seed, and on an interface that has lost its own address.
 * Returns false if there is no replacement, and for IPv6. */
static bool avoid_floating(struct address *address)
{
    if (!address_is_ipv4(address))
        return false;
    const uint32_t own = htonl(podnet_own_address(load_be32(address->ip + 12)));
    memcpy(address->ip + 12, &own, sizeof(own));
    return own != 0;
}

/* Gets the IPv4 source address that the kernel would use to reach `peer`. Sends nothing. */
static bool address_towards(const struct address *peer, struct address *ret_address)
{
    union sockaddr_any sockaddr;
    socklen_t size_bytes = sizeof(sockaddr);
    int fd = sockaddr_socket(peer, SOCK_DGRAM, &sockaddr);
    if (fd < 0)
        return false;
    bool has_route = connect(fd, &sockaddr.sa, size_bytes) == 0 &&
                     getsockname(fd, &sockaddr.sa, &size_bytes) == 0;
    close(fd);
    struct address from = sockaddr_to_address(&sockaddr.sa);
    if (!has_route || !avoid_floating(&from))
        return false;
    memcpy(ret_address->ip, from.ip, sizeof(ret_address->ip));
    return true;
}

/* Used to look up the default route. The address is reserved for documentation (RFC 5737). */
static const struct address default_route_probe = {.ip = {[10] = 0xff, 0xff, 192, 0, 2, 1},
                                                   .port = 9};

static bool is_wildcard(const struct address *address)
{
    static const uint8_t any6[16];
    static const uint8_t any4[16] = {[10] = 0xff, [11] = 0xff};
    return memcmp(address->ip, any6, 16) == 0 || memcmp(address->ip, any4, 16) == 0;
}

static bool is_loopback(const struct address *address)
{
    static const uint8_t loopback6[16] = {[15] = 1};
    return address_is_ipv4(address) ? address->ip[12] == IN_LOOPBACKNET
                                    : memcmp(address->ip, loopback6, 16) == 0;
}

/* Tests whether the host has the address by binding to it. */
static bool is_host_address(const struct address *address)
{
    union sockaddr_any at;
    struct address any_port = *address;
    any_port.port = 0;
    int fd = sockaddr_socket(&any_port, SOCK_DGRAM, &at);
    bool here = fd >= 0 && bind(fd, &at.sa, sizeof(at)) == 0;
    if (fd >= 0)
        close(fd);
    return here;
}

/* Returns true if peers could use the address. Excludes the pod gateway, which the kernel may pick
 * for an interface that lost its address. */
static bool is_external(const struct agent *agent, const struct address *address)
{
    struct address gateway;
    podnet_gateway(agent->podnet, &gateway);
    return address_is_set(address) && !is_loopback(address) &&
           memcmp(address->ip, gateway.ip, sizeof(gateway.ip)) != 0;
}

static bool has_same_ip(const struct address *a, const struct address *b)
{
    return memcmp(a->ip, b->ip, sizeof(a->ip)) == 0;
}

/* ---- Startup */

/* Sets the IP of `ret_local` to the one that leads to the seeds, or else to the default gateway. */
static int find_local(const struct agent *agent, struct address *ret_local, struct error *error)
{
    const size_t seeds_count = agent->seeds_count;
    const struct address *seeds = agent->seeds;
    struct error missing = ERROR_INIT;
    for (size_t i = 0; i < seeds_count; i++)
        if (address_towards(&seeds[i], ret_local))
            return 0;
    if (address_towards(&default_route_probe, ret_local) ||
        podnet_find_host_address(NULL, ret_local, &missing) == 0)
        return 0;
    if (missing.code == ERROR_NOT_FOUND)
        return address_parse("127.0.0.1", ret_local->port, ret_local, error);
    return error_set(error, missing.code, "%s; " AGENT_IPV4_ADVICE, missing.message);
}

/* Replaces `local` if the node's former peers are on another network, so that a restart does not
 * move the node away from them and back. */
static void follow_known_peers(const struct agent *agent, struct address *local)
{
    struct address peers[PEER_FILE_PEERS_MAX];
    const struct address first_choice = *local;
    /* In reverse, so that the first peer with a route decides. The file lists dead peers last. */
    for (size_t i = peer_file_list(agent, peers); i > 0; i--) {
        struct address source = first_choice;
        if (!address_towards(&peers[i - 1], &source) || is_loopback(&source))
            continue;
        *local = source;
        if (has_same_ip(&source, &first_choice))
            return;
    }
}

static int choose_local(const struct agent *agent, const struct address *bound,
                        struct address *ret_local, struct error *error)
{
    const char *interface = agent->options->interface;
    *ret_local = *bound;
    if (interface != NULL && !is_wildcard(bound))
        return error_set(error, ERROR_INVALID,
                         "--interface and --listen both select an address; omit one of them");
    if (interface != NULL)
        return podnet_find_host_address(interface, ret_local, error) < 0
                   ? error_prefix(error, "--interface")
                   : 0;
    if (!is_wildcard(bound) && !address_is_ipv4(bound))
        return error_set(error, ERROR_INVALID,
                         "--listen: nodes cannot use IPv6 alone; give an IPv4 address");
    if (!is_wildcard(bound))
        return 0;
    if (find_local(agent, ret_local, error) < 0)
        return -1;
    follow_known_peers(agent, ret_local);
    return 0;
}

int node_address_choose(struct agent *agent, const struct address *bound, struct error *error)
{
    const char *given = agent->options->advertise;
    if (given != NULL && address_parse(given, bound->port, &agent->advertise, error) < 0)
        return error_prefix(error, "--advertise");
    if (given != NULL && (!address_is_ipv4(&agent->advertise) || is_wildcard(&agent->advertise)))
        return error_set(error, ERROR_INVALID,
                         "--advertise: '%s' must be an IPv4 address that other nodes can reach",
                         given);
    if (given != NULL && is_wildcard(bound) && is_host_address(&agent->advertise)) {
        agent->local_address = agent->advertise;
        return 0;
    }
    if (choose_local(agent, bound, &agent->local_address, error) < 0)
        return -1;
    if (given == NULL)
        agent->advertise = agent->local_address;
    return 0;
}

bool node_address_is_given(const struct agent *agent, const struct address *bound)
{
    return agent->options->advertise != NULL || !is_wildcard(bound);
}

static bool is_bound_everywhere(const struct agent *agent)
{
    const struct address bound = net_address(agent->net);
    return is_wildcard(&bound);
}

bool node_address_serves_api_everywhere(const struct agent *agent)
{
    return is_bound_everywhere(agent) &&
           (agent->options->interface == NULL || agent->options->listen != NULL);
}

/* ---- Moving */

static void move_to(struct agent *agent, const struct address *local, const char *reason)
{
    char text[ADDRESS_TEXT_BYTES_MAX];
    memcpy(agent->local_address.ip, local->ip, sizeof(local->ip));
    if (agent->runtime != NULL)
        runtime_set_host_address(agent->runtime, local);
    services_reinstall(agent);
    agent_due(agent, WORK_API_PORT);
    if (agent->options->advertise != NULL)
        return;
    agent->advertise = agent->local_address;
    agent_log("%s; advertising %s", reason, address_format(&agent->advertise, text));
    agent_step(agent, &(struct event){.kind = EVENT_MOVED, .address = agent->advertise});
}

/* What the other members say about the cluster's network. */
struct survey {
    bool has_peers;
    bool uses_local;       /* The route to some member starts at the node's local address. */
    struct address source; /* The host's address toward the first member that has a route. */
};

static struct survey survey_members(const struct agent *agent)
{
    struct survey survey = {.has_peers = false};
    CORE_MEMBERS_FOREACH (member, agent->core) {
        struct address source = {.port = 0};
        struct address peer = {.port = member->record->address.port};
        memcpy(peer.ip, member->record->address.ip, sizeof(peer.ip));
        if (member->self || member->status == CORE_MEMBER_LEFT)
            continue;
        survey.has_peers = true;
        if (member->record->behind_nat || !address_towards(&peer, &source) ||
            !is_external(agent, &source))
            continue;
        if (!address_is_set(&survey.source))
            survey.source = source;
        survey.uses_local = has_same_ip(&source, &agent->local_address);
        if (survey.uses_local)
            break;
    }
    return survey;
}

/* Gets the address that the node would choose now. Returns false if the host has none. */
static bool find_current(const struct agent *agent, struct address *ret_local)
{
    struct error ignored = ERROR_INIT;
    *ret_local = agent->advertise;
    if (agent->options->advertise != NULL && is_host_address(&agent->advertise))
        return true;
    if (agent->options->interface != NULL)
        return podnet_find_host_address(agent->options->interface, ret_local, &ignored) == 0;
    *ret_local = survey_members(agent).source;
    if (!is_external(agent, ret_local))
        (void)address_towards(&default_route_probe, ret_local);
    if (!is_external(agent, ret_local) && is_loopback(&agent->local_address))
        (void)podnet_find_host_address(NULL, ret_local, &ignored);
    return is_external(agent, ret_local);
}

/* Moves the node if its address is gone, or if a lost or advertised one has appeared. */
static void follow_host(struct agent *agent)
{
    const struct address old = agent->local_address;
    struct address new;
    if (!is_bound_everywhere(agent) || !find_current(agent, &new) || has_same_ip(&new, &old))
        return;
    if (!is_loopback(&old) && is_host_address(&old) &&
        !has_same_ip(&new, &agent->network->lost_address) && !has_same_ip(&new, &agent->advertise))
        return;
    agent->network->lost_address = old;
    net_leave_address(agent->net, &old);
    move_to(agent, &new, "the host's address has changed");
}

/* Returns true if no option selects the node's network. */
static bool is_detected(const struct agent *agent)
{
    return agent->core != NULL && agent->options->advertise == NULL &&
           agent->options->interface == NULL && is_bound_everywhere(agent);
}

/* Moves a node that reaches none of its peers from its address. Only the first peers can move it to
 * the address of the default route, which also leads to the others while their own link is down. */
static void follow_peers(struct agent *agent)
{
    struct address fallback = {.port = 0};
    const struct survey survey = survey_members(agent);
    if (agent->network->is_address_settled)
        (void)address_towards(&default_route_probe, &fallback);
    agent->network->is_address_settled |= survey.has_peers;
    if (!survey.uses_local && is_external(agent, &survey.source) &&
        !has_same_ip(&survey.source, &fallback))
        move_to(agent, &survey.source, "the other nodes use another network of this host");
}

void node_address_host_changed(struct agent *agent)
{
    follow_host(agent);
    if (is_detected(agent))
        follow_peers(agent);
}

void node_address_contacted(struct agent *agent, const struct address *local)
{
    struct address own = *local;
    if (!is_detected(agent) || agent->network->is_address_settled ||
        agent->options->join_count > 0 || survey_members(agent).has_peers ||
        !avoid_floating(&own) || !is_external(agent, &own))
        return;
    agent->network->is_address_settled = true;
    if (!has_same_ip(&own, &agent->local_address))
        move_to(agent, &own, "a node joins through another address of this host");
}

void node_address_members_changed(struct agent *agent)
{
    if (!agent->network->is_address_settled && is_detected(agent))
        follow_peers(agent);
}
