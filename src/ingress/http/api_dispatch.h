/* The API proxy's request handling. It sends every request to the agent, and keeps connections in a
 * pool (routing/unauthenticated_clients.h) until they have authenticated.
 *
 * The first request on a channel carries "Expect: 100-continue". The agent responds with 100 only
 * if the credentials are valid. That releases the body and takes the connection out of the pool. */
#ifndef SHOAL_INGRESS_HTTP_API_DISPATCH_H
#define SHOAL_INGRESS_HTTP_API_DISPATCH_H

#include "src/ingress/http/http_internal.h"

/* Turns `http` into the API proxy, which requests channels on `control_fd`. The result lives as
 * long as the process. */
struct dispatch *dispatch_new(struct http *http, int control_fd);
/* Handles the agent's reply to one API_PROXY_REQUEST. Takes ownership of the channel `fd`, unless
 * it is -1. */
void dispatch_take_channel(struct dispatch *dispatch, int fd);
/* Closes idle channels, and unauthenticated connections that have stayed too long. Call it once a
 * second. */
void dispatch_sweep(struct dispatch *dispatch);
/* Returns the number of open TCP connections. */
size_t dispatch_connections_count(const struct dispatch *dispatch);

/* Counts a new connection or HTTP/2 stream. May close other connections. */
void dispatch_admit(struct dispatch *dispatch, struct stream *stream, const char *address);
/* Forwards the client's request, whose rewritten head is in `sent`, or queues it until there is a
 * channel for it. */
void dispatch_begin(struct downstream *client, const struct http1_head *head);
/* Records whether the agent accepted the request's credentials. */
void dispatch_verified(struct downstream *client, bool authenticated);
/* Releases what the request holds: its place in a queue, or its channel. `finished` is true if the
 * channel is between two messages in both directions, and the agent keeps it open. */
void dispatch_end(struct downstream *client, bool finished);

#endif
