/*
 * Who may talk to whom, in a table of its own that exists while there are fences. As `nft list
 * ruleset` shows it, for the pod 10.1.2.7, which only 10.1.2.9 and 10.1.3.4 may reach at port 80:
 *
 *     chain forward { type filter hook forward priority filter - 3;
 *         ct state established,related accept
 *         ip saddr . ip daddr @selves accept
 *         ip saddr @unknown drop              # new pods
 *         ip saddr @outbound-0 jump fence-0   # one for each fence
 *         ip saddr @machines accept           # gateways: probes, Ingress
 *         ip daddr @unknown drop
 *         ip daddr @inbound-1 jump fence-1 }
 *     chain fence-1 {
 *         ip saddr @peers-0 tcp dport 80 return
 *         drop }
 *
 * The table is written anew as a whole, at once: elements of sets without ranges and rules change
 * together, so no packet meets half of it.
 */
#include <stdio.h>
#include <string.h>

#include <arpa/inet.h>
#include <linux/netfilter/nf_conntrack_common.h>
#include <linux/netfilter_ipv4.h>

#include "base/memory.h"
#include "nft.h"
#include "podnet_internal.h"

#define TABLE_NAME_BYTES (IFNAMSIZ + 16)
#define NAME_BYTES       24
/* More than this is refused: 64 MB of messages, and seconds of the kernel's time. */
#define ELEMENTS_MAX 500000
#define RULES_MAX    50000

struct writing {
    struct podnet *podnet;
    struct nft nft;
    const struct podnet_grant **sets; /* whose addresses are the set "peers-(index)" */
    size_t sets_count, sets_capacity;
    size_t elements_count, rules_count;
};

static void name_table(const struct podnet *podnet, char name[static TABLE_NAME_BYTES])
{
    (void)snprintf(name, TABLE_NAME_BYTES, "%s-policies", podnet->name);
}

bool podnet_is_fences_table(const struct podnet *podnet, const char *table)
{
    char name[TABLE_NAME_BYTES];
    name_table(podnet, name);
    return strcmp(name, table) == 0;
}

/* ---- sets */

static void put_set(struct writing *writing, const char *name)
{
    nft_set(&writing->nft,
            &(struct nft_set){.name = name, .key_type = NFT_TYPE_ADDRESS, .key_bytes = 4});
}

static void put_address(struct writing *writing, const char *set, uint32_t ip)
{
    uint32_t key = htonl(ip);
    if (++writing->elements_count <= ELEMENTS_MAX)
        nft_element_add(&writing->nft, set,
                        &(struct nft_element){.key = &key, .key_bytes = sizeof(key)});
}

/* Many fences grant the same addresses. */
static void put_peers(struct writing *writing, const struct podnet_grant *grant,
                      char name[static NAME_BYTES])
{
    size_t i = 0;
    for (; i < writing->sets_count; i++)
        if (writing->sets[i]->ips_count == grant->ips_count &&
            memcmp(writing->sets[i]->ips, grant->ips, grant->ips_count * sizeof(uint32_t)) == 0)
            break;
    (void)snprintf(name, NAME_BYTES, "peers-%zu", i);
    if (i < writing->sets_count)
        return;
    MEM_GROW(writing->sets, writing->sets_count, writing->sets_capacity);
    writing->sets[writing->sets_count++] = grant;
    put_set(writing, name);
    for (size_t j = 0; j < grant->ips_count; j++)
        put_address(writing, name, grant->ips[j]);
}

static bool is_own(const struct podnet *podnet, uint32_t ip)
{
    return (ip ^ podnet->network) >> (32 - podnet->prefix_bits) == 0;
}

static void put_selves(struct writing *writing, const uint32_t *ips, size_t ips_count)
{
    nft_set(&writing->nft,
            &(struct nft_set){.name = "selves",
                              .key_type = NFT_TYPE_2(NFT_TYPE_ADDRESS, NFT_TYPE_ADDRESS),
                              .key_bytes = 8});
    for (size_t i = 0; i < ips_count; i++) {
        const uint32_t key[] = {htonl(ips[i]), htonl(ips[i])};
        nft_element_add(&writing->nft, "selves",
                        &(struct nft_element){.key = key, .key_bytes = sizeof(key)});
    }
}

