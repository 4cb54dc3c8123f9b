/* The table of a local cluster in `nft list ruleset` syntax, with the subnet 10.213.0.0/24:
 *
 *   chain guard { type filter hook prerouting priority raw;   # before replies are translated
 *       iifname != { "shoal-local", "lo" } ip saddr 10.213.0.0/24 drop
 *       iifname != { "shoal-local", "lo" } ip daddr 10.213.0.0/24 drop }
 *   chain prerouting { type nat hook prerouting priority dstnat;
 *       ip daddr 10.213.0.1 th dport 53 dnat to 10.213.0.1:7653 }
 *   chain postrouting { type nat hook postrouting priority srcnat;
 *       oifname "shoal-local" accept   # bridged frames, which br_netfilter passes to this hook
 *       ip saddr 10.213.0.0/24 masquerade } */
#include "network/local_network.h"

#include <netinet/in.h> /* It must precede the headers of the kernel. */

#include <errno.h>
#include <sched.h>
#include <stdio.h>
#include <unistd.h>

#include <linux/netfilter_ipv4.h>
#include <netlink/route/link.h>
#include <netlink/route/link/veth.h>

#include "base/array.h"
#include "base/assert.h"
#include "base/text.h"
#include "src/node/network/nft.h"
#include "src/node/network/podnet_internal.h"

#define LOCAL_PREFIX_BITS 24
#define LOCAL_LINK_FORMAT "shoal-%s"

/* ---- The host */

static void put_local_guard(struct nft *nft, enum nft_end side, uint32_t network)
{
    nft_rule_begin(nft, "guard");
    nft_match_other_input(nft, PODNET_LOCAL_NAME);
    nft_match_other_input(nft, "lo");
    nft_match_address(nft, side, network, LOCAL_PREFIX_BITS, true);
    nft_verdict(nft, NF_DROP, NULL);
    nft_rule_end(nft);
}

static int write_local_rules(struct podnet *podnet, struct error *error)
{
    static const struct nft_chain hooks[] = {
        {"guard", "filter", NF_INET_PRE_ROUTING, NF_IP_PRI_RAW},
        {"prerouting", "nat", NF_INET_PRE_ROUTING, NF_IP_PRI_NAT_DST},
        {"postrouting", "nat", NF_INET_POST_ROUTING, NF_IP_PRI_NAT_SRC},
    };
    struct nft nft;
    nft_init(&nft, podnet->name);
    nft_table_delete(&nft);
    nft_table(&nft);
    for (size_t i = 0; i < ARRAY_LENGTH(hooks); i++)
        nft_chain(&nft, &hooks[i]);
    put_local_guard(&nft, NFT_SOURCE, podnet->network);
    put_local_guard(&nft, NFT_DESTINATION, podnet->network);
    podnet_redirect_dns(&nft, "prerouting", podnet_gateway_ip(podnet), PODNET_LOCAL_DNS_PORT);

    nft_rule_begin(&nft, "postrouting");
    nft_match_output(&nft, podnet->name);
    nft_verdict(&nft, NF_ACCEPT, NULL);
    nft_rule_end(&nft);

    nft_rule_begin(&nft, "postrouting");
    nft_match_address(&nft, NFT_SOURCE, podnet->network, LOCAL_PREFIX_BITS, true);
    podnet_masquerade(podnet, &nft);
    nft_rule_end(&nft);
    return podnet_commit(podnet, &nft, error);
}

/* A bridge otherwise takes the address of a port, and changes it when that node is powered off. */
static int pin_bridge_mac(const struct podnet *podnet, struct error *error)
{
    struct rtnl_link *link = rtnl_link_alloc();
    ASSERT(link != NULL);
    rtnl_link_set_ifindex(link, podnet->gateway_index);
    podnet_set_mac(link, podnet_gateway_ip(podnet));
    const int code = rtnl_link_change(podnet->socket, link, link, 0);
    rtnl_link_put(link);
    return code < 0 ? podnet_nl_error(error, code, "bridge %s", podnet->name) : 0;
}

