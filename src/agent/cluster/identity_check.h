/* Runs the identity check (shoal/identity.h) before the agent uses its node key. */
#ifndef SHOAL_AGENT_CLUSTER_IDENTITY_CHECK_H
#define SHOAL_AGENT_CLUSTER_IDENTITY_CHECK_H

#include "effect/effects.h"

struct agent;

/* Fails if this data directory is a copy that must not start as its node. Runs the loop; call it
 * before the first packet under the node key. May raise the generation. */
int identity_open(struct agent *agent, const struct address *listen, struct error *error);
/* Ends a check that continued because no peer responded. A peer's datagram is reason enough: the
 * cluster expects this node here. */
void identity_close(struct agent *agent);
/* Returns true if this packet or connection must be dropped because that check continues. */
bool identity_holds_back(struct agent *agent, const struct effect *effect);
/* Returns false for a message of this agent's own check. Responses to others are not held back. */
bool identity_admits_stream(struct agent *agent, uint64_t from_id);
/* Stops the pods of a displaced node. The agent's own runtime must be closed. Runs the loop. */
void identity_stop_pods(struct agent *agent);

#endif
