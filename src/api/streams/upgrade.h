/* Upgrades a connection to WebSocket (RFC 6455 4.2) or SPDY/3.1. */
#ifndef SHOAL_API_STREAMS_UPGRADE_H
#define SHOAL_API_STREAMS_UPGRADE_H

#include "request/request.h"
#include "websocket/websocket.h"

/* Returns the first subprotocol in `protocols` that the client offers, or NULL. "" matches a client
 * that offers none. */
const char *upgrade_choose(const struct api_request *request, const char *const *protocols,
                           size_t count);
/* Sends the 101 response. All further input goes to `request->pending.input`. */
void upgrade_accept(struct api_request *request, const char *protocol);
/* Sends one WebSocket frame whose payload is `head` followed by `body`. */
void upgrade_send_frame(struct api_request *request, enum websocket_opcode opcode,
                        struct bytes head, struct bytes body);
/* Takes the next part of a WebSocket message from `*data`, and responds to pings. Returns 1 for a
 * part, 0 if more input is needed, and -1 after a close frame or a protocol error. */
int upgrade_read(struct api_request *request, struct websocket_reader *reader, struct bytes *data,
                 struct websocket_part *ret_part);
/* Returns true for a subprotocol that sends its data in base64, in text frames. */
bool upgrade_is_base64(const char *protocol);
/* Sends one text frame whose payload is `head` followed by `body` in base64. */
void upgrade_send_base64(struct api_request *request, struct bytes head, struct bytes body);
void upgrade_send_close(struct api_request *request);

/* Calls `serve` if the pod is local, and otherwise forwards the request to the pod's node. `verb`
 * is for the audit log. `consequence` completes the error message for an unscheduled pod. */
void upgrade_route(struct api_request *request, const struct resource_path *path, const char *verb,
                   const char *consequence,
                   void (*serve)(struct api_request *request,
                                 const struct wire_assignment *assignment));

#endif
