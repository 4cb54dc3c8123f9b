/* Compares the pods of a slot. */
#ifndef SHOAL_CONTROLLERS_STATE_ASSIGNMENT_ORDER_H
#define SHOAL_CONTROLLERS_STATE_ASSIGNMENT_ORDER_H

#include "src/core/controllers/control_internal.h"

struct pod_info pod_info_of(const struct store_assignment_brief *assignment);
/* Returns the slot's pods, followed by an entry that is not `present`. Free it with `mem_free`. */
struct pod_info *slot_pods(const struct store *store, struct wire_slot slot);
/* Returns true if `a` should keep the slot rather than `b`. The criteria are, in order: current
 * template, a gang's latest attempt, Ready, longest running containers, age, rank. */
bool pod_info_is_better(const struct pod_info *a, const struct pod_info *b, uint64_t template_hash);
/* Returns true if the pod has finished, or its node has published it since it was last silent. */
bool pod_info_is_confirmed(const struct control_view *view, const struct pod_info *pod_info);
/* Returns true for a replica that has exited with 0 (MODEL_ANNOTATION_MAY_COMPLETE). Unlike the pod
 * of a Job, it is replaced when the template changes. */
bool pod_has_completed(const struct control_workload *workload, const struct pod_info *pod_info);
/* Returns a node with an unfinished pod of the workload, or 0. */
uint64_t unfinished_pod_node(const struct store *store, const uint8_t workload_uid[static 16]);
/* Returns true if the pod has been Ready for `min_ready_seconds`. Otherwise sets `ret_in_ms` to the
 * remaining time, or to UINT64_MAX if waiting will not help. */
bool pod_info_is_available(const struct pod_info *pod_info, uint32_t min_ready_seconds,
                           wall_ms_t now_wall_ms, uint64_t *ret_in_ms);

#endif
