/* Builds the nftables rules that keep pods away from the node-to-node ports. Pod traffic to another
 * node is masqueraded, so that node would otherwise mistake it for this node's. They also keep
 * pods away from the metadata services of clouds, and hosts outside the cluster from the DNS
 * server. In `nft list ruleset` syntax, with one rule per protocol and port:
 *
 *   chain guard { type filter hook prerouting priority raw;
 *       ip saddr 127.0.0.0/8 iifname != "lo" drop
 *       ip daddr 127.0.0.0/8 iifname != "lo" drop
 *       ip saddr 10.1.2.0/24 jump own-sources
 *       ip saddr @pods iifname != "wgshoal0" fib saddr oifname "wgshoal0" drop   # with WireGuard
 *       udp dport 7601 fib daddr type local ip saddr != @nodes drop }   # if VXLAN is used
 *   chain own-sources { iifname { "sh*", "lo" } return; drop }
 *   chain guard-input { type filter hook input priority filter - 4;
 *       ct state established,related accept
 *       iifname "sh*" jump metadata
 *       iifname "sh*" jump own-ports
 *       ct status dnat jump own-ports
 *       ip daddr 10.1.2.1 ip saddr != @gateways jump own-ports   # pods of other nodes
 *       ip daddr 10.1.2.1 th dport 553 jump dns-clients }
 *   chain dns-clients { ct mark set ct mark | 0x1000
 *       iifname { "sh*", "lo" } return; ip saddr { @pods, @nodes } return; drop }
 *   chain own-ports { th dport { 7600, 7601, 7602 } drop }
 *   chain guard-forward { type filter hook forward priority filter - 4;
 *       jump transit
 *       ct state established,related accept
 *       ct status dnat ip daddr @pods ct mark set ct mark | 0x1000   # PODNET_CONNECTION_MARK
 *       ip daddr @pods accept
 *       iifname "sh*" jump metadata
 *       iifname "sh*" jump other-ports
 *       ct status dnat jump other-ports }
 *   chain transit { iifname "sh*" return; oifname "sh*" return
 *       ip saddr != @pods return; ip daddr != @pods return
 *       iifname != "wgshoal0" oifname "wgshoal0" drop
 *       oifname "wgshoal0" fib saddr . iif oif exists ct mark set ct mark | 0x1000 return
 *       iifname != "wgshoal0" fib saddr . iif oif exists ct mark set ct mark | 0x1000 return
 *       drop }
 *   chain other-ports { ip daddr . th dport @gossip drop; th dport { 7600, 7601, 7602 } drop }
 *   chain metadata { ip saddr @metadata-clients return
 *       tcp dport 53 return   # Google Cloud and Azure serve DNS at the same address
 *       meta l4proto tcp ip daddr 169.254.0.0/16 reject with tcp reset }   # so that SDKs move on
 *
 * The input and forward hooks run after DNAT, so they see a Service's real backend. Only one
 * address of each node is known, so the default ports are blocked on every address outside the pod
 * network. A custom gossip port could be 443, so it is blocked only on known addresses. IPv6 is
 * disabled on pod interfaces (sysctl.c). */
#include <arpa/inet.h>
#include <linux/netfilter/nf_conntrack_common.h>
#include <linux/netfilter_ipv4.h>

#include "base/address_scope.h"
#include "base/array.h"
#include "base/memory.h"
#include "base/text.h"
#include "network/dns_port.h"
#include "network/metadata.h"
#include "src/node/network/nft.h"
#include "src/node/network/podnet_internal.h"

#define LOOPBACK_NETWORK     0x7f000000u
#define LOOPBACK_PREFIX_BITS 8

