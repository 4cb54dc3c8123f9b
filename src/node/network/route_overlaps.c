/* Detects host routes that overlap the cluster's subnets. */
#include <arpa/inet.h>
#include <stdio.h>
#include <string.h>

#include <netlink/route/route.h>

#include "base/assert.h"
#include "base/buf.h"
#include "base/text.h"
#include "network/local_network.h"
#include "src/node/network/podnet_internal.h"

/* Routes with a shorter prefix count as default routes, because VPNs split the default into
 * 0.0.0.0/1 and 128.0.0.0/1. */
#define ROUTE_PREFIX_BITS_MIN 8

/* An IPv4 network in host byte order. */
struct podnet_subnet {
    uint32_t network;
    uint8_t prefix_bits;
};

struct host_route {
    struct podnet_subnet to;
    uint32_t via; /* 0 if directly connected. */
    int index;    /* Interface index; 0 if none. */
};

static uint32_t number_of(const struct nl_addr *address)
{
    uint32_t wire = 0;
    if (address != NULL && nl_addr_get_len(address) == sizeof(wire))
        memcpy(&wire, nl_addr_get_binary_addr(address), sizeof(wire));
    return ntohl(wire);
}

/* Returns the routes of all tables, or NULL. The caller frees them with nl_cache_free. */
static struct nl_cache *read_routes(void)
{
    struct nl_sock *socket = nl_socket_alloc();
    struct nl_cache *cache = NULL;
    ASSERT(socket != NULL);
    if (nl_connect(socket, NETLINK_ROUTE) == 0)
        (void)rtnl_route_alloc_cache(socket, AF_INET, 0, &cache);
    nl_socket_free(socket);
    return cache;
}

static struct nl_object *first_of(struct nl_cache *cache)
{
    return cache != NULL ? nl_cache_get_first(cache) : NULL;
}

/* Decodes a route. Returns false for a default route. */
static bool decode(struct nl_object *object, struct host_route *ret_route)
{
    struct rtnl_route *route = (struct rtnl_route *)object;
    const struct nl_addr *to = rtnl_route_get_dst(route);
    struct rtnl_nexthop *hop = rtnl_route_nexthop_n(route, 0);
    if (to == NULL || nl_addr_get_prefixlen(to) < ROUTE_PREFIX_BITS_MIN)
        return false;
    *ret_route = (struct host_route){
        .to = {.network = number_of(to), .prefix_bits = (uint8_t)nl_addr_get_prefixlen(to)},
        .via = hop != NULL ? number_of(rtnl_route_nh_get_gateway(hop)) : 0,
        .index = hop != NULL ? rtnl_route_nh_get_ifindex(hop) : 0};
    return true;
}

/* Returns true for a route that no agent added. Routes in the `local` table count as added by an
 * agent, because that table holds the gateway IPs. */
static bool is_foreign(struct nl_object *object)
{
    struct rtnl_route *route = (struct rtnl_route *)object;
    return rtnl_route_get_protocol(route) != PODNET_ROUTE_ORIGIN &&
           rtnl_route_get_table(route) != RT_TABLE_LOCAL;
}

static bool overlaps(const struct host_route *route, uint32_t network, uint8_t prefix_bits)
{
    unsigned common = route->to.prefix_bits < prefix_bits ? route->to.prefix_bits : prefix_bits;
    return common > 0 && route->to.network >> (32 - common) == network >> (32 - common);
}

/* Appends "10.1.2.0/24 overlaps the host route ...". `node` is the IP of the subnet's node, or
 * 0. */
static void describe(struct buf *text, uint32_t network, uint8_t prefix_bits, uint32_t node,
                     const struct host_route *route)
{
    char ip[16], link[IFNAMSIZ];
    podnet_format(network, ip);
    buf_printf(text, "%s/%u", ip, (unsigned)prefix_bits);
    podnet_format(node, ip);
    if (node != 0)
        buf_printf(text, " of %s", ip);
    podnet_format(route->to.network, ip);
    buf_printf(text, " overlaps the host route %s/%u", ip, (unsigned)route->to.prefix_bits);
    podnet_format(route->via, ip);
    if (route->via != 0)
        buf_printf(text, " via %s", ip);
    if (route->index != 0 && if_indextoname((unsigned)route->index, link) != NULL)
        buf_printf(text, " dev %s", link);
}

