/* Removes stale routes that this or a previous agent added. */
#include <arpa/inet.h>
#include <string.h>

#include <netlink/route/route.h>

#include "src/node/network/podnet_internal.h"

/* Returns true for routes to current peers, and for routes without a next hop. */
static bool is_wanted(const struct podnet *podnet, struct rtnl_route *route)
{
    struct nl_addr *to = rtnl_route_get_dst(route);
    struct rtnl_nexthop *hop = rtnl_route_nexthop_n(route, 0);
    uint32_t network = 0;
    if (hop == NULL || (rtnl_route_nh_get_gateway(hop) == NULL &&
                        rtnl_route_nh_get_ifindex(hop) != podnet->wireguard_index))
        return true;
    if (nl_addr_get_len(to) == sizeof(network))
        memcpy(&network, nl_addr_get_binary_addr(to), sizeof(network));
    const unsigned prefix_bits = nl_addr_get_prefixlen(to);
    for (size_t i = 0; i < podnet->peers_count; i++)
        if ((podnet_is_connected(&podnet->peers[i]) || rtnl_route_nh_get_gateway(hop) == NULL) &&
            podnet_peer_contains(&podnet->peers[i], ntohl(network)) &&
            (prefix_bits == podnet->peers[i].prefix_bits || prefix_bits == 32))
            return true;
    return false;
}

/* A route is ours if its source address is our gateway IP. Other agents on this host have different
 * gateway IPs. */
int podnet_forget_routes(struct podnet *podnet, bool all, struct error *error)
{
    struct nl_cache *cache;
    struct nl_addr *own = podnet_nl_addr(podnet_gateway_ip(podnet), 32);
    int code = rtnl_route_alloc_cache(podnet->socket, AF_INET, 0, &cache);
    if (code < 0) {
        nl_addr_put(own);
        return podnet_nl_error(error, code, "routes");
    }
    for (struct nl_object *object = nl_cache_get_first(cache); object != NULL && code >= 0;
         object = nl_cache_get_next(object)) {
        struct rtnl_route *route = (struct rtnl_route *)object;
        struct nl_addr *source = rtnl_route_get_pref_src(route);
        struct nl_addr *to = rtnl_route_get_dst(route);
        if (rtnl_route_get_protocol(route) == PODNET_ROUTE_ORIGIN && source != NULL &&
            nl_addr_cmp(source, own) == 0 && to != NULL &&
            (all ? nl_addr_get_prefixlen(to) != 32 : !is_wanted(podnet, route)))
            code = rtnl_route_delete(podnet->socket, route, 0);
        if (code == -NLE_OBJ_NOTFOUND)
            code = 0;
    }
    nl_cache_free(cache);
    nl_addr_put(own);
    return code < 0 ? podnet_nl_error(error, code, "cannot remove a stale route") : 0;
}
