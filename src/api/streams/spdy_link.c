#include "src/api/streams/spdy_link.h"

#include "base/bytes.h"
#include "src/api/request/upgrade.h"

void spdy_link_init(struct spdy_link *link, struct api_request *request)
{
    *link = (struct spdy_link){.request = request, .spdy = spdy_new()};
}

void spdy_link_fini(struct spdy_link *link)
{
    spdy_free(link->spdy);
}

static void send_bytes(struct spdy_link *link, struct buf *bytes)
{
    if (link->request->websocket != NULL)
        upgrade_send_frame(link->request, WEBSOCKET_BINARY, bytes_of_buf(bytes),
                           (struct bytes){.data = NULL});
    else
        respond_raw(link->request, bytes_of_buf(bytes));
    buf_fini(bytes);
}

void spdy_link_accept(struct spdy_link *link, uint32_t stream)
{
    struct buf out = BUF_INIT;
    spdy_write_accept(link->spdy, stream, &out);
    send_bytes(link, &out);
}

void spdy_link_reset(struct spdy_link *link, uint32_t stream)
{
    struct buf out = BUF_INIT;
    spdy_write_reset(stream, &out);
    send_bytes(link, &out);
}

void spdy_link_send(struct spdy_link *link, uint32_t stream, struct bytes data, bool last)
{
    struct buf out = BUF_INIT;
    spdy_write_data(stream, data, last, &out);
    send_bytes(link, &out);
}

/* Passes each frame to `take`. Returns false if the link must close. */
static bool take_frames(struct spdy_link *link, struct bytes data, spdy_link_event take,
                        void *context)
{
    struct spdy_event event;
    int result = 0;
    while (request_is_running(link->request) &&
           (result = spdy_read(link->spdy, &data, &event)) > 0) {
        struct buf out = BUF_INIT;
        if (event.kind == SPDY_GOAWAY)
            return false;
        if (event.kind == SPDY_PING) {
            spdy_write_ping(event.stream, &out);
            send_bytes(link, &out);
        } else {
            take(context, &event);
        }
    }
    return result >= 0;
}

bool spdy_link_receive(struct spdy_link *link, struct bytes data, spdy_link_event take,
                       void *context)
{
    struct websocket_part part;
    int result = 0;
    if (link->request->websocket == NULL)
        return take_frames(link, data, take, context);
    while ((result = upgrade_read(link->request, &data, &part)) > 0)
        if (part.opcode == WEBSOCKET_BINARY && !take_frames(link, part.data, take, context))
            return false;
    return result == 0;
}
