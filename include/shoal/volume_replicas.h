/* The settings and replicas of volumes (docs/adr/0084). */
#ifndef SHOAL_VOLUME_REPLICAS_H
#define SHOAL_VOLUME_REPLICAS_H

#include "effect/replica_task.h"
#include "model/object/replication.h"
#include "shoal/core.h"

/* Decodes the settings of the PVC `claim` and of its StorageClass. */
void core_volume_policy(const struct core *core, const struct core_object *claim,
                        struct model_volume_policy *ret_policy);
/* Reads which nodes should keep a replica of the PVC `claim`. Returns false if it is not
 * replicated. */
bool core_volume_replication(const struct core *core, const struct core_object *claim,
                             struct model_replication *ret_replication);
/* Returns true if a node that is up has an orphaned volume with later data than the binding of the
 * PVC `claim`. Then appends a sentence with the command that adopts the newest one. */
bool core_volume_has_newer_orphan(struct core *core, const struct core_object *claim,
                                  struct buf *advice);

/* ---- This node's replicas. Call these between steps; `core_deadline` may then be due. */

/* Reports a replica that was found at startup, or the end of a task. */
void core_replica_report(struct core *core, const struct replica_report *report);
/* Reports that all replicas on the disk have been reported. No task starts before this. */
void core_replicas_loaded(struct core *core);
/* Takes the next task, or returns false. Call it after each step. O(1) if there is none. */
bool core_replica_task_take(struct core *core, struct replica_task *ret_task);
/* Like `core_replica_task_take`, for Events. Only the latest one of each PVC is kept. */
bool core_replica_event_take(struct core *core, struct replica_event *ret_event);
/* Replaces the list of this node's orphaned volumes that are newer than their bindings. */
void core_replica_orphans_set(struct core *core, const struct replica_orphan *orphans,
                              size_t count);
/* Reports that the PVC's data on this node was replaced, so that no replica counts as complete. */
void core_volume_replaced(struct core *core, const char *claim_key);

/* ---- Manual failover. The caller owns the results, which are NULL after an error. */

/* Describes a failover of the PVC, and of those that are mounted with it, to `node` or, if that is
 * 0, to the best node: {node, nodeName, nowMs, claims: [{name, from, epoch, fenced, instantMs,
 * replaced}]}. "replaced" is true if the replica is from before a restore or an adoption. "unfit"
 * says why the pods could not run there, if so. Changes nothing. O(workloads). */
json_t *core_failover_plan(struct core *core, const char *claim_key, uint64_t node,
                           struct error *error);
/* Carries out a plan whose node is this one, and returns {done, waitsFor}. The caller repeats the
 * request every second or so until it is done. Volumes that are not `fenced` need `node_is_off`. */
json_t *core_failover_request(struct core *core, const char *claim_key, const json_t *plan,
                              bool node_is_off, struct error *error);

#endif
