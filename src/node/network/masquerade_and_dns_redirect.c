/* Builds the nftables table for this node's pods: host ports, source NAT and forwarding. In `nft
 * list ruleset` syntax, with the pod subnet 10.1.2.0/24:
 *
 *   chain published {   # host ports
 *       ip daddr 10.1.2.1 th dport 53 dnat to 10.1.2.1:553   # network/dns_port.h
 *       fib daddr type local dnat ip to meta l4proto . th dport map @ports
 *       fib daddr type local dnat ip to ip daddr . meta l4proto . th dport map @address_ports }
 *   chain prerouting { type nat hook prerouting priority dstnat; jump published }
 *   chain output { type nat hook output priority -100; jump published }
 *   chain postrouting { type nat hook postrouting priority srcnat;
 *       # A pod reaches itself through a host port or a Service:
 *       ip saddr . ip daddr @hairpins snat to 10.1.2.1
 *       # 127.0.0.1 reaches a host port:
 *       ip saddr 127.0.0.0/8 ip daddr 10.1.2.0/24 snat to 10.1.2.1
 *       # NetworkPolicies must see the pod IP, even through a masqueraded Service:
 *       ct status dnat ip saddr @pods ip daddr @pods snat to ip saddr
 *       # A tunneled client must not get the gateway IP, which policies trust:
 *       ct status dnat oifname { "wgshoal0", "vxshoal0" } snat to 10.1.2.0
 *       # A relayed pod cannot reply to this node's own address:
 *       ct status dnat ip daddr @relayed snat to 10.1.2.255
 *       # Replies from a remote pod to an outside client must return through this node:
 *       ct status dnat ip daddr != 10.1.2.0/24 ip daddr @pods ip saddr != @pods masquerade
 *       # Traffic that leaves the cluster:
 *       ip saddr 10.1.2.0/24 ip saddr != 10.1.2.1 ip daddr != @pods counter left masquerade }
 *   chain remote-pods { type nat hook postrouting priority srcnat - 1;
 *       # The host's own masquerading must not give a relayed pod this node's identity:
 *       ip saddr != 10.1.2.0/24 ip saddr @pods ip daddr @pods snat to ip saddr }
 *   chain forward { type filter hook forward priority filter - 1;
 *       # A client outside the cluster may never get the ICMP error for a path's MTU:
 *       tcp flags syn jump syn
 *       iifname "sh*" ct state new ip daddr != @pods counter name tried
 *       ip daddr != 10.1.2.0/24 accept
 *       ct state established,related accept
 *       ct status dnat accept
 *       iifname "sh*" accept    # local pods
 *       ip saddr @pods accept   # remote pods
 *       ip saddr @nodes accept  # those that need no encryption
 *       drop }                  # other hosts that route to the pod subnet
 *   chain syn {
 *       ip saddr @pods tcp option maxseg size set rt mtu
 *       ip daddr @pods tcp option maxseg size set rt mtu }
 *
 * host_and_metadata_guard.c adds the chains that protect the node's own ports. Only set and map
 * elements change as pods come and go. */
#include <stdio.h>
#include <stdlib.h>

#include <arpa/inet.h>
#include <linux/netfilter/nf_conntrack_common.h>
#include <linux/netfilter_ipv4.h>

#include "base/array.h"
#include "base/compare.h"
#include "base/memory.h"
#include "network/dns_port.h"
#include "src/node/network/nft.h"
#include "src/node/network/podnet_internal.h"

#define LOOPBACK_NETWORK     0x7f000000u
#define LOOPBACK_PREFIX_BITS 8
#define BACKUP_NAME_BYTES    (PODNET_NAME_BYTES_MAX + 8)

