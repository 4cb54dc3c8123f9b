/* Maintains DATA_DIR/peers: the cluster's ID and the addresses of some other nodes, one per line.
 * The file survives the loss of state.mdb. Without it, a node that was started without --join and
 * lost its state would act as a one-node cluster, accepting writes as its own majority.
 * Once the node has left, a last line that is not an address tells `shoal uninstall` to proceed. */
#ifndef SHOAL_AGENT_CLUSTER_PEER_FILE_H
#define SHOAL_AGENT_CLUSTER_PEER_FILE_H

#include <stddef.h>

#include "base/address.h"

/* A few peers are enough to find the others. */
#define PEER_FILE_PEERS_MAX 8

struct agent;

/* Gets the stored addresses and returns their number. Ignores a missing file or one from another
 * cluster, and therefore returns 0 before the state is open. */
size_t peer_file_list(const struct agent *agent,
                      struct address ret_peers[static PEER_FILE_PEERS_MAX]);
/* Uses the stored addresses as seeds if the agent has no --join and its state lists no other node.
 * Call it after opening the state. */
void peer_file_load(struct agent *agent);
/* Updates the file. If that fails, the next call tries again. */
void peer_file_update(const struct agent *agent);
/* Records the first peer at once, so that a node that fails soon after a join is not taken for a
 * cluster of one. */
void peer_file_member_changed(const struct agent *agent);

#endif
