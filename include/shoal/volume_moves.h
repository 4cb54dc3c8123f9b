/* Queries for moving a volume to another node (proto/volumes.md 1). */
#ifndef SHOAL_VOLUME_MOVES_H
#define SHOAL_VOLUME_MOVES_H

#include "effect/replica_task.h"
#include "effect/volume_request.h"
#include "shoal/core.h"

/* Returns true if the pods that mount the PVC could run on `node`; otherwise appends the reason to
 * `why`. Either way, calls `companion` for each other PVC that these pods mount and whose data is
 * not on `node`. A PVC may be reported more than once. O(workloads). */
bool core_pvc_can_move(struct core *core, const char *pvc_key, uint64_t node,
                       void (*companion)(void *context, const char *pvc_key), void *context,
                       struct buf *why);

bool core_is_voter(const struct core *core);

/* Returns true if an unbound PVC may get its data on `node`; otherwise appends the reason to `why`.
 * Considers the node selectors, tolerations and other volumes of every pod template that mounts the
 * PVC, or another PVC that must be on the same node. O(workloads in the namespace). */
bool core_pvc_can_bind(struct core *core, const char *pvc_key, uint64_t node, struct buf *why);

#endif
