/* Builds the nftables rules for Services. They have their own table, separate from that of
 * masquerade_and_dns_redirect.c, so that the previous agent's rules stay in effect until a
 * restarted agent knows all pods. In `nft list ruleset` syntax, with the Service range
 * 10.96.0.0/12:
 *
 *   chain virtual {   # here and in "node", affinity_and_source_ranges.c checks the client first
 *       ip daddr . meta l4proto . th dport @held queue to 21320   # with a hold queue
 *       # One rule per bucket count in `spreads`; here 16:
 *       dnat ip to ip daddr . meta l4proto . th dport . numgen random mod 16 offset 16
 *           map @buckets }
 *   chain node {   # node-wide ports use the key 0.0.0.0
 *       ip daddr 10.1.2.1 th dport 53 return   # DNS on the gateway, TCP and UDP
 *       0.0.0.0 . meta l4proto . th dport @held queue to 21320
 *       dnat ip to 0.0.0.0 . meta l4proto . th dport . numgen random ... map @buckets }
 *   chain inside { the same with 0.0.0.1 }     # ports only for the host and its pods
 *   chain all-ports { dnat ip to ip daddr . numgen random ... map @addresses }
 *   chain prerouting { type nat hook prerouting priority dstnat + 1;
 *       ip daddr 10.96.0.0/12 jump virtual
 *       iifname "sh*" ip daddr 10.96.0.0/12 jump all-ports
 *       ip daddr != 127.0.0.0/8 fib daddr type local jump node
 *       iifname "sh*" ip daddr != 127.0.0.0/8 fib daddr type local jump inside }
 *   chain output { type nat hook output priority -99; the same, without iifname
 *       ip daddr 127.0.0.1 jump virtual }
 *   # Floating addresses, while this host holds them. They take precedence over host ports.
 *   chain floating-prerouting { type nat hook prerouting priority dstnat - 1;
 *       ip daddr != 127.0.0.0/8 fib daddr type local jump floating }
 *   chain floating { meta l4proto icmp return; jump virtual; jump all-ports }
 *   chain floating-output { type nat hook output priority -101; the same }
 *   chain postrouting { type nat hook postrouting priority srcnat + 1;   # after the other table's
 *       ct status dnat ct original ip daddr . meta l4proto . ct original proto-dst
 *           @masqueraded masquerade
 *       ct status dnat ct original ip daddr @masqueraded-addresses masquerade
 *       ct status dnat 0.0.0.0 . meta l4proto . ct original proto-dst @masqueraded masquerade }
 *   chain forward { type filter hook forward priority filter - 2;
 *       oifname "shoal0" ip daddr 10.96.0.0/12 jump refuse }   # no backends
 *   chain outgoing { type filter hook output priority filter; the same }
 *   chain refuse { meta l4proto tcp reject with tcp reset; reject } */
#include <stdio.h>
#include <string.h>

#include <arpa/inet.h>
#include <linux/netfilter/nf_conntrack_common.h>
#include <linux/netfilter_ipv4.h>

#include "base/array.h"
#include "base/text.h"
#include "network/holding.h"
#include "src/node/network/nft.h"
#include "src/node/network/podnet_internal.h"

#define LOOPBACK_NETWORK 0x7f000000u
/* Bucket keys that mean "any host address". No Service has either IP. */
#define HOST_KEY   0u
#define INSIDE_KEY 1u

/* The number of buckets for a given number of backends, chosen so that no backend gets over 25%
 * more than another. With N buckets, numbering starts at N, so the rule for one bucket count never
 * matches the buckets of another. */
static const struct {
    uint32_t backends_max, buckets;
} spreads[] = {{1, 1}, {4, 16}, {32, 128}, {UINT32_MAX, 1024}};
#define SPREADS_COUNT ARRAY_LENGTH(spreads)
/* Added to the bucket numbers of frontends with client IP affinity. */
#define STICKY_OFFSET 4096u

static const struct nft_set buckets_map = {
    .name = "buckets",
    .key_type = NFT_TYPE_4(NFT_TYPE_ADDRESS, NFT_TYPE_PROTOCOL, NFT_TYPE_PORT, NFT_TYPE_MARK),
    .key_bytes = 16,
    .data_type = NFT_TYPE_2(NFT_TYPE_ADDRESS, NFT_TYPE_PORT),
    .data_bytes = 8};

