/*
 * The agent's side of the API proxy (ingress/api_proxy.h). The agent holds the listening sockets
 * but never accepts a connection: it starts the proxy when one is waiting, and again after it
 * exits.
 */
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
/* Replaces listener `index` (below API_PROXY_LISTENERS_COUNT) with the socket `fd`, which it takes
 * over, or -1. Restarts a running proxy, which closes its connections. */
void api_child_set_listener(struct api_child *child, size_t index, int fd);

#endif
