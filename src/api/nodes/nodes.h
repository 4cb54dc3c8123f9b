/* Writes to Nodes, which are not in the store. */
#ifndef SHOAL_API_NODES_NODES_H
#define SHOAL_API_NODES_NODES_H

#include "src/api/request/request.h"

/* ---- nodes_remove.c */
bool nodes_remove(struct write *write); /* The only stage of its write. */

/* ---- nodes_write.c */
void nodes_write(struct api_request *request, const struct resource_path *path);

#endif