static const struct nft_set sets[] = {
    {.name = "pods", .key_type = NFT_TYPE_ADDRESS, .key_bytes = 4, .ranges = true},
    {.name = "relayed", .key_type = NFT_TYPE_ADDRESS, .key_bytes = 4, .ranges = true},
    {.name = "gateways", .key_type = NFT_TYPE_ADDRESS, .key_bytes = 4},
    {.name = "nodes", .key_type = NFT_TYPE_ADDRESS, .key_bytes = 4},
    {.name = "gossip", .key_type = NFT_TYPE_2(NFT_TYPE_ADDRESS, NFT_TYPE_PORT), .key_bytes = 8},
    {.name = "hairpins",
     .key_type = NFT_TYPE_2(NFT_TYPE_ADDRESS, NFT_TYPE_ADDRESS),
     .key_bytes = 8},
    {.name = "ports",
     .key_type = NFT_TYPE_2(NFT_TYPE_PROTOCOL, NFT_TYPE_PORT),
     .key_bytes = 8,
     .data_type = NFT_TYPE_2(NFT_TYPE_ADDRESS, NFT_TYPE_PORT),
     .data_bytes = 8},
    {.name = "address_ports",
     .key_type = NFT_TYPE_3(NFT_TYPE_ADDRESS, NFT_TYPE_PROTOCOL, NFT_TYPE_PORT),
     .key_bytes = 12,
     .data_type = NFT_TYPE_2(NFT_TYPE_ADDRESS, NFT_TYPE_PORT),
     .data_bytes = 8},
};

static const struct nft_chain chains[] = {
    {.name = "published"},
    {.name = "syn"},
    {.name = "prerouting",
     .type = "nat",
     .hook = NF_INET_PRE_ROUTING,
     .priority = NF_IP_PRI_NAT_DST},
    {.name = "output", .type = "nat", .hook = NF_INET_LOCAL_OUT, .priority = NF_IP_PRI_NAT_DST},
    {.name = "postrouting",
     .type = "nat",
     .hook = NF_INET_POST_ROUTING,
     .priority = NF_IP_PRI_NAT_SRC},
    {.name = "remote-pods",
     .type = "nat",
     .hook = NF_INET_POST_ROUTING,
     .priority = NF_IP_PRI_NAT_SRC - 1},
    /* Runs before other filter chains, so that it counts packets even if they are dropped later. */
    {.name = "forward",
     .type = "filter",
     .hook = NF_INET_FORWARD,
     .priority = NF_IP_PRI_FILTER - 1},
};

/* ---- Rules */

void podnet_redirect_dns(struct nft *nft, const char *chain, uint32_t gateway, uint16_t port)
{
    static const uint8_t protocols[] = {IPPROTO_TCP, IPPROTO_UDP};
    for (size_t i = 0; i < sizeof(protocols); i++) {
        nft_rule_begin(nft, chain);
        nft_match_address(nft, NFT_DESTINATION, gateway, 32, true);
        nft_match_port(nft, protocols[i], PODNET_DNS_PORT);
        nft_load_value(nft, &(uint32_t){htonl(gateway)}, sizeof(uint32_t), 0);
        nft_load_value(nft, &(uint16_t){htons(port)}, sizeof(uint16_t), 1);
        nft_translate_destination(nft, 0, 1);
        nft_rule_end(nft);
    }
}

static void put_published(struct nft *nft)
{
    nft_rule_begin(nft, "published");
    nft_match_local(nft, NFT_DESTINATION);
    nft_load_protocol(nft, 0);
    nft_load_port(nft, NFT_DESTINATION, 1);
    nft_lookup(nft, "ports", 0, 0);
    nft_translate_destination(nft, 0, 1);
    nft_rule_end(nft);

    nft_rule_begin(nft, "published");
    /* Match only this host's IPs, so that a pod cannot use a host port to capture another host's
     * traffic. */
    nft_match_local(nft, NFT_DESTINATION);
    nft_load_address(nft, NFT_DESTINATION, 0);
    nft_load_protocol(nft, 1);
    nft_load_port(nft, NFT_DESTINATION, 2);
    nft_lookup(nft, "address_ports", 0, 0);
    nft_translate_destination(nft, 0, 1);
    nft_rule_end(nft);

    nft_rule_begin(nft, "prerouting");
    nft_verdict(nft, NFT_JUMP, "published");
    nft_rule_end(nft);
    nft_rule_begin(nft, "output");
    nft_verdict(nft, NFT_JUMP, "published");
    nft_rule_end(nft);
}

