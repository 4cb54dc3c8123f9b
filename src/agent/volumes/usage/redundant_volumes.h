/* Deletes a former volume that a failover has left behind without losing a write (docs/adr/0061).
 * Usually such a volume becomes the node's replica, but the node may have made a new one before it
 * learned of the failover's digests. */
#ifndef SHOAL_AGENT_VOLUMES_USAGE_REDUNDANT_VOLUMES_H
#define SHOAL_AGENT_VOLUMES_USAGE_REDUNDANT_VOLUMES_H

#include <uv.h>

#include "base/error.h"

struct agent;

/* Compares the volume `name` with the replica that was promoted in its place. Moves an equal volume
 * to the trash and returns 1. Marks any other so that it is not compared again, and returns 0. Call
 * it from a job's thread, without holding `review_lock` (orphaned_volume_review.h). May take
 * minutes. */
int redundant_volume_delete(struct agent *agent, const char *name, uv_mutex_t *review_lock,
                            struct error *error);

#endif
