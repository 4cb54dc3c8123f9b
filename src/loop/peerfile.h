/* DATA_DIR/peers: the cluster's ID and the addresses of some other nodes, one per line. It outlives
 * state.mdb. Without it, a node that was started without --join and then lost its state would take
 * itself for a cluster of one: it would accept writes and be its own majority. */
#ifndef SHOAL_LOOP_PEERFILE_H
#define SHOAL_LOOP_PEERFILE_H

#include "agent_internal.h"

/* Makes the addresses the agent's seeds, if it has no --join and its state names no other node.
 * Call it after the state is open. A missing file, or one of another cluster, gives no seeds. */
void peerfile_recall(struct agent *agent);
/* Brings the file up to date. If that fails, the next call tries again. */
void peerfile_update(const struct agent *agent);

#endif
