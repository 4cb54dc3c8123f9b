/* The ingress proxy process. It serves DNS to this node's pods and proxies HTTP requests for
 * Ingresses. It is unprivileged because it parses untrusted input. The shim (runtime/shim.h)
 * holds its sockets and starts it as `shoal edge`. Its table comes from the agent (ingress/feed.h);
 * without an agent, it keeps serving the last table. */
#ifndef SHOAL_INGRESS_PROCESS_H
#define SHOAL_INGRESS_PROCESS_H

/* Returns true if this process was started as the ingress proxy. Call it first in main(). */
bool ingress_wanted(int argc, char **argv);
/* Runs the process and returns its exit status. */
int ingress_main(void);

#endif
