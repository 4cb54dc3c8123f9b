/* Compiles the NetworkPolicies of one namespace within a budget. Used by policy_budget.c. */
#ifndef SHOAL_SERVICE_POLICY_COMPILER_H
#define SHOAL_SERVICE_POLICY_COMPILER_H

#include "src/core/service/pod_index.h"

enum policy_resource {
    POLICY_STEPS,    /* CPU time, in steps of about one string comparison each. */
    POLICY_RULES,    /* Kernel rules, one per grant. */
    POLICY_SETS,     /* Distinct address or port sets that have more than one range. */
    POLICY_ELEMENTS, /* Total ranges in the POLICY_SETS sets. */
    POLICY_RESOURCES,
};

/* Invariant: once `exhausted` is set, nothing more is produced, and all loops end early. */
struct policy_compiler {
    struct pod_index *index;
    struct arena *arena; /* Holds the results. */
    size_t budget[POLICY_RESOURCES];
    /* The resource that ran out, or POLICY_RESOURCES if none did. */
    enum policy_resource exhausted;
    /* Shared by all namespaces. `shared` lists the sets of more than one range. */
    struct number_set *sets;
    size_t sets_count, sets_capacity;
    struct shared_set {
        uint64_t hash;
        uint32_t index;
    } *shared;
    size_t shared_count, shared_capacity;
    struct number_range *scratch; /* The set under construction. */
    size_t scratch_count, scratch_capacity;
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

/* Adds what `policy` grants to the targets that it selects. They must belong to `space`. */
void policy_compile(struct policy_compiler *compiler, struct pod_namespace *space,
                    const struct model_network_policy *policy,
                    enum model_policy_direction direction, struct policy_target *targets,
                    size_t targets_count);

#endif
