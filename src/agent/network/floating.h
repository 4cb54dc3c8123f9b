/* Holds the floating addresses that the core chooses this node for (docs/adr/0086). Does nothing
 * while the cluster has no AddressPool. Until `floating_open`, and in safe mode, the functions have
 * no effect. */
#ifndef SHOAL_AGENT_NETWORK_FLOATING_H
#define SHOAL_AGENT_NETWORK_FLOATING_H

#include <stdint.h>

struct agent;

/* Adopts the addresses that the previous agent held. */
void floating_open(struct agent *agent);
/* Schedules a new choice of holders, after a change to a node, a pool or a Service. */
void floating_changed(struct agent *agent);
/* Schedules a new listing of the host's links and addresses. */
void floating_host_changed(struct agent *agent);
/* Sets whether the node is about to leave, so that other nodes take its addresses. */
void floating_set_draining(struct agent *agent, bool draining);
/* Returns true while this node holds an address that another node should take. */
bool floating_is_handing_over(const struct agent *agent);
/* Returns true if `ip`, in host byte order, is one of the host's own addresses. */
bool floating_is_host_address(const struct agent *agent, uint32_t ip);
/* Removes the addresses that are useless without an agent, and leaves the rest for the next agent.
 * Call `floating_free` after the event loop has stopped. */
void floating_close(struct agent *agent);
void floating_free(struct agent *agent);

#endif
