/* Routes each cluster IP to the gateway device. The rest of the Service range keeps the host's own
 * routes, so other hosts in that range stay reachable (docs/adr/0155). The route gives the
 * host's connections the gateway IP as their source, so that pods can reply. It also selects the
 * connections that service_rules.c rejects for lack of a backend. */
#include <stdlib.h>
#include <string.h>

#include <netlink/route/route.h>

#include "base/assert.h"
#include "base/compare.h"
#include "base/memory.h"
#include "src/node/network/podnet_internal.h"

bool podnet_is_in_service_range(const struct podnet *podnet, uint32_t ip)
{
    return podnet->virtual_bits != 0 &&
           (ip ^ podnet->virtual_network) >> (32 - podnet->virtual_bits) == 0;
}

bool podnet_has_frontend_at(const struct frontend *frontends, size_t count, uint32_t ip)
{
    for (size_t i = 0; i < count; i++)
        if (frontends[i].ip == ip)
            return true;
    return false;
}

bool podnet_is_cluster_ip(const struct podnet *podnet, uint32_t ip)
{
    return podnet_is_in_service_range(podnet, ip) &&
           podnet_has_frontend_at(podnet->frontends, podnet->frontends_count, ip);
}

int podnet_add_service_route(struct podnet *podnet, uint32_t ip, struct error *error)
{
    const struct podnet_route route = {.network = ip,
                                       .prefix_bits = 32,
                                       .index = podnet->gateway_index,
                                       .source = podnet_gateway_ip(podnet),
                                       .origin = PODNET_ROUTE_ORIGIN};
    return podnet_add_route(podnet->socket, &route, error);
}

int podnet_remove_service_route(struct podnet *podnet, uint32_t ip, struct error *error)
{
    char text[16];
    struct rtnl_route *route = rtnl_route_alloc();
    struct nl_addr *destination = podnet_nl_addr(ip, 32);
    ASSERT(route != NULL);
    rtnl_route_set_table(route, PODNET_ROUTE_TABLE);
    rtnl_route_set_protocol(route, PODNET_ROUTE_ORIGIN);
    rtnl_route_set_dst(route, destination);
    rtnl_route_set_scope(route, RT_SCOPE_NOWHERE); /* Matches any scope. */
    int code = rtnl_route_delete(podnet->socket, route, 0);
    nl_addr_put(destination);
    rtnl_route_put(route);
    podnet_format(ip, text);
    return code < 0 && code != -NLE_OBJ_NOTFOUND
               ? podnet_nl_error(error, code, "cannot remove the route to %s", text)
               : 0;
}

/* Removes the routes to the gateway device whose destination is not in `ips`, which is sorted. */
static int remove_other_service_routes(struct podnet *podnet, const uint32_t *ips, size_t count,
                                       struct error *error)
{
    struct nl_cache *cache;
    int code = rtnl_route_alloc_cache(podnet->socket, AF_INET, 0, &cache);
    if (code < 0)
        return podnet_nl_error(error, code, "cannot list the routes");
    for (struct nl_object *at = nl_cache_get_first(cache); at != NULL && code >= 0;
         at = nl_cache_get_next(at)) {
        struct rtnl_route *route = (struct rtnl_route *)at;
        struct rtnl_nexthop *hop = rtnl_route_nexthop_n(route, 0);
        const struct nl_addr *to = rtnl_route_get_dst(route);
        uint32_t ip = 0;
        if (rtnl_route_get_protocol(route) != PODNET_ROUTE_ORIGIN || hop == NULL ||
            rtnl_route_nh_get_ifindex(hop) != podnet->gateway_index ||
            nl_addr_get_len(to) != sizeof(ip))
            continue;
        memcpy(&ip, nl_addr_get_binary_addr(to), sizeof(ip));
        ip = ntohl(ip);
        if (bsearch(&ip, ips, count, sizeof(ip), compare_u32_items) == NULL)
            code = rtnl_route_delete(podnet->socket, route, 0);
    }
    nl_cache_free(cache);
    return code < 0 ? podnet_nl_error(error, code, "cannot remove the route of a Service") : 0;
}

int podnet_write_service_routes(struct podnet *podnet, struct error *error)
{
    MEM_AUTO uint32_t *ips = MEM_NEW_ARRAY(uint32_t, podnet->frontends_count + 1);
    size_t count = 0;
    for (size_t i = 0; i < podnet->frontends_count; i++)
        if (podnet_is_in_service_range(podnet, podnet->frontends[i].ip))
            ips[count++] = podnet->frontends[i].ip;
    qsort(ips, count, sizeof(ips[0]), compare_u32_items);
    int result = remove_other_service_routes(podnet, ips, count, error);
    for (size_t i = 0; i < count && result == 0; i++)
        if (i == 0 || ips[i] != ips[i - 1])
            result = podnet_add_service_route(podnet, ips[i], error);
    podnet->service_routes_dirty = result < 0;
    podnet_forget_unanswered_flows(podnet);
    return result;
}
