#include "upgrade.h"

#include <string.h>

#include "auth/authorize.h"
#include "base/base64.h"
#include "lookup/lookup.h"
#include "streams.h"

static bool is_listed(const char *list, const char *protocol)
{
    size_t length = strlen(protocol);
    for (const char *at = list; *at != '\0';) {
        at += strspn(at, ", \t");
        size_t chars = strcspn(at, ", \t");
        if (chars == length && memcmp(at, protocol, length) == 0)
            return true;
        at += chars;
    }
    return false;
}

const char *upgrade_choose(const struct api_request *request, const char *const *protocols,
                           size_t count)
{
    const char *offered = buf_text(&request->subprotocols);
    for (size_t i = 0; i < count && upgrade_kind(request) != UPGRADE_NONE; i++)
        if (protocols[i][0] == '\0' ? offered[0] == '\0' : is_listed(offered, protocols[i]))
            return protocols[i];
    return NULL;
}

void upgrade_accept(struct api_request *request, const char *protocol)
{
    char accept[WEBSOCKET_ACCEPT_CHARS + 1];
    struct buf head = BUF_INIT;
    buf_append_text(&head, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\n");
    if (upgrade_kind(request) == UPGRADE_SPDY) {
        buf_printf(&head, "Upgrade: SPDY/3.1\r\nX-Stream-Protocol-Version: %s\r\n\r\n", protocol);
    } else {
        websocket_accept(buf_text(&request->websocket_key), accept);
        buf_printf(&head, "Upgrade: websocket\r\nSec-WebSocket-Accept: %s\r\n", accept);
        if (protocol[0] != '\0')
            buf_printf(&head, "Sec-WebSocket-Protocol: %s\r\n", protocol);
        buf_append_text(&head, "\r\n");
    }
    respond_raw(request, (struct bytes){head.data, head.size_bytes});
    buf_fini(&head);
}

void upgrade_send_frame(struct api_request *request, enum websocket_opcode opcode,
                        struct bytes head, struct bytes body)
{
    struct buf frame = BUF_INIT;
    websocket_write(&frame, opcode, head, body, NULL);
    respond_raw(request, (struct bytes){frame.data, frame.size_bytes});
    buf_fini(&frame);
}

int upgrade_read(struct api_request *request, struct websocket_reader *reader, struct bytes *data,
                 struct websocket_part *ret_part)
{
    int result = 0;
    reader->from_client = true;
    while ((result = websocket_read(reader, data, ret_part)) > 0) {
        if (ret_part->opcode == WEBSOCKET_PING)
            upgrade_send_frame(request, WEBSOCKET_PONG, ret_part->data,
                               (struct bytes){.data = NULL});
        else if (ret_part->opcode != WEBSOCKET_PONG)
            return ret_part->opcode == WEBSOCKET_CLOSE ? -1 : 1;
    }
    return result;
}

bool upgrade_is_base64(const char *protocol)
{
    return strstr(protocol, "base64.") != NULL;
}

void upgrade_send_base64(struct api_request *request, struct bytes head, struct bytes body)
{
    struct buf text = BUF_INIT;
    base64_encode(body, &text);
    upgrade_send_frame(request, WEBSOCKET_TEXT, head, (struct bytes){text.data, text.size_bytes});
    buf_fini(&text);
}

void upgrade_send_close(struct api_request *request)
{
    /* Status 1000, normal closure (RFC 6455 7.4.1). */
    static const uint8_t normal[2] = {1000 >> 8, 1000 & 0xff};
    upgrade_send_frame(request, WEBSOCKET_CLOSE, (struct bytes){normal, sizeof(normal)},
                       (struct bytes){.data = NULL});
}

void upgrade_route(struct api_request *request, const struct resource_path *path, const char *verb,
                   const char *consequence,
                   void (*serve)(struct api_request *request,
                                 const struct wire_assignment *assignment))
{
    struct wire_assignment assignment;
    if (!pods_assignment(request->api, path->namespace_name, path->name, &assignment)) {
        pods_reject_unscheduled(request, path, consequence);
        return;
    }
    if (!escalation_allows_entering(request, &assignment,
                                    strcmp(path->subresource, "portforward") != 0))
        return;
    if (!request->client.from_peer)
        access_log(request, verb, request->path);
    if (assignment.node == relay_self(request->api))
        serve(request, &assignment);
    else if (request->client.from_peer)
        respond_failure(request, 404, "NotFound", NULL, "pod %s is no longer on this node",
                        path->name);
    else
        relay(request, assignment.node, "the pod's node");
}
