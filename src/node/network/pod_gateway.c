/* Creates the gateway: the node's address that pods route through and that node services listen on.
 * The address is put on a bridge without ports, because some kernels lack dummy devices. */
#include <string.h>

#include <netlink/route/addr.h>
#include <netlink/route/link.h>
#include <netlink/route/link/bridge.h>

#include "base/assert.h"
#include "base/text.h"
#include "src/node/network/podnet_internal.h"

static int create(struct podnet *podnet, struct error *error)
{
    struct rtnl_link *link = rtnl_link_bridge_alloc();
    ASSERT(link != NULL);
    rtnl_link_set_name(link, podnet->name);
    int code = rtnl_link_add(podnet->socket, link, NLM_F_CREATE | NLM_F_EXCL);
    rtnl_link_put(link);
    return code < 0 && code != -NLE_EXIST ? podnet_nl_error(error, code, "bridge %s", podnet->name)
                                          : 0;
}

static int check_type(struct podnet *podnet, struct error *error)
{
    struct rtnl_link *link;
    int code = rtnl_link_get_kernel(podnet->socket, 0, podnet->name, &link);
    if (code < 0)
        return podnet_nl_error(error, code, "bridge %s", podnet->name);
    const char *type = rtnl_link_get_type(link);
    bool is_bridge = type != NULL && string_equal(type, "bridge");
    rtnl_link_put(link);
    return is_bridge ? 0
                     : error_set(error, ERROR_EXISTS,
                                 "network interface %s exists but is not a bridge", podnet->name);
}

int podnet_create_bridge(struct podnet *podnet, struct error *error)
{
    if (create(podnet, error) < 0 || check_type(podnet, error) < 0)
        return -1;
    return podnet_link_up(podnet->socket, podnet->name, &podnet->gateway_index, error);
}

/* Removes addresses left by a previous agent with another subnet. */
static int remove_others(struct podnet *podnet, struct error *error)
{
    struct nl_cache *cache;
    struct nl_addr *own = podnet_nl_addr(podnet_gateway_ip(podnet), 32);
    int code = rtnl_addr_alloc_cache(podnet->socket, &cache);
    if (code < 0) {
        nl_addr_put(own);
        return podnet_nl_error(error, code, "cannot list the addresses of %s", podnet->name);
    }
    for (struct nl_object *object = nl_cache_get_first(cache); object != NULL && code >= 0;
         object = nl_cache_get_next(object)) {
        struct rtnl_addr *address = (struct rtnl_addr *)object;
        struct nl_addr *local = rtnl_addr_get_local(address);
        if (rtnl_addr_get_ifindex(address) == podnet->gateway_index &&
            rtnl_addr_get_family(address) == AF_INET && local != NULL &&
            (nl_addr_cmp(local, own) != 0 || rtnl_addr_get_prefixlen(address) != 32))
            code = rtnl_addr_delete(podnet->socket, address, 0);
    }
    nl_cache_free(cache);
    nl_addr_put(own);
    return code < 0
               ? podnet_nl_error(error, code, "cannot remove an old address of %s", podnet->name)
               : 0;
}

int podnet_create_gateway(struct podnet *podnet, struct error *error)
{
    /* Reject unassigned pod IPs immediately instead of sending them to the host's default
     * gateway. */
    const struct podnet_route subnet = {.network = podnet->network,
                                        .prefix_bits = podnet->prefix_bits,
                                        .source = podnet_gateway_ip(podnet),
                                        .origin = PODNET_ROUTE_ORIGIN};
    if (podnet_create_bridge(podnet, error) < 0 || remove_others(podnet, error) < 0 ||
        podnet_add_address(podnet->socket, podnet->gateway_index, podnet_gateway_ip(podnet),
                           error) < 0)
        return -1;
    podnet->service_routes_dirty = true; /* The kernel deletes them along with the address. */
    if (podnet_add_route(podnet->socket, &subnet, error) < 0)
        return -1;
    return podnet_enable_forwarding(podnet, error);
}
