/* Evaluates inter-pod rules: a workload's podAffinity, podAntiAffinity and
 * topologySpreadConstraints, and other workloads' required podAntiAffinity against it. Counts come
 * from assignments, so nodes with the same state agree. A pod is matched by the labels of its
 * workload's current template. */
#ifndef SHOAL_CONTROL_NEIGHBOURS_H
#define SHOAL_CONTROL_NEIGHBOURS_H

#include "control/control.h"
#include "place/topology.h"
#include "store/claims.h"

struct control_workload;
struct held;
struct reconcile_context;

struct neighbour_rule {
    const struct spec_pod_rule *rule;
    const struct control_workload *owner; /* The workload that defines the rule. */
    bool counts_itself;                   /* The rule also selects the pods being placed. */
    struct place_topology topology;       /* Indexed like the members of the view. */
};

/* A zeroed struct means not yet computed, or no rules. */
struct neighbours {
    struct neighbour_rule *rules;
    size_t count, capacity;
    struct neighbour_pod {
        size_t rule, member;
    } * left_out;
    size_t left_out_count, left_out_capacity;
};

/* Finds the rules that affect a workload. `spec` is the workload's and must outlive the result.
 * O(1) if no workload has a rule; otherwise O(members + workloads + matching assignments) per
 * rule. */
void neighbours_find(const struct control *control, const struct control_view *view,
                     const struct control_workload *workload, const struct spec_workload *spec,
                     struct neighbours *ret_neighbours);
void neighbours_fini(struct neighbours *neighbours);

/* `member` is an index into `view->members`. */
bool neighbours_allow(const struct neighbours *neighbours, size_t member);
/* Returns true, with a reason, if a rule excludes `member`. */
bool neighbours_explain(const struct neighbours *neighbours, size_t member,
                        char ret_reason[static PLACE_REASON_BYTES]);
int64_t neighbours_points(const struct neighbours *neighbours, size_t member);
/* Counts another running or planned pod of the workload on `member`. */
void neighbours_add(struct neighbours *neighbours, size_t member);

/* Temporarily excludes a slot's current pods from the counts, because affinity and spread apply to
 * the state after their replacement. podAntiAffinity still counts them. Undo with
 * `affinity_restore`. */
void neighbours_leave_out(const struct control_view *view, const struct control_workload *workload,
                          uint32_t ordinal, struct neighbours *neighbours);
void neighbours_put_back(struct neighbours *neighbours);
/* Returns true if any required rule affects the workload's pods. O(rules of all workloads). */
bool neighbours_matter(const struct control *control, const struct control_view *view,
                       const struct control_workload *workload);
/* Returns true if anti-affinity forbids a pod of the workload on this node. Other rules are left to
 * the offering node, which knows what it has just placed. */
bool neighbours_forbid(const struct control *control, const struct control_view *view,
                       const struct control_workload *workload,
                       char ret_reason[static PLACE_REASON_BYTES]);

/* Visits the assignments that the rule selects, in no particular order. The callback returns false
 * to stop. */
void neighbours_each_claim(const struct control *control, const struct control_view *view,
                           const struct control_workload *workload,
                           const struct neighbour_rule *rule, store_claim_brief_visit visit,
                           void *context);

/* Schedules the workloads whose placement depends on this workload's pods, after those have
 * changed. O(1) if no workload has a required rule. */
void neighbours_tell(const struct reconcile_context *scene,
                     const struct control_workload *workload);

/* Records the pod labels of a decoded spec and whether it has required rules. Pass NULL before
 * freeing the spec. */
void neighbours_note_spec(struct control *control, struct control_workload *workload,
                          const struct spec_workload *spec);
void neighbours_free_labels(struct control_workload *workload);

#endif
