/* Forwards a write of a Node to that node. The change returns by gossip, so the response is held
 * until it has arrived. A client that reads the Node afterward then sees its own write. */
#ifndef SHOAL_API_NODES_NODE_FORWARD_H
#define SHOAL_API_NODES_NODE_FORWARD_H

#include "src/api/request/request.h"

void node_forward(struct api_request *request, uint64_t node);
/* On the node that made the change, tells the forwarding node which record to wait for. */
void node_forward_stamp(struct api_request *request);

#endif
