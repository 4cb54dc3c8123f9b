/* Finds the volumes whose only copy is on this node. */
#ifndef SHOAL_API_VOLUMES_STRANDED_H
#define SHOAL_API_VOLUMES_STRANDED_H

#include "api_internal.h"

/* Returns a new array that describes each volume whose only copy is on this node. If there are any,
 * appends to `why` the reason that the node should not leave. `disk` is the result of
 * `api_host.volumes->measure`; without it, only bound volumes are found. O(bindings + volumes). */
json_t *stranded_find(struct api *api, const json_t *disk, struct buf *why);

#endif
