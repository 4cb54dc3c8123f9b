/* Pods that wait for an unreachable node (docs/adr/0306).
 *
 * The assignments of a dead node are stale: the store hides them, so their slots appear vacant and
 * are filled like any others. Until the node's silence permits a replacement (failover/silence.h),
 * its pod is *awaited*: the assignment keeps the slot and is shown as not ready. Each node decides
 * this independently, by its own clock. A replicated volume fails over separately
 * (failover/volume_failover.c), and that also ends the wait of its pod. */
#ifndef SHOAL_CONTROLLERS_FAILOVER_UNREACHABLE_NODES_H
#define SHOAL_CONTROLLERS_FAILOVER_UNREACHABLE_NODES_H

#include "controllers/control.h"

struct reconcile_context;
struct control_workload;

/* Starts and ends the waits of the workload's slots, and stops local pods that were deleted while
 * this node was unreachable. O(assignments of the workload). */
void unreachable_reconcile(const struct reconcile_context *ctx, struct control_workload *workload);
/* Returns true if a user deleted the slot's pod while its node was unreachable. */
bool unreachable_was_deleted(const struct store *store, const struct control_workload *workload,
                             uint32_t ordinal, const uint8_t pod_uid[static 16]);

#endif
