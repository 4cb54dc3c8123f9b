/* Compares the volumes on this node's disk with the cluster's state, and acts on the result
 * (docs/adr/0061): updates manifests, deletes what has a proof, binds the volumes of a former
 * identity again, and reports orphaned and missing volumes as problems. */
#ifndef SHOAL_LOOP_VOLUMEREVIEW_H
#define SHOAL_LOOP_VOLUMEREVIEW_H

#include "agent_internal.h"

/* Call once the pods of the previous agent are adopted. */
void volumereview_open(struct agent *agent);
/* Call after jobs_close. */
void volumereview_close(struct agent *agent);
/* Schedules a review for the near future. */
void volumereview_soon(struct agent *agent);
/* Adds "state", "reason" and "reclaimPolicy" from the last review to the volume's `item`. */
void volumereview_describe(const struct agent *agent, const char *name, json_t *item);
/* Returns the lock that a job holds while it assesses a volume and acts on the result. The loop
 * never takes it. NULL: the node is not synchronized yet. */
uv_mutex_t *volumereview_lock(const struct agent *agent);

#endif
