/* Declares the WebSocket variant of port forwarding for port_forward.c. */
#ifndef SHOAL_API_STREAMS_PORT_FORWARD_H
#define SHOAL_API_STREAMS_PORT_FORWARD_H

#include "src/api/streams/channels.h"

/* Forwards connections to the ports in the URL (port_forward_websocket.c), and sends the response.
 */
void portforward_ports(struct api_request *request, const struct wire_assignment *assignment,
                       const char *protocol);

#endif
