/* Receives the data of a PVC that is moving to this node. Both functions run in a job. */
#ifndef SHOAL_AGENT_VOLUMES_TRANSFER_MOVE_RECEIVE_H
#define SHOAL_AGENT_VOLUMES_TRANSFER_MOVE_RECEIVE_H

#include "src/agent/volumes/transfer/fetch.h"

/* Runs REPLICA_PRECOPY. Fails with ERROR_UNSUPPORTED if the move can proceed without it. */
int volume_receive_early(struct fetch *fetch, struct error *error);
/* Runs REPLICA_LAST_COPY. On success, the data is on disk and matches the sender's digest. */
int volume_receive_last(struct fetch *fetch, uint64_t *ret_digest, struct error *error);

#endif
