/* Keeps the compiled NetworkPolicies of each namespace that has pods on one node, until something
 * changes that they depend on (docs/adr/0286). */
#ifndef SHOAL_SERVICE_POLICY_TENANTS_H
#define SHOAL_SERVICE_POLICY_TENANTS_H

#include "src/core/service/policy_compiler.h"

/* A change only marks a tenant. Its memory stays until `services_compile_policies`, because another
 * thread may be installing the rules. */
struct policy_tenant {
    struct arena arena; /* Holds everything that the other fields point to. */
    /* The grants refer to `sets`. `policy_name` is NULL if the namespace has no policy. */
    struct policy_namespace result;
    const struct hashed_set *sets;
    size_t sets_count;
    /* For an exhausted resource, this is one more than the budget was. */
    size_t used[POLICY_RESOURCES];
    enum policy_resource exhausted;
    bool is_stale;
    /* The selectors whose pods the rules depend on. Valid only unless `is_stale`. */
    const struct model_policy_peer *const *peers;
    size_t peers_count;
    bool selects_namespaces; /* One of `peers` does. */
    /* The remaining budget for matching changed pods against `peers`. Beyond it, compiling the
     * rules again is cheaper. */
    size_t spare_steps;
};

/* These mark the affected tenants, and advance `policies_revision` if there are any. */
void policy_tenants_pods_changed(struct services *services, const struct workload *workload,
                                 const struct pod_groups *before);
void policy_tenants_policy_changed(struct services *services, const char *namespace_name);
void policy_tenants_labels_changed(struct services *services);

/* Leaves exactly the tenants that have pods on `node`, with current `result.pods`. Only those with
 * readable policies can remain stale. */
void policy_tenants_list(struct services *services, uint64_t node);
/* Compiles the policies of a listed tenant. It has no rules if they exhaust the budget. */
void policy_tenant_compile(const struct services *services, struct policy_tenant *tenant,
                           const size_t budget[static POLICY_RESOURCES]);
void policy_tenants_free(struct services *services);

#endif
