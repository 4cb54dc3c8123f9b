/* The volumes whose only copy is on this node. */
#ifndef SHOAL_API_STRANDED_H
#define SHOAL_API_STRANDED_H

#include "api_internal.h"

/* Returns a new array with one description for each. If there is any, appends to `why` the reason
 * not to leave. `disk` is the result of api_host.volumes_measure; without it, only the volumes of
 * PVCs are found. O(bindings + volumes). */
json_t *stranded_find(struct api *api, const json_t *disk, struct buf *why);

#endif
