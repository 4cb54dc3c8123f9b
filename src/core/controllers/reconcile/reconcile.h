/* One reconciliation of a workload, and the queued work that runs around it. */
#ifndef SHOAL_CONTROLLERS_RECONCILE_RECONCILE_H
#define SHOAL_CONTROLLERS_RECONCILE_RECONCILE_H

#include "src/core/controllers/control_internal.h"

/* ---- pods/taint_and_drain_evictions.c */
void evictions_reconcile(const struct reconcile_context *ctx, struct control_workload *workload,
                         const struct slot_assignments *slots, const struct slot_action *actions);

/* ---- changes.c */
/* These enclose a reconciliation. The changes that it causes are delivered by the second. */
void changes_hold(const struct reconcile_context *ctx);
void changes_release(const struct reconcile_context *ctx);
void changes_clear(struct control *control);

/* ---- object_tasks.c */
/* Runs the object controllers that are due, for at most OBJECTS_PER_RUN objects. */
void tasks_run(const struct reconcile_context *ctx);

/* ---- reconcile.c */
/* Returns true if a recreated Pod must wait until the old pod is gone or its node is dead, so that
 * the two never run at once. */
bool workload_awaits_predecessor(const struct reconcile_context *ctx,
                                 const struct control_workload *workload);
void workload_reconcile(const struct reconcile_context *ctx, struct control_workload *workload);

/* ---- pods/stop_duplicates.c */
void surplus_stop(const struct reconcile_context *ctx, struct control_workload *workload,
                  const struct slot_assignments *slots, const struct slot_action *actions);

/* ---- failover/flapping_node.c */
/* Call this for each active local pod while this node's record says that it flaps. */
void flapping_reconcile(const struct reconcile_context *ctx, struct control_pod *pod,
                        const struct slot_assignments *slot, const struct pod_info *info);

#endif
