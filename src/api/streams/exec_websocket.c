/* Exec over WebSocket. The first byte of each message is its channel number. In the base64
 * subprotocols, it is a digit. */
#include <string.h>

#include "base/base64.h"
#include "base/memory.h"
#include "exec.h"
#include "upgrade.h"

/* Control channel in v5. Its message names a channel to close. */
#define CHANNEL_CLOSE 255

struct socket {
    struct exec_session *session;
    struct websocket_reader reader;
    uint8_t channel; /* Channel of the message being received. */
    bool is_base64;
    /* The base64 characters that have not been decoded yet. A group may span parts of a message. */
    char group[5];
    size_t group_chars;
};

static void socket_send(void *state, enum exec_channel channel, struct bytes data)
{
    const struct socket *socket = state;
    const uint8_t number = (uint8_t)(socket->is_base64 ? '0' + channel : channel);
    const struct bytes head = {&number, 1};
    if (socket->is_base64)
        upgrade_send_base64(socket->session->request, head, data);
    else
        upgrade_send_frame(socket->session->request, WEBSOCKET_BINARY, head, data);
}

static void socket_end(void *state)
{
    const struct socket *socket = state;
    upgrade_send_close(socket->session->request);
}

static const struct exec_framing wire = {.send = socket_send, .end = socket_end, .free = mem_free};

/* Appends the decoded data. Returns false if the text is not base64. */
static bool decode(struct socket *socket, struct bytes text, bool last, struct buf *data)
{
    for (size_t i = 0; i < text.size_bytes; i++) {
        socket->group[socket->group_chars++] = (char)text.data[i];
        if (socket->group_chars < 4)
            continue;
        socket->group_chars = 0;
        if (strlen(socket->group) != 4 || !base64_is_valid(socket->group))
            return false;
        base64_decode(socket->group, data);
    }
    return !last || socket->group_chars == 0;
}

static void deliver(const struct socket *socket, struct bytes data, bool last)
{
    if (socket->channel != CHANNEL_CLOSE)
        exec_receive(socket->session, (enum exec_channel)socket->channel, data,
                     last && socket->channel != EXEC_INPUT);
    else if (data.size_bytes > 0 && data.data[0] == EXEC_INPUT)
        exec_receive(socket->session, EXEC_INPUT, (struct bytes){.data = NULL}, true);
}

/* Returns false if the message is malformed. */
static bool on_message(struct socket *socket, const struct websocket_part *part)
{
    struct bytes data = part->data;
    if (part->first && data.size_bytes == 0) {
        socket->channel = EXEC_STATUS; /* Input on this channel is ignored. */
    } else if (part->first) {
        socket->channel = (uint8_t)(data.data[0] - (socket->is_base64 ? '0' : 0));
        data = (struct bytes){data.data + 1, data.size_bytes - 1};
    }
    if (!socket->is_base64) {
        deliver(socket, data, part->last);
        return true;
    }
    struct buf decoded = BUF_INIT;
    bool is_valid = decode(socket, data, part->last, &decoded);
    if (is_valid)
        deliver(socket, (struct bytes){decoded.data, decoded.size_bytes}, part->last);
    buf_fini(&decoded);
    return is_valid;
}

static void on_input(void *state, struct bytes data)
{
    struct exec_session *session = state;
    struct socket *socket = session->wire_state;
    struct websocket_part part;
    int result = 0;
    while ((result = upgrade_read(session->request, &socket->reader, &data, &part)) > 0)
        if (!on_message(socket, &part))
            break;
    if (result != 0)
        exec_abort(session);
}

void exec_websocket(struct exec_session *session)
{
    struct socket *socket = MEM_NEW(struct socket);
    socket->session = session;
    socket->is_base64 = upgrade_is_base64(session->protocol);
    session->wire = &wire;
    session->wire_state = socket;
    session->request->pending.input = on_input;
    exec_begin(session);
}
