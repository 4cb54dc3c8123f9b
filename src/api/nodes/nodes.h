/* Writes to Nodes, which are not in the store. */
#ifndef SHOAL_API_NODES_NODES_H
#define SHOAL_API_NODES_NODES_H

#include "src/api/request/request.h"

/* ---- nodes_remove.c */
bool nodes_remove(struct write *write); /* The only stage of its write. */

/* ---- nodes_label_taint_cordon.c */
void nodes_write(struct api_request *request, const struct resource_path *path);

/* GET /shoal/v1/heard?node=NAME|ID returns "heardBy": the nodes that have received a packet in the
 * last 5 seconds from such a member that is dead or removed. /heard/here is one node's part. */
void nodes_heard_handle(struct api_request *request);
void nodes_heard_local(struct api_request *request);

#endif
