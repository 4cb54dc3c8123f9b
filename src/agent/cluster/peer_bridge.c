#include "src/agent/cluster/peer_bridge.h"

#include <string.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/memory.h"
#include "src/agent/addresses/peer_nodes.h"
#include "src/agent/agent_internal.h"
#include "transport/tunnel.h"

#define READ_BYTES 4096 /* Read buffer size; small because requests are short. */
/* The tunnel is paused while this much data is queued for the worker thread. */
#define QUEUE_BYTES_MAX ((size_t)1 << 20)

/* Freed when the pipe has closed, which is after the tunnel has closed. */
struct bridge {
    uv_pipe_t pipe;
    struct net_tunnel *tunnel; /* NULL once closed. */
    bool paused;
    bool ended; /* The peer has finished sending. */
    char buffer[READ_BYTES];
};

struct bridge_write {
    uv_write_t write;
    struct bridge *bridge;
    uint8_t data[];
};

static void drop(struct bridge *bridge)
{
    if (bridge->tunnel != NULL)
        net_tunnel_close(bridge->tunnel);
    bridge->tunnel = NULL;
    if (!uv_is_closing((uv_handle_t *)&bridge->pipe))
        uv_close((uv_handle_t *)&bridge->pipe, loop_free_data);
}

static size_t queued_bytes(const struct bridge *bridge)
{
    return uv_stream_get_write_queue_size((const uv_stream_t *)&bridge->pipe);
}

static void on_written(uv_write_t *write, int status)
{
    struct bridge_write *request = write->data;
    struct bridge *bridge = request->bridge;
    mem_free(request);
    if (uv_is_closing((uv_handle_t *)&bridge->pipe))
        return;
    if (status < 0 || (bridge->ended && queued_bytes(bridge) == 0)) {
        drop(bridge);
    } else if (bridge->paused && queued_bytes(bridge) < QUEUE_BYTES_MAX / 2) {
        bridge->paused = false;
        if (bridge->tunnel != NULL)
            net_tunnel_resume(bridge->tunnel);
    }
}

static void on_data(void *context, struct net_tunnel *tunnel, struct bytes data)
{
    struct bridge *bridge = context;
    struct bridge_write *request = mem_alloc(1, sizeof(*request) + data.size_bytes);
    memcpy(request->data, data.data, data.size_bytes);
    request->bridge = bridge;
    request->write.data = request;
    uv_buf_t buffer = uv_buf_init((char *)request->data, (unsigned int)data.size_bytes);
    if (uv_write(&request->write, (uv_stream_t *)&bridge->pipe, &buffer, 1, on_written) < 0) {
        mem_free(request);
        drop(bridge);
    } else if (!bridge->paused && queued_bytes(bridge) > QUEUE_BYTES_MAX) {
        bridge->paused = true;
        net_tunnel_pause(tunnel);
    }
}

static void finish(struct bridge *bridge)
{
    bridge->ended = true;
    if (queued_bytes(bridge) == 0)
        drop(bridge);
}

static void on_eof(void *context, struct net_tunnel *tunnel)
{
    finish(context);
}

static void on_tunnel_closed(void *context, struct net_tunnel *tunnel, const struct error *error)
{
    struct bridge *bridge = context;
    /* The worker thread detects the error as a truncated or missing response. */
    bridge->tunnel = NULL;
    finish(bridge);
}

static void alloc(uv_handle_t *handle, size_t suggested_bytes, uv_buf_t *buffer)
{
    struct bridge *bridge = handle->data;
    *buffer = uv_buf_init(bridge->buffer, sizeof(bridge->buffer));
}

static void on_read(uv_stream_t *stream, ssize_t size_bytes, const uv_buf_t *buffer)
{
    struct bridge *bridge = stream->data;
    struct error error = ERROR_INIT;
    if (size_bytes < 0)
        drop(bridge);
    else if (size_bytes > 0 && bridge->tunnel != NULL &&
             net_tunnel_write(bridge->tunnel,
                              (struct bytes){(const uint8_t *)buffer->base, (size_t)size_bytes},
                              &error) < 0)
        drop(bridge);
}

static int open_tunnel(struct agent *agent, uint64_t node, struct bridge *bridge)
{
    struct core_member member;
    struct error error = ERROR_INIT;
    const struct net_tunnel_callbacks callbacks = {
        .context = bridge, .on_data = on_data, .on_eof = on_eof, .on_closed = on_tunnel_closed};
    if (agent->closing || !core_member(agent->core, node, &member))
        return -1;
    const struct address address = peer_node_address(agent->core, member.record);
    return net_tunnel_open(agent->net, node, &address, &callbacks, &bridge->tunnel, &error);
}

void bridge_open(struct agent *agent, uint64_t node, int fd)
{
    struct bridge *bridge = MEM_NEW(struct bridge);
    ASSERT(uv_pipe_init(agent->loop, &bridge->pipe, 0) == 0);
    bridge->pipe.data = bridge;
    if (uv_pipe_open(&bridge->pipe, fd) < 0) {
        close(fd);
        drop(bridge);
    } else if (open_tunnel(agent, node, bridge) < 0 ||
               uv_read_start((uv_stream_t *)&bridge->pipe, alloc, on_read) < 0) {
        drop(bridge);
    }
}
