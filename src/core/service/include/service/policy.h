/*
 * The cluster's NetworkPolicies, compiled to addresses and ports for the pods of one node. Pure.
 *
 * Only the first packet of a connection is checked; responses always pass. Nodes (probes, the
 * ingress proxy) can always connect to pods, and pods to the node that they run on (DNS).
 *
 * Each namespace is compiled on its own, within a budget. If that fails, the namespace is isolated:
 * its pods on this node neither open nor accept connections. See docs/adr/0057.
 */
#ifndef SHOAL_SERVICE_POLICY_H
#define SHOAL_SERVICE_POLICY_H

#include "base/ranges.h"
#include "model/decode/network_policy.h"
#include "service/service.h"

/* A set index that means no restriction. */
#define POLICY_ANY UINT32_MAX

/* Allows connections with `peers` on `ports`. Both are indexes into `policy_result.sets`. */
struct policy_grant {
    uint32_t peers;
    uint32_t ports; /* POLICY_ANY means all ports of all protocols. */
    enum model_protocol protocol;
};

/* Restricts `pods` to the connections that `grants` allow: incoming for MODEL_POLICY_INGRESS,
 * otherwise outgoing. */
struct policy_rule {
    enum model_policy_direction direction;
    struct number_set pods;
    const struct policy_grant *grants;
    size_t grants_count;
};

/* A namespace that has policies and local pods. */
struct policy_namespace {
    const char *name;
    struct number_set pods; /* The pods on this node. */
    const struct policy_rule *rules;
    size_t rules_count;
    /* The reason why all of `pods` must be isolated, or NULL. If set, there are no rules. */
    const char *problem;
    /* The policy that caused `problem`, or else the namespace's first policy. */
    const char *policy_name;
};

struct policy_result {
    /* True if the cluster has any policy. A new pod must then wait until its rules are known. */
    bool active;
    const struct policy_namespace *namespaces;
    size_t namespaces_count;
    const struct number_set *sets; /* None of the sets is empty. */
    size_t sets_count;
    struct number_set pods; /* All pods on this node that the compilation covered. */
    /* The highest usage of a namespace's or the node's budget; 100 if a namespace is isolated for
     * exceeding it. */
    uint32_t budget_percent;
};

/* Returns a number that increases when the result may have changed; 0 if there never was a
 * policy. */
uint64_t services_policies_revision(const struct services *services);

#endif
