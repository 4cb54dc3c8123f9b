/* The agent's side of the API proxy (ingress/api_proxy.h). The agent holds the listening sockets
 * but never accepts connections. It starts the proxy when a connection is waiting, and again after
 * the proxy exits. */
#ifndef SHOAL_AGENT_LISTENERS_API_CHILD_H
#define SHOAL_AGENT_LISTENERS_API_CHILD_H

#include <stddef.h>

struct agent;
struct api_child;

struct api_child *api_child_new(struct agent *agent);
/* Kills the proxy and closes the listeners. Call api_child_free after the loop has ended. */
void api_child_close(struct api_child *child);
void api_child_free(struct api_child *child);

/* Sets the certificate and key (PEM, copied) for new connections. Call it before adding listeners.
 */
void api_child_set_certificate(struct api_child *child, const char *certificate, const char *key);
/* Replaces listener `index`, which must be below API_PROXY_LISTENERS_COUNT. Takes ownership of the
 * socket `fd`; -1 removes the listener. Restarts the proxy if it is running, which closes its
 * connections. */
void api_child_set_listener(struct api_child *child, size_t index, int fd);

#endif
