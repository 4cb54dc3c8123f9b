/* VXLAN tunnel (RFC 7348) to other nodes, used when a kernel lacks WireGuard. One device
 * serves all peers. There is no learning or flooding, and all entries come from podnet_set_nodes().
 * VXLAN neither encrypts nor authenticates, so anyone on the path can read and forge traffic. */
#include <stdio.h>

#include <linux/neighbour.h>
#include <netlink/msg.h>
#include <netlink/route/link.h>
#include <netlink/route/link/vxlan.h>
#include <netlink/route/neighbour.h>

#include "base/assert.h"
#include "src/node/network/podnet_internal.h"

#define VXLAN_NETWORK_ID 7600

unsigned podnet_mtu_of(struct podnet *podnet, int index)
{
    struct rtnl_link *link;
    if (index == 0 || rtnl_link_get_kernel(podnet->socket, index, NULL, &link) < 0)
        return 0;
    unsigned mtu = rtnl_link_get_mtu(link);
    rtnl_link_put(link);
    return mtu;
}

/* Creates the VXLAN device. `index` is the outgoing interface. */
static int create_device(struct podnet *podnet, const char *name, int index, struct error *error)
{
    struct rtnl_link *link = rtnl_link_vxlan_alloc();
    unsigned mtu = podnet_mtu_of(podnet, index);
    ASSERT(link != NULL);
    rtnl_link_set_name(link, name);
    podnet_set_mac(link, podnet_gateway_ip(podnet));
    if (mtu > VXLAN_HEADERS_BYTES)
        rtnl_link_set_mtu(link, mtu - VXLAN_HEADERS_BYTES);
    ASSERT(rtnl_link_vxlan_set_id(link, VXLAN_NETWORK_ID) == 0 &&
           rtnl_link_vxlan_set_port(link, PODNET_TUNNEL_PORT) == 0 &&
           rtnl_link_vxlan_disable_learning(link) == 0);
    int code = rtnl_link_add(podnet->socket, link, NLM_F_CREATE | NLM_F_EXCL);
    rtnl_link_put(link);
    return code < 0 && code != -NLE_EXIST
               ? podnet_nl_error(error, code, "cannot create VXLAN device %s (kernel module vxlan)",
                                 name)
               : 0;
}

void podnet_name_tunnel(const struct podnet *podnet, char name[static IFNAMSIZ])
{
    /* Do not start with the prefix of pod interfaces, which the nftables rules match. */
    snprintf(name, IFNAMSIZ, "vx%.13s", podnet->name);
}

/* Adds the FDB entry that sends frames for the peer's gateway to the peer. */
static int add_forwarding(struct podnet *podnet, const struct podnet_peer *peer,
                          struct error *error)
{
    uint8_t mac[PODNET_MAC_BYTES];
    podnet_mac_of(peer->network + POOL_GATEWAY, mac);
    struct rtnl_neigh *entry = rtnl_neigh_alloc();
    struct nl_addr *node = podnet_nl_addr(peer->node, 32);
    struct nl_addr *hardware = nl_addr_build(AF_LLC, mac, sizeof(mac));
    ASSERT(entry != NULL && hardware != NULL);
    rtnl_neigh_set_ifindex(entry, podnet->tunnel_index);
    rtnl_neigh_set_dst(entry, node); /* Call this before rtnl_neigh_set_family(). */
    rtnl_neigh_set_lladdr(entry, hardware);
    rtnl_neigh_set_family(entry, AF_BRIDGE);
    rtnl_neigh_set_flags(entry, NTF_SELF);
    rtnl_neigh_set_state(entry, NUD_PERMANENT | NUD_NOARP);
    int code = rtnl_neigh_add(podnet->socket, entry, NLM_F_CREATE | NLM_F_REPLACE);
    nl_addr_put(hardware);
    nl_addr_put(node);
    rtnl_neigh_put(entry);
    return code < 0 ? podnet_nl_error(error, code, "cannot add a VXLAN forwarding entry") : 0;
}

int podnet_open_tunnel(struct podnet *podnet, const struct podnet_peer *peer, int index,
                       struct error *error)
{
    char name[IFNAMSIZ];
    struct error ignored = ERROR_INIT;
    bool is_new = podnet->tunnel_index == 0;
    podnet_name_tunnel(podnet, name);
    if (create_device(podnet, name, index, error) < 0)
        return -1;
    /* The rules cover only IPv4. The setting is missing if the kernel has no IPv6. */
    (void)podnet_sysctl("ipv6", name, "disable_ipv6", "1", &ignored);
    if (podnet_link_up(podnet->socket, name, &podnet->tunnel_index, error) < 0 ||
        podnet_add_neighbor(podnet->socket, podnet->tunnel_index, peer->network + POOL_GATEWAY,
                            error) < 0 ||
        add_forwarding(podnet, peer, error) < 0)
        return -1;
    /* Add the rule that drops VXLAN packets from unknown hosts. */
    return is_new && podnet->synced ? podnet_write_rules(podnet, error) : 0;
}

void podnet_set_tunnel_offload(struct podnet *podnet, bool is_enabled)
{
    struct ifinfomsg link = {.ifi_index = podnet->tunnel_index};
    if (podnet->tunnel_index == 0)
        return;
    struct nl_msg *message = nlmsg_alloc_simple(RTM_SETLINK, 0);
    ASSERT(message != NULL && nlmsg_append(message, &link, sizeof(link), NLMSG_ALIGNTO) == 0 &&
           nla_put_u32(message, IFLA_GSO_MAX_SEGS, is_enabled ? UINT16_MAX : 1) == 0);
    (void)nl_send_sync(podnet->socket, message); /* It frees the message. */
}

int podnet_remove_tunnel(struct podnet *podnet, struct error *error)
{
    char name[IFNAMSIZ];
    podnet_name_tunnel(podnet, name);
    podnet->tunnel_index = 0;
    return podnet_remove_link(podnet->socket, name, error);
}