/* The buckets of frontends for all ports, which have no port to translate. */
static const struct nft_set addresses_map = {.name = "addresses",
                                             .key_type =
                                                 NFT_TYPE_2(NFT_TYPE_ADDRESS, NFT_TYPE_MARK),
                                             .key_bytes = 8,
                                             .data_type = NFT_TYPE_ADDRESS,
                                             .data_bytes = 4};

static const struct nft_set masqueraded_addresses_set = {
    .name = "masqueraded-addresses", .key_type = NFT_TYPE_ADDRESS, .key_bytes = 4};

static const struct nft_set masqueraded_set = {
    .name = "masqueraded",
    .key_type = NFT_TYPE_3(NFT_TYPE_ADDRESS, NFT_TYPE_PROTOCOL, NFT_TYPE_PORT),
    .key_bytes = 12};

static const struct nft_set held_set = {
    .name = "held",
    .key_type = NFT_TYPE_3(NFT_TYPE_ADDRESS, NFT_TYPE_PROTOCOL, NFT_TYPE_PORT),
    .key_bytes = 12};

static const struct nft_chain chains[] = {
    {.name = "virtual"},
    {.name = "node"},
    {.name = "inside"},
    {.name = "all-ports"},
    {.name = "floating"},
    {.name = "refuse"},
    {.name = "prerouting",
     .type = "nat",
     .hook = NF_INET_PRE_ROUTING,
     .priority = NF_IP_PRI_NAT_DST + 1},
    {.name = "output", .type = "nat", .hook = NF_INET_LOCAL_OUT, .priority = NF_IP_PRI_NAT_DST + 1},
    {.name = "floating-prerouting",
     .type = "nat",
     .hook = NF_INET_PRE_ROUTING,
     .priority = NF_IP_PRI_NAT_DST - 1},
    {.name = "floating-output",
     .type = "nat",
     .hook = NF_INET_LOCAL_OUT,
     .priority = NF_IP_PRI_NAT_DST - 1},
    {.name = "postrouting",
     .type = "nat",
     .hook = NF_INET_POST_ROUTING,
     .priority = NF_IP_PRI_NAT_SRC + 1},
    {.name = "forward",
     .type = "filter",
     .hook = NF_INET_FORWARD,
     .priority = NF_IP_PRI_FILTER - 2},
    {.name = "outgoing", .type = "filter", .hook = NF_INET_LOCAL_OUT, .priority = NF_IP_PRI_FILTER},
};

uint32_t podnet_buckets_for(size_t backends_count)
{
    size_t i = 0;
    while (backends_count > spreads[i].backends_max)
        i++;
    return backends_count == 0 ? 0 : spreads[i].buckets;
}

/* ---- Rules */

/* Begins a rule and loads the key of the packet's frontend into registers 0 to 2. */
static void begin_frontend_rule(struct nft *nft, const char *chain)
{
    const uint32_t any = htonl(string_equal(chain, "inside") ? INSIDE_KEY : HOST_KEY);
    nft_rule_begin(nft, chain);
    if (!string_equal(chain, "virtual"))
        nft_load_value(nft, &any, sizeof(any), 0);
    else
        nft_load_address(nft, NFT_DESTINATION, 0);
    nft_load_protocol(nft, 1);
    nft_load_port(nft, NFT_DESTINATION, 2);
}

/* Ends a rule that has loaded a bucket number into register 3. */
static void end_frontend_rule(struct nft *nft)
{
    nft_lookup(nft, buckets_map.name, 0, 0);
    nft_translate_destination(nft, 0, 1);
    nft_rule_end(nft);
}

static void put_random_spread(struct nft *nft, const char *chain, uint32_t buckets)
{
    begin_frontend_rule(nft, chain);
    if (buckets == 1)
        nft_load_value(nft, &buckets, sizeof(buckets), 3);
    else
        nft_load_random(nft, buckets, buckets, 3);
    end_frontend_rule(nft);
}

/* Hashes the client's address over the buckets of its group (affinity_and_source_ranges.c), or over
 * all buckets if it has none. */
