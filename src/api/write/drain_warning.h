/* Warns about pods that would stay down if they were evicted from a cordoned node. */
#ifndef SHOAL_API_WRITE_DRAIN_WARNING_H
#define SHOAL_API_WRITE_DRAIN_WARNING_H

#include "src/api/request/request.h"

/* Warns about the pods of this node. */
void drain_warn_of_node(struct api_request *request);
/* Warns about the pod at `path`, if its node is cordoned. */
void drain_warn_of_eviction(struct api_request *request, const struct resource_path *path);

#endif
