/* Stops the agent in order. With AGENT_SHUTDOWN_SIGNAL, it first stops the pods
 * (shoal/shutdown.h). */
#ifndef SHOAL_AGENT_SHUTDOWN_H
#define SHOAL_AGENT_SHUTDOWN_H

struct agent;

/* Installs the signal handler. Its handles are closed with the agent's other ones. */
void shutdown_init(struct agent *agent);
/* Stops the agent and leaves its pods running. First gives up the leases of their volumes, so that
 * those do not fail over. A second call does not wait for that. Then asks the peers to wait for the
 * next agent. */
void shutdown_stop_agent(struct agent *agent);

#endif
