/* Adds floating addresses to the host's interfaces, and lists the host's addresses. A floating
 * address is a /32, so it adds no route, and the host prefers its own address as a source. Its
 * label tells it from the addresses of other programs. */
#include <ifaddrs.h>
#include <stdio.h>
#include <string.h>

#include <net/if_arp.h>
#include <netinet/in.h>
#include <netlink/route/addr.h>
#include <netlink/route/link.h>
#include <netlink/route/route.h>

#include "base/assert.h"
#include "base/integer.h"
#include "base/memory.h"
#include "base/text.h"
#include "src/node/network/podnet_internal.h"

#define LABEL_SUFFIX ":f"

static void label_of(const struct podnet *podnet, char label[static IFNAMSIZ])
{
    snprintf(label, IFNAMSIZ, "%.13s" LABEL_SUFFIX, podnet->name);
}

bool podnet_is_floating_label(const char *name)
{
    const char *suffix = strchr(name, ':');
    return suffix != NULL && string_equal(suffix, LABEL_SUFFIX);
}

static uint32_t ipv4_of(const struct sockaddr *address)
{
    return address != NULL && address->sa_family == AF_INET
               ? ntohl(((const struct sockaddr_in *)(const void *)address)->sin_addr.s_addr)
               : 0;
}

uint32_t podnet_own_address(uint32_t ip)
{
    struct ifaddrs *all;
    bool is_floating = false;
    uint32_t own = 0;
    if (getifaddrs(&all) < 0)
        return ip;
    for (const struct ifaddrs *at = all; at != NULL; at = at->ifa_next) {
        const uint32_t other = ipv4_of(at->ifa_addr);
        if (podnet_is_floating_label(at->ifa_name))
            is_floating = is_floating || other == ip;
        else if (own == 0 && ((other ^ ip) & ipv4_of(at->ifa_netmask)) == 0)
            own = other;
    }
    freeifaddrs(all);
    return is_floating ? own : ip;
}

/* ---- Adding and removing */

static struct rtnl_addr *address_new(const struct podnet *podnet, int index, uint32_t ip)
{
    char label[IFNAMSIZ];
    struct rtnl_addr *address = rtnl_addr_alloc();
    struct nl_addr *local = podnet_nl_addr(ip, 32);
    ASSERT(address != NULL);
    label_of(podnet, label);
    rtnl_addr_set_ifindex(address, index);
    rtnl_addr_set_local(address, local);
    rtnl_addr_set_label(address, label);
    nl_addr_put(local);
    return address;
}

int podnet_hold_address(struct podnet *podnet, int index, uint32_t ip, uint32_t lifetime_s,
                        struct error *error)
{
    char text[16];
    struct rtnl_addr *address = address_new(podnet, index, ip);
    rtnl_addr_set_valid_lifetime(address, lifetime_s);
    rtnl_addr_set_preferred_lifetime(address, lifetime_s);
    int code = rtnl_addr_add(podnet->floating_socket, address, NLM_F_REPLACE);
    rtnl_addr_put(address);
    podnet_format(ip, text);
    return code < 0 ? podnet_nl_error(error, code, "cannot add address %s", text) : 0;
}

void podnet_capture_flows(struct podnet *podnet)
{
    pthread_mutex_lock(&podnet->lock);
    podnet_forget_missed_flows(podnet);
    pthread_mutex_unlock(&podnet->lock);
}

int podnet_drop_address(struct podnet *podnet, int index, uint32_t ip, struct error *error)
{
    char text[16];
    struct rtnl_addr *address = address_new(podnet, index, ip);
    int code = rtnl_addr_delete(podnet->floating_socket, address, 0);
    rtnl_addr_put(address);
    podnet_format(ip, text);
    return code < 0 && code != -NLE_NOADDR && code != -NLE_NODEV
               ? podnet_nl_error(error, code, "cannot remove address %s", text)
               : 0;
}

int podnet_remove_floating(struct podnet *podnet, struct error *error)
{
    struct podnet_host host;
    int result = podnet_read_host(podnet, &host, error);
    for (size_t i = 0; i < host.addresses_count && result == 0; i++)
        if (host.addresses[i].is_floating)
            result =
                podnet_drop_address(podnet, host.addresses[i].index, host.addresses[i].ip, error);
    podnet_host_fini(&host);
    return result;
}

/* ---- Listing */

static uint32_t ip_of(struct nl_addr *address)
{
    return address != NULL && nl_addr_get_len(address) == sizeof(uint32_t)
               ? load_be32(nl_addr_get_binary_addr(address))
               : 0;
}

