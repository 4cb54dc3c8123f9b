/* Runs the identity check (shoal/identity.h) before the agent uses its node key. */
#ifndef SHOAL_AGENT_CLUSTER_IDENTITY_CHECK_H
#define SHOAL_AGENT_CLUSTER_IDENTITY_CHECK_H

#include "effect/effects.h"

struct agent;

/* Fails if this data directory is a copy and must not be used to run the node. Runs the event loop
 * and may raise the generation. Call it before sending any packet with the node key. */
int identity_open(struct agent *agent, struct error *error);
/* Stops an identity check that is still waiting for a response. Any datagram from a peer is enough
 * to show that the cluster expects this node at this address. */
void identity_close(struct agent *agent);
/* Returns false if the stream message comes from this agent's own identity check, and true
 * otherwise. */
bool identity_admits_stream(struct agent *agent, uint64_t from_id);
/* Stops this node's pods after another host has taken over its identity. Close the agent's runtime
 * first. Runs the event loop. */
void identity_stop_pods(struct agent *agent);

#endif