/* Masquerades with source ports from the longest range that contains no reserved port. */
void podnet_masquerade(const struct podnet *podnet, struct nft *nft)
{
    const uint32_t reserved_ports[] = {1023, podnet->agents_port, PODNET_TUNNEL_PORT,
                                       PODNET_WIREGUARD_PORT};
    const size_t count = ARRAY_LENGTH(reserved_ports);
    uint32_t longest = 0;
    uint16_t first = 0, last = 0;
    for (size_t i = 0; i < count; i++) {
        uint32_t next = 65536;
        for (size_t j = 0; j < count; j++)
            if (reserved_ports[j] > reserved_ports[i] && reserved_ports[j] < next)
                next = reserved_ports[j];
        if (next - reserved_ports[i] <= longest)
            continue;
        longest = next - reserved_ports[i];
        first = htons((uint16_t)(reserved_ports[i] + 1));
        last = htons((uint16_t)(next - 1));
    }
    nft_load_value(nft, &first, sizeof(first), 0);
    nft_load_value(nft, &last, sizeof(last), 1);
    nft_masquerade(nft, 0, 1);
}

/* Ends a rule. A translation that changes nothing still keeps later chains from making one. */
static void keep_source_between_pods(struct nft *nft)
{
    nft_load_address(nft, NFT_DESTINATION, 0);
    nft_match_set(nft, "pods", 0, true);
    nft_load_address(nft, NFT_SOURCE, 0);
    nft_match_set(nft, "pods", 0, true);
    nft_translate_source(nft, 0);
    nft_rule_end(nft);
}

/* Adds the rules that keep Service traffic and relayed traffic from being masqueraded to the
 * gateway IP, because NetworkPolicies trust that IP. */
static void put_source_preservation(const struct podnet *podnet, struct nft *nft)
{
    char tunnels[2][IFNAMSIZ];
    uint32_t network = htonl(podnet->network);
    nft_rule_begin(nft, "postrouting");
    nft_match_status(nft, IPS_DST_NAT);
    keep_source_between_pods(nft);

    nft_rule_begin(nft, "remote-pods");
    nft_match_address(nft, NFT_SOURCE, podnet->network, podnet->prefix_bits, false);
    keep_source_between_pods(nft);

    podnet_name_wireguard(podnet, tunnels[0]);
    podnet_name_tunnel(podnet, tunnels[1]);
    for (size_t i = 0; i < 2; i++) {
        nft_rule_begin(nft, "postrouting");
        nft_match_status(nft, IPS_DST_NAT);
        nft_match_output(nft, tunnels[i]);
        nft_load_value(nft, &network, sizeof(network), 0);
        nft_translate_source(nft, 0);
        nft_rule_end(nft);
    }

    const uint32_t last = htonl(path_probe_ip(podnet->network, podnet->prefix_bits, PATH_DIRECT));
    nft_rule_begin(nft, "postrouting");
    nft_match_status(nft, IPS_DST_NAT);
    nft_load_address(nft, NFT_DESTINATION, 0);
    nft_match_set(nft, "relayed", 0, true);
    nft_load_value(nft, &last, sizeof(last), 0);
    nft_translate_source(nft, 0);
    nft_rule_end(nft);
}

