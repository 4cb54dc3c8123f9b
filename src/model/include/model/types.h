/* Value types shared by the decoded objects (workload.h, pod.h). Strings and arrays belong to the
 * enclosing struct and live until its _fini. Strings are never NULL unless noted. */
#ifndef SHOAL_MODEL_TYPES_H
#define SHOAL_MODEL_TYPES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "model/kube/kubernetes.h"

/* Returns true if `pairs` contains every pair in `wanted`, as a nodeSelector requires. */
bool model_pairs_contain(const struct model_pairs *pairs, const struct model_pairs *wanted);

enum model_selector_operator {
    MODEL_SELECTOR_IN = 0,
    MODEL_SELECTOR_NOT_IN,
    MODEL_SELECTOR_EXISTS,
    MODEL_SELECTOR_DOES_NOT_EXIST,
};

struct model_selector_expression {
    const char *key;
    enum model_selector_operator operator;
    const char *const *values;
    size_t values_count;
};

/* A label selector. All of `match_labels` and `expressions` must match; an empty selector matches
 * everything. */
struct model_selector {
    struct model_pairs match_labels;
    const struct model_selector_expression *expressions;
    size_t expressions_count;
};

bool model_selector_matches(const struct model_selector *selector,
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

enum model_taint_effect {
    MODEL_TAINT_ANY = 0, /* Matches every effect. Valid only in a toleration. */
    MODEL_TAINT_NO_SCHEDULE,
    MODEL_TAINT_PREFER_NO_SCHEDULE,
    MODEL_TAINT_NO_EXECUTE,
};

#define MODEL_TOLERATE_FOREVER INT64_MAX

struct model_toleration {
    const char *key; /* If `exists` is set, "" matches every key. */
    const char *value;
    bool exists; /* True for the operator Exists, false for Equal. */
    enum model_taint_effect effect;
    int64_t seconds; /* tolerationSeconds, or MODEL_TOLERATE_FOREVER if unset. */
};

/* Returns true if the toleration matches the taint. `effect` must not be MODEL_TAINT_ANY. */
bool model_toleration_matches(const struct model_toleration *toleration, const char *taint_key,
                              const char *taint_value, enum model_taint_effect effect);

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
};

#endif
