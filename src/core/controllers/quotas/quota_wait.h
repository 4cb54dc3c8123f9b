/* What remains to be decided about ResourceQuotas outside the queue (proto/queue.md 2). A pod that
 * lacks quota has no place in the plan, and no node admits it. These functions take one lookup in a
 * namespace without quotas, and otherwise O(workloads + pods of the namespace). */
#ifndef SHOAL_CONTROLLERS_QUOTAS_QUOTA_WAIT_H
#define SHOAL_CONTROLLERS_QUOTAS_QUOTA_WAIT_H

#include "base/bytes.h"

struct reconcile_context;
struct control_pod;
struct control_workload;

/* Returns true if the pod may start. Two nodes can give the last of a quota to two Jobs at once, so
 * a Job's pod first waits to hear of the other. The later one is released. */
bool quota_allows_start(const struct reconcile_context *ctx, struct control_pod *pod);
/* Returns true if the pod may get the sizes of the Pod `resized`. Otherwise writes the reason, and
 * schedules the pod's workload for another attempt. */
bool quota_allows_resize(const struct reconcile_context *ctx, const struct control_pod *pod,
                         struct bytes resized, char *ret_reason, size_t reason_bytes);
/* A service with devices was charged when it was written, so the namespace's Jobs of lower priority
 * only borrow its quota. If it waits for that quota, this deletes one of their pods. Call it after
 * `queue_update`. */
void quota_reclaim(const struct reconcile_context *ctx, struct control_workload *workload);

#endif
