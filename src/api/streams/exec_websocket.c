/* Exec over WebSocket. The first byte of each message is its channel number. */
#include "base/memory.h"
#include "exec.h"
#include "upgrade.h"

/* Control channel in v5. Its message names a channel to close. */
#define CHANNEL_CLOSE 255

/* Status 1000, normal closure (RFC 6455 7.4.1). */
static const uint8_t close_normal[2] = {1000 >> 8, 1000 & 0xff};

struct socket {
    struct exec_session *session;
    struct websocket_reader reader;
    uint8_t channel; /* Channel of the message being received. */
};

static void socket_send(void *state, enum exec_channel channel, struct bytes data)
{
    const struct socket *socket = state;
    const uint8_t number = (uint8_t)channel;
    upgrade_send_frame(socket->session->connection, WEBSOCKET_BINARY, (struct bytes){&number, 1},
                       data);
}

static void socket_end(void *state)
{
    const struct socket *socket = state;
    upgrade_send_frame(socket->session->connection, WEBSOCKET_CLOSE,
                       (struct bytes){close_normal, sizeof(close_normal)},
                       (struct bytes){.data = NULL});
}

static const struct exec_framing wire = {.send = socket_send, .end = socket_end, .free = mem_free};

static void on_message(struct socket *socket, const struct websocket_part *part)
{
    struct bytes data = part->data;
    if (part->first) {
        socket->channel = data.size_bytes > 0 ? data.data[0] : EXEC_STATUS;
        data.data += data.size_bytes > 0;
        data.size_bytes -= data.size_bytes > 0;
    }
    if (socket->channel != CHANNEL_CLOSE)
        exec_receive(socket->session, (enum exec_channel)socket->channel, data,
                     part->last && socket->channel != EXEC_INPUT);
    else if (data.size_bytes > 0 && data.data[0] == EXEC_INPUT)
        exec_receive(socket->session, EXEC_INPUT, (struct bytes){.data = NULL}, true);
}

static void on_input(void *state, struct bytes data)
{
    struct exec_session *session = state;
    struct socket *socket = session->wire_state;
    struct websocket_part part;
    int result = 0;
    while ((result = websocket_read(&socket->reader, &data, &part)) > 0) {
        if (part.opcode == WEBSOCKET_PING)
            upgrade_send_frame(socket->session->connection, WEBSOCKET_PONG, part.data,
                               (struct bytes){.data = NULL});
        else if (part.opcode == WEBSOCKET_TEXT || part.opcode == WEBSOCKET_BINARY)
            on_message(socket, &part);
        else if (part.opcode == WEBSOCKET_CLOSE)
            break;
    }
    if (result != 0)
        exec_abort(session);
}

void exec_websocket(struct exec_session *session)
{
    struct socket *socket = MEM_NEW(struct socket);
    socket->session = session;
    socket->reader.from_client = true;
    session->wire = &wire;
    session->wire_state = socket;
    session->connection->pending.input = on_input;
    (void)exec_begin(session);
}
