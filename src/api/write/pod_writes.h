/* Writes that are specific to pods: storing the mirror of a workload's pod (docs/adr/0077), and
 * binding a Pod to a node. */
#ifndef SHOAL_API_WRITE_POD_WRITES_H
#define SHOAL_API_WRITE_POD_WRITES_H

#include "src/api/write/write.h"

bool pods_write(struct write *write);

/* The binding subresource, with which another scheduler assigns a Pod to a node. */
void binding_handle(struct api_request *request, const struct resource_path *path);

#endif
