/* Builds the nftables rules that keep pods away from the node-to-node ports. Pod traffic to another
 * node is masqueraded, so that node would otherwise mistake it for this node's. They also keep
 * hosts outside the cluster away from the DNS server. In `nft list ruleset` syntax, with one rule
 * per protocol and port:
 *
 *   chain guard { type filter hook prerouting priority raw;
 *       iifname "sh*" ip daddr 127.0.0.0/8 drop
 *       ip saddr @pods iifname != "wgshoal0" fib saddr oifname "wgshoal0" drop   # with WireGuard
 *       udp dport 7601 fib daddr type local ip saddr != @nodes drop }   # if VXLAN is used
 *   chain guard-input { type filter hook input priority filter - 4;
 *       ct state established,related accept
 *       iifname "sh*" jump own-ports
 *       ct status dnat jump own-ports
 *       ip daddr 10.1.2.1 jump own-ports   # pods of other nodes
 *       ip daddr 10.1.2.1 th dport 53 jump dns-clients }
 *   chain dns-clients { ct mark set ct mark | 0x1000
 *       iifname { "sh*", "lo" } return; ip saddr { @pods, @nodes } return; drop }
 *   chain own-ports { th dport { 7600, 7601, 7602 } drop }
 *   chain guard-forward { type filter hook forward priority filter - 4;
 *       ct state established,related accept
 *       ct status dnat ip daddr @pods ct mark set ct mark | 0x1000   # PODNET_CONNECTION_MARK
 *       ip daddr @pods accept
 *       iifname "sh*" jump other-ports
 *       ct status dnat jump other-ports }
 *   chain other-ports { ip daddr . th dport @gossip drop; th dport { 7600, 7601, 7602 } drop }
 *
 * The input and forward hooks run after DNAT, so they see a Service's real backend. Only one
 * address of each node is known, so the default ports are blocked on every address outside the pod
 * network. A custom gossip port could be 443, so it is blocked only on known addresses. IPv6 is
 * disabled on pod interfaces (sysctl.c). */
#include <arpa/inet.h>
#include <linux/netfilter/nf_conntrack_common.h>
#include <linux/netfilter_ipv4.h>

#include "nft.h"
#include "podnet_internal.h"

#define LOOPBACK_NETWORK     0x7f000000u
#define LOOPBACK_PREFIX_BITS 8

static const struct nft_chain chains[] = {
    {.name = "own-ports"},
    {.name = "other-ports"},
    {.name = "dns-clients"},
    {.name = "guard", .type = "filter", .hook = NF_INET_PRE_ROUTING, .priority = NF_IP_PRI_RAW},
    {.name = "guard-input",
     .type = "filter",
     .hook = NF_INET_LOCAL_IN,
     .priority = NF_IP_PRI_FILTER - 4},
    {.name = "guard-forward",
     .type = "filter",
     .hook = NF_INET_FORWARD,
     .priority = NF_IP_PRI_FILTER - 4},
};

static void end_rule(struct nft *nft, int verdict, const char *target)
{
    nft_verdict(nft, verdict, target);
    nft_rule_end(nft);
}

static void put_prerouting(const struct podnet *podnet, struct nft *nft)
{
    /* Drop pod traffic to loopback addresses. The kernel would allow it, because route_localnet is
     * on for pods with ports published on 127.0.0.1. */
    nft_rule_begin(nft, "guard");
    nft_match_input(nft, PODNET_LINK_PREFIX);
    nft_match_address(nft, NFT_DESTINATION, LOOPBACK_NETWORK, LOOPBACK_PREFIX_BITS, true);
    end_rule(nft, NF_DROP, NULL);

    /* Pods that are reached through WireGuard cannot be impersonated, whatever rp_filter is. */
    if (podnet->wireguard_index != 0) {
        char wireguard[IFNAMSIZ];
        podnet_name_wireguard(podnet, wireguard);
        nft_rule_begin(nft, "guard");
        nft_load_address(nft, NFT_SOURCE, 0);
        nft_match_set(nft, "pods", 0, true);
        nft_match_bypass(nft, wireguard);
        end_rule(nft, NF_DROP, NULL);
    }

    if (podnet->tunnel_index == 0)
        return;
    nft_rule_begin(nft, "guard");
    nft_match_port(nft, IPPROTO_UDP, PODNET_TUNNEL_PORT);
    nft_match_local_destination(nft);
    nft_load_address(nft, NFT_SOURCE, 0);
    nft_match_set(nft, "nodes", 0, false);
    end_rule(nft, NF_DROP, NULL);
}

static void drop_ports(struct nft *nft, const char *chain, uint16_t gossip_port)
{
    const struct {
        uint8_t protocol;
        uint16_t port;
    } ports[] = {{IPPROTO_TCP, gossip_port},
                 {IPPROTO_UDP, gossip_port},
                 {IPPROTO_UDP, PODNET_TUNNEL_PORT},
                 {IPPROTO_UDP, PODNET_WIREGUARD_PORT}};
    for (size_t i = 0; i < sizeof(ports) / sizeof(ports[0]); i++) {
        nft_rule_begin(nft, chain);
        nft_match_port(nft, ports[i].protocol, ports[i].port);
        end_rule(nft, NF_DROP, NULL);
    }
}

