/* Runs the replica tasks that fetch data from a volume's node (docs/adr/0083): refreshes, and the
 * copies of a move. That node sends the blocks that differ from the replica. A failed transfer
 * leaves the replica as it was. Call these functions on the event loop's thread. */
#ifndef SHOAL_AGENT_VOLUMES_TRANSFER_H
#define SHOAL_AGENT_VOLUMES_TRANSFER_H

#include "effect/replica_task.h"
#include "volume/replica.h"

struct agent;

struct transfer_result {
    /* The replica as it is on disk now, also after an error. `volume` is "" if there is none. */
    struct replica replica;
    uint64_t received_bytes;
    uint64_t digest; /* Of the data that REPLICA_LAST_COPY has received. */
};

/* `error` is NULL on success. Both arguments are valid only during the call.
 * - ERROR_NO_SPACE: too little of this node's disk would remain free.
 * - ERROR_CONFLICT: the replica rejected the data, for example because its epoch is older.
 * - Other codes: the bound node is unreachable or cannot capture the volume, or an I/O error. */
typedef void transfer_done_fn(void *user, const struct transfer_result *result,
                              const struct error *error);

struct transfer;

/* Starts a transfer from the node that the PVC is bound to. Calls `done` once, later, unless the
 * transfer is canceled first; the handle is invalid from then on. Returns NULL and an error if the
 * PVC is not bound to another node or the agent is stopping, and ERROR_LIMIT for a last copy while
 * another one runs. Transfers of one volume take turns. */
struct transfer *transfer_start(struct agent *agent, const struct replica_task *task,
                                transfer_done_fn *done, void *user, struct error *error);
uint64_t transfer_received_bytes(struct transfer *transfer);
/* Makes the transfer fail within a fraction of a second, unless it has already received the whole
 * delta and is applying it. */
void transfer_interrupt(struct transfer *transfer);
/* The same, but `done` is not called. Cancel all transfers before `jobs_close`. */
void transfer_cancel(struct transfer *transfer);

#endif
