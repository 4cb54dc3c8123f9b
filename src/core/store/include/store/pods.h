/* Loops that skip assignments without decoding them (docs/adr/0287). See also store/loops.h.
 *
 * An assignment is *passive* if it is that of a Job's pod that has succeeded and holds no
 * resources. */
#ifndef SHOAL_STORE_PODS_H
#define SHOAL_STORE_PODS_H

#include "store/loops.h"

/* The assignments of a namespace, or of all if it is "", in the order of STORE_ASSIGNMENTS_FOREACH.
 * `after_` may be NULL. */
#define STORE_PODS_FOREACH(assignment, store_, namespace_name, after_, skips_passive)              \
    for (struct store_assignments_walk assignment##_walk = {.store = (store_), .after = (after_)}; \
         !assignment##_walk.position.has_begun;)                                                   \
        for (const struct wire_assignment *assignment;                                             \
             (assignment = store_next_pod(&assignment##_walk, namespace_name, skips_passive)) !=   \
             NULL;)

/* STORE_NODE_ASSIGNMENTS_FOREACH without the passive ones. */
#define STORE_NODE_PODS_FOREACH(assignment, store_, node_)                                         \
    STORE_LOOP(assignment, struct store_assignments_walk, store_next_pod_of_node,                  \
               .store = (store_), .node = (node_))

/* Makes the loops visit an assignment although it is passive, until it next changes. */
void store_wake_assignment(struct store *store, uint64_t node, const uint8_t pod_uid[static 16]);
/* Counts the assignments with this name in one slot of each workload whose name is the first
 * `workload_name_bytes` of it. O(log n). */
size_t store_count_pods_named(const struct store *store, const char *namespace_name,
                              const char *pod_name, size_t workload_name_bytes, uint32_t ordinal);
/* Returns the newest generation in which the node has announced all its assignments, or 0. The
 * store has no assignment of an earlier one. */
uint64_t store_complete_generation(const struct store *store, uint64_t node);
const struct wire_assignment *store_next_pod(struct store_assignments_walk *walk,
                                             const char *namespace_name, bool skips_passive);
const struct wire_assignment *store_next_pod_of_node(struct store_assignments_walk *walk);

#endif
