/* Restricts which requests a new node serves until it has received the cluster's state
 * (proto/state.md 10). */
#ifndef SHOAL_API_SERVER_BOOTSTRAP_H
#define SHOAL_API_SERVER_BOOTSTRAP_H

#include "server.h"

/* Returns true if the resolved request has to wait for the node's first synchronization. */
bool bootstrap_excludes(struct api_connection *connection);
/* Responds with 503 and Retry-After. */
void bootstrap_reject(struct api_connection *connection);

#endif
