/* The phases of local pods (docs/adr/0182). These functions decide the phase in an assignment, and
 * move it only forward. They follow the kubelet's getPhase(). */
#ifndef SHOAL_CONTROLLERS_PODS_PHASE_H
#define SHOAL_CONTROLLERS_PODS_PHASE_H

#include "src/core/controllers/status/pod_record.h"

/* The reasons of Kubernetes' DisruptionTarget condition. */
#define DISRUPTION_EVICTION   "EvictionByEvictionAPI"
#define DISRUPTION_PREEMPTION "PreemptionByScheduler"
#define DISRUPTION_TAINT      "DeletionByTaintManager"
#define DISRUPTION_NODE       "TerminationByKubelet"
#define DISRUPTION_LEASE      "LeaseNotRenewed"

/* Advances the assignment's phase to what `status`, a report of the runtime, implies. */
void phase_advance(struct wire_assignment *assignment, const struct wire_assignment *status);
/* Continues the phase of a standalone Pod that has run before, here or on another node. */
void phase_inherit(const struct store *store, struct wire_assignment *assignment);
/* Publishes the assignment as released. The pod gets its final phase, unless it can still start
 * elsewhere. `may_have_run` is false if none of its containers has started. */
void phase_release(const struct reconcile_context *ctx, const struct control_workload *workload,
                   struct wire_assignment *assignment, bool may_have_run);
/* Updates the record of the Pod `uid` from the assignment of its local pod, which may be released.
 * Does nothing unless the Pod is stored and can outlast the assignment. */
void phase_record(const struct reconcile_context *ctx, const uint8_t uid[static 16],
                  const uint8_t pod_uid[static 16]);
/* Records the end of a Pod whose own node cannot, and returns its phase as clients see it. */
enum wire_pod_phase phase_reconcile(const struct reconcile_context *ctx,
                                    struct control_workload *workload);

#endif
