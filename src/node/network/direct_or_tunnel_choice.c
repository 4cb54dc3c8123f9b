/* Routes to the pod subnet of a peer. A peer on the same link can be reached directly, and any peer
 * through WireGuard (wireguard.c) or, failing that, VXLAN (vxlan.c). The peer's probe endpoints
 * have routes of their own, so that both paths can be tested while the pods use one:
 *
 *   10.1.3.0/24 via 192.168.0.13 dev eth0 mtu 1400   # pods, as chosen
 *   10.1.3.255  via 192.168.0.13 dev eth0            # PATH_DIRECT
 *   10.1.3.0    dev wgshoal0                         # PATH_TUNNEL
 *
 * The whole subnet of a relayed peer takes the route of the relay's pods (docs/adr/0325). */
#include <string.h>

#include <netlink/route/nexthop.h>
#include <netlink/route/route.h>

#include "base/assert.h"
#include "base/memory.h"
#include "network/paths.h"
#include "src/node/network/podnet_internal.h"

struct next_hop {
    int index;    /* 0 if there is no route. */
    bool on_link; /* No router is in between. */
    uint32_t mtu; /* 0 unless the route has its own. */
};

static struct next_hop find_next_hop(struct podnet *podnet, uint32_t ip)
{
    struct next_hop found = {.index = 0};
    struct rtnl_route *route = NULL;
    struct nl_addr *to = podnet_nl_addr(ip, 32);
    int code = rtnl_route_lookup(podnet->socket, to, &route);
    nl_addr_put(to);
    if (code < 0 || route == NULL)
        return found;
    struct rtnl_nexthop *hop = rtnl_route_nexthop_n(route, 0);
    if (hop != NULL && rtnl_route_get_type(route) == RTN_UNICAST) {
        found.index = rtnl_route_nh_get_ifindex(hop);
        found.on_link = rtnl_route_nh_get_gateway(hop) == NULL;
        (void)rtnl_route_get_metric(route, RTAX_MTU, &found.mtu);
    }
    rtnl_route_put(route);
    return found;
}

static int remove_route(struct podnet *podnet, uint32_t network, uint8_t prefix_bits,
                        struct error *error)
{
    char text[16];
    struct rtnl_route *route = rtnl_route_alloc();
    struct nl_addr *destination = podnet_nl_addr(network, prefix_bits);
    /* Spares the routes of other agents on this host. */
    struct nl_addr *source = podnet_nl_addr(podnet_gateway_ip(podnet), 32);
    ASSERT(route != NULL);
    rtnl_route_set_family(route, AF_INET);
    rtnl_route_set_table(route, PODNET_ROUTE_TABLE);
    rtnl_route_set_protocol(route, PODNET_ROUTE_ORIGIN);
    rtnl_route_set_dst(route, destination);
    rtnl_route_set_pref_src(route, source);
    rtnl_route_set_scope(route, RT_SCOPE_NOWHERE); /* Matches any scope. */
    int code = rtnl_route_delete(podnet->socket, route, 0);
    nl_addr_put(source);
    nl_addr_put(destination);
    rtnl_route_put(route);
    podnet_format(network, text);
    if (code < 0 && code != -NLE_OBJ_NOTFOUND)
        return podnet_nl_error(error, code, "route to %s/%u", text, (unsigned)prefix_bits);
    return 0;
}

static void remove_probe_route(struct podnet *podnet, const struct podnet_peer *peer,
                               enum path_kind kind)
{
    struct error ignored = ERROR_INIT; /* A leftover route carries nothing but probes. */
    (void)remove_route(podnet, path_probe_ip(peer->network, peer->prefix_bits, kind), 32, &ignored);
}

int podnet_disconnect_peer(struct podnet *podnet, const struct podnet_peer *peer,
                           struct error *error)
{
    remove_probe_route(podnet, peer, PATH_DIRECT);
    remove_probe_route(podnet, peer, PATH_TUNNEL);
    return remove_route(podnet, peer->network, peer->prefix_bits, error);
}

/* ---- Opening the paths */

bool podnet_shares_wireguard(const struct podnet *podnet, const struct podnet_peer *peer)
{
    static const uint8_t none[PODNET_KEY_BYTES] = {0};
    return podnet->wireguard_index != 0 && memcmp(peer->key, none, sizeof(none)) != 0;
}