static void put_postrouting(const struct podnet *podnet, struct nft *nft)
{
    uint32_t gateway = htonl(podnet_gateway_ip(podnet));
    nft_rule_begin(nft, "postrouting");
    nft_load_address(nft, NFT_SOURCE, 0);
    nft_load_address(nft, NFT_DESTINATION, 1);
    nft_match_set(nft, "hairpins", 0, true);
    nft_load_value(nft, &gateway, sizeof(gateway), 0);
    nft_translate_source(nft, 0);
    nft_rule_end(nft);

    nft_rule_begin(nft, "postrouting");
    nft_match_address(nft, NFT_SOURCE, LOOPBACK_NETWORK, LOOPBACK_PREFIX_BITS, true);
    nft_match_address(nft, NFT_DESTINATION, podnet->network, podnet->prefix_bits, true);
    nft_load_value(nft, &gateway, sizeof(gateway), 0);
    nft_translate_source(nft, 0);
    nft_rule_end(nft);

    put_source_preservation(podnet, nft);

    nft_rule_begin(nft, "postrouting");
    nft_match_status(nft, IPS_DST_NAT);
    nft_match_address(nft, NFT_DESTINATION, podnet->network, podnet->prefix_bits, false);
    nft_load_address(nft, NFT_DESTINATION, 0);
    nft_match_set(nft, "pods", 0, true);
    nft_load_address(nft, NFT_SOURCE, 0);
    nft_match_set(nft, "pods", 0, false);
    podnet_masquerade(podnet, nft);
    nft_rule_end(nft);

    nft_rule_begin(nft, "postrouting");
    nft_match_address(nft, NFT_SOURCE, podnet->network, podnet->prefix_bits, true);
    nft_match_address(nft, NFT_SOURCE, podnet_gateway_ip(podnet), 32, false);
    nft_load_address(nft, NFT_DESTINATION, 0);
    nft_match_set(nft, "pods", 0, false);
    nft_count(nft, "left");
    podnet_masquerade(podnet, nft);
    nft_rule_end(nft);
}

static void accept_from(struct nft *nft, const char *set)
{
    nft_rule_begin(nft, "forward");
    nft_load_address(nft, NFT_SOURCE, 0);
    nft_match_set(nft, set, 0, true);
    nft_verdict(nft, NF_ACCEPT, NULL);
    nft_rule_end(nft);
}

static void put_mss_clamp(struct nft *nft)
{
    nft_rule_begin(nft, "forward");
    nft_match_syn(nft);
    nft_verdict(nft, NFT_JUMP, "syn");
    nft_rule_end(nft);
    for (enum nft_end end = NFT_SOURCE; end <= NFT_DESTINATION; end++) {
        nft_rule_begin(nft, "syn");
        nft_load_address(nft, end, 0);
        nft_match_set(nft, "pods", 0, true);
        nft_clamp_mss(nft);
        nft_rule_end(nft);
    }
}

static void put_forward(const struct podnet *podnet, struct nft *nft)
{
    nft_rule_begin(nft, "forward");
    nft_match_input(nft, PODNET_LINK_PREFIX);
    nft_match_state(nft, NF_CT_STATE_BIT(IP_CT_NEW));
    nft_load_address(nft, NFT_DESTINATION, 0);
    nft_match_set(nft, "pods", 0, false);
    nft_count(nft, "tried");
    nft_rule_end(nft);

    nft_rule_begin(nft, "forward");
    nft_match_address(nft, NFT_DESTINATION, podnet->network, podnet->prefix_bits, false);
    nft_verdict(nft, NF_ACCEPT, NULL);
    nft_rule_end(nft);

    nft_rule_begin(nft, "forward");
    nft_match_state(nft, NF_CT_STATE_BIT(IP_CT_ESTABLISHED) | NF_CT_STATE_BIT(IP_CT_RELATED));
    nft_verdict(nft, NF_ACCEPT, NULL);
    nft_rule_end(nft);

    nft_rule_begin(nft, "forward");
    nft_match_status(nft, IPS_DST_NAT);
    nft_verdict(nft, NF_ACCEPT, NULL);
    nft_rule_end(nft);

    nft_rule_begin(nft, "forward");
    nft_match_input(nft, PODNET_LINK_PREFIX);
    nft_verdict(nft, NF_ACCEPT, NULL);
    nft_rule_end(nft);

    accept_from(nft, "pods");
    accept_from(nft, "nodes");
    nft_rule_begin(nft, "forward");
    nft_verdict(nft, NF_DROP, NULL);
    nft_rule_end(nft);
}

