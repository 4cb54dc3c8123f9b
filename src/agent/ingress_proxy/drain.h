/* Drains ingress traffic before the node leaves the cluster: hands over the floating addresses,
 * closes the Ingress ports and waits for requests in flight. Those requests would otherwise fail
 * once other nodes drop their routes to this node. */
#ifndef SHOAL_AGENT_INGRESS_PROXY_DRAIN_H
#define SHOAL_AGENT_INGRESS_PROXY_DRAIN_H

struct agent;

/* Starts draining. Calls `done` exactly once: when the last request has finished, after 30 s, or
 * when the agent stops. Returns false without calling it if the node is already leaving. `context`
 * is the agent. */
bool ingress_drain_await(void *context, void (*done)(void *user), void *user);
/* Reopens the ports if leaving the cluster is canceled. Implements `struct api_host_ingress`. */
void ingress_drain_cancel(void *context);
/* Call it before the event loop stops. */
void ingress_drain_close(struct agent *agent);

#endif
