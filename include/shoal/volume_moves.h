/* Queries for moving a volume to another node (proto/placement.md 11). */
#ifndef SHOAL_VOLUME_MOVES_H
#define SHOAL_VOLUME_MOVES_H

#include "shoal/core.h"

/* Returns true if the pods that mount the PVC could run on `node`; otherwise appends the reason to
 * `why`. Either way, calls `companion` for each other PVC that these pods mount and whose data is
 * not on `node`. A PVC may be reported more than once. O(workloads). */
bool core_pvc_can_move(struct core *core, const char *pvc_key, uint64_t node,
                       void (*companion)(void *context, const char *pvc_key), void *context,
                       struct buf *why);

/* Returns a number that changes whenever the voters are reset, or 0 if they never were. A reset can
 * lose register values (proto/registers.md 4.6). */
uint64_t core_roster_lineage(const struct core *core);
/* Returns true if the node has begun to leave the cluster. */
bool core_is_leaving(const struct core_member *member);
bool core_is_voter(const struct core *core);

#endif
