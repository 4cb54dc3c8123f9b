/* Evaluates inter-pod rules: a pod's podAffinity, podAntiAffinity and topologySpreadConstraints,
 * and the required podAntiAffinity of other pods against it. Counts come from assignments, so nodes
 * with the same state agree. Every pod has its own labels and rules (templates/profiles.h). */
#ifndef SHOAL_CONTROLLERS_SCHEDULING_AFFINITY_H
#define SHOAL_CONTROLLERS_SCHEDULING_AFFINITY_H

#include "controllers/control.h"
#include "model/kube/shoal.h"
#include "placement/reason.h"
#include "placement/topology.h"
#include "src/core/controllers/templates/profiles.h"
#include "src/core/controllers/workloads/controller.h"

struct reconcile_context;

/* A pod that a required podAffinity or podAntiAffinity counts. */
struct affinity_match {
    struct pod_info pod;
    size_t member;
    bool is_original; /* The rule would also count it if no pod had been relabeled. */
};

struct affinity_rule {
    const struct model_pod_rule *rule;
    /* The rule is not the pod's own. It stands for all required podAntiAffinity rules of other pods
     * that have this topologyKey and select the pod. */
    bool is_foreign;
    bool counts_itself;             /* The rule also selects the pod being placed. */
    bool counts_siblings;           /* It selects the new pods of other slots. */
    struct place_topology topology; /* Its nodes are indexed like `view->members`. */
    struct affinity_match *matches;
    size_t matches_count, matches_capacity;
};

/* The inter-pod rules that affect a pod. Zeroed if they are not computed yet. */
struct affinity {
    const struct control *control;
    struct pod_traits pod;
    const struct kube_partial_object
        *mutated; /* Owns the labels of `pod`, if they come from a PodAdmission. */
    /* A rule depends on a label that differs between the pods of one template, so the counts must
     * be computed for each slot. */
    bool reads_slot;
    struct affinity_rule *rules; /* The pod's own come first. */
    size_t count, capacity;
    struct affinity_pod {
        size_t rule, member;
    } *excluded;
    size_t excluded_count, excluded_capacity;
    size_t *planned; /* The members that were passed to `affinity_add`. */
    size_t planned_count, planned_capacity;
    size_t cost_bytes; /* The work of finding the rules; see RUN_BYTES_MAX. */
};

/* ---- affinity.c */
/* Finds the rules that affect the new pods of `spec`, which is any version of the workload and must
 * outlive the result. `affinity_exclude_slot` narrows them to one pod. O(1) if no workload has a
 * rule; otherwise O(members + workloads + matching assignments) per rule. */
void affinity_find(const struct control *control, const struct control_view *view,
                   const struct control_workload *workload, const struct model_workload *spec,
                   struct affinity *ret_affinity);
/* Like `affinity_find`, but for exactly this pod. `is_apart_only` leaves out all but required
 * podAntiAffinity. */
void affinity_find_pod(const struct control *control, const struct control_view *view,
                       const struct pod_traits *pod, bool is_apart_only,
                       struct affinity *ret_affinity);
struct pod_traits affinity_new_pod(const struct control_workload *workload,
                                   const struct model_workload *spec, uint32_t ordinal);
void affinity_fini(struct affinity *affinity);

/* Returns true if the rules allow a pod on `member`, an index into `view->members`. */
bool affinity_allows(const struct affinity *affinity, size_t member);
/* Returns true, with a reason, if a rule excludes `member`. */
bool affinity_explain(const struct affinity *affinity, size_t member,
                      struct place_reason *ret_reason);
int64_t affinity_points(const struct affinity *affinity, size_t member);
/* Counts another running or planned pod of the workload on `member`. */
void affinity_add(struct affinity *affinity, size_t member);

/* Narrows the rules to the slot's next pod. The slot's current pods are about to be replaced, so it
 * also removes them from the counts for podAffinity and spread constraints, until
 * `affinity_restore`. They still count for podAntiAffinity. Returns the work that it took, which is
 * not added to `cost_bytes`. */
size_t affinity_exclude_slot(const struct control_view *view,
                             const struct control_workload *workload, uint32_t ordinal,
                             struct affinity *affinity);
void affinity_restore(struct affinity *affinity);
/* Returns true if anti-affinity forbids the slot's new pod on this node. `spec` is that of the pod
 * as it was admitted. The node that offers the slot checks the other rules, because it knows its
 * own recent placements. Adds its work to `control->run_bytes`. */
bool affinity_forbids(struct control *control, const struct control_view *view,
                      struct control_workload *workload, const struct model_workload *spec,
                      uint32_t ordinal, struct place_reason *ret_reason);

/* ---- affinity_dependents.c */
/* The work budget that comparing one rule with a node, a workload or a pod uses; see
 * RUN_BYTES_MAX. */
#define COMPARISON_BYTES 2

/* The namespaces of a rule of `owner`. The last result is cached, because workloads are sorted by
 * namespace. */
struct rule_scope {
    const struct control_view *view;
    const struct model_pod_rule *rule;
    const struct control_workload *owner;
    struct bytes last_namespace;
    bool includes_last;
};
bool rule_scope_includes(struct rule_scope *scope, const struct control_workload *workload);

static inline bool rule_is_hard_anti_affinity(const struct model_pod_rule *rule)
{
    return rule->required && rule->kind == MODEL_RULE_ANTI_AFFINITY;
}

/* Returns true if a pod of `workload` may have a required rule that selects a pod of `other`. With
 * `is_apart_only`, only podAntiAffinity counts. It does not visit the pods, so true may be a false
 * positive. */
bool affinity_may_select(const struct control_view *view, const struct control_workload *workload,
                         const struct control_workload *other, bool is_apart_only);
/* Returns true if a required rule may affect the workload's pods. O(rules of all workloads). */
bool affinity_applies(const struct control *control, const struct control_view *view,
                      const struct control_workload *workload);
/* Schedules the workloads whose placement depends on this workload's pods, after those have
 * changed. O(1) if no workload has a required rule. */
void affinity_notify_dependents(const struct reconcile_context *ctx,
                                const struct control_workload *workload);
/* Updates the workload's profiles, which invalidates every `struct affinity`. */
void affinity_refresh(const struct reconcile_context *ctx, struct control_workload *workload);

#endif
