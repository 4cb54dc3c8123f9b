#include "spdy_link.h"

#include "base/memory.h"

void spdy_link_init(struct spdy_link *link, struct api_request *request, bool in_websocket)
{
    *link = (struct spdy_link){.request = request, .spdy = spdy_new()};
    if (in_websocket) {
        link->websocket = MEM_NEW(struct websocket_reader);
        link->websocket->from_client = true;
    }
}

void spdy_link_fini(struct spdy_link *link)
{
    spdy_free(link->spdy);
    mem_free(link->websocket);
}

static void send_bytes(struct spdy_link *link, struct buf *bytes)
{
    struct buf frame = BUF_INIT;
    const struct bytes data = {bytes->data, bytes->size_bytes};
    if (link->websocket != NULL)
        websocket_write(&frame, WEBSOCKET_BINARY, data, (struct bytes){.data = NULL}, NULL);
    respond_raw(link->request,
                link->websocket != NULL ? (struct bytes){frame.data, frame.size_bytes} : data);
    buf_fini(&frame);
    buf_fini(bytes);
}

static void send_pong(struct spdy_link *link, struct bytes data)
{
    struct buf frame = BUF_INIT;
    websocket_write(&frame, WEBSOCKET_PONG, data, (struct bytes){.data = NULL}, NULL);
    respond_raw(link->request, (struct bytes){frame.data, frame.size_bytes});
    buf_fini(&frame);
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

/* Passes each frame to `take`. Returns 1 to continue, 0 if the link was freed, or -1 to close
 * it. */
static int take_frames(struct spdy_link *link, struct bytes data, spdy_link_event take,
                       void *context)
{
    struct spdy_event event;
    int result = 0;
    while ((result = spdy_read(link->spdy, &data, &event)) > 0) {
        if (event.kind == SPDY_GOAWAY)
            return -1;
        if (event.kind == SPDY_PING) {
            struct buf out = BUF_INIT;
            spdy_write_ping(event.stream, &out);
            send_bytes(link, &out);
        } else if (!take(context, &event)) {
            return 0;
        }
    }
    return result < 0 ? -1 : 1;
}

bool spdy_link_receive(struct spdy_link *link, struct bytes data, spdy_link_event take,
                       void *context)
{
    struct websocket_part part;
    int result = 1, read = 0;
    if (link->websocket == NULL)
        return take_frames(link, data, take, context) >= 0;
    while (result > 0 && (read = websocket_read(link->websocket, &data, &part)) > 0) {
        if (part.opcode == WEBSOCKET_CLOSE)
            return false;
        if (part.opcode == WEBSOCKET_PING)
            send_pong(link, part.data);
        else if (part.opcode == WEBSOCKET_BINARY)
            result = take_frames(link, part.data, take, context);
    }
    return result >= 0 && read >= 0;
}
