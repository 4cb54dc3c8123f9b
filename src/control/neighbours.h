/*
 * Rules about other pods, as every node judges them alone: podAffinity, podAntiAffinity and
 * topologySpreadConstraints of a workload, and the required podAntiAffinity of others that keeps it
 * away. What they count comes from claims, so all nodes come to the same, as soon as they know the
 * same. A pod counts with the labels of its workload's current template.
 */
#ifndef SHOAL_CONTROL_NEIGHBOURS_H
#define SHOAL_CONTROL_NEIGHBOURS_H

#include "control/control.h"
#include "place/topology.h"
#include "store/claims.h"

struct control_workload;
struct held;
struct scene;

struct neighbour_rule {
    const struct spec_pod_rule *rule;
    const struct control_workload *owner; /* whose rule it is */
    bool counts_itself;                   /* the rule counts the pods that are to be placed, too */
    struct place_topology topology;       /* over the members of the view */
};

/* Zeroed: not found yet, or nothing to heed. */
struct neighbours {
    struct neighbour_rule *rules;
    size_t count, capacity;
    struct neighbour_pod {
        size_t rule, member;
    } * left_out;
    size_t left_out_count, left_out_capacity;
};

/* `spec` is the workload's, and outlives `ret_neighbours`. O(1) if no workload has a rule; else
 * O(members + workloads + claims of those counted) for each rule that matters. */
void neighbours_find(const struct control *control, const struct control_view *view,
                     const struct control_workload *workload, const struct spec_workload *spec,
                     struct neighbours *ret_neighbours);
void neighbours_fini(struct neighbours *neighbours);

/* `member` is a place in view->members. */
bool neighbours_allow(const struct neighbours *neighbours, size_t member);
/* False: they do. Else why not. */
bool neighbours_explain(const struct neighbours *neighbours, size_t member,
                        char ret_reason[static PLACE_REASON_BYTES]);
int64_t neighbours_points(const struct neighbours *neighbours, size_t member);
/* Another pod of the workload runs there, or is about to. */
void neighbours_add(struct neighbours *neighbours, size_t member);

/* The pods that a slot has now are no company for the one that follows them, and a spread is judged
 * by what it will be without them. Only podAntiAffinity counts them: never two at once. To be
 * undone with neighbours_put_back. */
void neighbours_leave_out(const struct control_view *view, const struct control_workload *workload,
                          uint32_t ordinal, struct neighbours *neighbours);
void neighbours_put_back(struct neighbours *neighbours);
/* Some required rule is about the workload's pods. O(rules of all workloads). */
bool neighbours_matter(const struct control *control, const struct control_view *view,
                       const struct control_workload *workload);
/* A pod runs that a pod of the workload may not join on this node. The other rules are left to the
 * node that offers the slot: it knows what it has placed a moment ago, and this one may not. */
bool neighbours_forbid(const struct control *control, const struct control_view *view,
                       const struct control_workload *workload,
                       char ret_reason[static PLACE_REASON_BYTES]);

/* Claims that the rule counts, in no order that means anything; the callback returns false to stop.
 */
void neighbours_each_claim(const struct control *control, const struct control_view *view,
                           const struct control_workload *workload,
                           const struct neighbour_rule *rule, store_claim_brief_visit visit,
                           void *context);

/* Pods of the workload have come, moved or gone: those whose places depend on them look again. O(1)
 * if no workload has a required rule. */
void neighbours_tell(const struct scene *scene, const struct control_workload *workload);

/* The spec was decoded, or is about to be let go (NULL): keeps its labels, and whether others must
 * know its rules. */
void neighbours_note_spec(struct control *control, struct control_workload *workload,
                          const struct spec_workload *spec);
void neighbours_free_labels(struct control_workload *workload);

#endif
