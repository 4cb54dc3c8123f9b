/* Finds the volumes whose only copy is on this node. */
#ifndef SHOAL_API_VOLUMES_STRANDED_H
#define SHOAL_API_VOLUMES_STRANDED_H

#include "api_internal.h"

/* Returns a new array with a description of each such volume. If there are any, appends the reason
 * not to leave to `why`. `disk` is the result of `api_host.volumes->measure`; without it, only
 * bound volumes are found. O(bindings + volumes). */
json_t *stranded_find(struct api *api, const json_t *disk, struct buf *why);

#endif