bool podnet_must_encrypt(const struct podnet *podnet, const struct podnet_peer *peer)
{
    return podnet->encrypts || peer->encrypts ||
           (peer->is_public && podnet_shares_wireguard(podnet, peer));
}

/* Returns what the kernels, the link and the need for encryption allow for a path of `kind`. */
static enum podnet_path allowed_path(const struct podnet *podnet, const struct podnet_peer *peer,
                                     enum path_kind kind, bool on_link)
{
    const bool encrypts = podnet_must_encrypt(podnet, peer);
    if (kind == PATH_DIRECT)
        return on_link && !encrypts ? PODNET_PATH_LINK : PODNET_PATH_NONE;
    if (podnet_shares_wireguard(podnet, peer))
        return PODNET_PATH_WIREGUARD;
    return peer->may_tunnel && !encrypts ? PODNET_PATH_VXLAN : PODNET_PATH_NONE;
}

/* Prepares the link or tunnel for `path`, and sets the next hop of `route`. `index` is the
 * interface that leads to the peer. Returns the bytes that the path adds to a packet, or -1. */
static int open_path(struct podnet *podnet, const struct podnet_peer *peer, enum podnet_path path,
                     int index, struct podnet_route *route, struct error *error)
{
    ASSERT(path != PODNET_PATH_NONE);
    if (path == PODNET_PATH_LINK) {
        route->via = peer->node;
        route->index = index;
        return 0;
    }
    if (path == PODNET_PATH_WIREGUARD) {
        if (podnet_add_wireguard_peer(podnet, peer, index, error) < 0)
            return -1;
        route->index = podnet->wireguard_index;
        return WIREGUARD_HEADERS_BYTES;
    }
    if (podnet_open_tunnel(podnet, peer, index, error) < 0)
        return -1;
    route->via = peer->network + POOL_GATEWAY;
    route->index = podnet->tunnel_index;
    route->on_link = true;
    return VXLAN_HEADERS_BYTES;
}

static uint16_t clamp_mtu(unsigned mtu)
{
    return (uint16_t)(mtu < PATH_MTU_MIN           ? PATH_MTU_MIN
                      : mtu > PATH_PROBE_BYTES_MAX ? PATH_PROBE_BYTES_MAX
                                                   : mtu);
}

/* Opens a path and routes the peer's probe endpoint over it. Fills in `ret_route` for the pods. */
static int connect_path(struct podnet *podnet, struct podnet_peer *peer, enum path_kind kind,
                        const struct next_hop *hop, struct podnet_route *ret_route,
                        struct error *error)
{
    const enum podnet_path path = allowed_path(podnet, peer, kind, hop->on_link);
    struct podnet_route route = {.network = path_probe_ip(peer->network, peer->prefix_bits, kind),
                                 .prefix_bits = 32,
                                 .source = podnet_gateway_ip(podnet),
                                 .origin = PODNET_ROUTE_ORIGIN};
    if (path == PODNET_PATH_NONE)
        return 0;
    const int added_bytes = open_path(podnet, peer, path, hop->index, &route, error);
    if (added_bytes < 0 || podnet_add_route(podnet->socket, &route, error) < 0)
        return -1;
    /* One tunnel device serves all interfaces, whose MTUs may differ. */
    const uint16_t device_mtu = clamp_mtu(podnet_mtu_of(podnet, route.index));
    const uint16_t inner_mtu =
        hop->index == 0 ? device_mtu
                        : clamp_mtu(podnet_mtu_of(podnet, hop->index) - (unsigned)added_bytes);
    peer->paths[kind] = path;
    peer->mtu_max[kind] = inner_mtu < device_mtu ? inner_mtu : device_mtu;
    *ret_route = route;
    ret_route->mtu = inner_mtu < device_mtu ? inner_mtu : 0;
    return 0;
}

/* Takes over the route of a previous agent, so that a restart does not disturb the pods. */
static struct path_choice read_choice(struct podnet *podnet, const struct podnet_peer *peer,
                                      const struct podnet_route routes[static PATH_KINDS])
{
    const struct next_hop hop = find_next_hop(podnet, peer->network + POOL_GATEWAY);
    const bool uses_tunnel = hop.index != 0 && hop.index == routes[PATH_TUNNEL].index;
    const enum path_kind kind = uses_tunnel ? PATH_TUNNEL : PATH_DIRECT;
    const bool is_reduced = hop.mtu >= PATH_MTU_MIN && hop.mtu < peer->mtu_max[kind];
    return (struct path_choice){.kind = kind, .mtu = is_reduced ? (uint16_t)hop.mtu : 0};
}

