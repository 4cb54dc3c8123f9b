/* Value types shared by the decoded objects (workload.h, pod.h). Strings and arrays belong to the
 * enclosing struct and live until its _fini. Strings are never NULL unless noted. */
#ifndef SHOAL_SPEC_TYPES_H
#define SHOAL_SPEC_TYPES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct spec_pair {
    const char *key;
    const char *value;
};

/* A string map, such as labels or a nodeSelector. Keys are unique and sorted bytewise. */
struct spec_pairs {
    const struct spec_pair *items;
    size_t count;
};

/* Returns the value for `key`, or NULL. O(log n). */
const char *spec_pairs_get(const struct spec_pairs *pairs, const char *key);
/* Returns true if `pairs` contains every pair in `wanted`, as a nodeSelector requires. */
bool spec_pairs_contain(const struct spec_pairs *pairs, const struct spec_pairs *wanted);

enum spec_selector_operator {
    SPEC_SELECTOR_IN = 0,
    SPEC_SELECTOR_NOT_IN,
    SPEC_SELECTOR_EXISTS,
    SPEC_SELECTOR_DOES_NOT_EXIST,
};

struct spec_selector_expression {
    const char *key;
    enum spec_selector_operator operator;
    const char *const *values;
    size_t values_count;
};

/* A label selector. All of `match_labels` and `expressions` must match; an empty selector matches
 * everything. */
struct spec_selector {
    struct spec_pairs match_labels;
    const struct spec_selector_expression *expressions;
    size_t expressions_count;
};

bool spec_selector_matches(const struct spec_selector *selector, const struct spec_pairs *labels);

enum spec_protocol {
    SPEC_PROTOCOL_TCP = 0,
    SPEC_PROTOCOL_UDP,
    SPEC_PROTOCOL_SCTP,
};
/* "TCP", "UDP" and "SCTP", NULL-terminated. */
extern const char *const spec_protocol_names[];

/* A host port that a pod reserves. Pods with the same port and protocol and an overlapping
 * `host_ip` cannot share a node. */
struct spec_host_port {
    uint16_t port;
    enum spec_protocol protocol;
    const char *host_ip; /* "" for all addresses of the node. */
};

/* Returns true if the two ports cannot share a node. */
bool spec_host_port_conflicts(const struct spec_host_port *a, const struct spec_host_port *b);

/* A bitmask of the privileges that a pod requests (spec/podsecurity.h). */
typedef uint32_t spec_privileges_t;

enum spec_taint_effect {
    SPEC_TAINT_ANY = 0, /* Matches every effect; tolerations only. */
    SPEC_TAINT_NO_SCHEDULE,
    SPEC_TAINT_PREFER_NO_SCHEDULE,
    SPEC_TAINT_NO_EXECUTE,
};

#define SPEC_TOLERATE_FOREVER INT64_MAX

struct spec_toleration {
    const char *key; /* "" with `exists` tolerates every key. */
    const char *value;
    bool exists; /* True for the operator Exists, false for Equal. */
    enum spec_taint_effect effect;
    int64_t seconds; /* tolerationSeconds, or MODEL_TOLERATE_FOREVER if unset. */
};

/* `effect` is the taint's effect and must not be MODEL_TAINT_ANY. */
bool spec_toleration_matches(const struct spec_toleration *toleration, const char *taint_key,
                             const char *taint_value, enum spec_taint_effect effect);

/* An extended resource such as nvidia.com/gpu, in whole units. */
struct spec_resource {
    const char *name;
    uint64_t count;
};

enum spec_restart_policy {
    SPEC_RESTART_ALWAYS = 0,
    SPEC_RESTART_ON_FAILURE,
    SPEC_RESTART_NEVER,
};

/* A pod's effective requests, as in Kubernetes. For each resource, this is the larger of the sum
 * over all containers and the largest init container. A missing request defaults to the limit. */
struct spec_requests {
    uint64_t cpu_milli;
    uint64_t memory_bytes;
    uint64_t ephemeral_bytes;
    const struct spec_resource *extended; /* Sorted by name; counts are positive. */
    size_t extended_count;
};

#endif
