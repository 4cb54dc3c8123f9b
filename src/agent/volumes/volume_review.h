/* Reconciles the volumes on this node's disk with the cluster's state (docs/adr/0061). Updates
 * manifests, deletes volumes whose deletion or move is proven, rebinds the volumes of a former
 * identity, and reports orphaned and missing volumes as problems. */
#ifndef SHOAL_AGENT_VOLUMES_VOLUME_REVIEW_H
#define SHOAL_AGENT_VOLUMES_VOLUME_REVIEW_H

#include <jansson.h>
#include <uv.h>

struct agent;

/* Call once the pods of the previous agent are adopted. */
void volume_review_open(struct agent *agent);
/* Call it after `jobs_close`. */
void volume_review_close(struct agent *agent);
/* Schedules a review soon. */
void volume_review_soon(struct agent *agent);
/* Adds "state", "reason" and "reclaimPolicy" from the last review to the volume's `item`. */
void volume_review_describe(const struct agent *agent, const char *name, json_t *item);
/* Returns the lock that a job holds while it assesses a volume and acts on the result, or NULL if
 * the node is not synchronized yet. The event loop never takes it. */
uv_mutex_t *volume_review_lock(const struct agent *agent);

#endif
