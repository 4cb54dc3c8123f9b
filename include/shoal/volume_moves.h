/* Queries for moving a volume to another node (proto/placement.md 11). */
#ifndef SHOAL_VOLUME_MOVES_H
#define SHOAL_VOLUME_MOVES_H

#include "shoal/core.h"

/* Returns true if the pods that mount the PVC could run on `node`; otherwise appends the reason to
 * `why`. In both cases it calls `companion`, possibly more than once, for each other PVC that one
 * of these pods mounts and whose data is not on `node`. O(workloads). */
bool core_pvc_can_move(struct core *core, const char *pvc_key, uint64_t node,
                       void (*companion)(void *context, const char *pvc_key), void *context,
                       struct buf *why);

/* Returns a number that changes with each reset of the voters, which can lose register values
 * (proto/registers.md 4.6); 0 if there was no reset. */
uint64_t core_roster_lineage(const struct core *core);
/* Returns true if the node has begun to leave the cluster. */
bool core_is_leaving(const struct core_member *member);
bool core_is_voter(const struct core *core);

#endif
