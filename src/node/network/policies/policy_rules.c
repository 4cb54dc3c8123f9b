/* Builds the nftables table for NetworkPolicies, which exists while the cluster has any. This
 * example, in `nft list ruleset` syntax, lets only some peers reach pod 10.1.2.7 on ports 80 and
 * 443:
 *
 *   chain outbound { type filter hook forward priority filter - 3; the same as below, for
 *                    "ip saddr" and without @nodes }
 *   chain inbound { type filter hook forward priority filter - 3;
 *       ct state established,related accept
 *       ip saddr . ip daddr @selves accept
 *       ip saddr @nodes accept             # gateways: probes, Ingress
 *       ip daddr @unknown drop             # new pods and isolated namespaces
 *       ip daddr vmap @inbound-chains      # 10.1.2.7 : jump p-1
 *       ip daddr @inbound-pods drop
 *       ip daddr @unknown drop }           # a commit has just blocked the pod
 *   chain p-1 { ip saddr @peers-2 tcp dport @ports-3 accept }   # one rule per grant
 *
 * An outside client that a peer forwards has the peer's address on a plain link. In a tunnel or
 * through a relay, it has an *alias*: the first or last address of the peer's pod subnet
 * (masquerade_and_dns_redirect.c). A range must not mistake that for a pod, and admits it only if
 * it covers all peers:
 *
 *   chain p-4 { ip saddr != @aliases ip saddr 10.1.0.0/16 accept }
 *   chain p-5 { ip saddr 192.168.0.0/24 accept; ip saddr @aliases accept }
 *
 * A packet in flight during a commit can miss the map, or find a new chain still empty. It is
 * therefore the base chain that drops.
 *
 * Lists are stored in sets, so every rule has a small fixed size. A set of single values is a hash
 * table, and any other is an interval set. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include <arpa/inet.h>
#include <linux/netfilter/nf_conntrack_common.h>
#include <linux/netfilter_ipv4.h>

#include "base/bisect.h"
#include "base/memory.h"
#include "src/node/network/nft.h"
#include "src/node/network/policies/policy_layout.h"

#define NAME_BYTES 32
/* Keep this name: after a restart, the agent adds pods to the set in the previous agent's table. */
#define BLOCKED_SET "unknown"

static const struct {
    const char *set_prefix;
    uint32_t type, size_bytes, max;
} keys[KEY_KINDS] = {[KEY_ADDRESS] = {"peers", NFT_TYPE_ADDRESS, 4, UINT32_MAX},
                     [KEY_PORT] = {"ports", NFT_TYPE_PORT, 2, UINT16_MAX}};

static const struct {
    const char *chain, *map, *set;
    enum nft_end pod, peer;
} directions[2] = {{"inbound", "inbound-chains", "inbound-pods", NFT_DESTINATION, NFT_SOURCE},
                   {"outbound", "outbound-chains", "outbound-pods", NFT_SOURCE, NFT_DESTINATION}};

static const char *name_set(const struct layout_set *set, char name[static NAME_BYTES])
{
    snprintf(name, NAME_BYTES, "%s-%" PRIu64, keys[set->kind].set_prefix, set->object.number);
    return name;
}

static const char *name_chain(const struct layout_chain *chain, char name[static NAME_BYTES])
{
    snprintf(name, NFT_CHAIN_NAME_BYTES, "p-%" PRIu64, chain->object.number);
    return name;
}

/* ---- Sets */

static void declare_set(struct nft *nft, const char *name, enum key_kind kind, bool ranges)
{
    nft_set(nft, &(struct nft_set){.name = name,
                                   .key_type = keys[kind].type,
                                   .key_bytes = keys[kind].size_bytes,
                                   .ranges = ranges});
}

static void put_key(struct nft *nft, const char *set, enum key_kind kind, uint32_t value,
                    bool range_end)
{
    const uint32_t key = htonl(value << (32 - 8 * keys[kind].size_bytes));
    nft_element_add(nft, set,
                    &(struct nft_element){
                        .key = &key, .key_bytes = keys[kind].size_bytes, .range_end = range_end});
}

/* Adds ranges to an interval set. The kernel marks the end of a range with the next key after it.
 * Adjacent ranges must therefore be merged, and a range that includes the largest key has no end
 * marker. */
static void put_intervals(struct nft *nft, const char *name, enum key_kind kind,
                          const struct number_set *set)
{
    const struct number_range *ranges = set->ranges;
    for (size_t i = 0; i < set->count; i++) {
        if (i == 0 || ranges[i - 1].last + 1 != ranges[i].first)
            put_key(nft, name, kind, ranges[i].first, false);
        if (ranges[i].last < keys[kind].max &&
            (i + 1 == set->count || ranges[i].last + 1 != ranges[i + 1].first))
            put_key(nft, name, kind, ranges[i].last + 1, true);
    }
}

