/* Exec over WebSocket. */
#include "base/memory.h"
#include "src/api/streams/channels.h"
#include "src/api/streams/exec.h"

static void socket_send(void *state, enum exec_channel channel, struct bytes data)
{
    channels_send(state, (uint8_t)channel, data);
}

static const struct exec_framing wire = {.send = socket_send, .free = mem_free};

static void on_part(void *session, const struct channel_part *part)
{
    exec_receive(session, (enum exec_channel)part->channel, part->data,
                 part->channel == EXEC_INPUT ? part->ends_channel : part->ends_message);
}

static void on_input(void *state, struct bytes data)
{
    struct exec_session *session = state;
    channels_receive(session->wire_state, data, on_part, session);
}

void exec_websocket(struct exec_session *session)
{
    struct channels *channels = MEM_NEW(struct channels);
    uint8_t first = EXEC_OUTPUT;
    *channels = channels_of(session->request, session->protocol);
    session->wire = &wire;
    session->wire_state = channels;
    session->request->pending.input = on_input;
    /* As in Kubernetes, an empty message tells the client that the session has started. */
    while (!exec_has_channel(session->request, first))
        first++;
    channels_send(channels, first, (struct bytes){.data = NULL});
    exec_begin(session);
}
