/* Applies the rules of failover/silence.h to the pods and vacancies of a workload. Each function
 * returns a time as `silence_deadline` does. */
#ifndef SHOAL_CONTROLLERS_FAILOVER_SILENT_NODE_POD_FACTS_H
#define SHOAL_CONTROLLERS_FAILOVER_SILENT_NODE_POD_FACTS_H

#include "src/core/controllers/control_internal.h"
#include "src/core/controllers/failover/silence.h"

/* Returns when the action may be taken against a pod whose node is silent. */
boot_ms_t wait_end_of_pod(const struct control_view *view, const struct control_workload *workload,
                          const struct store_assignment_brief *pod, enum silence_action action);
/* Returns when a Job may conclude that a slot without an assignment has no pod. Until then, it may
 * have one on a node that this node does not hear from. 0 for other workloads. */
boot_ms_t wait_end_of_unseen(const struct control_view *view,
                             const struct control_workload *workload);
/* Returns when other pods may be preempted for the slot. O(assignments of the slot). */
boot_ms_t wait_end_of_preemption(const struct control_view *view,
                                 const struct control_workload *workload, uint32_t ordinal);

#endif