static const struct nft_chain chains[] = {
    {.name = "own-ports"},
    {.name = "other-ports"},
    {.name = "dns-clients"},
    {.name = "own-sources"},
    {.name = "transit"},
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

/* The kernel's own check is not enough. It runs after a host port has translated the destination,
 * and route_localnet turns it off for pods with ports on 127.0.0.1. Their replies pass here before
 * they get their loopback addresses back. */
static void drop_foreign_loopback(struct nft *nft, enum nft_end end)
{
    nft_rule_begin(nft, "guard");
    nft_match_address(nft, end, LOOPBACK_NETWORK, LOOPBACK_PREFIX_BITS, true);
    nft_match_other_input(nft, "lo");
    end_rule(nft, NF_DROP, NULL);
}

static void return_for_local_inputs(struct nft *nft, const char *chain)
{
    static const char *const inputs[] = {PODNET_LINK_PREFIX, "lo"};
    for (size_t i = 0; i < ARRAY_LENGTH(inputs); i++) {
        nft_rule_begin(nft, chain);
        nft_match_input(nft, inputs[i]);
        end_rule(nft, NFT_RETURN, NULL);
    }
}

/* Other nodes trust this one for its subnet, so no neighbor may use those addresses through it. */
static void drop_forged_own_pods(const struct podnet *podnet, struct nft *nft)
{
    nft_rule_begin(nft, "guard");
    nft_match_address(nft, NFT_SOURCE, podnet->network, podnet->prefix_bits, true);
    end_rule(nft, NFT_JUMP, "own-sources");
    return_for_local_inputs(nft, "own-sources");
    nft_rule_begin(nft, "own-sources");
    end_rule(nft, NF_DROP, NULL);
}

static void put_prerouting(const struct podnet *podnet, struct nft *nft)
{
    drop_foreign_loopback(nft, NFT_SOURCE);
    drop_foreign_loopback(nft, NFT_DESTINATION);
    drop_forged_own_pods(podnet, nft);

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
    nft_match_local(nft, NFT_DESTINATION);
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
    for (size_t i = 0; i < ARRAY_LENGTH(ports); i++) {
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

static void jump_for_pods(struct nft *nft, const char *chain, const char *target)
{
    nft_rule_begin(nft, chain);
    nft_match_input(nft, PODNET_LINK_PREFIX);
    end_rule(nft, NFT_JUMP, target);
}

/* Jumps to `target` for traffic that users control: packets from a pod or to a Service backend. */
static void jump_for_tenants(struct nft *nft, const char *chain, const char *target)
{
    jump_for_pods(nft, chain, target);
    nft_rule_begin(nft, chain);
    nft_match_status(nft, IPS_DST_NAT);
    end_rule(nft, NFT_JUMP, target);
}

static void put_input(const struct podnet *podnet, struct nft *nft)
{
    accept_established(nft, "guard-input");
    jump_for_pods(nft, "guard-input", "metadata");
    jump_for_tenants(nft, "guard-input", "own-ports");
    nft_rule_begin(nft, "guard-input");
    nft_match_address(nft, NFT_DESTINATION, podnet_gateway_ip(podnet), 32, true);
    nft_load_address(nft, NFT_SOURCE, 0);
    nft_match_set(nft, "gateways", 0, false);
    end_rule(nft, NFT_JUMP, "own-ports");
    drop_ports(nft, "own-ports", podnet->agents_port);
}

/* Any neighbor can route to the gateway, and would otherwise have an open resolver (RFC 5358). */
static void put_dns_clients(const struct podnet *podnet, struct nft *nft)
{
    static const uint8_t protocols[] = {IPPROTO_TCP, IPPROTO_UDP};
    static const char *const sets[] = {"pods", "nodes"};
    for (size_t i = 0; i < ARRAY_LENGTH(protocols); i++) {
        nft_rule_begin(nft, "guard-input");
        nft_match_address(nft, NFT_DESTINATION, podnet_gateway_ip(podnet), 32, true);
        nft_match_port(nft, protocols[i], PODNET_DNS_SERVER_PORT);
        end_rule(nft, NFT_JUMP, "dns-clients");
    }
    nft_rule_begin(nft, "dns-clients");
    nft_mark_connection(nft, PODNET_CONNECTION_MARK);
    nft_rule_end(nft);
    return_for_local_inputs(nft, "dns-clients");
    for (size_t i = 0; i < ARRAY_LENGTH(sets); i++) {
        nft_rule_begin(nft, "dns-clients");
        nft_load_address(nft, NFT_SOURCE, 0);
        nft_match_set(nft, sets[i], 0, true);
        end_rule(nft, NFT_RETURN, NULL);
    }
    nft_rule_begin(nft, "dns-clients");
    end_rule(nft, NF_DROP, NULL);
}

/* The mark lets the connection pass the host's firewalls. */
static void end_relaying_rule(struct nft *nft)
{
    nft_match_reverse_path(nft);
    nft_mark_connection(nft, PODNET_CONNECTION_MARK);
    end_rule(nft, NFT_RETURN, NULL);
}

/* Decides on the packets between the pods of two other nodes, even if the host is a router. Both
 * hops use WireGuard or neither does, because an end cannot see the other hop. It would otherwise
 * trust a packet that anyone on that hop can read or forge. */
static void put_transit(const struct podnet *podnet, struct nft *nft)
{
    char wireguard[IFNAMSIZ];
    podnet_name_wireguard(podnet, wireguard);
    nft_rule_begin(nft, "transit");
    nft_match_input(nft, PODNET_LINK_PREFIX);
    end_rule(nft, NFT_RETURN, NULL);
    nft_rule_begin(nft, "transit");
    nft_match_output_prefix(nft, PODNET_LINK_PREFIX);
    end_rule(nft, NFT_RETURN, NULL);
    for (enum nft_end end = NFT_SOURCE; end <= NFT_DESTINATION; end++) {
        nft_rule_begin(nft, "transit");
        nft_load_address(nft, end, 0);
        nft_match_set(nft, "pods", 0, false);
        end_rule(nft, NFT_RETURN, NULL);
    }
    nft_rule_begin(nft, "transit");
    nft_match_other_input(nft, wireguard);
    nft_match_output(nft, wireguard);
    end_rule(nft, NF_DROP, NULL);
    nft_rule_begin(nft, "transit");
    nft_match_output(nft, wireguard);
    end_relaying_rule(nft);
    nft_rule_begin(nft, "transit");
    nft_match_other_input(nft, wireguard);
    end_relaying_rule(nft);
    nft_rule_begin(nft, "transit");
    end_rule(nft, NF_DROP, NULL);
}

static void put_forward(struct nft *nft)
{
    nft_rule_begin(nft, "guard-forward");
    end_rule(nft, NFT_JUMP, "transit");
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
    jump_for_pods(nft, "guard-forward", "metadata");
    jump_for_tenants(nft, "guard-forward", "other-ports");
    nft_rule_begin(nft, "other-ports");
    nft_load_address(nft, NFT_DESTINATION, 0);
    nft_load_port(nft, NFT_DESTINATION, 1);
    nft_match_set(nft, "gossip", 0, true);
    end_rule(nft, NF_DROP, NULL);
    drop_ports(nft, "other-ports", PODNET_GOSSIP_PORT);
}

/* ---- Metadata services */

#define METADATA_CLIENTS "metadata-clients"

static size_t find_allowed(const struct podnet *podnet, const char *namespace_name)
{
    size_t at = 0;
    while (at < podnet->metadata_namespaces_count &&
           !string_equal(podnet->metadata_namespaces[at], namespace_name))
        at++;
    return at;
}

bool podnet_allows_metadata(const struct podnet *podnet, const char *namespace_name)
{
    return find_allowed(podnet, namespace_name) < podnet->metadata_namespaces_count;
}

static void put_metadata_clients(const struct podnet *podnet, struct nft *nft)
{
    for (size_t i = 0; i < podnet->attached_count; i++) {
        const uint32_t ip = htonl(podnet->attached[i].ip);
        if (podnet_allows_metadata(podnet, podnet->attached[i].namespace_name))
            nft_element_add(nft, METADATA_CLIENTS,
                            &(struct nft_element){.key = &ip, .key_bytes = sizeof(ip)});
    }
}

static void put_metadata(const struct podnet *podnet, struct nft *nft)
{
    uint32_t network;
    uint8_t prefix_bits;
    nft_set(nft, &(struct nft_set){
                     .name = METADATA_CLIENTS, .key_type = NFT_TYPE_ADDRESS, .key_bytes = 4});
    put_metadata_clients(podnet, nft);
    nft_chain(nft, &(struct nft_chain){.name = "metadata"});
    nft_rule_begin(nft, "metadata");
    nft_load_address(nft, NFT_SOURCE, 0);
    nft_match_set(nft, METADATA_CLIENTS, 0, true);
    nft_verdict(nft, NFT_RETURN, NULL);
    nft_rule_end(nft);
    nft_rule_begin(nft, "metadata");
    nft_match_port(nft, IPPROTO_TCP, PODNET_DNS_PORT);
    nft_verdict(nft, NFT_RETURN, NULL);
    nft_rule_end(nft);
    for (size_t i = 0;
         address_scope_ipv4_network(ADDRESS_SCOPE_LINK_LOCAL, i, &network, &prefix_bits); i++) {
        nft_rule_begin(nft, "metadata");
        nft_match_protocol(nft, IPPROTO_TCP);
        nft_match_address(nft, NFT_DESTINATION, network, prefix_bits, true);
        nft_reject(nft, true);
        nft_rule_end(nft);
    }
}

int podnet_write_metadata_clients(struct podnet *podnet, struct error *error)
{
    struct nft nft;
    nft_init(&nft, podnet->name);
    nft_set_clear(&nft, METADATA_CLIENTS);
    put_metadata_clients(podnet, &nft);
    return podnet_commit_elements(podnet, &nft, error);
}

int podnet_allow_metadata(struct podnet *podnet, const char *namespace_name, bool is_allowed,
                          struct error *error)
{
    pthread_mutex_lock(&podnet->lock);
    const size_t at = find_allowed(podnet, namespace_name);
    if (at < podnet->metadata_namespaces_count)
        memmove(podnet->metadata_namespaces[at],
                podnet->metadata_namespaces[--podnet->metadata_namespaces_count],
                PODNET_NAMESPACE_BYTES);
    if (is_allowed) {
        MEM_GROW(podnet->metadata_namespaces, podnet->metadata_namespaces_count,
                 podnet->metadata_namespaces_capacity);
        TEXT_COPY(podnet->metadata_namespaces[podnet->metadata_namespaces_count], namespace_name);
        podnet->metadata_namespaces_count++;
    }
    const int result = podnet_write_metadata_clients(podnet, error);
    pthread_mutex_unlock(&podnet->lock);
    return result;
}

/* ---- The table */

void podnet_put_guard(const struct podnet *podnet, struct nft *nft)
{
    for (size_t i = 0; i < ARRAY_LENGTH(chains); i++)
        nft_chain(nft, &chains[i]);
    put_metadata(podnet, nft);
    put_prerouting(podnet, nft);
    put_input(podnet, nft);
    put_dns_clients(podnet, nft);
    put_transit(podnet, nft);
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
        const uint32_t gateway = htonl(peer->network + POOL_GATEWAY);
        if (peer->prefix_bits != 0)
            nft_element_add(nft, "gateways",
                            &(struct nft_element){.key = &gateway, .key_bytes = sizeof(gateway)});
    }
}