static void put_set(struct nft *nft, const char *name, enum key_kind kind,
                    const struct number_set *set)
{
    const bool has_ranges = policy_set_has_ranges(set);
    declare_set(nft, name, kind, has_ranges);
    if (has_ranges)
        put_intervals(nft, name, kind, set);
    for (size_t i = 0; i < set->count && !has_ranges; i++)
        put_key(nft, name, kind, set->ranges[i].first, false);
}

/* Adds or deletes a key that consists of the address `count` times. */
static void put_address(struct nft *nft, const char *set, uint32_t ip, size_t count, bool add)
{
    const uint32_t key[] = {htonl(ip), htonl(ip)};
    const struct nft_element element = {.key = key, .key_bytes = count * sizeof(key[0])};
    (add ? nft_element_add : nft_element_delete)(nft, set, &element);
}

/* Updates a hash set. The lists are unsorted and may repeat an address, but usually differ in one
 * place. Only that part is sorted. */
static void put_difference(struct nft *nft, const char *name, struct number_set before,
                           struct number_set after)
{
    size_t head = 0, end = after.count;
    while (head < before.count && head < end &&
           before.ranges[head].first == after.ranges[head].first)
        head++;
    for (; head < before.count && head < end &&
           before.ranges[before.count - 1].first == after.ranges[end - 1].first;
         end--)
        before.count--;
    MEM_AUTO struct number_range *old = MEM_NEW_ARRAY(struct number_range, before.count - head + 1);
    for (size_t i = head; i < before.count; i++)
        old[i - head] = before.ranges[i];
    const size_t count = ranges_normalize(old, before.count - head);
    MEM_AUTO bool *is_kept = MEM_NEW_ARRAY(bool, count + 1);
    for (size_t i = 0, at; i < after.count; i++) {
        const uint32_t ip = after.ranges[i].first;
        BISECT(at, count, old[at].first < ip);
        if (at < count && old[at].first == ip)
            is_kept[at] = true;
        else if (head <= i && i < end)
            put_address(nft, name, ip, 1, true);
    }
    for (size_t i = 0; i < count; i++)
        if (!is_kept[i])
            put_address(nft, name, old[i].first, 1, false);
}

void policy_put_blocked(struct nft *nft, uint32_t ip)
{
    put_address(nft, BLOCKED_SET, ip, 1, true);
}

/* Either pod may be NULL. */
static void put_pod_change(struct nft *nft, uint32_t ip, const struct layout_pod *before,
                           const struct layout_pod *after)
{
    static const struct layout_pod none;
    char name[NAME_BYTES];
    before = before != NULL ? before : &none;
    after = after != NULL ? after : &none;
    if (before->is_known != after->is_known)
        put_address(nft, "selves", ip, 2, after->is_known);
    if (before->is_blocked != after->is_blocked)
        put_address(nft, BLOCKED_SET, ip, 1, after->is_blocked);
    for (size_t i = 0; i < 2; i++) {
        const struct layout_chain *old = before->chains[i], *chain = after->chains[i];
        if ((old == NULL) != (chain == NULL))
            put_address(nft, directions[i].set, ip, 1, chain != NULL);
        else if (chain == NULL || chain->before == old)
            continue;
        if (old != NULL)
            put_address(nft, directions[i].map, ip, 1, false);
        if (chain != NULL)
            nft_element_add(nft, directions[i].map,
                            &(struct nft_element){.key = &(uint32_t){htonl(ip)},
                                                  .key_bytes = sizeof(ip),
                                                  .jump = name_chain(chain, name)});
    }
}

/* ---- Rules */

/* Ends a rule. */
static void accept_ports(struct nft *nft, const struct layout_grant *grant)
{
    char name[NAME_BYTES];
    const struct layout_match *ports = &grant->matches[KEY_PORT];
    if (ports->set != NULL) {
        nft_match_protocol(nft, grant->protocol);
        nft_load_port(nft, NFT_DESTINATION, 0);
        nft_match_set(nft, name_set(ports->set, name), 0, true);
    } else if (ports->range.last < UINT32_MAX) {
        nft_match_ports(nft, grant->protocol, (uint16_t)ports->range.first,
                        (uint16_t)ports->range.last);
    }
    nft_verdict(nft, NF_ACCEPT, NULL);
    nft_rule_end(nft);
}

static void match_alias(struct nft *nft, bool is_alias)
{
    nft_load_address(nft, NFT_SOURCE, 0);
    nft_match_set(nft, "aliases", 0, is_alias);
}

static void put_grant(struct nft *nft, const char *chain, enum nft_end peer,
                      const struct layout_grant *grant)
{
    char name[NAME_BYTES];
    const struct layout_match *peers = &grant->matches[KEY_ADDRESS];
    nft_rule_begin(nft, chain);
    if (grant->aliases == ALIASES_DENIED)
        match_alias(nft, false);
    if (peers->set != NULL) {
        nft_load_address(nft, peer, 0);
        nft_match_set(nft, name_set(peers->set, name), 0, true);
    } else if (peers->range.first > 0 || peers->range.last < UINT32_MAX) {
        nft_match_addresses(nft, peer, peers->range.first, peers->range.last);
    }
    accept_ports(nft, grant);
    if (grant->aliases == ALIASES_ADMITTED) {
        nft_rule_begin(nft, chain);
        match_alias(nft, true);
        accept_ports(nft, grant);
    }
}

