/* Builds the nftables rules of Services that depend on the client's address. */
#include <stdio.h>
#include <string.h>

#include <arpa/inet.h>
#include <linux/netfilter_ipv4.h>

#include "base/text.h"
#include "src/node/network/nft.h"
#include "src/node/network/podnet_internal.h"

/* ---- Affinity. These rules make client IP affinity expire. A new client is assigned to a
 * random group, until it has opened no connection for the timeout. The rules in service_rules.c
 * give each group its own part of the buckets. In `nft list ruleset` syntax, where CLIENT stands
 * for `ip saddr . ip daddr . meta l4proto . th dport`:
 *
 *   chain virtual {   # the same in the chains "node" and "inside"
 *       ip daddr . meta l4proto . th dport vmap @timeouts
 *       ... }
 *   chain timeout-60 {
 *       CLIENT . 0 @clients update @clients { CLIENT . 0 timeout 60s } return   # for each group
 *       update @clients { CLIENT . numgen random mod 4 timeout 60s } }
 *
 * A map from clients to buckets would be simpler, but the nft program aborts when it lists a rule
 * that uses the result of one lookup in another.
 *
 * A timeout is part of a rule, so each timeout needs a chain. These chains stay until the table is
 * rewritten. While @clients is full, new clients get no group, and their affinity does not expire.
 */

#define CLIENTS_MAX 65536
/* The first of the five registers for a key of `clients_set`. The lower ones hold the frontend. */
#define CLIENT_REG 4

static const struct nft_set timeouts_map = {
    .name = "timeouts",
    .key_type = NFT_TYPE_3(NFT_TYPE_ADDRESS, NFT_TYPE_PROTOCOL, NFT_TYPE_PORT),
    .key_bytes = 12,
    .data_type = NFT_DATA_VERDICT};

static const struct nft_set clients_set = {
    .name = "clients",
    .key_type =
        NFT_TYPE_2(NFT_TYPE_4(NFT_TYPE_ADDRESS, NFT_TYPE_ADDRESS, NFT_TYPE_PROTOCOL, NFT_TYPE_PORT),
                   NFT_TYPE_MARK),
    .key_bytes = 20,
    .dynamic_max = CLIENTS_MAX};

void podnet_put_affinity_maps(struct nft *nft)
{
    nft_set(nft, &timeouts_map);
    nft_set(nft, &clients_set);
}

static void load_client(struct nft *nft)
{
    nft_load_address(nft, NFT_SOURCE, CLIENT_REG);
    nft_load_address(nft, NFT_DESTINATION, CLIENT_REG + 1);
    nft_load_protocol(nft, CLIENT_REG + 2);
    nft_load_port(nft, NFT_DESTINATION, CLIENT_REG + 3);
}

void podnet_assign_group(struct nft *nft)
{
    nft_lookup_verdict(nft, timeouts_map.name, 0);
}

void podnet_match_group(struct nft *nft, uint32_t group)
{
    load_client(nft);
    nft_load_value(nft, &group, sizeof(group), CLIENT_REG + 4);
    nft_match_set(nft, clients_set.name, CLIENT_REG, true);
}

/* Rounds up to two significant digits, which limits the number of chains to a few hundred. */
static uint32_t round_timeout_s(uint32_t timeout_s)
{
    uint32_t unit_s = 1;
    while (timeout_s / unit_s >= 100)
        unit_s *= 10;
    return (timeout_s + unit_s - 1) / unit_s * unit_s;
}

/* Creates the chain, or replaces its rules if it exists. */
static void put_chain(struct nft *nft, const char *name, uint32_t timeout_s)
{
    nft_chain(nft, &(struct nft_chain){.name = name});
    nft_chain_clear(nft, name);
    for (uint32_t group = 0; group < AFFINITY_GROUPS_COUNT; group++) {
        nft_rule_begin(nft, name);
        podnet_match_group(nft, group);
        nft_update(nft, clients_set.name, CLIENT_REG, timeout_s);
        nft_verdict(nft, NFT_RETURN, NULL);
        nft_rule_end(nft);
    }
    nft_rule_begin(nft, name);
    load_client(nft);
    nft_load_random(nft, AFFINITY_GROUPS_COUNT, 0, CLIENT_REG + 4);
    nft_update(nft, clients_set.name, CLIENT_REG, timeout_s);
    nft_rule_end(nft);
}

