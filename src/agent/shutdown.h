/* Stops the agent in order. With AGENT_SHUTDOWN_SIGNAL, it first stops the pods
 * (shoal/shutdown.h). */
#ifndef SHOAL_AGENT_SHUTDOWN_H
#define SHOAL_AGENT_SHUTDOWN_H

struct agent;

/* Installs the signal handlers. Their handles are closed with the agent's other ones. */
void shutdown_init(struct agent *agent);

#endif