static void accept_established(struct nft *nft, const char *chain)
{
    nft_rule_begin(nft, chain);
    nft_match_state(nft, NF_CT_STATE_BIT(IP_CT_ESTABLISHED) | NF_CT_STATE_BIT(IP_CT_RELATED));
    end_rule(nft, NF_ACCEPT, NULL);
}

/* Jumps to `target` for traffic that users control: packets from a pod or to a Service backend. */
static void jump_for_tenants(struct nft *nft, const char *chain, const char *target)
{
    nft_rule_begin(nft, chain);
    nft_match_input(nft, PODNET_LINK_PREFIX);
    end_rule(nft, NFT_JUMP, target);
    nft_rule_begin(nft, chain);
    nft_match_status(nft, IPS_DST_NAT);
    end_rule(nft, NFT_JUMP, target);
}

static void put_input(const struct podnet *podnet, struct nft *nft)
{
    accept_established(nft, "guard-input");
    jump_for_tenants(nft, "guard-input", "own-ports");
    nft_rule_begin(nft, "guard-input");
    nft_match_address(nft, NFT_DESTINATION, podnet_gateway_ip(podnet), 32, true);
    end_rule(nft, NFT_JUMP, "own-ports");
    drop_ports(nft, "own-ports", podnet->agents_port);
}

/* Any neighbor can route to the gateway, and would otherwise have an open resolver (RFC 5358). */
static void put_dns_clients(const struct podnet *podnet, struct nft *nft)
{
    static const uint8_t protocols[] = {IPPROTO_TCP, IPPROTO_UDP};
    static const char *const inputs[] = {PODNET_LINK_PREFIX, "lo"};
    static const char *const sets[] = {"pods", "nodes"};
    for (size_t i = 0; i < sizeof(protocols) / sizeof(protocols[0]); i++) {
        nft_rule_begin(nft, "guard-input");
        nft_match_address(nft, NFT_DESTINATION, podnet_gateway_ip(podnet), 32, true);
        nft_match_port(nft, protocols[i], PODNET_DNS_PORT);
        end_rule(nft, NFT_JUMP, "dns-clients");
    }
    nft_rule_begin(nft, "dns-clients");
    nft_mark_connection(nft, PODNET_CONNECTION_MARK);
    nft_rule_end(nft);
    for (size_t i = 0; i < sizeof(inputs) / sizeof(inputs[0]); i++) {
        nft_rule_begin(nft, "dns-clients");
        nft_match_input(nft, inputs[i]);
        end_rule(nft, NFT_RETURN, NULL);
    }
    for (size_t i = 0; i < sizeof(sets) / sizeof(sets[0]); i++) {
        nft_rule_begin(nft, "dns-clients");
        nft_load_address(nft, NFT_SOURCE, 0);
        nft_match_set(nft, sets[i], 0, true);
        end_rule(nft, NFT_RETURN, NULL);
    }
    nft_rule_begin(nft, "dns-clients");
    end_rule(nft, NF_DROP, NULL);
}

static void put_forward(struct nft *nft)
{
    accept_established(nft, "guard-forward");
    nft_rule_begin(nft, "guard-forward");
    nft_match_status(nft, IPS_DST_NAT);
    nft_load_address(nft, NFT_DESTINATION, 0);
    nft_match_set(nft, "pods", 0, true);
    nft_mark_connection(nft, PODNET_CONNECTION_MARK);
    nft_rule_end(nft);
    nft_rule_begin(nft, "guard-forward");
    nft_load_address(nft, NFT_DESTINATION, 0);
    nft_match_set(nft, "pods", 0, true);
    end_rule(nft, NF_ACCEPT, NULL);
    jump_for_tenants(nft, "guard-forward", "other-ports");
    nft_rule_begin(nft, "other-ports");
    nft_load_address(nft, NFT_DESTINATION, 0);
    nft_load_port(nft, NFT_DESTINATION, 1);
    nft_match_set(nft, "gossip", 0, true);
    end_rule(nft, NF_DROP, NULL);
    drop_ports(nft, "other-ports", PODNET_GOSSIP_PORT);
}

void podnet_put_guard(const struct podnet *podnet, struct nft *nft)
{
    for (size_t i = 0; i < sizeof(chains) / sizeof(chains[0]); i++)
        nft_chain(nft, &chains[i]);
    put_prerouting(podnet, nft);
    put_input(podnet, nft);
    put_dns_clients(podnet, nft);
    put_forward(nft);
}

void podnet_put_gossip_peers(const struct podnet *podnet, struct nft *nft)
{
    for (size_t i = 0; i < podnet->peers_count; i++) {
        const struct podnet_peer *peer = &podnet->peers[i];
        const struct {
            uint32_t ip;
            uint16_t port[2];
        } key = {htonl(peer->node),
                 {htons(peer->gossip_port != 0 ? peer->gossip_port : podnet->agents_port)}};
        nft_element_add(nft, "gossip",
                        &(struct nft_element){.key = &key, .key_bytes = sizeof(key)});
    }
}