/* ---- Checks before choosing a subnet */

static bool has_route_to(const struct address *subnet, uint8_t prefix_bits, bool counts_own)
{
    ASSERT(prefix_bits > 0);
    struct nl_cache *cache = read_routes();
    struct host_route route;
    bool found = false;
    for (struct nl_object *at = first_of(cache); at != NULL && !found; at = nl_cache_get_next(at))
        found = (counts_own ||
                 rtnl_route_get_protocol((struct rtnl_route *)at) != PODNET_ROUTE_ORIGIN) &&
                decode(at, &route) && overlaps(&route, podnet_ip_of(subnet), prefix_bits);
    nl_cache_free(cache);
    return found;
}

bool podnet_is_routed(const struct address *subnet, uint8_t prefix_bits)
{
    return has_route_to(subnet, prefix_bits, true);
}

bool podnet_is_host_network(const struct address *subnet, uint8_t prefix_bits)
{
    return has_route_to(subnet, prefix_bits, false);
}

int podnet_check_subnet(const struct address *subnet, uint8_t prefix_bits, struct error *error)
{
    ASSERT(prefix_bits > 0);
    struct nl_cache *cache = read_routes();
    struct host_route route;
    buf_auto_t text = BUF_INIT;
    bool found = false;
    for (struct nl_object *at = first_of(cache); at != NULL && !found; at = nl_cache_get_next(at))
        found = is_foreign(at) && decode(at, &route) &&
                overlaps(&route, podnet_ip_of(subnet), prefix_bits) &&
                (route.to.prefix_bits >= prefix_bits || (route.via == 0 && route.index != 0));
    nl_cache_free(cache);
    if (!found)
        return 0;
    describe(&text, podnet_ip_of(subnet), prefix_bits, 0, &route);
    error_set(error, ERROR_CONFLICT, "%s", buf_text(&text));
    return -1;
}

bool podnet_local_is_taken(uint32_t network)
{
    struct nl_cache *cache = read_routes();
    struct host_route route;
    bool found = false;
    for (struct nl_object *at = first_of(cache); at != NULL && !found; at = nl_cache_get_next(at))
        found = is_foreign(at) && decode(at, &route) && route.to.prefix_bits >= 16 &&
                overlaps(&route, network, PODNET_LOCAL_PREFIX_BITS);
    nl_cache_free(cache);
    return found;
}

/* A description of the first overlap, and the total count. */
struct report {
    struct buf first;
    size_t count;
};

static void note(struct report *report, const char *what, uint32_t network, uint8_t prefix_bits,
                 uint32_t node, const struct host_route *route)
{
    if (!overlaps(route, network, prefix_bits) || report->count++ > 0)
        return;
    buf_printf(&report->first, "the %s ", what);
    describe(&report->first, network, prefix_bits, node, route);
}

bool podnet_find_overlaps(struct podnet *podnet)
{
    struct nl_cache *cache = read_routes();
    struct report report = {.first = BUF_INIT};
    struct host_route route;
    char text[sizeof(podnet->overlap)];
    podnet->overlap_dirty = cache == NULL;
    if (cache == NULL)
        return false;
    for (struct nl_object *at = first_of(cache); at != NULL; at = nl_cache_get_next(at)) {
        if (!is_foreign(at) || !decode(at, &route))
            continue;
        note(&report, "Service range", podnet->virtual_network, podnet->virtual_bits, 0, &route);
        note(&report, "pod subnet", podnet->network, podnet->prefix_bits, 0, &route);
        for (size_t i = 0; i < podnet->peers_count; i++) {
            const struct podnet_peer *peer = &podnet->peers[i];
            note(&report, "pod subnet", peer->network, peer->prefix_bits, peer->node, &route);
        }
    }
    nl_cache_free(cache);
    if (report.count > 1)
        buf_printf(&report.first, " (and %zu more)", report.count - 1);
    TEXT_COPY(text, buf_text(&report.first));
    buf_fini(&report.first);
    bool changed = !string_equal(text, podnet->overlap);
    memcpy(podnet->overlap, text, strlen(text) + 1);
    return changed;
}