static void put_sticky_spread(struct nft *nft, const char *chain, uint32_t buckets)
{
    const uint32_t first = STICKY_OFFSET + buckets, share = buckets / AFFINITY_GROUPS_COUNT;
    for (uint32_t group = 0; group < AFFINITY_GROUPS_COUNT; group++) {
        begin_frontend_rule(nft, chain);
        podnet_match_group(nft, group);
        nft_load_address(nft, NFT_SOURCE, 3);
        nft_hash(nft, share, first + group * share, 3);
        end_frontend_rule(nft);
    }
    begin_frontend_rule(nft, chain);
    nft_load_address(nft, NFT_SOURCE, 3);
    nft_hash(nft, buckets, first, 3);
    end_frontend_rule(nft);
}

/* Frontends without affinity come first, because they are the most common. */
static void put_spreads(struct nft *nft, const char *chain)
{
    for (size_t i = 0; i < SPREADS_COUNT; i++)
        put_random_spread(nft, chain, spreads[i].buckets);
    begin_frontend_rule(nft, chain);
    podnet_assign_group(nft);
    nft_rule_end(nft);
    for (size_t i = 1; i < SPREADS_COUNT; i++) /* A single bucket leaves no choice. */
        put_sticky_spread(nft, chain, spreads[i].buckets);
}

static void put_all_ports(const struct podnet *podnet, struct nft *nft)
{
    for (size_t i = 0; i < SPREADS_COUNT; i++) {
        nft_rule_begin(nft, "all-ports");
        nft_load_address(nft, NFT_DESTINATION, 0);
        nft_load_random(nft, spreads[i].buckets, spreads[i].buckets, 1);
        nft_lookup(nft, addresses_map.name, 0, 0);
        nft_translate_destination_address(nft, 0);
        nft_rule_end(nft);
    }
    nft_rule_begin(nft, "postrouting");
    nft_match_status(nft, IPS_DST_NAT);
    nft_load_original_address(nft, 0);
    nft_match_set(nft, masqueraded_addresses_set.name, 0, true);
    podnet_masquerade(podnet, nft);
    nft_rule_end(nft);
}

bool podnet_is_frontend_address(const struct podnet *podnet, uint32_t ip, uint16_t port)
{
    return ip >> 24 != LOOPBACK_NETWORK >> 24 &&
           !(ip == podnet_gateway_ip(podnet) && port == PODNET_DNS_PORT);
}

static void put_name_server(const struct podnet *podnet, struct nft *nft, const char *chain)
{
    static const uint8_t protocols[] = {IPPROTO_TCP, IPPROTO_UDP};
    for (size_t i = 0; i < 2; i++) {
        nft_rule_begin(nft, chain);
        nft_match_address(nft, NFT_DESTINATION, podnet_gateway_ip(podnet), 32, true);
        nft_match_port(nft, protocols[i], PODNET_DNS_PORT);
        nft_verdict(nft, NFT_RETURN, NULL);
        nft_rule_end(nft);
    }
}

/* Adds a rule that jumps to `to` for local destinations. `input` is an input interface prefix, or
 * NULL for any. */
static void put_local_jump(struct nft *nft, const char *chain, const char *input, const char *to)
{
    nft_rule_begin(nft, chain);
    if (input != NULL)
        nft_match_input(nft, input);
    nft_match_address(nft, NFT_DESTINATION, LOOPBACK_NETWORK, 8, false);
    nft_match_local(nft, NFT_DESTINATION);
    nft_verdict(nft, NFT_JUMP, to);
    nft_rule_end(nft);
}

static void put_virtual_jump(const struct podnet *podnet, struct nft *nft, const char *chain,
                             const char *input, const char *to)
{
    nft_rule_begin(nft, chain);
    if (input != NULL)
        nft_match_input(nft, input);
    nft_match_address(nft, NFT_DESTINATION, podnet->virtual_network, podnet->virtual_bits, true);
    nft_verdict(nft, NFT_JUMP, to);
    nft_rule_end(nft);
}

