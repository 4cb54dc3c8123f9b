/* Upgrades a connection to WebSocket (RFC 6455 4.2) or SPDY/3.1. The server sends the close frame
 * of a WebSocket when the response ends. */
#ifndef SHOAL_API_REQUEST_UPGRADE_H
#define SHOAL_API_REQUEST_UPGRADE_H

#include "src/api/request/request.h"
#include "websocket/websocket.h"

/* Browsers cannot set the headers of a WebSocket, so they offer a subprotocol that consists of this
 * prefix and their token. */
#define UPGRADE_TOKEN_PROTOCOL "base64url.bearer.authorization.k8s.io."

/* Takes the next subprotocol from a list, skipping tokens. At the end of the list, it is empty and
 * the result is false. */
bool upgrade_next_offer(const char **offers, struct bytes *ret_protocol);
/* Returns the first subprotocol of the client that is in `protocols`, or NULL. That list ends with
 * NULL, and "" in it matches a client that offers none. */
const char *upgrade_find(const struct api_request *request, const char *const *protocols);
/* Returns the subprotocol that `upgrade_find` chooses. If there is none, or the client has not
 * requested an upgrade, responds with an error and returns NULL. */
const char *upgrade_choose(struct api_request *request, const char *const *protocols);
/* Sends the 101 response. All further input goes to `request->pending.input`. */
void upgrade_accept(struct api_request *request, const char *protocol);

/* Sends one WebSocket frame whose payload is `head` followed by `body`. */
void upgrade_send_frame(struct api_request *request, enum websocket_opcode opcode,
                        struct bytes head, struct bytes body);
/* Takes the next part of a WebSocket message from `*data`, and responds to pings. Returns 1 for a
 * part, 0 if more input is needed, and -1 after a close frame or a protocol error. */
int upgrade_read(struct api_request *request, struct bytes *data, struct websocket_part *ret_part);

/* Like `respond_begin`, for a WebSocket on which each `respond_chunk` is one message. */
void upgrade_begin_messages(struct api_request *request, const char *protocol,
                            enum message_format format);
/* Starts the response to a watch, as a WebSocket if the client asks for one. */
void upgrade_begin_watch(struct api_request *request);
/* Handles the input of such a WebSocket: responds to pings, and ends at a close frame. */
void upgrade_ignore_messages(struct api_request *request, struct bytes data);

#endif
