/* Restricts which requests a new node serves until it has received the cluster's state
 * (proto/state.md 10). */
#ifndef SHOAL_API_SERVER_INITIAL_SYNC_WAIT_H
#define SHOAL_API_SERVER_INITIAL_SYNC_WAIT_H

#include "src/api/request/request.h"

/* Returns true if the resolved request has to wait for the node's first synchronization. */
bool bootstrap_excludes(struct api_request *request);
/* Adds a warning if a damaged node serves the request although it may lack objects. */
void bootstrap_warn(struct api_request *request);
/* Responds with 503 and Retry-After. */
void bootstrap_reject(struct api_request *request);

#endif