static void put_jumps(const struct podnet *podnet, struct nft *nft, const char *chain,
                      const char *inside_input)
{
    put_virtual_jump(podnet, nft, chain, NULL, "virtual");
    put_virtual_jump(podnet, nft, chain, inside_input, "all-ports");
    put_local_jump(nft, chain, NULL, "node");
    put_local_jump(nft, chain, inside_input, "inside");
}

static void put_floating(struct nft *nft)
{
    put_local_jump(nft, "floating-prerouting", NULL, "floating");
    put_local_jump(nft, "floating-output", NULL, "floating");
    nft_rule_begin(nft, "floating");
    nft_match_protocol(nft, IPPROTO_ICMP);
    nft_verdict(nft, NFT_RETURN, NULL);
    nft_rule_end(nft);
    for (size_t i = 0; i < 2; i++) {
        nft_rule_begin(nft, "floating");
        nft_verdict(nft, NFT_JUMP, i == 0 ? "virtual" : "all-ports");
        nft_rule_end(nft);
    }
}

static void put_masquerade(const struct podnet *podnet, struct nft *nft, bool node)
{
    const uint32_t any = 0;
    nft_rule_begin(nft, "postrouting");
    nft_match_status(nft, IPS_DST_NAT);
    if (node)
        nft_load_value(nft, &any, sizeof(any), 0);
    else
        nft_load_original_address(nft, 0);
    nft_load_protocol(nft, 1);
    nft_load_original_port(nft, 2);
    nft_match_set(nft, masqueraded_set.name, 0, true);
    podnet_masquerade(podnet, nft);
    nft_rule_end(nft);
}

static void put_rejection(const struct podnet *podnet, struct nft *nft, const char *chain)
{
    nft_rule_begin(nft, chain);
    nft_match_output(nft, podnet->name);
    nft_match_address(nft, NFT_DESTINATION, podnet->virtual_network, podnet->virtual_bits, true);
    nft_verdict(nft, NFT_JUMP, "refuse");
    nft_rule_end(nft);
}

static void put_hold(const struct podnet *podnet, struct nft *nft, const char *chain,
                     enum queue_rule rule)
{
    if (rule == QUEUE_RULE_NONE)
        return;
    begin_frontend_rule(nft, chain);
    nft_match_set(nft, held_set.name, 0, true);
    nft_queue(nft, podnet->hold_queue, rule == QUEUE_RULE_XTABLES);
    nft_rule_end(nft);
}

static void put_rules(const struct podnet *podnet, struct nft *nft, enum queue_rule queue_rule)
{
    static const char *const names[] = {"virtual", "node", "inside"};
    put_name_server(podnet, nft, "node");
    put_name_server(podnet, nft, "inside");
    podnet_check_source(podnet, nft, "virtual");
    podnet_check_source(podnet, nft, "node");
    put_hold(podnet, nft, "virtual", queue_rule);
    put_hold(podnet, nft, "node", queue_rule);
    for (size_t i = 0; i < ARRAY_LENGTH(names); i++)
        put_spreads(nft, names[i]);
    put_jumps(podnet, nft, "prerouting", PODNET_LINK_PREFIX);
    put_jumps(podnet, nft, "output", NULL);
    nft_rule_begin(nft, "output");
    nft_match_address(nft, NFT_DESTINATION, INADDR_LOOPBACK, 32, true);
    nft_verdict(nft, NFT_JUMP, "virtual");
    nft_rule_end(nft);
    put_floating(nft);
    put_masquerade(podnet, nft, false);
    put_masquerade(podnet, nft, true);
    put_all_ports(podnet, nft);
    podnet_put_loopback_rules(podnet, nft, masqueraded_set.name);
    put_rejection(podnet, nft, "forward");
    put_rejection(podnet, nft, "outgoing");
    nft_rule_begin(nft, "refuse");
    nft_match_protocol(nft, IPPROTO_TCP);
    nft_reject(nft, true);
    nft_rule_end(nft);
    nft_rule_begin(nft, "refuse");
    nft_reject(nft, false);
    nft_rule_end(nft);
}

/* ---- Map elements */

struct frontend_key podnet_frontend_key(const struct frontend *frontend)
{
    return (struct frontend_key){.ip = htonl(frontend->inside_only ? INSIDE_KEY : frontend->ip),
                                 .protocol = {frontend->protocol},
                                 .port = {htons(frontend->port)}};
}

