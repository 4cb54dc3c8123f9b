/* Decides whether a node may run a workload's pods at all, regardless of its current load. */
#ifndef SHOAL_PLACEMENT_ELIGIBILITY_H
#define SHOAL_PLACEMENT_ELIGIBILITY_H

#include <stddef.h>

#include "model/decode/workload.h"
#include "placement/allocator.h"
#include "placement/reason.h"
#include "wire/wire.h"

/* The taint of a node that is leaving the cluster. It cannot be tolerated, because the node will
 * soon stop all its pods. */
#define PLACE_TAINT_LEAVING "shoal.dev/leaving"

/* Whether a node may run a pod, or else the first check that it fails. */
enum place_verdict {
    PLACE_ELIGIBLE,
    PLACE_OTHER_NODE_NAMED, /* spec.nodeName names another node. */
    PLACE_CORDONED,         /* Cordoned, and node.kubernetes.io/unschedulable is not tolerated. */
    PLACE_SELECTOR,         /* The node's labels do not match nodeSelector. */
    PLACE_AFFINITY,         /* The node's labels do not match nodeAffinity. */
    PLACE_TAINT,            /* A NoSchedule or NoExecute taint is not tolerated. */
    PLACE_TOO_SMALL,        /* The pod would not fit even if the node were empty. */
};

/* Checks whether the node may run the workload's pods. The member record must include the labels
 * that the agent sets: kubernetes.io/hostname, kubernetes.io/os, kubernetes.io/arch and
 * topology.kubernetes.io/zone. */
enum place_verdict place_eligible(const struct model_workload *workload,
                                  const struct wire_member *member);

/* Like `place_eligible`, and also writes the reason for `describe`, such as "the node is
 * cordoned". */
enum place_verdict place_explain(const struct model_workload *workload,
                                 const struct wire_member *member, struct place_reason *reason);

/* Returns the value of a node's label, or NULL if it has none. The result points into `member`. */
const struct bytes *place_node_label(const struct wire_member *member, const char *key);
/* Returns the amount of the extended resource `name` in `resources`, or 0 if it is not listed. */
uint64_t place_count_devices(const struct wire_resources *resources, const char *name);
/* Returns true if a node with this `capacity`, of which `used` is taken, cannot fit one more pod
 * with these requests. It then describes the first shortage in `reason`, which may be
 * NULL. */
bool place_is_short(const struct model_requests *requests, const struct wire_resources *used,
                    const struct wire_resources *capacity, struct place_reason *reason);

/* Returns true if the node has any NoExecute taint. It reads no tolerations, so it is a cheap test
 * of whether `place_evicts` can be true for any workload. */
bool place_has_no_execute_taint(const struct wire_member *member);
/* Returns true if the node has a NoExecute taint that the workload does not tolerate. */
bool place_evicts(const struct model_workload *workload, const struct wire_member *member);
/* Returns for how many seconds the workload's pods may stay on the node despite the NoExecute
 * taints that they tolerate. That is the shortest tolerationSeconds of the matching tolerations,
 * with negative values counted as 0, or MODEL_TOLERATE_FOREVER if none has a limit. Taints that are
 * not tolerated are ignored here; see `place_evicts`. */
int64_t place_toleration_seconds(const struct model_workload *workload,
                                 const struct wire_member *member);

/* Returns true if the node's labels match nodeSelector and the required nodeAffinity. */
bool place_matches_node(const struct model_workload *workload, const struct wire_member *member);
/* Returns true if the pod does not tolerate the node's cordon or one of its NoSchedule or NoExecute
 * taints. */
bool place_is_tainted(const struct model_workload *workload, const struct wire_member *member);
/* Returns the total weight of the preferred nodeAffinity terms that the node matches. */
int64_t place_node_points(const struct model_workload *workload, const struct wire_member *member);

/* Returns true if the pod should run on the node only as a last resort: the node flaps (it keeps
 * becoming unreachable), or has a PreferNoSchedule taint that the pod does not tolerate. Such nodes
 * come last in a preference list. */
bool place_avoided(const struct model_workload *workload, const struct wire_member *member);

#endif
