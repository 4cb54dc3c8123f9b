/*
 * Rules about other pods: podAffinity, podAntiAffinity and topologySpreadConstraints. A topology
 * counts, for one rule, the pods in each domain: the nodes with one value of the rule's label, such
 * as a zone. Nodes are named by their place in a list that the caller keeps.
 */
#ifndef SHOAL_PLACE_TOPOLOGY_H
#define SHOAL_PLACE_TOPOLOGY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "place/ledger.h"
#include "spec/workload.h"
#include "wire/wire.h"

#define PLACE_NO_DOMAIN UINT32_MAX /* of a node without the label */

struct place_topology {
    uint32_t *domains; /* of each node */
    uint32_t *counts;  /* pods in each domain */
    bool *counted;     /* of each domain: the rule compares it with others (SPREAD) */
    size_t nodes_count;
    uint32_t domains_count;
    uint32_t pods_count;
    uint32_t least; /* pods in a counted domain, when is_fresh */
    bool is_fresh;
    struct place_domain_index *index; /* while nodes are added */
};

/* No pods are counted yet. Freed with place_topology_fini. */
void place_topology_init(struct place_topology *topology, size_t nodes_max);
void place_topology_fini(struct place_topology *topology); /* zeroed structs are fine */
/* The next node of the list. `counts`: its domain is one that SPREAD compares. */
void place_topology_add_node(struct place_topology *topology, const struct wire_member *member,
                             const char *key, bool counts);
/* One more pod that the rule counts runs on the node. */
void place_topology_add_pod(struct place_topology *topology, size_t node);
/* The reverse. False: none is counted in the node's domain. */
bool place_topology_remove_pod(struct place_topology *topology, size_t node);
/* Pods in the node's domain; 0 without one. */
uint32_t place_topology_count(const struct place_topology *topology, size_t node);

/* Whether the rule lets another pod run on the node. `counts_itself`: the rule counts that pod,
 * too. A required NEAR then lets the first pod run anywhere, as in Kubernetes. O(1), and O(domains)
 * once after a pod was added. */
bool place_rule_allows(const struct spec_pod_rule *rule, struct place_topology *topology,
                       bool counts_itself, size_t node);
/* Of a required SPREAD: the node's domain has more pods than the rule lets it have, and it is the
 * first of the fullest. */
bool place_rule_is_broken(const struct spec_pod_rule *rule, struct place_topology *topology,
                          size_t node);
/* Why it does not, for `describe`. */
void place_rule_explain(const struct spec_pod_rule *rule, const struct place_topology *topology,
                        size_t node, char reason[static PLACE_REASON_BYTES]);
/* What a preference is worth on the node, for place_candidate.points. */
int64_t place_rule_points(const struct spec_pod_rule *rule, const struct place_topology *topology,
                          size_t node);

#endif