static void put_pod_chain(struct nft *nft, const struct layout_chain *chain)
{
    char name[NAME_BYTES];
    if (chain->before != NULL)
        nft_chain_clear(nft, name_chain(chain, name));
    else
        nft_chain(nft, &(struct nft_chain){.name = name_chain(chain, name)});
    for (size_t i = 0; i < chain->grants_count; i++)
        put_grant(nft, name, directions[chain->outbound].peer, &chain->grants[i]);
}

static void put_verdict(struct nft *nft, const char *chain, enum nft_end end, const char *set,
                        int verdict)
{
    nft_rule_begin(nft, chain);
    nft_load_address(nft, end, 0);
    nft_match_set(nft, set, 0, true);
    nft_verdict(nft, verdict, NULL);
    nft_rule_end(nft);
}

static void put_direction(struct nft *nft, bool outbound)
{
    const char *chain = directions[outbound].chain;
    const enum nft_end pod = directions[outbound].pod;
    declare_set(nft, directions[outbound].set, KEY_ADDRESS, false);
    nft_set(nft, &(struct nft_set){.name = directions[outbound].map,
                                   .key_type = NFT_TYPE_ADDRESS,
                                   .key_bytes = 4,
                                   .data_type = NFT_DATA_VERDICT});
    nft_chain(nft, &(struct nft_chain){.name = chain,
                                       .type = "filter",
                                       .hook = NF_INET_FORWARD,
                                       .priority = NF_IP_PRI_FILTER - 3});
    nft_rule_begin(nft, chain);
    nft_match_state(nft, NF_CT_STATE_BIT(IP_CT_ESTABLISHED) | NF_CT_STATE_BIT(IP_CT_RELATED));
    nft_verdict(nft, NF_ACCEPT, NULL);
    nft_rule_end(nft);
    nft_rule_begin(nft, chain);
    nft_load_address(nft, NFT_SOURCE, 0);
    nft_load_address(nft, NFT_DESTINATION, 1);
    nft_match_set(nft, "selves", 0, true);
    nft_verdict(nft, NF_ACCEPT, NULL);
    nft_rule_end(nft);
    if (!outbound)
        put_verdict(nft, chain, NFT_SOURCE, "nodes", NF_ACCEPT);
    put_verdict(nft, chain, pod, BLOCKED_SET, NF_DROP);
    nft_rule_begin(nft, chain);
    nft_load_address(nft, pod, 0);
    nft_lookup_verdict(nft, directions[outbound].map, 0);
    nft_rule_end(nft);
    put_verdict(nft, chain, pod, directions[outbound].set, NF_DROP);
    put_verdict(nft, chain, pod, BLOCKED_SET, NF_DROP);
}

/* ---- Table */

void policy_put_table(struct nft *nft)
{
    nft_table_delete(nft);
    nft_table(nft);
    nft_set(nft, &(struct nft_set){.name = "selves",
                                   .key_type = NFT_TYPE_2(NFT_TYPE_ADDRESS, NFT_TYPE_ADDRESS),
                                   .key_bytes = 8});
    declare_set(nft, BLOCKED_SET, KEY_ADDRESS, false);
    declare_set(nft, "nodes", KEY_ADDRESS, false);
    declare_set(nft, "aliases", KEY_ADDRESS, false);
    put_direction(nft, true);
    put_direction(nft, false);
}

void policy_put_changes(struct nft *nft, const struct policy_layout *before,
                        const struct policy_layout *after)
{
    char name[NAME_BYTES];
    put_difference(nft, "nodes", before->nodes, after->nodes);
    put_difference(nft, "aliases", before->aliases, after->aliases);
    for (const struct layout_set *set = after->sets; set != NULL; set = set->next)
        if (set->before == NULL)
            put_set(nft, name_set(set, name), set->kind, &set->values);
        else if (set->before->values.ranges != set->values.ranges)
            put_difference(nft, name_set(set, name), set->before->values, set->values);
    for (const struct layout_chain *chain = after->chains; chain != NULL; chain = chain->next)
        if (!policy_chain_is_current(chain))
            put_pod_chain(nft, chain);
    for (uint32_t i = 0; i < after->addresses_count; i++)
        put_pod_change(nft, after->network + i,
                       i < before->addresses_count ? before->pods[i] : NULL, after->pods[i]);
    for (const struct layout_chain *chain = before->chains; chain != NULL; chain = chain->next)
        if (!chain->object.is_reused)
            nft_chain_delete(nft, name_chain(chain, name));
    for (const struct layout_set *set = before->sets; set != NULL; set = set->next)
        if (!set->object.is_reused)
            nft_set_delete(nft, name_set(set, name));
}