static int route_pods(struct podnet *podnet, struct podnet_peer *peer,
                      const struct podnet_route *route, struct error *error)
{
    peer->route = *route;
    peer->route.network = peer->network;
    peer->route.prefix_bits = peer->prefix_bits;
    if (peer->choice.mtu != 0 && peer->choice.mtu < peer->mtu_max[peer->choice.kind])
        peer->route.mtu = peer->choice.mtu;
    return podnet_add_route(podnet->socket, &peer->route, error);
}

/* Without a route, packets for the peer would take the default route unencrypted. WireGuard drops
 * them instead, and its route makes host_and_metadata_guard.c drop forged ones. */
static int route_nowhere(struct podnet *podnet, const struct podnet_peer *peer, struct error *error)
{
    const struct podnet_route route = {.network = peer->network,
                                       .prefix_bits = peer->prefix_bits,
                                       .index = podnet->wireguard_index,
                                       .source = podnet_gateway_ip(podnet),
                                       .origin = PODNET_ROUTE_ORIGIN};
    return route.index != 0 && podnet_must_encrypt(podnet, peer)
               ? podnet_add_route(podnet->socket, &route, error)
               : remove_route(podnet, peer->network, peer->prefix_bits, error);
}

/* Fails only if no path can be opened. */
static int connect_peer(struct podnet *podnet, struct podnet_peer *peer, struct error *error)
{
    const struct next_hop hop = peer->behind_nat && !podnet->behind_nat
                                    ? (struct next_hop){.index = 0}
                                    : find_next_hop(podnet, peer->node);
    struct podnet_route routes[PATH_KINDS] = {{.index = 0}};
    struct error failure = ERROR_INIT;
    peer->is_relayed = false;
    peer->has_route = hop.index != 0 || peer->behind_nat;
    for (enum path_kind kind = 0; kind < PATH_KINDS; kind++) {
        peer->paths[kind] = PODNET_PATH_NONE;
        peer->mtu_max[kind] = 0;
        if (peer->has_route)
            (void)connect_path(podnet, peer, kind, &hop, &routes[kind], &failure);
        if (peer->paths[kind] == PODNET_PATH_NONE)
            remove_probe_route(podnet, peer, kind);
    }
    if (!podnet_is_connected(peer) && failure.code != ERROR_NONE) {
        *error = failure;
        return -1;
    }
    if (!podnet_is_connected(peer))
        return route_nowhere(podnet, peer, error);
    if (!peer->has_choice)
        peer->choice = read_choice(podnet, peer, routes);
    peer->has_choice = true;
    if (peer->paths[peer->choice.kind] == PODNET_PATH_NONE)
        peer->choice = (struct path_choice){.kind = !peer->choice.kind};
    return route_pods(podnet, peer, &routes[peer->choice.kind], error);
}

/* ---- Relays */

/* Returns true if the peer's own path could only be WireGuard. */
static bool needs_wireguard(struct podnet *podnet, const struct podnet_peer *peer)
{
    return podnet_must_encrypt(podnet, peer) ||
           (podnet_shares_wireguard(podnet, peer) && !find_next_hop(podnet, peer->node).on_link);
}

/* Returns NULL unless the relay has a direct path that is as safe as the peer's own. */
static const struct podnet_peer *find_relay(struct podnet *podnet, const struct podnet_peer *peer)
{
    for (size_t i = 0; i < podnet->peers_count && peer->relay != 0; i++) {
        const struct podnet_peer *relay = &podnet->peers[i];
        if (relay->network == peer->relay && relay->relay == 0 && podnet_is_connected(relay) &&
            (relay->paths[relay->choice.kind] == PODNET_PATH_WIREGUARD ||
             !needs_wireguard(podnet, peer)))
            return relay;
    }
    return NULL;
}

