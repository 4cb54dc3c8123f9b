/* Builds the nftables table for NetworkPolicies, which exists while the cluster has any. This
 * example, in `nft list ruleset` syntax, lets only some peers reach pod 10.1.2.7 on ports 80 and
 * 443:
 *
 *   chain forward { type filter hook forward priority filter - 3;
 *       ct state established,related accept
 *       ip saddr . ip daddr @selves accept
 *       ip saddr @unknown drop             # new pods and isolated namespaces
 *       ip saddr @pods-0 jump fence-0      # one per outbound policy rule
 *       ip saddr @nodes accept          # gateways: probes, Ingress
 *       ip daddr @unknown drop
 *       ip daddr 10.1.2.7 jump fence-1 }   # one per inbound policy rule
 *   chain fence-1 {
 *       ip saddr @peers-0 tcp dport @ports-1 return   # one per grant
 *       drop }
 *
 * Lists are stored in sets, so every rule has a small fixed size. A set of single values is a hash
 * table, and any other is an interval set. The table is replaced in one transaction, so no packet
 * sees a partial update. */
#include <stdio.h>
#include <string.h>

#include <arpa/inet.h>
#include <linux/netfilter/nf_conntrack_common.h>
#include <linux/netfilter_ipv4.h>

#include "base/assert.h"
#include "base/memory.h"
#include "base/text.h"
#include "src/node/network/nft.h"
#include "src/node/network/podnet_internal.h"

#define TABLE_NAME_BYTES (IFNAMSIZ + 16)
#define NAME_BYTES       32

enum key_kind { KEY_ADDRESS, KEY_PORT, KEY_KINDS };

static const struct {
    const char *set_prefix;
    uint32_t type, size_bytes, max;
} keys[KEY_KINDS] = {[KEY_ADDRESS] = {"peers", NFT_TYPE_ADDRESS, 4, UINT32_MAX},
                     [KEY_PORT] = {"ports", NFT_TYPE_PORT, 2, UINT16_MAX}};

struct table_writer {
    struct podnet *podnet;
    const struct podnet_policies *policies;
    struct nft nft;
    /* Marks the sets that are already in the table. Each policy set has KEY_KINDS flags. */
    bool *written;
    size_t rules_count;
};

static void name_table(const struct podnet *podnet, char name[static TABLE_NAME_BYTES])
{
    snprintf(name, TABLE_NAME_BYTES, "%s-policies", podnet->name);
}

bool podnet_is_policy_table(const struct podnet *podnet, const char *table)
{
    char name[TABLE_NAME_BYTES];
    name_table(podnet, name);
    return string_equal(name, table);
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
    bool has_ranges = false;
    for (size_t i = 0; i < set->count; i++)
        has_ranges |= set->ranges[i].first != set->ranges[i].last;
    declare_set(nft, name, kind, has_ranges);
    if (has_ranges)
        put_intervals(nft, name, kind, set);
    for (size_t i = 0; i < set->count && !has_ranges; i++)
        put_key(nft, name, kind, set->ranges[i].first, false);
}

/* Returns a policy set, or NULL for PODNET_ANY. A set with several ranges is also added to the
 * table as `name`. */
static const struct number_set *use_set(struct table_writer *table_writer, uint32_t index,
                                        enum key_kind kind, char name[static NAME_BYTES])
{
    if (index == PODNET_ANY)
        return NULL;
    ASSERT(index < table_writer->policies->sets_count);
    const struct number_set *set = &table_writer->policies->sets[index];
    bool *written = &table_writer->written[(size_t)index * KEY_KINDS + kind];
    snprintf(name, NAME_BYTES, "%s-%u", keys[kind].set_prefix, (unsigned)index);
    if (set->count != 1 && !*written)
        put_set(&table_writer->nft, name, kind, set);
    *written = true;
    return set;
}

/* Returns true if `ip` is in this node's pod subnet. Host-network pods are not, so policies do not
 * apply to them. */
static bool is_own(const struct podnet *podnet, uint32_t ip)
{
    return (ip ^ podnet->network) >> (32 - podnet->prefix_bits) == 0;
}

static void put_own_pods(struct table_writer *table_writer, const char *set,
                         const struct number_set *pods)
{
    for (size_t i = 0; i < pods->count; i++)
        if (is_own(table_writer->podnet, pods->ranges[i].first))
            put_key(&table_writer->nft, set, KEY_ADDRESS, pods->ranges[i].first, false);
}

static void put_selves(struct table_writer *table_writer)
{
    const struct number_set *known = &table_writer->policies->known;
    nft_set(&table_writer->nft,
            &(struct nft_set){.name = "selves",
                              .key_type = NFT_TYPE_2(NFT_TYPE_ADDRESS, NFT_TYPE_ADDRESS),
                              .key_bytes = 8});
    for (size_t i = 0; i < known->count; i++) {
        const uint32_t key[] = {htonl(known->ranges[i].first), htonl(known->ranges[i].first)};
        nft_element_add(&table_writer->nft, "selves",
                        &(struct nft_element){.key = key, .key_bytes = sizeof(key)});
    }
}

