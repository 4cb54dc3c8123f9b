/* Sends requests to a peer's API from a job's thread. */
#ifndef SHOAL_AGENT_CLUSTER_PEER_REQUEST_H
#define SHOAL_AGENT_CLUSTER_PEER_REQUEST_H

#include "api/peer_target.h"
#include "http/client.h"
#include "src/agent/jobs.h"

/* Sends an anonymous GET. Any status but 200 fails with ERROR_NOT_FOUND and the response's message.
 * Fails with ERROR_INVALID if the target is invalid or too long. */
int peer_get(struct jobs *jobs, uint64_t node, const struct peer_target *target,
             uint32_t head_ms_max, const atomic_bool *cancelled,
             struct http_exchange **ret_exchange, struct error *error);
/* Like `peer_get`, but reuses the connection of `*exchange`, which is NULL or an earlier result for
 * the same node. It is NULL after a failure. */
int peer_get_next(struct jobs *jobs, uint64_t node, const struct peer_target *target,
                  uint32_t head_ms_max, const atomic_bool *cancelled,
                  struct http_exchange **exchange, struct error *error);

#endif