static bool read_mac(struct rtnl_link *link, uint8_t ret_mac[static PODNET_MAC_BYTES])
{
    struct nl_addr *mac = rtnl_link_get_addr(link);
    if (rtnl_link_get_arptype(link) != ARPHRD_ETHER || mac == NULL ||
        nl_addr_get_len(mac) != PODNET_MAC_BYTES)
        return false;
    memcpy(ret_mac, nl_addr_get_binary_addr(mac), PODNET_MAC_BYTES);
    return true;
}

static void read_macs(struct nl_cache *links, struct podnet_host *host)
{
    host->macs = mem_realloc(NULL, (size_t)nl_cache_nitems(links) + 1, sizeof(host->macs[0]));
    for (struct nl_object *at = nl_cache_get_first(links); at != NULL; at = nl_cache_get_next(at))
        host->macs_count += read_mac((struct rtnl_link *)at, host->macs[host->macs_count]);
}

static struct podnet_address read_address(struct rtnl_addr *address, struct nl_cache *links,
                                          const char *floating_label)
{
    const unsigned int running = IFF_UP | IFF_RUNNING;
    const char *label = rtnl_addr_get_label(address);
    struct podnet_address result = {
        .ip = ip_of(rtnl_addr_get_local(address)),
        .prefix_bits = 32,
        .index = rtnl_addr_get_ifindex(address),
        .is_floating = label != NULL && string_equal(label, floating_label),
    };
    struct rtnl_link *link = rtnl_link_get(links, result.index);
    if (link != NULL && read_mac(link, result.mac) &&
        (rtnl_link_get_flags(link) & (running | IFF_NOARP)) == running)
        result.prefix_bits = (uint8_t)rtnl_addr_get_prefixlen(address);
    rtnl_link_put(link);
    return result;
}

static void read_addresses(const struct podnet *podnet, struct nl_cache *addresses,
                           struct nl_cache *links, struct podnet_host *host)
{
    char label[IFNAMSIZ];
    label_of(podnet, label);
    host->addresses = MEM_NEW_ARRAY(struct podnet_address, (size_t)nl_cache_nitems(addresses) + 1);
    for (struct nl_object *at = nl_cache_get_first(addresses); at != NULL;
         at = nl_cache_get_next(at))
        if (rtnl_addr_get_family((struct rtnl_addr *)at) == AF_INET)
            host->addresses[host->addresses_count++] =
                read_address((struct rtnl_addr *)at, links, label);
}

static void read_routers(struct nl_cache *routes, struct podnet_host *host)
{
    for (struct nl_object *at = nl_cache_get_first(routes); at != NULL;
         at = nl_cache_get_next(at)) {
        struct rtnl_route *route = (struct rtnl_route *)at;
        if (nl_addr_get_prefixlen(rtnl_route_get_dst(route)) != 0 ||
            rtnl_route_get_nnexthops(route) == 0)
            continue;
        struct rtnl_nexthop *hop = rtnl_route_nexthop_n(route, 0);
        for (size_t i = 0; i < host->addresses_count; i++)
            if (host->addresses[i].index == rtnl_route_nh_get_ifindex(hop) &&
                host->addresses[i].router == 0)
                host->addresses[i].router = ip_of(rtnl_route_nh_get_gateway(hop));
    }
}

int podnet_read_host(const struct podnet *podnet, struct podnet_host *ret_host, struct error *error)
{
    struct nl_cache *links = NULL, *addresses = NULL, *routes = NULL;
    struct nl_sock *socket = nl_socket_alloc();
    ASSERT(socket != NULL);
    *ret_host = (struct podnet_host){.addresses = NULL};
    int code = nl_connect(socket, NETLINK_ROUTE);
    if (code == 0)
        code = rtnl_link_alloc_cache(socket, AF_UNSPEC, &links);
    if (code == 0)
        code = rtnl_addr_alloc_cache(socket, &addresses);
    if (code == 0)
        code = rtnl_route_alloc_cache(socket, AF_INET, 0, &routes);
    if (code == 0) {
        read_macs(links, ret_host);
        read_addresses(podnet, addresses, links, ret_host);
        read_routers(routes, ret_host);
    }
    nl_cache_free(routes);
    nl_cache_free(addresses);
    nl_cache_free(links);
    nl_socket_free(socket);
    return code < 0 ? podnet_nl_error(error, code, "cannot list the host's addresses") : 0;
}

void podnet_host_fini(struct podnet_host *host)
{
    mem_free(host->addresses);
    mem_free(host->macs);
    *host = (struct podnet_host){.addresses = NULL};
}
