/* Counts the pods in each topology domain, such as a zone, and evaluates podAffinity,
 * podAntiAffinity and topologySpreadConstraints against those counts. */
#include "placement/topology.h"

#include <stdio.h>

#include "base/assert.h"
#include "base/hash.h"
#include "base/memory.h"
#include "base/status/cause.h"
#include "placement/allocator.h"
#include "placement/eligibility.h"

/* An open-addressing table from the hash of a label value to its domain number. */
struct place_domain_index {
    size_t mask;
    uint64_t *hashes;  /* The label hash of each domain. */
    uint32_t *numbers; /* The domain number plus 1; 0 marks a free bucket. */
};

void place_topology_init(struct place_topology *topology, size_t nodes_max)
{
    size_t places = 8;
    while (places < 2 * nodes_max)
        places *= 2;
    *topology = (struct place_topology){
        .domains = MEM_NEW_ARRAY(uint32_t, nodes_max + 1),
        .counts = MEM_NEW_ARRAY(uint32_t, nodes_max + 1),
        .counted = MEM_NEW_ARRAY(bool, nodes_max + 1),
        .index = MEM_NEW(struct place_domain_index),
    };
    *topology->index = (struct place_domain_index){
        .mask = places - 1,
        .hashes = MEM_NEW_ARRAY(uint64_t, nodes_max + 1),
        .numbers = MEM_NEW_ARRAY(uint32_t, places),
    };
}

void place_topology_fini(struct place_topology *topology)
{
    if (topology->index != NULL) {
        mem_free(topology->index->hashes);
        mem_free(topology->index->numbers);
    }
    mem_free(topology->index);
    mem_free(topology->domains);
    mem_free(topology->counts);
    mem_free(topology->counted);
    *topology = (struct place_topology){.domains = NULL};
}

/* Returns the number of the domain with this label value, and adds the domain if it is new. Values
 * are compared only by their 64-bit hashes. */
static uint32_t domain_of(struct place_topology *topology, struct bytes value)
{
    struct place_domain_index *index = topology->index;
    uint64_t hash = hash64(value.data, value.size_bytes, 0);
    size_t at = hash & index->mask;
    while (index->numbers[at] != 0 && index->hashes[index->numbers[at] - 1] != hash)
        at = (at + 1) & index->mask;
    if (index->numbers[at] == 0) {
        index->hashes[topology->domains_count] = hash;
        index->numbers[at] = ++topology->domains_count;
    }
    return index->numbers[at] - 1;
}

void place_topology_add_node(struct place_topology *topology, const struct wire_member *member,
                             const char *key, bool counts)
{
    const struct bytes *value = place_node_label(member, key);
    const uint32_t domain = value != NULL ? domain_of(topology, *value) : PLACE_NO_DOMAIN;
    topology->domains[topology->nodes_count++] = domain;
    if (domain != PLACE_NO_DOMAIN && counts)
        topology->counted[domain] = true;
    topology->is_fresh = false;
}

void place_topology_add_pod(struct place_topology *topology, size_t node)
{
    ASSERT(node < topology->nodes_count);
    topology->pods_count++;
    if (topology->domains[node] != PLACE_NO_DOMAIN)
        topology->counts[topology->domains[node]]++;
    topology->is_fresh = false;
}

bool place_topology_remove_pod(struct place_topology *topology, size_t node)
{
    if (place_topology_count(topology, node) == 0)
        return false;
    ASSERT(topology->pods_count > 0);
    topology->pods_count--;
    topology->counts[topology->domains[node]]--;
    topology->is_fresh = false;
    return true;
}

uint32_t place_topology_count(const struct place_topology *topology, size_t node)
{
    ASSERT(node < topology->nodes_count);
    uint32_t domain = topology->domains[node];
    return domain == PLACE_NO_DOMAIN ? 0 : topology->counts[domain];
}

/* Returns the number of pods in the emptiest domain that a spread constraint includes, from which
 * the skew is measured. As in Kubernetes, it is 0 if there are fewer such domains than minDomains
 * (`domains_min`). The minimum is cached until a count changes. */
static uint32_t least_of(struct place_topology *topology, uint32_t domains_min)
{
    uint32_t counted = 0;
    if (!topology->is_fresh) {
        topology->least = UINT32_MAX;
        for (uint32_t i = 0; i < topology->domains_count; i++)
            if (topology->counted[i] && topology->counts[i] < topology->least)
                topology->least = topology->counts[i];
        topology->is_fresh = true;
    }
    for (uint32_t i = 0; i < topology->domains_count && counted < domains_min; i++)
        counted += topology->counted[i];
    return counted < domains_min || topology->least == UINT32_MAX ? 0 : topology->least;
}

bool place_rule_allows(const struct model_pod_rule *rule, struct place_topology *topology,
                       bool counts_itself, size_t node)
{
    uint32_t domain = topology->domains[node];
    uint32_t count = place_topology_count(topology, node);
    if (!rule->required)
        return true;
    switch (rule->kind) {
    case MODEL_RULE_ANTI_AFFINITY:
        return count == 0;
    case MODEL_RULE_AFFINITY:
        return domain != PLACE_NO_DOMAIN &&
               (count > 0 || (topology->pods_count == 0 && counts_itself));
    case MODEL_RULE_SPREAD:
        break;
    }
    return domain != PLACE_NO_DOMAIN &&
           count + counts_itself <= least_of(topology, rule->domains_min) + rule->skew_max;
}

bool place_rule_is_broken(const struct model_pod_rule *rule, struct place_topology *topology,
                          size_t node)
{
    uint32_t domain = topology->domains[node], fullest = 0;
    for (uint32_t i = 1; i < topology->domains_count; i++)
        if (topology->counts[i] > topology->counts[fullest])
            fullest = i;
    return domain == fullest &&
           topology->counts[domain] > least_of(topology, rule->domains_min) + rule->skew_max;
}

void place_rule_explain(const struct model_pod_rule *rule, const struct place_topology *topology,
                        size_t node, struct place_reason *reason)
{
    if (rule->kind == MODEL_RULE_ANTI_AFFINITY)
        place_reason_set(reason, CAUSE_ANTI_AFFINITY,
                         "podAntiAffinity: a conflicting pod has the same %s", rule->topology_key);
    else if (topology->domains[node] == PLACE_NO_DOMAIN)
        place_reason_set(reason, CAUSE_CONSTRAINTS, "the node has no label %s, which %s needs",
                         rule->topology_key,
                         rule->kind == MODEL_RULE_AFFINITY ? "podAffinity"
                                                           : "topologySpreadConstraints");
    else if (rule->kind == MODEL_RULE_AFFINITY)
        place_reason_set(reason, CAUSE_CONSTRAINTS, "podAffinity: no matching pod has the same %s",
                         rule->topology_key);
    else
        place_reason_set(reason, CAUSE_CONSTRAINTS,
                         "topologySpreadConstraints: the node's %s has enough pods (maxSkew %u)",
                         rule->topology_key, rule->skew_max);
}

int64_t place_rule_points(const struct model_pod_rule *rule, const struct place_topology *topology,
                          size_t node)
{
    int64_t weight = (int64_t)rule->weight;
    int64_t count = place_topology_count(topology, node);
    if (rule->required)
        return 0;
    if (rule->kind == MODEL_RULE_AFFINITY)
        return weight * count;
    /* A node without the label comes last when pods are spread. */
    if (rule->kind == MODEL_RULE_SPREAD && topology->domains[node] == PLACE_NO_DOMAIN)
        count = (int64_t)topology->pods_count + 1;
    return -weight * count;
}