/* ---- Set elements */

static void put_range(struct nft *nft, const char *set, uint64_t begin, uint64_t end)
{
    uint32_t first = htonl((uint32_t)begin), range_end = htonl((uint32_t)end);
    nft_element_add(nft, set, &(struct nft_element){.key = &first, .key_bytes = sizeof(first)});
    nft_element_add(nft, set,
                    &(struct nft_element){
                        .key = &range_end, .key_bytes = sizeof(range_end), .range_end = true});
}

/* Adjacent subnets, merged into one range. Merging is required, because one set key cannot both end
 * a range and start the next. */
struct range {
    const char *set;
    uint64_t begin, end;
};

static void extend(struct nft *nft, struct range *range, uint32_t network, uint8_t prefix_bits)
{
    uint64_t end = (uint64_t)network + (UINT64_C(1) << (32 - prefix_bits));
    if (range->end != network) {
        if (range->end != 0)
            put_range(nft, range->set, range->begin, range->end);
        range->begin = network;
    }
    range->end = end;
}

/* Omits the nodes whose pod traffic must be encrypted. They send from their pod subnets, so a
 * packet from such a node's own address is forged. */
static void put_nodes(const struct podnet *podnet, struct nft *nft)
{
    MEM_AUTO uint32_t *nodes = MEM_NEW_ARRAY(uint32_t, podnet->peers_count + 1);
    size_t count = 0;
    for (size_t i = 0; i < podnet->peers_count; i++)
        if (!podnet_must_encrypt(podnet, &podnet->peers[i]))
            nodes[count++] = htonl(podnet->peers[i].node);
    qsort(nodes, count, sizeof(nodes[0]), compare_u32_items);
    for (size_t i = 0; i < count; i++)
        if (i == 0 || nodes[i] != nodes[i - 1])
            nft_element_add(nft, "nodes",
                            &(struct nft_element){.key = &nodes[i], .key_bytes = sizeof(nodes[i])});
}

/* Adds the node addresses and all pod subnets, including this node's. */
static void put_peers(const struct podnet *podnet, struct nft *nft)
{
    struct range range = {.set = "pods"}, relayed = {.set = "relayed"};
    bool own_put = false;
    put_nodes(podnet, nft);
    podnet_put_gossip_peers(podnet, nft);
    for (size_t i = 0; i < podnet->peers_count; i++) {
        const struct podnet_peer *peer = &podnet->peers[i];
        if (peer->prefix_bits == 0)
            continue;
        if (!own_put && peer->network > podnet->network) {
            extend(nft, &range, podnet->network, podnet->prefix_bits);
            own_put = true;
        }
        extend(nft, &range, peer->network, peer->prefix_bits);
        if (peer->relay != 0)
            extend(nft, &relayed, peer->network, peer->prefix_bits);
    }
    if (relayed.end != 0)
        put_range(nft, relayed.set, relayed.begin, relayed.end);
    if (!own_put)
        extend(nft, &range, podnet->network, podnet->prefix_bits);
    put_range(nft, "pods", range.begin, range.end);
}

/* ---- Table */

int podnet_commit(struct podnet *podnet, struct nft *nft, struct error *error)
{
    int result = podnet->rules_socket == NULL
                     ? error_set(error, ERROR_UNSUPPORTED, "the kernel does not support nf_tables")
                     : nft_commit(nft, podnet->rules_socket, error);
    nft_fini(nft);
    return result < 0 ? error_prefix(error, "cannot update nftables table %s", podnet->name) : 0;
}

static void begin_table(struct nft *nft, const char *name)
{
    nft_init(nft, name);
    nft_table_delete(nft);
    nft_table(nft);
    for (size_t i = 0; i < ARRAY_LENGTH(sets); i++)
        nft_set(nft, &sets[i]);
    nft_counter(nft, "tried");
    nft_counter(nft, "left");
}

