/* Stops the pods and then the agent when it receives AGENT_SHUTDOWN_SIGNAL (shoal/shutdown.h). */
#ifndef SHOAL_AGENT_SHUTDOWN_H
#define SHOAL_AGENT_SHUTDOWN_H

struct agent;

/* Installs the signal handler. Its handles are closed with the agent's other ones. */
void shutdown_init(struct agent *agent);

#endif