static bool is_isolated(const struct podnet_tenant *tenant)
{
    return tenant->isolated || tenant->rejected;
}

/* Adds the set of blocked pods. Keep its name "unknown": after a restart, the agent adds pods to
 * this set in the previous agent's table. */
static void put_unknown(struct table_writer *table_writer)
{
    const struct podnet_policies *policies = table_writer->policies;
    declare_set(&table_writer->nft, "unknown", KEY_ADDRESS, false);
    for (size_t i = 0; i < table_writer->podnet->attached_count; i++) {
        uint32_t ip = table_writer->podnet->attached[i].ip;
        size_t j = 0;
        while (j < policies->known.count && policies->known.ranges[j].first != ip)
            j++;
        if (j == policies->known.count)
            put_key(&table_writer->nft, "unknown", KEY_ADDRESS, ip, false);
    }
    for (size_t i = 0; i < policies->tenants_count; i++)
        if (is_isolated(&policies->tenants[i]))
            put_own_pods(table_writer, "unknown", &policies->tenants[i].pods);
}

/* Adds the set of node gateway IPs, which are the source addresses of connections from nodes to
 * remote pods. */
static void put_nodes(struct table_writer *table_writer)
{
    const struct podnet *podnet = table_writer->podnet;
    declare_set(&table_writer->nft, "nodes", KEY_ADDRESS, false);
    for (size_t i = 0; i < podnet->peers_count; i++)
        if (podnet->peers[i].prefix_bits != 0)
            put_key(&table_writer->nft, "nodes", KEY_ADDRESS,
                    podnet->peers[i].network + POOL_GATEWAY, false);
}

/* ---- Rules */

static void match_addresses(struct nft *nft, enum nft_end end, const struct number_set *set,
                            const char *name)
{
    if (set->count == 1) {
        nft_match_addresses(nft, end, set->ranges[0].first, set->ranges[0].last);
        return;
    }
    nft_load_address(nft, end, 0);
    nft_match_set(nft, name, 0, true);
}

static void put_verdict(struct nft *nft, enum nft_end end, const char *set, int verdict)
{
    nft_rule_begin(nft, "forward");
    nft_load_address(nft, end, 0);
    nft_match_set(nft, set, 0, true);
    nft_verdict(nft, verdict, NULL);
    nft_rule_end(nft);
}

static void put_grant(struct table_writer *table_writer, const char *chain, bool outbound,
                      const struct podnet_grant *grant)
{
    struct nft *nft = &table_writer->nft;
    char peers_name[NAME_BYTES], ports_name[NAME_BYTES];
    const struct number_set *peers = use_set(table_writer, grant->peers, KEY_ADDRESS, peers_name);
    const struct number_set *ports = use_set(table_writer, grant->ports, KEY_PORT, ports_name);
    nft_rule_begin(nft, chain);
    if (peers != NULL)
        match_addresses(nft, outbound ? NFT_DESTINATION : NFT_SOURCE, peers, peers_name);
    if (ports != NULL && ports->count == 1) {
        nft_match_ports(nft, grant->protocol, (uint16_t)ports->ranges[0].first,
                        (uint16_t)ports->ranges[0].last);
    } else if (ports != NULL) {
        nft_match_protocol(nft, grant->protocol);
        nft_load_port(nft, NFT_DESTINATION, 0);
        nft_match_set(nft, ports_name, 0, true);
    }
    nft_verdict(nft, NFT_RETURN, NULL);
    nft_rule_end(nft);
}

static void put_policy_rule(struct table_writer *table_writer,
                            const struct podnet_policy_rule *rule)
{
    struct nft *nft = &table_writer->nft;
    char chain[NAME_BYTES], set[NAME_BYTES];
    if (rule->pods.count == 1 && !is_own(table_writer->podnet, rule->pods.ranges[0].first))
        return;
    TEXT_FORMAT(chain, "fence-%zu", table_writer->rules_count);
    TEXT_FORMAT(set, "pods-%zu", table_writer->rules_count++);
    if (rule->pods.count != 1) {
        declare_set(nft, set, KEY_ADDRESS, false);
        put_own_pods(table_writer, set, &rule->pods);
    }
    nft_chain(nft, &(struct nft_chain){.name = chain});
    for (size_t i = 0; i < rule->grants_count; i++)
        put_grant(table_writer, chain, rule->outbound, &rule->grants[i]);
    nft_rule_begin(nft, chain);
    nft_verdict(nft, NF_DROP, NULL);
    nft_rule_end(nft);
    nft_rule_begin(nft, "forward");
    match_addresses(nft, rule->outbound ? NFT_SOURCE : NFT_DESTINATION, &rule->pods, set);
    nft_verdict(nft, NFT_JUMP, chain);
    nft_rule_end(nft);
}

static void put_policy_rules(struct table_writer *table_writer, bool outbound)
{
    for (size_t i = 0; i < table_writer->policies->tenants_count; i++) {
        const struct podnet_tenant *tenant = &table_writer->policies->tenants[i];
        for (size_t j = 0; j < tenant->rules_count && !is_isolated(tenant); j++)
            if (tenant->rules[j].outbound == outbound)
                put_policy_rule(table_writer, &tenant->rules[j]);
    }
}