static int connect_relayed(struct podnet *podnet, struct podnet_peer *peer,
                           const struct podnet_peer *relay, struct error *error)
{
    const enum podnet_path path = relay->paths[relay->choice.kind];
    if (path == PODNET_PATH_WIREGUARD &&
        podnet_relay_wireguard_peer(podnet, peer, relay, error) < 0)
        return -1;
    /* Both probes take this route. Which one passes depends on how the relay routes them. */
    for (enum path_kind kind = 0; kind < PATH_KINDS; kind++) {
        remove_probe_route(podnet, peer, kind);
        peer->paths[kind] = path;
        peer->mtu_max[kind] = relay->mtu_max[relay->choice.kind];
    }
    peer->has_route = peer->is_relayed = true;
    return route_pods(podnet, peer, &relay->route, error);
}

/* ---- All peers */

/* With offload, TCP segments cross a virtual network as one large packet, which a filter that
 * limits the size drops even though each segment would fit. WireGuard always sends them singly. */
static bool needs_single_packets(const struct podnet_peer *peer)
{
    return peer->choice.mtu != 0 && peer->paths[peer->choice.kind] == PODNET_PATH_VXLAN;
}

/* Relayed peers come last, because their routes follow those of the others. */
int podnet_repair_peers(struct podnet *podnet, struct error *error)
{
    bool has_changed = false, may_offload = true;
    int result = 0;
    for (int is_last = 0; is_last <= 1; is_last++)
        for (size_t i = 0; i < podnet->peers_count; i++) {
            struct podnet_peer *peer = &podnet->peers[i];
            if (peer->prefix_bits == 0 || (peer->relay != 0) != is_last)
                continue;
            if (peer->dirty || (is_last && has_changed)) {
                const struct podnet_peer *relay = find_relay(podnet, peer);
                has_changed = true;
                peer->dirty = false;
                if ((relay != NULL ? connect_relayed(podnet, peer, relay, error)
                                   : connect_peer(podnet, peer, error)) < 0)
                    result = -1; /* Continue with the other peers. */
            }
            may_offload = may_offload && !needs_single_packets(peer);
        }
    if (has_changed)
        podnet_set_tunnel_offload(podnet, may_offload);
    return result;
}

/* ---- Choosing a path */

enum podnet_path podnet_chosen_path(const struct podnet_paths *paths)
{
    const enum path_kind kind = paths->peer.choice.kind;
    if (paths->peer.mtu_max[kind] == 0)
        return PODNET_PATH_NONE;
    return kind == PATH_DIRECT && !paths->is_relayed ? PODNET_PATH_LINK : paths->tunnel;
}

struct podnet_paths *podnet_list_paths(struct podnet *podnet, size_t *ret_count)
{
    pthread_mutex_lock(&podnet->lock);
    struct podnet_paths *list = MEM_NEW_ARRAY(struct podnet_paths, podnet->peers_count + 1);
    size_t count = 0;
    for (size_t i = 0; i < podnet->peers_count; i++) {
        const struct podnet_peer *peer = &podnet->peers[i];
        if (peer->prefix_bits == 0)
            continue;
        list[count++] = (struct podnet_paths){
            .peer = {.network = peer->network,
                     .prefix_bits = peer->prefix_bits,
                     .node = peer->node,
                     .mtu_max = {peer->mtu_max[PATH_DIRECT], peer->mtu_max[PATH_TUNNEL]},
                     .choice = peer->choice},
            .tunnel = peer->paths[PATH_TUNNEL],
            .has_route = peer->has_route,
            .is_public = peer->is_public,
            .is_relayed = peer->is_relayed};
    }
    pthread_mutex_unlock(&podnet->lock);
    *ret_count = count;
    return list;
}

int podnet_choose_paths(struct podnet *podnet, const struct path_peer *peers, size_t count,
                        struct error *error)
{
    const struct path_peer *given = peers;
    pthread_mutex_lock(&podnet->lock);
    for (size_t i = 0; i < podnet->peers_count && count > 0; i++) {
        struct podnet_peer *peer = &podnet->peers[i];
        while (given < peers + count - 1 && given->network < peer->network)
            given++;
        if (given->network != peer->network || given->node != peer->node ||
            memcmp(given->mtu_max, peer->mtu_max, sizeof(peer->mtu_max)) != 0 ||
            peer->paths[given->choice.kind] == PODNET_PATH_NONE)
            continue;
        peer->dirty |=
            given->choice.kind != peer->choice.kind || given->choice.mtu != peer->choice.mtu;
        peer->choice = given->choice;
    }
    int result = podnet_repair_peers(podnet, error);
    pthread_mutex_unlock(&podnet->lock);
    return result;
}
