/* SPDY over a client connection, either directly or tunneled in WebSocket messages, as kubectl 1.31
 * and later does for port-forward (KEP 4006). */
#ifndef SHOAL_API_STREAMS_SPDY_LINK_H
#define SHOAL_API_STREAMS_SPDY_LINK_H

#include "spdy/spdy.h"
#include "src/api/request/request.h"

struct spdy_link {
    struct api_request *request;
    struct spdy *spdy;
};

void spdy_link_init(struct spdy_link *link, struct api_request *request);
void spdy_link_fini(struct spdy_link *link);

void spdy_link_accept(struct spdy_link *link, uint32_t stream);
void spdy_link_reset(struct spdy_link *link, uint32_t stream);
void spdy_link_send(struct spdy_link *link, uint32_t stream, struct bytes data, bool last);

typedef void (*spdy_link_event)(void *context, const struct spdy_event *event);
/* Handles input and responds to pings. Returns false after a disconnect or protocol error. */
bool spdy_link_receive(struct spdy_link *link, struct bytes data, spdy_link_event take,
                       void *context);

#endif
