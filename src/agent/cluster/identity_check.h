/* Runs the identity check (shoal/identity.h) before the agent uses its node key. */
#ifndef SHOAL_AGENT_CLUSTER_IDENTITY_CHECK_H
#define SHOAL_AGENT_CLUSTER_IDENTITY_CHECK_H

#include "effect/effects.h"

struct agent;

/* Fails if this data directory is a copy that must not start as its node. Runs the loop; call it
 * before the first packet under the node key. May raise the generation. */
int identity_open(struct agent *agent, const struct address *listen, struct error *error);
/* Ends an identity check that is still running because no peer responded. Any datagram from a peer
 * shows that the cluster expects this node here. */
void identity_close(struct agent *agent);
/* Returns true if the effect must be dropped because the identity check is still running. */
bool identity_holds_back(struct agent *agent, const struct effect *effect);
/* Returns false only for a stream message from this agent's own identity check. */
bool identity_admits_stream(struct agent *agent, uint64_t from_id);
/* Stops the pods of a displaced node. The agent's own runtime must be closed. Runs the loop. */
void identity_stop_pods(struct agent *agent);

#endif
