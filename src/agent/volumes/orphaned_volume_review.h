/* Reconciles the volumes on this node's disk with the cluster's state (docs/adr/0061). Updates
 * their manifests, and deletes volumes that are proven to be deleted or moved. Takes
 * the reservation from unused ones. Rebinds volumes from
 * this node's previous ID, and reports orphaned and missing volumes as problems. */
#ifndef SHOAL_AGENT_VOLUMES_ORPHANED_VOLUME_REVIEW_H
#define SHOAL_AGENT_VOLUMES_ORPHANED_VOLUME_REVIEW_H

#include <jansson.h>
#include <uv.h>

struct agent;

/* Call once the pods of the previous agent are adopted. */
void volume_review_open(struct agent *agent);
/* Call it after `jobs_close`. */
void volume_review_close(struct agent *agent);
/* Schedules a reconciliation of the volumes after a short delay. */
void volume_review_soon(struct agent *agent);
/* Adds "state", "reason", "unusedSince" and "reclaimPolicy" from the last reconciliation to the
 * volume's `item`. */
void volume_review_describe(const struct agent *agent, const char *name, json_t *item);
/* Returns the lock that a job must hold while it checks a volume's state and acts on it. Returns
 * NULL if the node is not synchronized yet. The event loop never takes this lock. */
uv_mutex_t *volume_review_lock(const struct agent *agent);

#endif
