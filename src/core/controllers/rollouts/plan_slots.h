/* Reads a workload's plan (rollouts/plan.h), and derives the slots from it. */
#ifndef SHOAL_CONTROLLERS_ROLLOUTS_PLAN_SLOTS_H
#define SHOAL_CONTROLLERS_ROLLOUTS_PLAN_SLOTS_H

#include "src/core/controllers/control_internal.h"
#include "src/core/controllers/rollouts/plan.h"

/* The plan that a node follows: the recorded one, plus what needs no coordinator. That is creating
 * the workload, and scaling it up outside of a rollout. */
struct effective_plan {
    struct replica_plan plan;
    uint32_t replicas;   /* How many the workload should have, besides those that it has adopted. */
    uint64_t version;    /* The HLC of the workload, or of its ScaleDecision if that is newer. */
    bool is_ahead;       /* The plan was made for a later `version` than this node has. */
    bool is_overwritten; /* This node has read a more advanced plan than the store has now. */
};

static inline void effective_plan_fini(struct effective_plan *effective)
{
    plan_fini(&effective->plan);
}
#define effective_plan_auto_t __attribute__((cleanup(effective_plan_fini))) struct effective_plan

static inline bool workload_has_plan(const struct controller *controller)
{
    return controller->chooses_slots || controller->keeps_templates;
}

/* Sets the workload's slots from its spec, which must be decoded, and its plan. Returns that plan.
 * If the controller scales down in order, slots that still have pods are included. O(slots +
 * assignments of the workload). */
struct effective_plan workload_update_slots(const struct reconcile_context *ctx,
                                            struct control_workload *workload);
/* Sets the slots that a workload would have with `count` replicas, for a dry run. */
void workload_predict_slots(const struct reconcile_context *ctx, struct control_workload *workload,
                            uint32_t count);
/* Removes the old templates from the slots that are evidently updated already. */
void plan_keep_updated(struct effective_plan *effective, const struct workload_view *view);
void workload_free_plan(struct control_workload *workload);

/* ---- scale_down_order.c */
/* Returns a new array with the keys of the adopted Pods that count as replicas. */
json_t *scale_down_adopted_pods(const struct reconcile_context *ctx,
                                const struct control_workload *workload);
/* Leaves the template at `index` the `count` slots with its best pods. The Pods in the array
 * `adopted`, which may be NULL, compete with them: those that lose remain in the array, and the
 * others use up `count`. O(n log n) in the number of pods. */
void scale_down(const struct reconcile_context *ctx, const struct control_workload *workload,
                struct replica_plan *plan, uint32_t index, uint32_t count, json_t *adopted);

#endif
