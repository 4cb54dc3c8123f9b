#include "src/agent/network/outbound.h"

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
    if (getifaddrs(&all) < 0)
        return true; /* If in doubt, treat the address as local, which is stricter. */
    for (const struct ifaddrs *at = all; at != NULL && !found; at = at->ifa_next)
        found = at->ifa_addr != NULL && at->ifa_addr->sa_family == AF_INET &&
                memcmp(&((const struct sockaddr_in *)(void *)at->ifa_addr)->sin_addr,
                       address->ip + 12, 4) == 0;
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

static enum request_place locate(void *context, const struct address *address)
{
    struct agent *agent = context;
    enum request_place place = REQUEST_OUTSIDE;
    CORE_MEMBERS_FOREACH (member, agent->core) {
        struct subnet pods;
        if (memcmp(member->record->address.ip, address->ip, sizeof(address->ip)) == 0) {
            place = member->record->address.port == address->port ? REQUEST_RESERVED : REQUEST_NODE;
        } else if (place == REQUEST_OUTSIDE && subnet_decode(member->record->pod_subnet, &pods) &&
                   subnet_overlaps(&pods, &(struct subnet){*address, 32})) {
            pods.network.ip[15]++; /* The gateway is the subnet's first address. */
            place = memcmp(pods.network.ip, address->ip, sizeof(address->ip)) == 0
                        ? REQUEST_RESERVED
                        : REQUEST_POD_NETWORK;
        }
        if (place == REQUEST_RESERVED)
            break;
    }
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