struct bucket_element {
    struct frontend_key frontend;
    uint32_t number; /* Host byte order, like the kernel's numgen. */
    struct {
        uint32_t ip;
        uint16_t port[2];
    } data;
};

static void put_element(struct nft *nft, const struct nft_set *set, const void *key,
                        const void *data, bool add)
{
    const struct nft_element element = {.key = key,
                                        .key_bytes = set->key_bytes,
                                        .data = add ? data : NULL,
                                        .data_bytes = add ? set->data_bytes : 0};
    if (add)
        nft_element_add(nft, set->name, &element);
    else
        nft_element_delete(nft, set->name, &element);
}

void podnet_put_bucket(struct nft *nft, const struct frontend *frontend, uint32_t index, bool add)
{
    const struct podnet_backend *backend = &frontend->buckets[index];
    uint32_t offset = frontend->buckets_count;
    if (frontend->sticky && frontend->buckets_count > 1)
        offset += STICKY_OFFSET;
    const struct bucket_element storage = {
        .frontend = podnet_frontend_key(frontend),
        .number = offset + index,
        .data = {.ip = htonl(backend->ip), .port = {htons(backend->port)}},
    };
    if (frontend->protocol == PODNET_ALL_PORTS)
        put_element(nft, &addresses_map, (uint32_t[]){storage.frontend.ip, storage.number},
                    &storage.data.ip, add);
    else
        put_element(nft, &buckets_map, &storage, &storage.data, add);
}

/* Adds or deletes a frontend in a set that does not distinguish `inside_only`. */
static void put_frontend_element(struct nft *nft, const struct nft_set *set,
                                 const struct frontend *frontend, bool add)
{
    const struct frontend_key storage = {.ip = htonl(frontend->ip),
                                         .protocol = {frontend->protocol},
                                         .port = {htons(frontend->port)}};
    put_element(nft, set, &storage, NULL, add);
}

void podnet_put_masqueraded(struct nft *nft, const struct frontend *frontend, bool add)
{
    put_frontend_element(
        nft, frontend->protocol == PODNET_ALL_PORTS ? &masqueraded_addresses_set : &masqueraded_set,
        frontend, add);
}

void podnet_put_held(struct nft *nft, const struct frontend *frontend, bool add)
{
    put_frontend_element(nft, &held_set, frontend, add);
}

/* ---- Table */

void podnet_name_frontends(const struct podnet *podnet, char name[static FRONTENDS_NAME_BYTES])
{
    snprintf(name, FRONTENDS_NAME_BYTES, "%s-services", podnet->name);
}

void podnet_put_services_table(const struct podnet *podnet, struct nft *nft,
                               enum queue_rule queue_rule)
{
    nft_table_delete(nft);
    nft_table(nft);
    nft_set(nft, &buckets_map);
    nft_set(nft, &masqueraded_set);
    nft_set(nft, &addresses_map);
    nft_set(nft, &masqueraded_addresses_set);
    nft_set(nft, &held_set);
    podnet_put_affinity_maps(nft);
    podnet_put_source_sets(nft);
    for (size_t i = 0; i < ARRAY_LENGTH(chains); i++)
        nft_chain(nft, &chains[i]);
    put_rules(podnet, nft, queue_rule);
}

bool podnet_is_frontends_table(const struct podnet *podnet, const char *table)
{
    char name[FRONTENDS_NAME_BYTES];
    podnet_name_frontends(podnet, name);
    return string_equal(name, table);
}

void podnet_set_hold_queue(struct podnet *podnet, uint16_t number)
{
    pthread_mutex_lock(&podnet->lock);
    podnet->hold_queue = number;
    pthread_mutex_unlock(&podnet->lock);
}

int podnet_check_holding(struct podnet *podnet, struct error *error)
{
    pthread_mutex_lock(&podnet->lock);
    const bool fails = podnet->hold_queue != 0 && podnet->lacks_queues;
    pthread_mutex_unlock(&podnet->lock);
    return fails ? error_set(error, ERROR_UNSUPPORTED, "the kernel lacks the module nft_queue") : 0;
}