static void put_unknown(struct writing *writing, const uint32_t *known, size_t known_count)
{
    put_set(writing, "unknown");
    for (size_t i = 0; i < writing->podnet->attached_count; i++) {
        uint32_t ip = writing->podnet->attached[i].ip;
        size_t j = 0;
        while (j < known_count && known[j] != ip)
            j++;
        if (j == known_count)
            put_address(writing, "unknown", ip);
    }
}

/* Connections that a machine itself begins to pods elsewhere have its gateway's address. */
static void put_machines(struct writing *writing)
{
    put_set(writing, "machines");
    for (size_t i = 0; i < writing->podnet->peers_count; i++)
        if (writing->podnet->peers[i].prefix_bits != 0)
            put_address(writing, "machines", writing->podnet->peers[i].network + POOL_GATEWAY);
}

/* ---- rules */

static void begin_rule(struct writing *writing, const char *chain)
{
    writing->rules_count++;
    nft_rule_begin(&writing->nft, chain);
}

static void put_verdict(struct writing *writing, const char *chain, enum nft_end end,
                        const char *set, int verdict, const char *target)
{
    begin_rule(writing, chain);
    nft_load_address(&writing->nft, end, 0);
    nft_match_set(&writing->nft, set, 0, true);
    nft_verdict(&writing->nft, verdict, target);
    nft_rule_end(&writing->nft);
}

static void match_block(struct nft *nft, enum nft_end end, const struct podnet_subnet *block,
                        bool inside)
{
    if (block->prefix_bits > 0)
        nft_match_address(nft, end, block->network, block->prefix_bits, inside);
}

static void put_grant(struct writing *writing, const char *chain, bool outbound,
                      const struct podnet_grant *grant)
{
    const enum nft_end end = outbound ? NFT_DESTINATION : NFT_SOURCE;
    struct nft *nft = &writing->nft;
    char peers[NAME_BYTES] = "";
    if (grant->ips_count > 0)
        put_peers(writing, grant, peers);
    for (size_t i = 0; i < (grant->ports_count > 0 ? grant->ports_count : 1); i++) {
        if (writing->rules_count >= RULES_MAX)
            return;
        begin_rule(writing, chain);
        if (peers[0] != '\0') {
            nft_load_address(nft, end, 0);
            nft_match_set(nft, peers, 0, true);
        }
        if (grant->block != NULL)
            match_block(nft, end, grant->block, true);
        for (size_t j = 0; j < grant->except_count; j++)
            match_block(nft, end, &grant->except[j], false);
        if (grant->ports_count > 0)
            nft_match_ports(nft, grant->ports[i].protocol, grant->ports[i].first,
                            grant->ports[i].last);
        nft_verdict(nft, NFT_RETURN, NULL);
        nft_rule_end(nft);
    }
}

static void put_fence(struct writing *writing, const struct podnet_fence *fence, size_t index)
{
    char chain[NAME_BYTES], set[NAME_BYTES];
    (void)snprintf(chain, sizeof(chain), "fence-%zu", index);
    (void)snprintf(set, sizeof(set), "%s-%zu", fence->outbound ? "outbound" : "inbound", index);
    put_set(writing, set);
    for (size_t i = 0; i < fence->ips_count; i++)
        if (is_own(writing->podnet, fence->ips[i])) /* others use the machine's network */
            put_address(writing, set, fence->ips[i]);
    nft_chain(&writing->nft, &(struct nft_chain){.name = chain});
    for (size_t i = 0; i < fence->grants_count; i++)
        put_grant(writing, chain, fence->outbound, &fence->grants[i]);
    begin_rule(writing, chain);
    nft_verdict(&writing->nft, NF_DROP, NULL);
    nft_rule_end(&writing->nft);
    put_verdict(writing, "forward", fence->outbound ? NFT_SOURCE : NFT_DESTINATION, set, NFT_JUMP,
                chain);
}