static void put_forward(struct table_writer *table_writer)
{
    struct nft *nft = &table_writer->nft;
    nft_chain(nft, &(struct nft_chain){.name = "forward",
                                       .type = "filter",
                                       .hook = NF_INET_FORWARD,
                                       .priority = NF_IP_PRI_FILTER - 3});
    nft_rule_begin(nft, "forward");
    nft_match_state(nft, NF_CT_STATE_BIT(IP_CT_ESTABLISHED) | NF_CT_STATE_BIT(IP_CT_RELATED));
    nft_verdict(nft, NF_ACCEPT, NULL);
    nft_rule_end(nft);
    nft_rule_begin(nft, "forward");
    nft_load_address(nft, NFT_SOURCE, 0);
    nft_load_address(nft, NFT_DESTINATION, 1);
    nft_match_set(nft, "selves", 0, true);
    nft_verdict(nft, NF_ACCEPT, NULL);
    nft_rule_end(nft);
    put_verdict(nft, NFT_SOURCE, "unknown", NF_DROP);
    put_policy_rules(table_writer, true);
    put_verdict(nft, NFT_SOURCE, "nodes", NF_ACCEPT);
    put_verdict(nft, NFT_DESTINATION, "unknown", NF_DROP);
    put_policy_rules(table_writer, false);
}

/* ---- Table */

static int commit(struct podnet *podnet, struct nft *nft, struct error *error)
{
    int result = podnet->rules_socket == NULL
                     ? error_set(error, ERROR_UNSUPPORTED, "the kernel does not support nf_tables")
                     : nft_commit(nft, podnet->rules_socket, error);
    nft_fini(nft);
    return result < 0 ? error_prefix(error, "NetworkPolicies") : 0;
}

/* Writes the table. If `trial` is set, only tests whether the kernel accepts the policies, by
 * creating and deleting a scratch table in one transaction. */
static int write_table(struct podnet *podnet, const struct podnet_policies *policies, bool trial,
                       struct error *error)
{
    char name[TABLE_NAME_BYTES];
    struct table_writer table_writer = {.podnet = podnet, .policies = policies};
    if (trial)
        TEXT_FORMAT(name, "%s-trial", podnet->name);
    else
        name_table(podnet, name);
    nft_init(&table_writer.nft, name);
    nft_table_delete(&table_writer.nft);
    if (policies != NULL) {
        table_writer.written = MEM_NEW_ARRAY(bool, policies->sets_count *KEY_KINDS + 1);
        nft_table(&table_writer.nft);
        put_selves(&table_writer);
        put_unknown(&table_writer);
        put_nodes(&table_writer);
        put_forward(&table_writer);
        mem_free(table_writer.written);
    }
    if (trial)
        nft_table_delete(&table_writer.nft);
    return commit(podnet, &table_writer.nft, error);
}

/* Writes the table, but blocks all traffic of each tenant whose rules the kernel rejects. If that
 * fails too, blocks all tenants. */
static int write_without_rejected(struct podnet *podnet, const struct podnet_policies *policies,
                                  struct error *error)
{
    struct error ignored = ERROR_INIT;
    struct podnet_policies one = *policies;
    one.tenants_count = 1;
    for (size_t i = 0; i < policies->tenants_count; i++) {
        one.tenants = &policies->tenants[i];
        one.tenants->rejected =
            !one.tenants->isolated && write_table(podnet, &one, true, &ignored) < 0;
    }
    if (write_table(podnet, policies, false, &ignored) == 0)
        return 0;
    for (size_t i = 0; i < policies->tenants_count; i++)
        policies->tenants[i].rejected = !policies->tenants[i].isolated;
    return write_table(podnet, policies, false, error);
}

int podnet_set_policies(struct podnet *podnet, const struct podnet_policies *policies,
                        struct error *error)
{
    struct error ignored = ERROR_INIT;
    int result = 0;
    pthread_mutex_lock(&podnet->lock);
    if (policies == NULL && podnet->has_policies)
        result = write_table(podnet, NULL, false, error);
    else if (policies != NULL && write_table(podnet, policies, false, &ignored) < 0)
        result = write_without_rejected(podnet, policies, error);
    if (result == 0)
        podnet->has_policies = policies != NULL;
    pthread_mutex_unlock(&podnet->lock);
    return result;
}

int podnet_remove_policies(struct podnet *podnet, struct error *error)
{
    return podnet->rules_socket == NULL ? 0 : write_table(podnet, NULL, false, error);
}

void podnet_isolate_pod(struct podnet *podnet, uint32_t ip)
{
    char name[TABLE_NAME_BYTES];
    struct nft nft;
    struct error ignored = ERROR_INIT; /* Ignore errors; the table may not exist. */
    if (!podnet->has_policies || podnet->rules_socket == NULL)
        return;
    name_table(podnet, name);
    nft_init(&nft, name);
    put_key(&nft, "unknown", KEY_ADDRESS, ip, false);
    (void)commit(podnet, &nft, &ignored);
}
