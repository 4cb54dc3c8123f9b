/* Finds the volumes whose only copy is on a node that leaves or is removed. */
#ifndef SHOAL_API_VOLUMES_ONLY_COPY_CHECK_H
#define SHOAL_API_VOLUMES_ONLY_COPY_CHECK_H

#include "src/api/api_internal.h"

/* Returns a new array that describes each volume whose only copy is on this node. If there are any,
 * appends to `why` the reason that the node should not leave. `disk` is the result of
 * `api_host.volumes->measure`; without it, only bound volumes are found. O(bindings + volumes). */
json_t *stranded_find(struct api *api, const json_t *disk, struct buf *why);
/* Returns a new array with a StatusCause (model/object/harm.h) for each volume that is pinned to
 * `node`, which is down, or whose only copy may be there. Pins come first, and the last cause may
 * count further volumes. O(PVCs + volumes). */
json_t *stranded_by_removal(struct api *api, uint64_t node, const char *name);

#endif
