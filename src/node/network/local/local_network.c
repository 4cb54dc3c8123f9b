/* The table of a local cluster in `nft list ruleset` syntax, with the subnet 10.213.0.0/24:
 *
 *   chain guard { type filter hook prerouting priority raw;   # before replies are translated
 *       iifname != { "shoal-local", "lo" } ip saddr 10.213.0.0/24 drop
 *       iifname != { "shoal-local", "lo" } ip daddr 10.213.0.0/24 drop }
 *   chain prerouting { type nat hook prerouting priority dstnat;
 *       ip daddr 10.213.0.1 th dport 53 dnat to 10.213.0.1:7653 }
 *   chain postrouting { type nat hook postrouting priority srcnat;
 *       oifname "shoal-local" accept   # bridged frames, which br_netfilter passes to this hook
 *       ip saddr 10.213.0.0/24 masquerade }
 *   chain forward { type filter hook forward priority mangle;   # a VPN may drop larger packets
 *       ip saddr 10.213.0.0/24 ip daddr != 10.213.0.0/24 tcp flags syn
 *           tcp option maxseg size set rt mtu
 *       # and the same in the other direction }
 *
 * The table of the node whose pods have 10.213.1.0/24, with a registry on the host's port 5000:
 *
 *   # Before the agent's chains, so that no pod can take the place of the registry.
 *   chain output { type nat hook output priority dstnat - 10;
 *       ip daddr 127.0.0.0/8 tcp dport 5000 dnat to 127.0.0.1:7654 }
 *   # After them, so that `host-gateway` leads to published ports first.
 *   chain prerouting { type nat hook prerouting priority dstnat + 10;
 *       th dport { 553, 6443, ... } accept   # the DNS server and the node's other listeners
 *       ip saddr 10.213.1.0/24 ip daddr 10.213.1.1 meta l4proto { tcp, udp } dnat to 10.213.0.1 }
 */
#include "network/local_network.h"

#include <netinet/in.h> /* It must precede the headers of the kernel. */

#include <errno.h>
#include <sched.h>
#include <stdio.h>
#include <unistd.h>

#include <linux/netfilter_ipv4.h>
#include <linux/rtnetlink.h>
#include <netlink/route/link.h>
#include <netlink/route/link/veth.h>

#include "base/array.h"
#include "base/assert.h"
#include "base/text.h"
#include "network/dns_port.h"
#include "src/node/network/nft.h"
#include "src/node/network/podnet_internal.h"

#define LOCAL_LINK_FORMAT "shoal-%s"

/* ---- The host */

static void put_local_guard(struct nft *nft, enum nft_end side, uint32_t network)
{
    nft_rule_begin(nft, "guard");
    nft_match_other_input(nft, PODNET_LOCAL_NAME);
    nft_match_other_input(nft, "lo");
    nft_match_address(nft, side, network, PODNET_LOCAL_PREFIX_BITS, true);
    nft_verdict(nft, NF_DROP, NULL);
    nft_rule_end(nft);
}

static void put_local_clamp(struct nft *nft, uint32_t network, bool is_outgoing)
{
    nft_rule_begin(nft, "forward");
    nft_match_address(nft, NFT_SOURCE, network, PODNET_LOCAL_PREFIX_BITS, is_outgoing);
    nft_match_address(nft, NFT_DESTINATION, network, PODNET_LOCAL_PREFIX_BITS, !is_outgoing);
    nft_match_syn(nft);
    nft_clamp_mss(nft);
    nft_rule_end(nft);
}

static int write_local_rules(struct podnet *podnet, struct error *error)
{
    static const struct nft_chain hooks[] = {
        {"guard", "filter", NF_INET_PRE_ROUTING, NF_IP_PRI_RAW},
        {"prerouting", "nat", NF_INET_PRE_ROUTING, NF_IP_PRI_NAT_DST},
        {"postrouting", "nat", NF_INET_POST_ROUTING, NF_IP_PRI_NAT_SRC},
        {"forward", "filter", NF_INET_FORWARD, NF_IP_PRI_MANGLE},
    };
    struct nft nft;
    nft_init(&nft, podnet->name);
    nft_table_delete(&nft);
    nft_table(&nft);
    for (size_t i = 0; i < ARRAY_LENGTH(hooks); i++)
        nft_chain(&nft, &hooks[i]);
    put_local_guard(&nft, NFT_SOURCE, podnet->network);
    put_local_guard(&nft, NFT_DESTINATION, podnet->network);
    put_local_clamp(&nft, podnet->network, true);
    put_local_clamp(&nft, podnet->network, false);
    podnet_redirect_dns(&nft, "prerouting", podnet_gateway_ip(podnet), PODNET_LOCAL_DNS_PORT);

    nft_rule_begin(&nft, "postrouting");
    nft_match_output(&nft, podnet->name);
    nft_verdict(&nft, NF_ACCEPT, NULL);
    nft_rule_end(&nft);

    nft_rule_begin(&nft, "postrouting");
    nft_match_address(&nft, NFT_SOURCE, podnet->network, PODNET_LOCAL_PREFIX_BITS, true);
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

/* A VPN may put a rule for its own table before any that exists, but not before that of the table
 * `local`. The route is removed with the bridge. */
static int add_overriding_route(const struct podnet *podnet, struct error *error)
{
    const struct podnet_route route = {.network = podnet->network,
                                       .prefix_bits = PODNET_LOCAL_PREFIX_BITS,
                                       .index = podnet->gateway_index,
                                       .source = podnet_gateway_ip(podnet),
                                       .table = RT_TABLE_LOCAL};
    return podnet_add_route(podnet->socket, &route, error);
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
                                  PODNET_LOCAL_PREFIX_BITS, error) < 0 ||
        add_overriding_route(&podnet, error) < 0 || podnet_enable_forwarding(&podnet, error) < 0;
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
    struct podnet_route route = {.via = (ip & ~(UINT32_MAX >> PODNET_LOCAL_PREFIX_BITS)) +
                                        POOL_GATEWAY};
    TEXT_FORMAT(name, LOCAL_LINK_FORMAT, node);
    const bool has_failed =
        podnet_open_socket(NETLINK_ROUTE, &host, error) < 0 ||
        enter_linked_namespace(host, name, ip, error) < 0 ||
        podnet_open_socket(NETLINK_ROUTE, &inside, error) < 0 ||
        podnet_link_up(inside, "lo", &route.index, error) < 0 ||
        podnet_link_up(inside, "eth0", &route.index, error) < 0 ||
        podnet_add_subnet_address(inside, route.index, ip, PODNET_LOCAL_PREFIX_BITS, error) < 0 ||
        podnet_add_route(inside, &route, error) < 0;
    if (!has_failed)
        podnet_await_carrier(host, name);
    nl_socket_free(host);
    nl_socket_free(inside);
    return has_failed ? -1 : 0;
}

