/* The settings and replicas of volumes (docs/adr/0084). */
#ifndef SHOAL_VOLUME_REPLICAS_H
#define SHOAL_VOLUME_REPLICAS_H

#include "effect/replica_task.h"
#include "model/object/replication.h"
#include "shoal/core.h"

/* Decodes the settings of the PVC `claim` and of its StorageClass. */
void core_volume_policy(const struct core *core, const struct store_object *claim,
                        struct model_volume_policy *ret_policy);
/* Reads which nodes should keep a replica of the PVC `claim`. Returns false if it is not
 * replicated. */
bool core_volume_replication(const struct core *core, const struct store_object *claim,
                             struct model_replication *ret_replication);
/* Returns true if a node that is up has an orphaned volume with later data than the binding of the
 * PVC `claim`. Then appends a sentence with the command that adopts the newest one. */
bool core_volume_has_newer_orphan(struct core *core, const struct store_object *claim,
                                  struct buf *advice);

/* How long a stopping agent waits while the release is pending. On slow disks, a write that is
 * under way and the one that releases the lease may each take half of this. */
#define CORE_RELEASE_MS_MAX 60000

enum core_release {
    CORE_RELEASE_PENDING,
    CORE_RELEASE_DONE,    /* No automatic failover can lose a write while the agent is gone. */
    CORE_RELEASE_BLOCKED, /* No majority of the voters is reachable. */
};
/* Returns whether the agent may exit, which VOLUME_AGENT_STOPPING brings about (docs/adr/0187).
 * O(replicated volumes). */
enum core_release core_volumes_release(const struct core *core);

/* ---- Manual failover. The caller owns the results, which are NULL after an error. */

/* Describes a failover of the PVC, and of those that are mounted with it, to `node` or, if that is
 * 0, to the best node: {node, nodeName, nowMs, claims: [{name, from, epoch, fenced, instantMs,
 * replaced, uncertain}]}. "replaced" is true if the replica is from before a restore or an
 * adoption, and "uncertain" if it may also lack writes from before its instant. "unfit" says why
 * the pods could not run there, if so. "newer" names a node with a newer replica. Changes nothing.
 * O(workloads). */
json_t *core_failover_plan(struct core *core, const char *claim_key, uint64_t node,
                           struct error *error);
/* Checks a VOLUME_FAILOVER_REQUESTED for this node, and returns its progress: {done, waitsFor}. */
json_t *core_failover_progress(struct core *core, const struct volume_event *request,
                               struct error *error);

#endif
