/* Identifies the objects that a pod belongs to. This is stored with its logs, so that they can be
 * selected and authorized after the pod is gone. */
#ifndef SHOAL_API_LOG_ORIGIN_H
#define SHOAL_API_LOG_ORIGIN_H

#include "api/api.h"
#include "model/types.h"

/* Appends the origin of a pod that is assigned to this node, in at most LOG_ORIGIN_BYTES_MAX bytes.
 * Labels that do not fit are omitted. `labels` may be NULL. */
void api_log_origin(struct api *api, const char *namespace_name, const uint8_t pod_uid[static 16],
                    const struct model_pairs *labels, struct buf *origin);

#endif
