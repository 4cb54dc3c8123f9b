/* The pods that have an address, grouped by namespace, workload and labels. */
#ifndef SHOAL_SERVICE_POD_INDEX_H
#define SHOAL_SERVICE_POD_INDEX_H

#include "base/arena.h"
#include "model/decode/network_policy.h"
#include "store/store.h"

struct services;
struct workload;

struct indexed_pod {
    uint32_t ip;
    uint64_t node;
};

/* Pods with the same labels and named ports. */
struct pod_group {
    const struct pod_template *pod_template; /* Valid until the workload is read again. */
    struct model_pairs labels;
    const struct indexed_pod *pods;
    size_t pods_count;
};

/* All that NetworkPolicies can see of one workload. */
struct pod_groups {
    struct arena arena; /* Holds the labels and pods. */
    struct pod_group *items;
    size_t count, capacity;
    uint64_t hash;
};

struct pod_namespace {
    struct arena arena; /* Holds the name and labels. */
    const char *name;
    struct model_pairs labels;
    struct workload **workloads; /* Sorted by UID. */
    size_t workloads_count, workloads_capacity;
};

/* Returns the pod's IP in host byte order, or 0 if it has none or is not running. */
uint32_t services_ip_of(const struct wire_assignment *assignment);
bool services_may_have_ip(enum wire_assignment_state state);
/* Return the template of the pod's own object if it has one, otherwise its workload's, or NULL.
 * `hash` is the pod's template hash XOR its mutation. */
struct pod_template *services_find_template(const struct workload *workload,
                                            const uint8_t pod_uid[static 16], uint64_t hash);
struct pod_template *services_template(const struct workload *workload,
                                       const struct wire_assignment *assignment);

/* O(pods of the workload) for each of its templates. */
struct pod_groups pod_groups_read(const struct workload *workload, const struct store *store);
void pod_groups_fini(struct pod_groups *groups);
/* Returns the number of the named port in the group's pods, or 0 if they do not have it. */
uint16_t pod_group_port(const struct pod_group *group, const struct model_policy_port *port);

/* Sets the name and labels of a namespace, which may be zeroed. Returns true if the labels have
 * changed. */
bool pod_namespace_read(struct pod_namespace *space, const struct store *store, const char *name);
void pod_namespace_fini(struct pod_namespace *space);

/* A namespace without workloads is not in the index, and the result for it is empty. O(log n). */
const struct pod_namespace *pod_index_find(const struct services *services, const char *name);
void pod_index_add(struct services *services, const struct store *store, struct workload *workload);
void pod_index_remove(struct services *services, const struct workload *workload);
/* Like `pod_namespace_read`, if the index has the namespace. */
bool pod_index_relabel(struct services *services, const struct store *store, const char *name);

#endif