void podnet_put_timeout(struct nft *nft, const struct frontend *frontend, bool add)
{
    char chain[NFT_CHAIN_NAME_BYTES];
    const struct frontend_key key = podnet_frontend_key(frontend);
    const struct nft_element element = {
        .key = &key, .key_bytes = sizeof(key), .jump = add ? chain : NULL};
    uint32_t timeout_s = round_timeout_s(frontend->sticky_timeout_s);
    if (!add) {
        nft_element_delete(nft, timeouts_map.name, &element);
        return;
    }
    TEXT_FORMAT(chain, "timeout-%u", timeout_s);
    put_chain(nft, chain, timeout_s);
    nft_element_add(nft, timeouts_map.name, &element);
}

/* ---- Source ranges. These rules limit a frontend to clients in some subnets. In `nft list
 * ruleset` syntax, where FRONTEND stands for `ip daddr . meta l4proto . th dport`:
 *
 *   chain virtual {   # the same in the chain "node", with 0.0.0.0 as the address
 *       FRONTEND @restricted jump virtual-sources
 *       ... }
 *   chain virtual-sources {
 *       ip daddr 10.96.0.0/12 iifname "sh*" return   # not in node-sources
 *       ip daddr 10.96.0.0/12 fib saddr type local return
 *       FRONTEND . ip saddr & 255.255.255.0 . 24 @sources return   # for each length from 32 to 1
 *       iifname "sh*" FRONTEND . 0.0.0.0 . 0 @sources return
 *       drop }
 *
 * A set of intervals would need only one rule, but with several fields it requires Linux 5.6. These
 * are NAT chains, so only the first packet of a connection pays for the lookups. */

static const struct nft_set restricted_set = {
    .name = "restricted",
    .key_type = NFT_TYPE_3(NFT_TYPE_ADDRESS, NFT_TYPE_PROTOCOL, NFT_TYPE_PORT),
    .key_bytes = 12};

static const struct nft_set sources_set = {
    .name = "sources",
    .key_type =
        NFT_TYPE_2(NFT_TYPE_4(NFT_TYPE_ADDRESS, NFT_TYPE_PROTOCOL, NFT_TYPE_PORT, NFT_TYPE_ADDRESS),
                   NFT_TYPE_MARK),
    .key_bytes = 20};

struct source_key {
    struct frontend_key frontend;
    uint32_t network;
    uint32_t prefix_bits; /* Host byte order. */
};

/* Loads the key of the packet's frontend in `chain` into registers 0 to 2. */
static void load_frontend(struct nft *nft, const char *chain)
{
    if (string_equal(chain, "virtual"))
        nft_load_address(nft, NFT_DESTINATION, 0);
    else
        nft_load_value(nft, &(uint32_t){0}, sizeof(uint32_t), 0);
    nft_load_protocol(nft, 1);
    nft_load_port(nft, NFT_DESTINATION, 2);
}

void podnet_put_source_sets(struct nft *nft)
{
    nft_set(nft, &restricted_set);
    nft_set(nft, &sources_set);
}

/* A cluster IP is open to the host and its pods. The ranges apply to hosts that route to it. */
static void accept_cluster(const struct podnet *podnet, struct nft *nft, const char *chain)
{
    for (int is_host = 0; is_host <= 1; is_host++) {
        nft_rule_begin(nft, chain);
        nft_match_address(nft, NFT_DESTINATION, podnet->virtual_network, podnet->virtual_bits,
                          true);
        if (is_host)
            nft_match_local(nft, NFT_SOURCE);
        else
            nft_match_input(nft, PODNET_LINK_PREFIX);
        nft_verdict(nft, NFT_RETURN, NULL);
        nft_rule_end(nft);
    }
}

void podnet_check_source(const struct podnet *podnet, struct nft *nft, const char *chain)
{
    char name[NFT_CHAIN_NAME_BYTES];
    TEXT_FORMAT(name, "%s-sources", chain);
    nft_chain(nft, &(struct nft_chain){.name = name});
    if (podnet->virtual_bits != 0 && string_equal(chain, "virtual"))
        accept_cluster(podnet, nft, name);
    for (uint32_t bits = 33; bits-- > 0;) {
        nft_rule_begin(nft, name);
        if (bits == 0)
            nft_match_input(nft, PODNET_LINK_PREFIX);
        load_frontend(nft, chain);
        if (bits == 0)
            nft_load_value(nft, &bits, sizeof(bits), 3);
        else
            nft_load_subnet(nft, NFT_SOURCE, (uint8_t)bits, 3);
        nft_load_value(nft, &bits, sizeof(bits), 4);
        nft_match_set(nft, sources_set.name, 0, true);
        nft_verdict(nft, NFT_RETURN, NULL);
        nft_rule_end(nft);
    }
    nft_rule_begin(nft, name);
    nft_verdict(nft, NF_DROP, NULL);
    nft_rule_end(nft);
    nft_rule_begin(nft, chain);
    load_frontend(nft, chain);
    nft_match_set(nft, restricted_set.name, 0, true);
    nft_verdict(nft, NFT_JUMP, name);
    nft_rule_end(nft);
}

