/* The decisions about ResourceQuotas that the queue cannot make (proto/queue.md 2). The queue
 * already keeps a pod that lacks quota from getting a node. This file handles races between nodes,
 * resizes, and taking quota back from Jobs. The functions take one lookup in a namespace without
 * quotas, and otherwise O(workloads + pods of the namespace). */
#ifndef SHOAL_CONTROLLERS_QUOTAS_QUOTA_WAIT_H
#define SHOAL_CONTROLLERS_QUOTAS_QUOTA_WAIT_H

#include "base/bytes.h"

struct reconcile_context;
struct control_pod;
struct control_workload;

/* Checks the quotas again for an assigned pod. Two nodes can give the last of a quota to two Jobs
 * at the same time. A Job's pod therefore waits briefly for the other assignment to arrive. If it
 * is the later one and does not fit, this function then stops and frees it. */
void quota_prepare_start(const struct reconcile_context *ctx, struct control_pod *pod);
/* Returns true if the pod needs no such wait, or it is over. */
bool quota_allows_start(const struct reconcile_context *ctx, const struct control_pod *pod);
/* Returns true if the pod may get the sizes of the Pod `resized`. Otherwise writes the reason, and
 * schedules the pod's workload for another attempt. */
bool quota_allows_resize(const struct reconcile_context *ctx, const struct control_pod *pod,
                         struct bytes resized, char *ret_reason, size_t reason_bytes);
/* Takes quota back from Jobs for a workload with devices that is not a Job. Its replicas were
 * checked against the quota when it was written, so Jobs of lower priority only borrow that quota
 * while the replicas are not running. If a replica is waiting for it, this deletes one pod of such
 * a Job. Call it after `queue_update`. */
void quota_reclaim(const struct reconcile_context *ctx, struct control_workload *workload);

#endif
