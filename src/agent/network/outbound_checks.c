#include "src/agent/network/outbound_checks.h"

#include <errno.h>
#include <ifaddrs.h>
#include <netinet/in.h>
#include <string.h>
#include <unistd.h>

#include "base/address_scope.h"
#include "model/kind.h"
#include "model/kube/shoal.h"
#include "network/podnet.h"
#include "service/tenant_request.h"
#include "src/agent/addresses/subnet.h"
#include "src/agent/agent_internal.h"
#include "transport/net.h"

static bool is_local(const struct address *address)
{
    struct ifaddrs *all;
    bool found = false;
    const bool is_ipv4 = address_is_ipv4(address);
    if (getifaddrs(&all) < 0)
        return true; /* If in doubt, treat the address as local, which is stricter. */
    for (const struct ifaddrs *at = all; at != NULL && !found; at = at->ifa_next) {
        const void *own = at->ifa_addr;
        if (own == NULL || at->ifa_addr->sa_family != (is_ipv4 ? AF_INET : AF_INET6))
            continue;
        found = is_ipv4
                    ? memcmp(&((const struct sockaddr_in *)own)->sin_addr, address->ip + 12, 4) == 0
                    : memcmp(&((const struct sockaddr_in6 *)own)->sin6_addr, address->ip, 16) == 0;
    }
    freeifaddrs(all);
    return found;
}

/* Returns true if a host process listens on the address, in which case no pod can publish the
 * port. */
static bool has_listener(const struct address *address)
{
    struct sockaddr_in at = {.sin_family = AF_INET, .sin_port = htons(address->port)};
    memcpy(&at.sin_addr, address->ip + 12, 4);
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return false;
    (void)setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int));
    bool taken = bind(fd, (const struct sockaddr *)&at, sizeof(at)) < 0 && errno == EADDRINUSE;
    close(fd);
    return taken;
}

/* Looks only at the records of the nodes. Sets `ret_pod_node` for REQUEST_POD_NETWORK. */
static enum request_place locate_among_nodes(struct agent *agent, const struct address *address,
                                             uint64_t *ret_pod_node)
{
    enum request_place place = REQUEST_OUTSIDE;
    CORE_MEMBERS_FOREACH (member, agent->core) {
        struct subnet pods;
        if (memcmp(member->record->address.ip, address->ip, sizeof(address->ip)) == 0) {
            place = member->record->address.port == address->port ? REQUEST_RESERVED : REQUEST_NODE;
        } else if ((place == REQUEST_OUTSIDE ||
                    (place == REQUEST_POD_NETWORK && member->status == CORE_MEMBER_ALIVE)) &&
                   address_is_ipv4(address) && subnet_decode(member->record->pod_subnet, &pods) &&
                   subnet_overlaps(&pods, &(struct subnet){*address, 32})) {
            pods.network.ip[15]++; /* The gateway is the subnet's first address. */
            place = memcmp(pods.network.ip, address->ip, sizeof(address->ip)) == 0
                        ? REQUEST_RESERVED
                        : REQUEST_POD_NETWORK;
            *ret_pod_node = member->node; /* A node may have taken over an earlier one's subnet. */
        }
        if (place == REQUEST_RESERVED)
            break;
    }
    return place;
}

static enum request_place locate(void *context, const struct address *address)
{
    struct agent *agent = context;
    const enum request_place place = locate_among_nodes(agent, address, &(uint64_t){0});
    if (place == REQUEST_POD_NETWORK || place == REQUEST_RESERVED)
        return place;
    if (address->port == PODNET_GOSSIP_PORT)
        return REQUEST_RESERVED;
    if (!is_local(address))
        return place;
    if (address->port == net_address(agent->net).port)
        return REQUEST_RESERVED;
    return has_listener(address) ? REQUEST_NODE : REQUEST_HOST_PORT;
}

int outbound_route(struct agent *agent, const char *key, struct address *to, struct error *error)
{
    char text[ADDRESS_TEXT_BYTES_MAX];
    struct model_key parsed;
    const struct store_object *object = core_get(agent->core, key);
    if (!model_key_parse(key, &parsed) || object == NULL)
        return error_set(error, ERROR_NOT_FOUND, "%s not found", key);
    const struct tenant_request request = {.namespace_name = parsed.namespace_name,
                                           .labels = KUBE_METADATA(object)->labels,
                                           .locate = locate,
                                           .context = agent};
    address_format(to, text);
    const char *problem = core_route_request(agent->core, &request, to);
    return problem == NULL
               ? 0
               : error_set(error, ERROR_DENIED, "cannot connect to %s: %s", text, problem);
}

int outbound_check_endpoint(struct agent *agent, const struct address *to, struct error *error)
{
    char text[ADDRESS_TEXT_BYTES_MAX];
    if (address_is_ipv4(to) && address_is_allowed(to, ADDRESS_SCOPES_TENANT) &&
        locate(agent, to) != REQUEST_RESERVED)
        return 0;
    return error_set(error, ERROR_DENIED, "the Service forwards to %s, which pods cannot reach",
                     address_format(to, text));
}

void outbound_locate_server(struct agent *agent, struct api_server *server)
{
    const struct address *to = &server->address;
    server->pod_node = 0;
    const enum request_place place = locate_among_nodes(agent, to, &server->pod_node);
    server->is_node = place == REQUEST_OUTSIDE
                          ? address_scope_of(to) == ADDRESS_SCOPE_LOOPBACK || is_local(to)
                          : place != REQUEST_POD_NETWORK;
}
