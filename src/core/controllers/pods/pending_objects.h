/* Stores the Pending pods of workloads (docs/adr/0181, proto/placement.md 14.1).
 *
 * A workload's pod normally exists only as an assignment, so a pod without a node would be
 * invisible to clients, which expect a Pending Pod. A pod that waits for a node, or for the removal
 * of its schedulingGates, is therefore stored as a *mirror*, a Pod object that stands for it. The
 * workload's coordinator creates and deletes these. For a DaemonSet, each node does so for its own
 * slot.
 *
 * The node that takes the slot gives its pod the mirror's name and UID, so that clients see the
 * same pod start. It never waits for a mirror to be written. */
#ifndef SHOAL_CONTROLLERS_PODS_PENDING_OBJECTS_H
#define SHOAL_CONTROLLERS_PODS_PENDING_OBJECTS_H

#include "src/core/controllers/control_internal.h"
#include "src/core/controllers/scheduling/candidates_and_spreading.h"

/* Stores the pod of `record`, which must have a `pod_uid` and a `workload`. Returns false if it
 * cannot. */
bool pending_create(const struct reconcile_context *ctx, const struct control_workload *workload,
                    uint32_t ordinal, const struct admission_record *record);
/* Deletes the Pending pods that no slot needs, and creates those of slots that fit on no node. */
void pending_reconcile(const struct reconcile_context *ctx, struct control_workload *workload,
                       struct candidates *candidates, const struct slot_assignments *slots,
                       const struct slot_action *actions);
/* Turns the Pending pods of a workload that orphans its pods into standalone Pods. */
void pending_release(const struct reconcile_context *ctx, struct control_workload *workload);

#endif