void podnet_local_ports_add(struct podnet_local_ports *ports, uint16_t port)
{
    for (size_t i = 0; i < ports->count; i++)
        if (ports->items[i] == port)
            return;
    if (ports->count < ARRAY_LENGTH(ports->items))
        ports->items[ports->count++] = port;
}

static void add_own_listener(void *context, const struct port_owner *listener)
{
    if (listener->protocol == IPPROTO_TCP && listener->ip == INADDR_ANY)
        podnet_local_ports_add(context, listener->port);
}

void podnet_local_listeners(struct podnet_local_ports *ret_ports)
{
    *ret_ports = (struct podnet_local_ports){.count = 0};
    (void)podnet_each_listener(ret_ports, add_own_listener);
}

static void put_own_port(struct nft *nft, uint8_t protocol, uint16_t port)
{
    nft_rule_begin(nft, "prerouting");
    nft_match_port(nft, protocol, port);
    nft_verdict(nft, NF_ACCEPT, NULL);
    nft_rule_end(nft);
}

static void put_relay_rule(struct nft *nft, uint16_t port)
{
    nft_rule_begin(nft, "output");
    nft_match_address(nft, NFT_DESTINATION, INADDR_LOOPBACK & IN_CLASSA_NET, 8, true);
    nft_match_port(nft, IPPROTO_TCP, port);
    nft_load_value(nft, &(uint32_t){htonl(INADDR_LOOPBACK)}, sizeof(uint32_t), 0);
    nft_load_value(nft, &(uint16_t){htons(PODNET_LOCAL_RELAY_PORT)}, sizeof(uint16_t), 1);
    nft_translate_destination(nft, 0, 1);
    nft_rule_end(nft);
}

/* Pods gain nothing by this, because they can also connect to `host_ip` itself. */
static void put_gateway_rules(struct nft *nft, uint8_t protocol, uint32_t host_ip,
                              uint32_t pod_network)
{
    put_own_port(nft, protocol, PODNET_DNS_SERVER_PORT);
    nft_rule_begin(nft, "prerouting");
    nft_match_address(nft, NFT_SOURCE, pod_network, PODNET_LOCAL_PREFIX_BITS, true);
    nft_match_address(nft, NFT_DESTINATION, pod_network + POOL_GATEWAY, 32, true);
    nft_match_protocol(nft, protocol);
    nft_load_value(nft, &(uint32_t){htonl(host_ip)}, sizeof(uint32_t), 0);
    nft_translate_destination_address(nft, 0);
    nft_rule_end(nft);
}

int podnet_local_redirect(uint32_t host_ip, uint32_t pod_network,
                          const struct podnet_local_ports *relayed,
                          const struct podnet_local_ports *own, struct error *error)
{
    static const struct nft_chain hooks[] = {
        {"output", "nat", NF_INET_LOCAL_OUT, NF_IP_PRI_NAT_DST - 10},
        {"prerouting", "nat", NF_INET_PRE_ROUTING, NF_IP_PRI_NAT_DST + 10},
    };
    struct nft nft;
    struct nl_sock *socket;
    if (podnet_open_socket(NETLINK_NETFILTER, &socket, error) < 0)
        return -1;
    nft_init(&nft, PODNET_LOCAL_NAME);
    nft_table_delete(&nft);
    nft_table(&nft);
    for (size_t i = 0; i < ARRAY_LENGTH(hooks); i++)
        nft_chain(&nft, &hooks[i]);
    for (size_t i = 0; i < relayed->count; i++)
        put_relay_rule(&nft, relayed->items[i]);
    for (size_t i = 0; i < own->count; i++)
        put_own_port(&nft, IPPROTO_TCP, own->items[i]);
    put_gateway_rules(&nft, IPPROTO_TCP, host_ip, pod_network);
    put_gateway_rules(&nft, IPPROTO_UDP, host_ip, pod_network);
    const int result = nft_commit(&nft, socket, error);
    nft_fini(&nft);
    nl_socket_free(socket);
    return result;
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
