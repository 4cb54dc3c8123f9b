/* Tracks the other nodes and the routes to their pod subnets. A node on the same link is reached
 * directly. Others are reached through WireGuard (wireguard.c) or, failing that, VXLAN
 * (vxlan.c). */
#include <stdlib.h>
#include <string.h>

#include <netlink/route/nexthop.h>
#include <netlink/route/route.h>

#include "base/assert.h"
#include "base/memory.h"
#include "podnet_internal.h"

/* ---- Routing to one peer */

/* Looks up the route to `node`, or returns false if there is none. `ret_on_link` is true if no
 * router is in between. */
static bool find_route(struct podnet *podnet, uint32_t node, int *ret_index, bool *ret_on_link)
{
    struct rtnl_route *route = NULL;
    struct nl_addr *to = podnet_nl_addr(node, 32);
    int code = rtnl_route_lookup(podnet->socket, to, &route);
    nl_addr_put(to);
    if (code < 0 || route == NULL)
        return false;
    struct rtnl_nexthop *hop = rtnl_route_nexthop_n(route, 0);
    bool found = hop != NULL && rtnl_route_get_type(route) == RTN_UNICAST;
    if (found) {
        *ret_index = rtnl_route_nh_get_ifindex(hop);
        *ret_on_link = rtnl_route_nh_get_gateway(hop) == NULL;
    }
    rtnl_route_put(route);
    return found;
}

static int remove_route(struct podnet *podnet, const struct podnet_peer *peer, struct error *error)
{
    char text[16];
    struct rtnl_route *route = rtnl_route_alloc();
    struct nl_addr *destination = podnet_nl_addr(peer->network, peer->prefix_bits);
    ASSERT(route != NULL);
    rtnl_route_set_family(route, AF_INET);
    rtnl_route_set_table(route, PODNET_ROUTE_TABLE);
    rtnl_route_set_protocol(route, PODNET_ROUTE_ORIGIN);
    rtnl_route_set_dst(route, destination);
    rtnl_route_set_scope(route, RT_SCOPE_NOWHERE); /* Matches any scope. */
    int code = rtnl_route_delete(podnet->socket, route, 0);
    nl_addr_put(destination);
    rtnl_route_put(route);
    podnet_format(peer->network, text);
    if (code < 0 && code != -NLE_OBJ_NOTFOUND)
        return podnet_nl_error(error, code, "route to %s/%u", text, (unsigned)peer->prefix_bits);
    return 0;
}

static enum podnet_path choose_path(const struct podnet *podnet, const struct podnet_peer *peer,
                                    bool on_link)
{
    static const uint8_t none[PODNET_KEY_BYTES] = {0};
    bool encrypts = podnet->encrypts || peer->encrypts;
    if (on_link && !encrypts)
        return PODNET_PATH_LINK;
    if (podnet->wireguard_index != 0 && memcmp(peer->key, none, sizeof(none)) != 0)
        return PODNET_PATH_WIREGUARD;
    return peer->may_tunnel && !encrypts ? PODNET_PATH_VXLAN : PODNET_PATH_NONE;
}

/* Prepares the link or tunnel for `path` and fills in `route`. `index` is the interface that leads
 * to the peer. */
static int open_path(struct podnet *podnet, const struct podnet_peer *peer, enum podnet_path path,
                     int index, struct podnet_route *route, struct error *error)
{
    switch (path) {
    case PODNET_PATH_LINK:
        route->via = peer->node;
        route->index = index;
        return 0;
    case PODNET_PATH_WIREGUARD:
        if (podnet_add_wireguard_peer(podnet, peer, index, error) < 0)
            return -1;
        route->index = podnet->wireguard_index;
        return 0;
    case PODNET_PATH_VXLAN:
        if (podnet_open_tunnel(podnet, peer, index, error) < 0)
            return -1;
        route->via = peer->network + POOL_GATEWAY;
        route->index = podnet->tunnel_index;
        route->on_link = true;
        return 0;
    case PODNET_PATH_NONE:
        break;
    }
    return error_set(error, ERROR_INTERNAL,
                     "no network path was selected for the peer's pod subnet");
}

static int connect_peer(struct podnet *podnet, struct podnet_peer *peer, struct error *error)
{
    int index = 0;
    bool on_link = false;
    struct podnet_route route = {.network = peer->network,
                                 .prefix_bits = peer->prefix_bits,
                                 .source = podnet_gateway_ip(podnet),
                                 .origin = PODNET_ROUTE_ORIGIN};
    peer->dirty = false;
    peer->path = PODNET_PATH_NONE;
    enum podnet_path path = find_route(podnet, peer->node, &index, &on_link)
                                ? choose_path(podnet, peer, on_link)
                                : PODNET_PATH_NONE;
    if (path == PODNET_PATH_NONE)
        return remove_route(podnet, peer, error);
    if (open_path(podnet, peer, path, index, &route, error) < 0 ||
        podnet_add_route(podnet->socket, &route, error) < 0)
        return -1;
    peer->path = path;
    return 0;
}

int podnet_repair_peers(struct podnet *podnet, struct error *error)
{
    int result = 0;
    for (size_t i = 0; i < podnet->peers_count; i++)
        if (podnet->peers[i].prefix_bits != 0 && podnet->peers[i].dirty &&
            connect_peer(podnet, &podnet->peers[i], error) < 0)
            result = -1; /* Continue with the other peers. */
    return result;
}

/* ---- The peer list */