int podnet_local_create(uint32_t network, struct error *error)
{
    struct podnet podnet = {.name = PODNET_LOCAL_NAME, .network = network};
    const bool has_failed =
        podnet_open_socket(NETLINK_ROUTE, &podnet.socket, error) < 0 ||
        podnet_open_socket(NETLINK_NETFILTER, &podnet.rules_socket, error) < 0 ||
        write_local_rules(&podnet, error) < 0 || podnet_create_bridge(&podnet, error) < 0 ||
        pin_bridge_mac(&podnet, error) < 0 || podnet_restrict_link(podnet.name, error) < 0 ||
        podnet_add_subnet_address(podnet.socket, podnet.gateway_index, podnet_gateway_ip(&podnet),
                                  LOCAL_PREFIX_BITS, error) < 0 ||
        podnet_enable_forwarding(&podnet, error) < 0;
    nl_socket_free(podnet.socket);
    nl_socket_free(podnet.rules_socket);
    return has_failed ? -1 : 0;
}

/* ---- Nodes */

static int enter_linked_namespace(struct nl_sock *host, const char *name, uint32_t ip,
                                  struct error *error)
{
    const int bridge_index = (int)if_nametoindex(PODNET_LOCAL_NAME);
    if (bridge_index == 0 || unshare(CLONE_NEWNET) < 0)
        return error_set_errno(error, errno, "cannot connect to the bridge " PODNET_LOCAL_NAME);
    struct rtnl_link *link = rtnl_link_veth_alloc();
    ASSERT(link != NULL);
    struct rtnl_link *peer = rtnl_link_veth_get_peer(link);
    rtnl_link_set_name(link, name);
    rtnl_link_set_master(link, bridge_index);
    rtnl_link_set_flags(link, IFF_UP);
    rtnl_link_set_name(peer, "eth0");
    rtnl_link_set_ns_pid(peer, getpid());
    podnet_set_mac(peer, ip);
    const int code = rtnl_link_add(host, link, NLM_F_CREATE | NLM_F_EXCL);
    rtnl_link_put(peer);
    rtnl_link_put(link);
    return code < 0 ? podnet_nl_error(error, code, "cannot create interface %s", name) : 0;
}

int podnet_local_enter(const char *node, uint32_t ip, struct error *error)
{
    char name[IFNAMSIZ];
    struct nl_sock *host = NULL, *inside = NULL;
    struct podnet_route route = {.via = (ip & ~(UINT32_MAX >> LOCAL_PREFIX_BITS)) + POOL_GATEWAY};
    TEXT_FORMAT(name, LOCAL_LINK_FORMAT, node);
    const bool has_failed =
        podnet_open_socket(NETLINK_ROUTE, &host, error) < 0 ||
        enter_linked_namespace(host, name, ip, error) < 0 ||
        podnet_open_socket(NETLINK_ROUTE, &inside, error) < 0 ||
        podnet_link_up(inside, "lo", &route.index, error) < 0 ||
        podnet_link_up(inside, "eth0", &route.index, error) < 0 ||
        podnet_add_subnet_address(inside, route.index, ip, LOCAL_PREFIX_BITS, error) < 0 ||
        podnet_add_route(inside, &route, error) < 0;
    if (!has_failed)
        podnet_await_carrier(host, name);
    nl_socket_free(host);
    nl_socket_free(inside);
    return has_failed ? -1 : 0;
}

int podnet_local_disconnect(const char *node, struct error *error)
{
    char name[IFNAMSIZ];
    struct nl_sock *host;
    TEXT_FORMAT(name, LOCAL_LINK_FORMAT, node);
    if (podnet_open_socket(NETLINK_ROUTE, &host, error) < 0)
        return -1;
    const int result = podnet_remove_link(host, name, error);
    nl_socket_free(host);
    return result;
}
