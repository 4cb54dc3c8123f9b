/* Value types shared by the decoded objects (workload.h, pod.h). Strings and arrays belong to the
 * enclosing struct and live until its _fini. Strings are never NULL unless noted. */
#ifndef SHOAL_MODEL_TYPES_H
#define SHOAL_MODEL_TYPES_H

#include <stddef.h>
#include <stdint.h>

#include "model/kube/kubernetes.h"

/* Returns true if `pairs` contains every pair in `wanted`, as a nodeSelector requires. */
bool model_pairs_contain(const struct model_pairs *pairs, const struct model_pairs *wanted);

/* `value` is that of the requirement's label, or NULL if the label is missing. */
bool model_requirement_matches(const struct kube_label_selector_requirement *requirement,
                               const char *value);
/* An empty or unset selector matches everything. */
bool model_selector_matches(const struct kube_label_selector *selector,
                            const struct model_pairs *labels);

enum model_protocol {
    MODEL_PROTOCOL_TCP = 0,
    MODEL_PROTOCOL_UDP,
    MODEL_PROTOCOL_SCTP,
};
/* "TCP", "UDP" and "SCTP", NULL-terminated. */
extern const char *const model_protocol_names[];

/* A host port that a pod reserves. Pods with the same port and protocol and an overlapping
 * `host_ip` cannot share a node. */
struct model_host_port {
    uint16_t port;
    enum model_protocol protocol;
    const char *host_ip; /* "" for all addresses of the node. */
};

/* Returns true if the two ports cannot share a node. */
bool model_host_port_conflicts(const struct model_host_port *a, const struct model_host_port *b);

/* A bitmask of the privileges that a pod requests (model/admission/pod_security.h). */
typedef uint32_t model_privileges_t;

#define MODEL_TOLERATE_FOREVER INT64_MAX

/* Returns true if the toleration matches the taint. `effect` must be set. */
bool model_toleration_matches(const struct kube_toleration *toleration, const char *taint_key,
                              const char *taint_value, enum kube_taint_effect effect);

/* An extended resource such as nvidia.com/gpu, in whole units. */
struct model_resource {
    const char *name;
    uint64_t count;
};

enum model_restart_policy {
    MODEL_RESTART_ALWAYS = 0,
    MODEL_RESTART_ON_FAILURE,
    MODEL_RESTART_NEVER,
};

/* A pod's effective requests, as in Kubernetes. For each resource, this is the sum over the
 * containers, or the largest init container's request if that is greater. A missing request
 * defaults to the limit. */
struct model_requests {
    uint64_t cpu_milli;
    uint64_t memory_bytes;
    uint64_t ephemeral_bytes;
    const struct model_resource *extended; /* Sorted by name; counts are positive. */
    size_t extended_count;
    /* A hash of the pods with which its one GPU may be shared (model/pod/gpu_sharing.h), or 0. */
    uint64_t gpu_group;
    const char *gpu_ids; /* The GPUs that it may get (model/pod/gpu_sharing.h), or NULL for any. */
};

/* Returns the count of an extended resource, which may be 0. */
uint64_t model_requests_count(const struct model_requests *requests, const char *name);

#endif
