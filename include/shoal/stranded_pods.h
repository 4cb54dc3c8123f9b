/* Predicts which pods a drain would leave without a node. */
#ifndef SHOAL_STRANDED_PODS_H
#define SHOAL_STRANDED_PODS_H

#include "shoal/core.h"

/* Returns true if the pod's controller would replace it, but no other node could run the
 * replacement. Then appends the reason to `why`, and sets `ret_by_volume` if the pod's node has
 * the data of one of its PVCs. Each pod is considered alone. O(members). */
bool core_pod_would_strand(struct core *core, const uint8_t pod_uid[static 16], bool *ret_by_volume,
                           struct buf *why);

#endif
