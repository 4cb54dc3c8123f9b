/* Explains why a node has no pod for a slot. */
#ifndef SHOAL_CONTROLLERS_STATUS_PENDING_REASON_H
#define SHOAL_CONTROLLERS_STATUS_PENDING_REASON_H

#include "base/status/cause.h"
#include "placement/reason.h"
#include "src/core/controllers/control_internal.h"
#include "src/core/controllers/scheduling/affinity.h"

/* Writes why `node` has no Ready pod of a per-node workload. `pod_info` describes the node's pod,
 * if it has one. Returns the cause if it is admission. */
enum cause why_node(const struct control *control, const struct control_view *view,
                    const struct control_workload *workload, const struct pod_info *pod_info,
                    uint64_t node, char *text, size_t text_bytes_max);
/* Writes why the node has no pod for the slot. Returns false if the node would accept one. */
bool why_not(const struct control *control, const struct control_view *view,
             const struct control_workload *workload, const struct model_workload *spec,
             const struct affinity *affinity, const struct wire_slot *slot,
             const struct control_member *member, struct place_reason *ret_reason);
/* Returns the node's valid decline of the slot at the current generation, or else a zeroed one. */
struct wire_decline why_declined(const struct control_view *view,
                                 const struct control_workload *workload,
                                 const struct wire_slot *slot, uint64_t node);

#endif