void podnet_put_sources(struct nft *nft, const struct frontend *frontend, bool add)
{
    void (*put)(struct nft *, const char *, const struct nft_element *) =
        add ? nft_element_add : nft_element_delete;
    struct source_key key = {.frontend = podnet_frontend_key(frontend)};
    key.frontend.ip =
        htonl(frontend->ip); /* The chain "node" also precedes `inside_only` frontends. */
    put(nft, restricted_set.name,
        &(struct nft_element){.key = &key, .key_bytes = sizeof(key.frontend)});
    for (size_t i = 0; i < frontend->sources_count; i++) {
        key.network = htonl(frontend->sources[i].network);
        key.prefix_bits = frontend->sources[i].prefix_bits;
        put(nft, sources_set.name, &(struct nft_element){.key = &key, .key_bytes = sizeof(key)});
    }
}

/* ---- Clients on 127.0.0.1 */

/* Lets the host reach any backend through a masqueraded frontend on 127.0.0.1. The kernel routes
 * that address only over interfaces with route_localnet, which would open the host's private ports
 * to its neighbors whenever the rules are missing (CVE-2020-8558). So these packets carry the
 * gateway's address while they are routed. Conntrack and the client see only 127.0.0.1. Each rule
 * also requires that the connection's original destination is such a frontend:
 *
 *   chain loopback-output { type filter hook output priority mangle;   # before DNAT
 *       ip daddr 127.0.0.1 ip saddr 127.0.0.1 ip saddr set 10.1.2.1 }
 *   chain loopback-prerouting { type filter hook prerouting priority filter;   # a reply, after NAT
 *       iifname != "lo" ip daddr 127.0.0.1 ip daddr set 10.1.2.1 }
 *   chain loopback-input { type filter hook input priority srcnat + 1;
 *       ip saddr 127.0.0.1 ip daddr 10.1.2.1 ip daddr set 127.0.0.1
 *       ip daddr 127.0.0.1 ip saddr 10.1.2.1 ip saddr set 127.0.0.1 }   # without backends */

static void begin_hook_rule(struct nft *nft, const char *chain, uint32_t hook, int32_t priority)
{
    nft_chain(nft, &(struct nft_chain){
                       .name = chain, .type = "filter", .hook = hook, .priority = priority});
    nft_rule_begin(nft, chain);
}

/* Ends a rule. */
static void replace_address(struct nft *nft, const char *set, enum nft_end which, uint32_t from,
                            uint32_t to)
{
    nft_match_address(nft, which, from, 32, true);
    nft_load_original_address(nft, 0);
    nft_load_protocol(nft, 1);
    nft_load_original_port(nft, 2);
    nft_match_set(nft, set, 0, true);
    nft_write_address(nft, which, to);
    nft_rule_end(nft);
}

void podnet_put_loopback_rules(const struct podnet *podnet, struct nft *nft, const char *set)
{
    const uint32_t gateway = podnet_gateway_ip(podnet);
    begin_hook_rule(nft, "loopback-output", NF_INET_LOCAL_OUT, NF_IP_PRI_MANGLE);
    nft_match_address(nft, NFT_DESTINATION, INADDR_LOOPBACK, 32, true);
    replace_address(nft, set, NFT_SOURCE, INADDR_LOOPBACK, gateway);

    begin_hook_rule(nft, "loopback-prerouting", NF_INET_PRE_ROUTING, NF_IP_PRI_FILTER);
    nft_match_other_input(nft, "lo");
    replace_address(nft, set, NFT_DESTINATION, INADDR_LOOPBACK, gateway);

    begin_hook_rule(nft, "loopback-input", NF_INET_LOCAL_IN, NF_IP_PRI_NAT_SRC + 1);
    nft_match_address(nft, NFT_SOURCE, INADDR_LOOPBACK, 32, true);
    replace_address(nft, set, NFT_DESTINATION, gateway, INADDR_LOOPBACK);

    nft_rule_begin(nft, "loopback-input");
    nft_match_address(nft, NFT_DESTINATION, INADDR_LOOPBACK, 32, true);
    replace_address(nft, set, NFT_SOURCE, gateway, INADDR_LOOPBACK);
}
