/* Exec over SPDY. The client opens one stream per channel, and the process starts when all
 * requested streams are open. */
#include <string.h>

#include "base/memory.h"
#include "base/text.h"
#include "src/api/streams/exec.h"
#include "src/api/streams/spdy_link.h"

#define CHANNELS_COUNT (EXEC_SIZE + 1)

struct streams {
    struct exec_session *session;
    struct spdy_link link;
    uint32_t streams[CHANNELS_COUNT]; /* 0 if not open. */
};

static const char *const names[CHANNELS_COUNT] = {
    [EXEC_INPUT] = "stdin",  [EXEC_OUTPUT] = "stdout", [EXEC_ERROR] = "stderr",
    [EXEC_STATUS] = "error", [EXEC_SIZE] = "resize",
};

static bool is_wanted(const struct exec_session *session, enum exec_channel channel)
{
    const bool can_resize = session->protocol[0] == 'v' && session->protocol[1] >= '3';
    return exec_has_channel(session->request, channel) && (channel != EXEC_SIZE || can_resize);
}

static void streams_send(void *state, enum exec_channel channel, struct bytes data)
{
    struct streams *streams = state;
    if (streams->streams[channel] != 0)
        spdy_link_send(&streams->link, streams->streams[channel], data, false);
}

static void streams_end(void *state)
{
    struct streams *streams = state;
    for (int i = 0; i < CHANNELS_COUNT; i++)
        if (streams->streams[i] != 0)
            spdy_link_send(&streams->link, streams->streams[i], (struct bytes){.data = NULL}, true);
}

static void streams_free(void *state)
{
    struct streams *streams = state;
    spdy_link_fini(&streams->link);
    mem_free(streams);
}

static const struct exec_framing wire = {
    .send = streams_send, .end = streams_end, .free = streams_free};

static void open_stream(struct streams *streams, const struct spdy_event *event)
{
    const char *type = spdy_header(event, "streamtype");
    bool complete = true;
    spdy_link_accept(&streams->link, event->stream);
    for (int i = 0; i < CHANNELS_COUNT; i++) {
        if (type != NULL && string_equal(type, names[i]))
            streams->streams[i] = event->stream;
        complete = complete &&
                   (streams->streams[i] != 0 || !is_wanted(streams->session, (enum exec_channel)i));
    }
    if (complete && streams->session->exec == NULL)
        exec_begin(streams->session);
}

static void on_stream_data(struct streams *streams, const struct spdy_event *event)
{
    if (streams->session->exec == NULL)
        return;
    for (int i = 0; i < CHANNELS_COUNT; i++)
        if (streams->streams[i] == event->stream)
            exec_receive(streams->session, (enum exec_channel)i, event->data,
                         i == EXEC_INPUT ? event->last : true);
}

static void on_event(void *context, const struct spdy_event *event)
{
    struct streams *streams = context;
    if (event->kind == SPDY_OPEN)
        open_stream(streams, event);
    else if (event->kind == SPDY_DATA)
        on_stream_data(streams, event);
}

static void on_input(void *state, struct bytes data)
{
    struct exec_session *session = state;
    struct streams *streams = session->wire_state;
    if (!spdy_link_receive(&streams->link, data, on_event, streams))
        exec_end(session);
}

void exec_spdy(struct exec_session *session)
{
    struct streams *streams = MEM_NEW(struct streams);
    streams->session = session;
    spdy_link_init(&streams->link, session->request);
    session->wire = &wire;
    session->wire_state = streams;
    session->request->pending.input = on_input;
}
