/* Requests that turn their connection into a WebSocket (RFC 6455 4.2) or SPDY/3.1. */
#ifndef SHOAL_API_UPGRADE_H
#define SHOAL_API_UPGRADE_H

#include "api_internal.h"

enum upgrade_kind { UPGRADE_NONE, UPGRADE_WEBSOCKET, UPGRADE_SPDY };

enum upgrade_kind upgrade_kind(const struct request *request);
/* The first of `protocols` that the client offers for what it speaks above that; NULL: none. */
const char *upgrade_choose(const struct request *request, const char *const *protocols,
                           size_t count);
/* 101; from now on connection->ongoing.input takes what comes. */
void upgrade_accept(struct api_connection *connection, const char *protocol);

/* Hands the request on to the node of the pod, and there to `serve`. `verb` is for the log; `so`
 * says what follows when there is no node. */
void upgrade_lead(struct api_connection *connection, const struct resource_path *path,
                  const char *verb, const char *so,
                  void (*serve)(struct api_connection *connection, const struct wire_claim *claim));

#endif
