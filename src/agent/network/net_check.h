/* Checks this node's connectivity to other nodes, their pods, DNS and Services. */
#ifndef SHOAL_AGENT_NETWORK_NET_CHECK_H
#define SHOAL_AGENT_NETWORK_NET_CHECK_H

#include <jansson.h>

/* Runs all probes concurrently in a worker, for at most a second. Then calls `done` on the event
 * loop and passes it ownership of the results. `context` is the agent. */
void net_check_begin(void *context, void (*done)(void *user, json_t *probes), void *user);

#endif