static uint32_t last_of(const struct podnet_peer *peer)
{
    return peer->network + ((UINT32_C(1) << (32 - peer->prefix_bits)) - 1);
}

static int compare(const void *a, const void *b)
{
    const struct podnet_peer *x = a, *y = b;
    if (x->network != y->network)
        return x->network < y->network ? -1 : 1;
    return x->rank < y->rank ? -1 : x->rank > y->rank;
}

/* Resolves overlapping subnets. This node's subnet wins, then that of the node listed first. */
static void drop_overlapping(struct podnet *podnet, struct podnet_peer *peers, size_t count)
{
    const struct podnet_peer own = {.network = podnet->network, .prefix_bits = podnet->prefix_bits};
    struct podnet_peer *before = NULL;
    for (size_t i = 0; i < count; i++) {
        struct podnet_peer *peer = &peers[i];
        if (peer->prefix_bits == 0)
            continue;
        if (peer->network <= last_of(&own) && last_of(peer) >= own.network) {
            peer->prefix_bits = 0;
        } else if (before != NULL && peer->network <= last_of(before)) {
            struct podnet_peer *loser = before->rank < peer->rank ? peer : before;
            loser->prefix_bits = 0;
            before = loser == before ? peer : before;
        } else {
            before = peer;
        }
    }
}

static struct podnet_peer *copy_nodes(struct podnet *podnet, const struct podnet_node *nodes,
                                      size_t nodes_count, size_t *ret_count)
{
    struct podnet_peer *peers = MEM_NEW_ARRAY(struct podnet_peer, nodes_count + 1);
    size_t count = 0;
    for (size_t i = 0; i < nodes_count; i++) {
        const struct podnet_node *node = &nodes[i];
        if (!address_is_ipv4(&node->node))
            continue;
        bool has_pods = address_is_ipv4(&node->subnet) &&
                        node->prefix_bits >= PODNET_PREFIX_BITS_MIN &&
                        node->prefix_bits <= PODNET_PREFIX_BITS_MAX;
        peers[count++] = (struct podnet_peer){.node = podnet_ip_of(&node->node),
                                              .gossip_port = node->node.port,
                                              .network = has_pods ? podnet_ip_of(&node->subnet) : 0,
                                              .prefix_bits = has_pods ? node->prefix_bits : 0,
                                              .may_tunnel = node->may_tunnel,
                                              .encrypts = node->encrypts,
                                              .rank = i,
                                              .dirty = true};
        memcpy(peers[count - 1].key, node->key, sizeof(node->key));
    }
    if (count > 1)
        qsort(peers, count, sizeof(peers[0]), compare);
    drop_overlapping(podnet, peers, count);
    *ret_count = count;
    return peers;
}

static bool is_same(const struct podnet_peer *a, const struct podnet_peer *b)
{
    return a->node == b->node && a->gossip_port == b->gossip_port && a->network == b->network &&
           a->prefix_bits == b->prefix_bits && a->may_tunnel == b->may_tunnel &&
           a->encrypts == b->encrypts && memcmp(a->key, b->key, sizeof(a->key)) == 0;
}

/* Merges the old and new sorted lists. Unchanged peers keep their state, and routes to departed
 * peers are removed. */
static size_t merge_peers(struct podnet *podnet, struct podnet_peer *peers, size_t count)
{
    size_t old = 0, same_count = 0;
    struct error ignored = ERROR_INIT;
    for (size_t i = 0; i < count || old < podnet->peers_count;) {
        struct podnet_peer *before = old < podnet->peers_count ? &podnet->peers[old] : NULL;
        if (before != NULL && i < count && is_same(before, &peers[i])) {
            peers[i].path = before->path;
            peers[i].dirty = before->dirty;
            same_count++;
            old++;
            i++;
        } else if (before != NULL && (i == count || before->network <= peers[i].network)) {
            bool again = i < count && before->network == peers[i].network &&
                         before->prefix_bits == peers[i].prefix_bits;
            if (before->prefix_bits != 0 && before->path != PODNET_PATH_NONE && !again)
                (void)remove_route(podnet, before, &ignored);
            if (before->path == PODNET_PATH_WIREGUARD)
                podnet_remove_wireguard_peer(podnet, before);
            old++;
        } else {
            i++;
        }
    }
    return same_count;
}

int podnet_set_nodes(struct podnet *podnet, const struct podnet_node *nodes, size_t nodes_count,
                     struct error *error)
{
    size_t count;
    pthread_mutex_lock(&podnet->lock);
    struct podnet_peer *peers = copy_nodes(podnet, nodes, nodes_count, &count);
    bool same = merge_peers(podnet, peers, count) == count && count == podnet->peers_count;
    mem_free(podnet->peers);
    podnet->peers = peers;
    podnet->peers_count = count;
    podnet->policies_lost |= podnet->has_policies && !same;
    podnet->overlap_dirty |= !same;
    int result = same ? 0 : podnet_write_peers(podnet, error);
    if (podnet_repair_peers(podnet, error) < 0)
        result = -1;
    pthread_mutex_unlock(&podnet->lock);
    return result;
}

bool podnet_path(struct podnet *podnet, const struct address *node, enum podnet_path *ret_path)
{
    bool found = false;
    pthread_mutex_lock(&podnet->lock);
    for (size_t i = 0; i < podnet->peers_count && !found; i++) {
        found = podnet->peers[i].node == podnet_ip_of(node);
        if (found)
            *ret_path = podnet->peers[i].path;
    }
    pthread_mutex_unlock(&podnet->lock);
    return found;
}
