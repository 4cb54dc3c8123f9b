/* Evaluates podAffinity, podAntiAffinity and topologySpreadConstraints. A topology counts the pods
 * in each domain for one rule. A domain is the set of nodes with one value of the rule's label,
 * such as a zone. Nodes are identified by their index in the caller's list. */
#ifndef SHOAL_PLACEMENT_TOPOLOGY_H
#define SHOAL_PLACEMENT_TOPOLOGY_H

#include <stddef.h>
#include <stdint.h>

#include "model/decode/workload.h"
#include "placement/allocator.h"
#include "placement/reason.h"
#include "wire/wire.h"

#define PLACE_NO_DOMAIN UINT32_MAX /* The domain of a node without the label. */

struct place_topology {
    uint32_t *domains; /* Per node: its domain. */
    uint32_t *counts;  /* Per domain: its number of pods. */
    bool *counted;     /* Per domain: whether a spread constraint includes it. */
    size_t nodes_count;
    uint32_t domains_count;
    uint32_t pods_count;
    uint32_t least; /* The fewest pods in any included domain; cached while `is_fresh`. */
    bool is_fresh;
    struct place_domain_index *index; /* Lookup table, needed only while adding nodes. */
};

/* Initializes an empty topology for up to `nodes_max` nodes. Free it with `place_topology_fini`. */
void place_topology_init(struct place_topology *topology, size_t nodes_max);
void place_topology_fini(struct place_topology *topology);
/* Adds a node, which gets the next index. Its domain is its value for the label `key`. If `counts`
 * is true for any node of a domain, a spread constraint includes that domain when it looks for the
 * emptiest one. */
void place_topology_add_node(struct place_topology *topology, const struct wire_member *member,
                             const char *key, bool counts);
void place_topology_add_pod(struct place_topology *topology, size_t node);
/* Undoes `place_topology_add_pod`. Returns false if the node's domain has no pods. */
bool place_topology_remove_pod(struct place_topology *topology, size_t node);
/* Returns the number of pods in the node's domain; 0 if it has no domain. */
uint32_t place_topology_count(const struct place_topology *topology, size_t node);

/* Returns true if the rule allows another pod on the node. `counts_itself` means that the rule also
 * selects that pod; a required podAffinity then lets the first pod run anywhere, as in Kubernetes.
 * O(1), and O(domains) once after a pod was added. */
bool place_rule_allows(const struct model_pod_rule *rule, struct place_topology *topology,
                       bool counts_itself, size_t node);
/* Returns true if the node's domain is the fullest one, and exceeds the emptiest by more than the
 * spread constraint's maxSkew. Of several equally full domains, only the first counts, so that they
 * do not all give up a pod at once. */
bool place_rule_is_broken(const struct model_pod_rule *rule, struct place_topology *topology,
                          size_t node);
/* Writes why the rule excludes the node, for `describe`. */
void place_rule_explain(const struct model_pod_rule *rule, const struct place_topology *topology,
                        size_t node, struct place_reason *reason);
/* Returns the node's score for a preferred rule, for `place_candidate.points`. */
int64_t place_rule_points(const struct model_pod_rule *rule, const struct place_topology *topology,
                          size_t node);

#endif
