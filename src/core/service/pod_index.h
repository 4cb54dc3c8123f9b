/* A snapshot of the pods that have an address, grouped for matching against selectors. */
#ifndef SHOAL_SERVICE_POD_INDEX_H
#define SHOAL_SERVICE_POD_INDEX_H

#include "src/core/service/services_internal.h"

struct indexed_pod {
    uint32_t ip;
    uint64_t node;
};

/* Pods with the same labels and named ports. */
struct pod_group {
    const struct pod_template *pod_template;
    struct model_pairs labels;
    size_t pods_begin, pods_end;
};

struct pod_namespace {
    const char *name;
    size_t groups_begin, groups_end;
    bool has_labels; /* Read on first use, by `pod_index_labels`. */
    struct model_pairs labels;
};

/* Invariant: `namespaces` is sorted by name. Valid until the services or the store change, and only
 * within a step. */
struct pod_index {
    const struct store *store;
    struct arena arena;
    struct pod_namespace *namespaces;
    size_t namespaces_count;
    struct pod_group *groups;
    size_t groups_count, groups_capacity;
    struct indexed_pod *pods;
    size_t pods_count, pods_capacity;
};

/* O(pods + workloads log workloads). */
void pod_index_init(struct pod_index *index, const struct services *services,
                    const struct store *store);
void pod_index_fini(struct pod_index *index);
/* Returns the labels of the Namespace object. */
const struct model_pairs *pod_index_labels(struct pod_index *index, struct pod_namespace *space);
/* Returns the number of the named port in the group's pods, or 0 if they do not have it. */
uint16_t pod_group_port(const struct pod_group *group, const struct model_policy_port *port);

#endif
