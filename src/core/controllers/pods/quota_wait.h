/* Delays a pod's start or growth while pods that admission does not count use the ResourceQuota
 * that it needs.
 *
 * Admission counts the pods that workloads specify. That leaves out terminating pods, and the
 * amount by which the old pods of a rollout exceed its new template. Only these make a pod wait,
 * and a rollout does not wait for its own old pods, so it can surge in a full quota. */
#ifndef SHOAL_CONTROLLERS_PODS_QUOTA_WAIT_H
#define SHOAL_CONTROLLERS_PODS_QUOTA_WAIT_H

#include <stdbool.h>

#include "base/bytes.h"

struct reconcile_context;
struct control_pod;

/* Returns true if the pod may start. Otherwise publishes the reason and postpones the start. One
 * lookup in a namespace without quotas; otherwise O(workloads + pods of the namespace). */
bool quota_allows_start(const struct reconcile_context *ctx, struct control_pod *pod);
/* Returns true if the pod may get the sizes of the Pod `resized`. Otherwise writes the reason, and
 * schedules the pod's workload for another attempt. */
bool quota_allows_resize(const struct reconcile_context *ctx, const struct control_pod *pod,
                         struct bytes resized, char *ret_reason, size_t reason_bytes);

#endif
