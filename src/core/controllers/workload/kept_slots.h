/* The slots of a workload whose replicas are interchangeable (docs/adr/0184).
 *
 * A scale-down keeps the slots with the best pods, so their ordinals need not be consecutive. One
 * node chooses them and records its choice (scheduling/scale_down.c). The others stop no pod until
 * they have the record for the replica count that they know. */
#ifndef SHOAL_CONTROLLERS_WORKLOAD_KEPT_SLOTS_H
#define SHOAL_CONTROLLERS_WORKLOAD_KEPT_SLOTS_H

#include "src/core/controllers/control_internal.h"
#include "src/core/controllers/state/workloads.h"

struct slot_set {
    uint32_t count;
    uint32_t end; /* The highest ordinal plus one. */
    bool has[SLOTS_MAX];
};

/* Returns the first `count` slots, at most SLOTS_MAX. Free the result with `mem_free`. */
struct slot_set *slot_set_first(uint32_t count);
/* An assignment visitor that raises the uint32_t at `context` to the end of the slots in use. */
void note_slots_end(void *context, const struct store_assignment_brief *assignment);
/* Makes `set` the workload's slots. */
void workload_take_slots(struct control_workload *workload, const struct slot_set *set);

/* Updates `workload->scaling` for `count` slots. Returns the slots that the workload should have
 * now, or NULL if they must stay as they are. Free the result with `mem_free`. O(assignments of the
 * workload). */
struct slot_set *kept_slots_update(const struct reconcile_context *ctx,
                                   struct control_workload *workload, uint32_t count);
/* Returns the slots that a ReplicaSet would keep, according to this node's view. There are `count`,
 * plus one for each adopted Pod that should give way. The keys of those Pods are appended to the
 * array `ret_deleted`, unless it is NULL. Free the result with `mem_free`. O(n log n) in the number
 * of replicas. */
struct slot_set *kept_slots_choose(const struct reconcile_context *ctx,
                                   const struct control_workload *workload, uint32_t count,
                                   json_t *ret_deleted);
/* Returns the fields of the record of `set`, as a new reference. */
json_t *kept_slots_record(const struct control_workload *workload, const struct slot_set *set);

#endif
