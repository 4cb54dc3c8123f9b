#include "src/api/request/upgrade.h"

#include <string.h>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/memory.h"

bool upgrade_next_offer(const char **offers, struct bytes *ret_protocol)
{
    const size_t token_bytes = strlen(UPGRADE_TOKEN_PROTOCOL);
    do {
        *offers += strspn(*offers, ", \t");
        *ret_protocol = (struct bytes){(const uint8_t *)*offers, strcspn(*offers, ", \t")};
        *offers += ret_protocol->size_bytes;
    } while (memmem(ret_protocol->data, ret_protocol->size_bytes, UPGRADE_TOKEN_PROTOCOL,
                    token_bytes) != NULL);
    return ret_protocol->size_bytes > 0;
}

const char *upgrade_find(const struct api_request *request, const char *const *protocols)
{
    const char *offers = buf_text(&request->subprotocols);
    struct bytes offer;
    (void)upgrade_next_offer(&offers, &offer);
    do {
        for (size_t i = 0; protocols[i] != NULL; i++)
            if (bytes_equal_string(offer, protocols[i]))
                return protocols[i];
    } while (upgrade_next_offer(&offers, &offer));
    return NULL;
}

const char *upgrade_choose(struct api_request *request, const char *const *protocols)
{
    const char *protocol = upgrade_find(request, protocols);
    if (upgrade_kind(request) == UPGRADE_NONE)
        respond_failure(request, 400, "BadRequest", NULL,
                        "this request requires an upgrade to WebSocket or SPDY/3.1");
    else if (protocol == NULL)
        respond_failure(request, 403, "Forbidden", NULL,
                        "none of the offered subprotocols is supported; use %s", protocols[0]);
    return request_is_running(request) ? protocol : NULL;
}

void upgrade_accept(struct api_request *request, const char *protocol)
{
    char accept[WEBSOCKET_ACCEPT_CHARS + 1];
    buf_auto_t head = BUF_INIT;
    buf_append_text(&head, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\n");
    if (upgrade_kind(request) == UPGRADE_SPDY) {
        buf_printf(&head, "Upgrade: SPDY/3.1\r\nX-Stream-Protocol-Version: %s\r\n\r\n", protocol);
    } else {
        websocket_accept(buf_text(&request->websocket_key), accept);
        buf_printf(&head, "Upgrade: websocket\r\nSec-WebSocket-Accept: %s\r\n", accept);
        if (protocol[0] != '\0')
            buf_printf(&head, "Sec-WebSocket-Protocol: %s\r\n", protocol);
        buf_append_text(&head, "\r\n");
        ASSERT(request->websocket == NULL);
        request->websocket = MEM_NEW(struct websocket_reader);
        request->websocket->from_client = true;
    }
    request->keep_alive = false;
    respond_raw(request, bytes_of_buf(&head));
}

/* ---- WebSocket frames */

void upgrade_send_frame(struct api_request *request, enum websocket_opcode opcode,
                        struct bytes head, struct bytes body)
{
    buf_auto_t frame = BUF_INIT;
    websocket_write(&frame, opcode, head, body, NULL);
    respond_raw(request, bytes_of_buf(&frame));
}

int upgrade_read(struct api_request *request, struct bytes *data, struct websocket_part *ret_part)
{
    int result = 0;
    while ((result = websocket_read(request->websocket, data, ret_part)) > 0) {
        if (ret_part->opcode == WEBSOCKET_PING)
            upgrade_send_frame(request, WEBSOCKET_PONG, ret_part->data,
                               (struct bytes){.data = NULL});
        else if (ret_part->opcode != WEBSOCKET_PONG)
            return ret_part->opcode == WEBSOCKET_CLOSE ? -1 : 1;
    }
    return result;
}

/* ---- Responses in messages */

void upgrade_begin_messages(struct api_request *request, const char *protocol,
                            enum message_format format)
{
    upgrade_accept(request, protocol);
    request->response.is_chunked = true;
    request->response.messages = format;
}

void upgrade_begin_watch(struct api_request *request)
{
    const char *offers = buf_text(&request->subprotocols);
    struct bytes offer;
    if (upgrade_kind(request) != UPGRADE_WEBSOCKET) {
        respond_begin(request, 200, "application/json");
        return;
    }
    /* As in Kubernetes, any subprotocol is confirmed, and none changes the format. */
    (void)upgrade_next_offer(&offers, &offer);
    MEM_AUTO char *protocol = mem_strndup((const char *)offer.data, offer.size_bytes);
    upgrade_begin_messages(request, protocol, MESSAGES_TEXT);
}

void upgrade_ignore_messages(struct api_request *request, struct bytes data)
{
    struct websocket_part part;
    int result = 0;
    do
        result = upgrade_read(request, &data, &part);
    while (result > 0);
    if (result < 0)
        respond_end(request);
}