static void put_forward(struct writing *writing, const struct podnet_fence *fences,
                        size_t fences_count)
{
    struct nft *nft = &writing->nft;
    nft_chain(nft, &(struct nft_chain){.name = "forward",
                                       .type = "filter",
                                       .hook = NF_INET_FORWARD,
                                       .priority = NF_IP_PRI_FILTER - 3});
    begin_rule(writing, "forward");
    nft_match_state(nft, NF_CT_STATE_BIT(IP_CT_ESTABLISHED) | NF_CT_STATE_BIT(IP_CT_RELATED));
    nft_verdict(nft, NF_ACCEPT, NULL);
    nft_rule_end(nft);
    begin_rule(writing, "forward");
    nft_load_address(nft, NFT_SOURCE, 0);
    nft_load_address(nft, NFT_DESTINATION, 1);
    nft_match_set(nft, "selves", 0, true);
    nft_verdict(nft, NF_ACCEPT, NULL);
    nft_rule_end(nft);
    put_verdict(writing, "forward", NFT_SOURCE, "unknown", NF_DROP, NULL);
    for (size_t i = 0; i < fences_count; i++)
        if (fences[i].outbound)
            put_fence(writing, &fences[i], i);
    put_verdict(writing, "forward", NFT_SOURCE, "machines", NF_ACCEPT, NULL);
    put_verdict(writing, "forward", NFT_DESTINATION, "unknown", NF_DROP, NULL);
    for (size_t i = 0; i < fences_count; i++)
        if (!fences[i].outbound)
            put_fence(writing, &fences[i], i);
}

/* ---- the table */

static int commit(struct podnet *podnet, struct nft *nft, struct error *error)
{
    int result = podnet->rules_socket == NULL
                     ? error_set(error, ERROR_UNSUPPORTED, "the kernel has no nf_tables")
                     : nft_commit(nft, podnet->rules_socket, error);
    return result < 0 ? error_prefix(error, "NetworkPolicies") : 0;
}

static int write_table(struct podnet *podnet, const struct podnet_fence *fences,
                       size_t fences_count, const uint32_t *known, size_t known_count,
                       struct error *error)
{
    char name[TABLE_NAME_BYTES];
    struct writing writing = {.podnet = podnet};
    name_table(podnet, name);
    nft_init(&writing.nft, name);
    nft_table(&writing.nft);
    nft_table_delete(&writing.nft);
    if (fences_count > 0) {
        nft_table(&writing.nft);
        put_selves(&writing, known, known_count);
        put_unknown(&writing, known, known_count);
        put_machines(&writing);
        put_forward(&writing, fences, fences_count);
    }
    int result = writing.elements_count > ELEMENTS_MAX || writing.rules_count >= RULES_MAX
                     ? error_set(error, ERROR_LIMIT,
                                 "NetworkPolicies: more than %d addresses or %d rules come of them",
                                 ELEMENTS_MAX, RULES_MAX)
                     : commit(podnet, &writing.nft, error);
    nft_fini(&writing.nft);
    mem_free(writing.sets);
    return result;
}

int podnet_set_fences(struct podnet *podnet, const struct podnet_fence *fences, size_t fences_count,
                      const uint32_t *known, size_t known_count, struct error *error)
{
    pthread_mutex_lock(&podnet->lock);
    int result = 0;
    if (fences_count > 0 || podnet->fenced)
        result = write_table(podnet, fences, fences_count, known, known_count, error);
    if (result == 0)
        podnet->fenced = fences_count > 0;
    pthread_mutex_unlock(&podnet->lock);
    return result;
}

int podnet_remove_fences(struct podnet *podnet, struct error *error)
{
    return podnet->rules_socket == NULL ? 0 : write_table(podnet, NULL, 0, NULL, 0, error);
}

void podnet_keep_apart(struct podnet *podnet, uint32_t ip)
{
    char name[TABLE_NAME_BYTES];
    struct writing writing = {.podnet = podnet};
    struct error ignored = ERROR_INIT; /* there is no table */
    if (!podnet->fenced || podnet->rules_socket == NULL)
        return;
    name_table(podnet, name);
    nft_init(&writing.nft, name);
    put_address(&writing, "unknown", ip);
    (void)commit(podnet, &writing.nft, &ignored);
    nft_fini(&writing.nft);
}
