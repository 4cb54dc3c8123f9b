/* Deletes a former volume that a failover has left behind without losing a write (docs/adr/0061).
 * Usually such a volume becomes the node's replica, but the node may have made a new one before it
 * learned of the failover's digests. */
#ifndef SHOAL_AGENT_VOLUMES_REDUNDANT_VOLUMES_H
#define SHOAL_AGENT_VOLUMES_REDUNDANT_VOLUMES_H

#include <uv.h>

struct agent;

/* Starts a job that compares the volume `name` with the replica that was promoted in its place. An
 * equal volume goes to the trash, and any other is marked so that it is not compared again. Does
 * nothing while another one is compared. `review_lock` is that of volume_review.h. */
void redundant_volume_examine(struct agent *agent, const char *name, uv_mutex_t *review_lock);

#endif
