/* rtnetlink helpers for links, addresses, neighbors and routes. Each sends one message in the
 * socket's namespace. */
#include <stdarg.h>
#include <stdio.h>
#include <unistd.h>

#include <netlink/route/addr.h>
#include <netlink/route/link.h>
#include <netlink/route/neighbour.h>
#include <netlink/route/nexthop.h>
#include <netlink/route/route.h>

#include "base/assert.h"
#include "src/node/network/podnet_internal.h"

/* Maximum wait for a carrier. The kernel processes carrier changes at least once per second. */
#define CARRIER_MS_MAX 1500
/* IF_OPER_UP from linux/if.h, which conflicts with net/if.h. */
#define OPERSTATE_UP 6

int podnet_nl_error(struct error *error, int code, const char *format, ...)
{
    char what[256];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(what, sizeof(what), format, arguments);
    va_end(arguments);
    enum error_code kind = code == -NLE_EXIST ? ERROR_EXISTS : ERROR_IO;
    if (code == -NLE_OBJ_NOTFOUND || code == -NLE_NODEV)
        kind = ERROR_NOT_FOUND;
    return error_set(error, kind, "%s: %s", what, nl_geterror(code));
}

int podnet_open_socket(int protocol, struct nl_sock **ret_socket, struct error *error)
{
    *ret_socket = nl_socket_alloc();
    ASSERT(*ret_socket != NULL);
    int code = nl_connect(*ret_socket, protocol);
    if (code == 0)
        return 0;
    nl_socket_free(*ret_socket);
    *ret_socket = NULL;
    return podnet_nl_error(error, code, "netlink");
}

struct nl_addr *podnet_nl_addr(uint32_t ip, int prefix_bits)
{
    uint32_t wire = htonl(ip);
    struct nl_addr *address = nl_addr_build(AF_INET, &wire, sizeof(wire));
    ASSERT(address != NULL);
    nl_addr_set_prefixlen(address, prefix_bits);
    return address;
}

void podnet_mac_of(uint32_t ip, uint8_t mac[static PODNET_MAC_BYTES])
{
    const uint8_t bytes[PODNET_MAC_BYTES] = {
        0x02, 0x73, (uint8_t)(ip >> 24), (uint8_t)(ip >> 16), (uint8_t)(ip >> 8), (uint8_t)ip};
    memcpy(mac, bytes, sizeof(bytes));
}

void podnet_set_mac(struct rtnl_link *link, uint32_t ip)
{
    uint8_t mac[PODNET_MAC_BYTES];
    podnet_mac_of(ip, mac);
    struct nl_addr *address = nl_addr_build(AF_LLC, mac, sizeof(mac));
    ASSERT(address != NULL);
    rtnl_link_set_addr(link, address);
    nl_addr_put(address);
}

int podnet_remove_link(struct nl_sock *socket, const char *name, struct error *error)
{
    struct rtnl_link *link = rtnl_link_alloc();
    ASSERT(link != NULL);
    rtnl_link_set_name(link, name);
    int code = rtnl_link_delete(socket, link);
    rtnl_link_put(link);
    return code < 0 && code != -NLE_NODEV ? podnet_nl_error(error, code, "cannot remove %s", name)
                                          : 0;
}

int podnet_link_up(struct nl_sock *socket, const char *name, int *ret_index, struct error *error)
{
    struct rtnl_link *link;
    int code = rtnl_link_get_kernel(socket, 0, name, &link);
    if (code < 0)
        return podnet_nl_error(error, code, "%s", name);
    struct rtnl_link *change = rtnl_link_alloc();
    ASSERT(change != NULL);
    rtnl_link_set_flags(change, IFF_UP);
    code = rtnl_link_change(socket, link, change, 0);
    *ret_index = rtnl_link_get_ifindex(link);
    rtnl_link_put(change);
    rtnl_link_put(link);
    return code < 0 ? podnet_nl_error(error, code, "cannot bring up %s", name) : 0;
}

/* Waits until the kernel has processed the carrier change, which it does asynchronously. Until then
 * the interface sends nothing, which would delay the pod's first connection by a second. Since
 * Linux 6.9, the query itself triggers the update. */
void podnet_await_carrier(struct nl_sock *socket, const char *name)
{
    for (int waited_ms = 0; waited_ms < CARRIER_MS_MAX; waited_ms++) {
        struct rtnl_link *link;
        if (rtnl_link_get_kernel(socket, 0, name, &link) < 0)
            return;
        bool ready = rtnl_link_get_operstate(link) == OPERSTATE_UP;
        rtnl_link_put(link);
        if (ready)
            return;
        usleep(1000);
    }
}

