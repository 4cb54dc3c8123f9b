/* Compiles the NetworkPolicies of one namespace within a budget. */
#ifndef SHOAL_SERVICE_POLICY_COMPILER_H
#define SHOAL_SERVICE_POLICY_COMPILER_H

#include "src/core/service/services_internal.h"

enum policy_resource {
    POLICY_STEPS,    /* CPU time, in steps of about one string comparison each. */
    POLICY_RULES,    /* Kernel rules, one per grant. */
    POLICY_SETS,     /* Distinct address or port sets that have more than one range. */
    POLICY_ELEMENTS, /* Total ranges in the POLICY_SETS sets. */
    POLICY_RESOURCES,
};

struct hashed_set {
    struct number_set set;
    uint64_t hash; /* Only for more than one range. */
};

/* Invariant: once `exhausted` is set, nothing more is produced, and all loops end early. */
struct policy_compiler {
    const struct services *services;
    struct arena *arena; /* Holds the results. */
    size_t budget[POLICY_RESOURCES];
    /* The resource that ran out, or POLICY_RESOURCES if none did. */
    enum policy_resource exhausted;
    struct hashed_set *sets;
    size_t sets_count, sets_capacity;
    uint32_t *shared; /* The indexes of the sets of more than one range. */
    size_t shared_count, shared_capacity;
    struct number_range *scratch; /* The set under construction. */
    size_t scratch_count, scratch_capacity;
    const struct model_policy_peer **peers; /* The selectors that were evaluated. */
    size_t peers_count, peers_capacity;
};

/* A pod group with pods on this node, and the traffic allowed for it so far in one direction. */
struct policy_target {
    const struct pod_group *group;
    struct number_set pods;
    bool selected;   /* Selected by the policy being compiled. */
    bool has_policy; /* Selected by any policy. */
    struct policy_grant *grants;
    size_t grants_count, grants_capacity;
};

/* Returns the cost of matching the selector once. */
size_t policy_selector_steps(const struct kube_label_selector *selector);
/* Adds what `policy` grants to the targets that it selects. They must belong to `space`. */
void policy_compile(struct policy_compiler *compiler, const struct pod_namespace *space,
                    const struct model_network_policy *policy,
                    enum model_policy_direction direction, struct policy_target *targets,
                    size_t targets_count);

#endif