static void put_elements(const struct podnet *podnet, struct nft *nft)
{
    put_peers(podnet, nft);
    podnet_put_ports(podnet, nft);
}

/* Installs a temporary table that performs source NAT during an update. Without it, a new
 * connection could skip NAT and never get a reply, because lookups in an interval set briefly fail
 * while the kernel commits changes to the set. (Fixed by the kernel patch "netfilter: nf_tables:
 * call set ops .commit when building new ruleset blob".) */
static void add_backup_table(struct podnet *podnet, char name[static BACKUP_NAME_BYTES])
{
    struct nft nft;
    struct error ignored = ERROR_INIT; /* On failure, the update proceeds without this table. */
    snprintf(name, BACKUP_NAME_BYTES, "%s-cover", podnet->name);
    begin_table(&nft, name);
    for (size_t i = 0; i < ARRAY_LENGTH(chains); i++)
        if (chains[i].hook == NF_INET_POST_ROUTING)
            nft_chain(&nft, &chains[i]);
    put_postrouting(podnet, &nft);
    put_elements(podnet, &nft);
    (void)podnet_commit(podnet, &nft, &ignored);
}

static void remove_backup_table(struct podnet *podnet, const char *name)
{
    struct nft nft;
    struct error ignored = ERROR_INIT;
    nft_init(&nft, name);
    nft_table_delete(&nft);
    (void)podnet_commit(podnet, &nft, &ignored);
}

int podnet_write_rules(struct podnet *podnet, struct error *error)
{
    char name[BACKUP_NAME_BYTES];
    struct nft nft;
    add_backup_table(podnet, name);
    begin_table(&nft, podnet->name);
    for (size_t i = 0; i < ARRAY_LENGTH(chains); i++)
        nft_chain(&nft, &chains[i]);
    podnet_redirect_dns(&nft, "published", podnet_gateway_ip(podnet), PODNET_DNS_SERVER_PORT);
    put_published(&nft);
    put_postrouting(podnet, &nft);
    put_mss_clamp(&nft);
    put_forward(podnet, &nft);
    podnet_put_guard(podnet, &nft);
    put_elements(podnet, &nft);
    int result = podnet_commit(podnet, &nft, error);
    remove_backup_table(podnet, name);
    podnet_configure_conntrack(podnet);
    /* The batch defines everything that its rules use, so "not found" means that a kernel module is
     * missing. */
    if (result < 0 && error->code == ERROR_NOT_FOUND)
        error->code = ERROR_UNSUPPORTED;
    return result;
}

int podnet_remove_rules(struct podnet *podnet, struct error *error)
{
    struct nft nft;
    if (podnet->rules_socket == NULL)
        return 0;
    nft_init(&nft, podnet->name);
    nft_table_delete(&nft);
    podnet->synced = false;
    return podnet_commit(podnet, &nft, error);
}

/* Commits the changes. If that fails, for example because another program removed part of the
 * table, rewrites the whole table. */
int podnet_commit_elements(struct podnet *podnet, struct nft *nft, struct error *error)
{
    if (!podnet->synced) { /* Skip the update; podnet_sync() writes all elements later. */
        nft_fini(nft);
        return 0;
    }
    return podnet_commit(podnet, nft, &ERROR_INIT) == 0 ? 0 : podnet_write_rules(podnet, error);
}

int podnet_write_peers(struct podnet *podnet, struct error *error)
{
    char name[BACKUP_NAME_BYTES];
    struct nft nft;
    if (!podnet->synced) /* Skip the update; podnet_sync() writes all elements later. */
        return 0;
    add_backup_table(podnet, name);
    nft_init(&nft, podnet->name);
    nft_set_clear(&nft, "nodes");
    nft_set_clear(&nft, "gossip");
    nft_set_clear(&nft, "gateways");
    nft_set_clear(&nft, "pods");
    nft_set_clear(&nft, "relayed");
    put_peers(podnet, &nft);
    int result = podnet_commit_elements(podnet, &nft, error);
    remove_backup_table(podnet, name);
    return result;
}