int podnet_add_address(struct nl_sock *socket, int index, uint32_t ip, struct error *error)
{
    return podnet_add_subnet_address(socket, index, ip, 32, error);
}

int podnet_add_subnet_address(struct nl_sock *socket, int index, uint32_t ip, int prefix_bits,
                              struct error *error)
{
    char text[16];
    struct rtnl_addr *address = rtnl_addr_alloc();
    struct nl_addr *local = podnet_nl_addr(ip, prefix_bits);
    ASSERT(address != NULL);
    rtnl_addr_set_ifindex(address, index);
    rtnl_addr_set_local(address, local);
    int code = rtnl_addr_add(socket, address, 0);
    nl_addr_put(local);
    rtnl_addr_put(address);
    podnet_format(ip, text);
    return code < 0 && code != -NLE_EXIST
               ? podnet_nl_error(error, code, "cannot add address %s", text)
               : 0;
}

int podnet_add_neighbor(struct nl_sock *socket, int index, uint32_t ip, struct error *error)
{
    char text[16];
    uint8_t mac[PODNET_MAC_BYTES];
    podnet_mac_of(ip, mac);
    struct rtnl_neigh *neighbor = rtnl_neigh_alloc();
    struct nl_addr *address = podnet_nl_addr(ip, 32);
    struct nl_addr *hardware = nl_addr_build(AF_LLC, mac, sizeof(mac));
    ASSERT(neighbor != NULL && hardware != NULL);
    rtnl_neigh_set_ifindex(neighbor, index);
    rtnl_neigh_set_dst(neighbor, address);
    rtnl_neigh_set_lladdr(neighbor, hardware);
    rtnl_neigh_set_state(neighbor, NUD_PERMANENT);
    int code = rtnl_neigh_add(socket, neighbor, NLM_F_CREATE | NLM_F_REPLACE);
    nl_addr_put(hardware);
    nl_addr_put(address);
    rtnl_neigh_put(neighbor);
    podnet_format(ip, text);
    return code < 0 ? podnet_nl_error(error, code, "cannot add neighbor %s", text) : 0;
}

static void set_next_hop(struct rtnl_route *route, const struct podnet_route *wanted)
{
    struct rtnl_nexthop *hop = rtnl_route_nh_alloc();
    ASSERT(hop != NULL);
    if (wanted->index != 0)
        rtnl_route_nh_set_ifindex(hop, wanted->index);
    if (wanted->via != 0) {
        struct nl_addr *via = podnet_nl_addr(wanted->via, 32);
        rtnl_route_nh_set_gateway(hop, via);
        nl_addr_put(via);
        if (wanted->on_link)
            rtnl_route_nh_set_flags(hop, RTNH_F_ONLINK);
    }
    rtnl_route_add_nexthop(route, hop);
}

int podnet_add_route(struct nl_sock *socket, const struct podnet_route *wanted, struct error *error)
{
    char text[16];
    struct rtnl_route *route = rtnl_route_alloc();
    struct nl_addr *destination = podnet_nl_addr(wanted->network, wanted->prefix_bits);
    ASSERT(route != NULL);
    rtnl_route_set_family(route, AF_INET);
    rtnl_route_set_table(route, wanted->table != 0 ? wanted->table : PODNET_ROUTE_TABLE);
    rtnl_route_set_dst(route, destination);
    if (wanted->origin != 0) {
        rtnl_route_set_protocol(route, wanted->origin);
        rtnl_route_set_priority(route, PODNET_ROUTE_METRIC);
    }
    if (wanted->index == 0 && wanted->via == 0)
        rtnl_route_set_type(route, RTN_UNREACHABLE);
    else
        set_next_hop(route, wanted);
    if (wanted->mtu != 0)
        rtnl_route_set_metric(route, RTAX_MTU, wanted->mtu);
    if (wanted->source != 0) {
        struct nl_addr *source = podnet_nl_addr(wanted->source, 32);
        rtnl_route_set_pref_src(route, source);
        nl_addr_put(source);
    }
    int code = rtnl_route_add(socket, route, NLM_F_CREATE | NLM_F_REPLACE);
    nl_addr_put(destination);
    rtnl_route_put(route);
    podnet_format(wanted->network, text);
    return code < 0
               ? podnet_nl_error(error, code, "route to %s/%u", text, (unsigned)wanted->prefix_bits)
               : 0;
}
