/* Evaluates inter-pod rules: a workload's podAffinity, podAntiAffinity and
 * topologySpreadConstraints, and other workloads' required podAntiAffinity against it. Counts come
 * from assignments, so nodes with the same state agree. A pod is matched by the labels of its
 * workload's current template. */
#ifndef SHOAL_CONTROLLERS_CANDIDATES_AFFINITY_H
#define SHOAL_CONTROLLERS_CANDIDATES_AFFINITY_H

#include "controllers/control.h"
#include "placement/topology.h"
#include "store/assignments.h"

struct control_workload;
struct pod_info;
struct reconcile_context;

struct affinity_rule {
    const struct model_pod_rule *rule;
    const struct control_workload *owner; /* The workload that defines the rule. */
    bool counts_itself;                   /* The rule also selects the pods being placed. */
    struct place_topology topology;       /* Its nodes are indexed like `view->members`. */
};

/* The inter-pod rules that affect a workload. Zeroed if there are none or they are not computed
 * yet. */
struct affinity {
    struct affinity_rule *rules;
    size_t count, capacity;
    struct affinity_pod {
        size_t rule, member;
    } *excluded;
    size_t excluded_count, excluded_capacity;
    size_t cost_bytes; /* The work of finding the rules; see RUN_BYTES_MAX. */
};

/* Finds the rules that affect a workload. `spec` is the workload's and must outlive the result.
 * O(1) if no workload has a rule; otherwise O(members + workloads + matching assignments) per
 * rule. */
void affinity_find(const struct control *control, const struct control_view *view,
                   const struct control_workload *workload, const struct model_workload *spec,
                   struct affinity *ret_affinity);
void affinity_fini(struct affinity *affinity);

/* Returns true if the rules allow a pod on `member`, an index into `view->members`. */
bool affinity_allows(const struct affinity *affinity, size_t member);
/* Returns true, with a reason, if a rule excludes `member`. */
bool affinity_explain(const struct affinity *affinity, size_t member,
                      char ret_reason[static PLACE_REASON_BYTES]);
int64_t affinity_points(const struct affinity *affinity, size_t member);
/* Counts another running or planned pod of the workload on `member`. */
void affinity_add(struct affinity *affinity, size_t member);

/* Removes a slot's current pods from the affinity and spread counts, because they are about to be
 * replaced. They still count for podAntiAffinity. Undo with `affinity_restore`. */
void affinity_exclude_slot(const struct control_view *view, const struct control_workload *workload,
                           uint32_t ordinal, struct affinity *affinity);
void affinity_restore(struct affinity *affinity);
/* Returns true if any required rule affects the workload's pods. O(rules of all workloads). */
bool affinity_applies(const struct control *control, const struct control_view *view,
                      const struct control_workload *workload);
/* Returns true if anti-affinity forbids a pod of the workload on this node. The node that offers
 * the slot checks the other rules, because it knows its own recent placements. Adds its work
 * to `control->run_bytes`. */
bool affinity_forbids(struct control *control, const struct control_view *view,
                      const struct control_workload *workload, const struct model_workload *spec,
                      char ret_reason[static PLACE_REASON_BYTES]);

/* Visits the assignments that the rule selects, in no particular order. The callback returns false
 * to stop. Returns the number of workloads and assignments that it examined. */
size_t affinity_each_assignment(const struct control *control, const struct control_view *view,
                                const struct control_workload *workload,
                                const struct affinity_rule *rule,
                                store_assignment_brief_visit visit, void *context);

/* Schedules the workloads whose placement depends on this workload's pods, after those have
 * changed. O(1) if no workload has a required rule. */
void affinity_notify_dependents(const struct reconcile_context *ctx,
                                const struct control_workload *workload);

/* Caches the spec's pod labels and whether it has required affinity rules. Call this with a NULL
 * `spec` before freeing the spec. */
void affinity_note_spec(struct control *control, struct control_workload *workload,
                        const struct model_workload *spec);
void affinity_free_labels(struct control_workload *workload);

#endif
