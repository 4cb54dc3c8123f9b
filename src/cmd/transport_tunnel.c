/* The transport to a remote agent: HTTP inside a sealed stream (docs/adr/0005). */
#include "base/assert.h"
#include "base/memory.h"
#include "cmd_internal.h"
#include "seal/random.h"
#include "transport/resolve.h"
#include "transport/token_file.h"
#include "transport/tunnel.h"

struct endpoint {
    uv_loop_t *loop;
    char *address; /* The server address as the user typed it. */
    struct seal_cluster cluster;
    struct net *net;
};

struct stream {
    struct endpoint *endpoint;
    struct cli_stream_callbacks callbacks;
    struct net_resolve *resolve; /* Set while the name is being resolved. */
    struct net_tunnel *tunnel;
    struct address addresses[NET_RESOLVE_ADDRESSES_MAX];
    size_t addresses_count;
    size_t next; /* Index of the next address to try. */
    bool open;
    struct buf waiting; /* Data written before the tunnel opened. */
};

static void stream_free(struct stream *stream)
{
    buf_fini(&stream->waiting);
    mem_free(stream);
}

static void tunnel_close(void *context)
{
    struct stream *stream = context;
    if (stream->resolve != NULL)
        net_resolve_cancel(stream->resolve);
    if (stream->tunnel != NULL)
        net_tunnel_close(stream->tunnel);
    stream_free(stream);
}

/* Frees the stream and delivers the final callback. */
static void close_stream(struct stream *stream, const struct error *cause)
{
    struct cli_stream_callbacks callbacks = stream->callbacks;
    struct error error = ERROR_INIT;
    if (cause != NULL) {
        error = *cause;
        (void)error_prefix(&error, "no response from the agent at %s", stream->endpoint->address);
    }
    stream_free(stream);
    callbacks.on_closed(callbacks.context, cause != NULL ? &error : NULL);
}

static void try_next(struct stream *stream, const struct error *why);

static void on_open(void *context, struct net_tunnel *tunnel, const struct seal_peer *peer)
{
    struct stream *stream = context;
    struct error error = ERROR_INIT;
    (void)peer;
    stream->open = true;
    if (net_tunnel_write(tunnel, (struct bytes){stream->waiting.data, stream->waiting.size_bytes},
                         &error) < 0)
        net_tunnel_shutdown(tunnel);
    buf_fini(&stream->waiting);
    if (stream->callbacks.on_writable != NULL)
        stream->callbacks.on_writable(stream->callbacks.context);
}

static void on_data(void *context, struct net_tunnel *tunnel, struct bytes data)
{
    struct stream *stream = context;
    (void)tunnel;
    stream->callbacks.on_data(stream->callbacks.context, data);
}

static void on_eof(void *context, struct net_tunnel *tunnel)
{
    (void)context;
    net_tunnel_shutdown(tunnel); /* The agent has finished; `on_closed` follows. */
}

static void on_writable(void *context, struct net_tunnel *tunnel)
{
    struct stream *stream = context;
    (void)tunnel;
    if (stream->callbacks.on_writable != NULL)
        stream->callbacks.on_writable(stream->callbacks.context);
}

static void on_closed(void *context, struct net_tunnel *tunnel, const struct error *error)
{
    struct stream *stream = context;
    (void)tunnel;
    stream->tunnel = NULL;
    if (!stream->open && error != NULL)
        try_next(stream, error);
    else
        close_stream(stream, error);
}

static void try_next(struct stream *stream, const struct error *why)
{
    const struct net_tunnel_callbacks callbacks = {
        .context = stream,
        .on_open = on_open,
        .on_data = on_data,
        .on_eof = on_eof,
        .on_writable = on_writable,
        .on_closed = on_closed,
    };
    struct error error = ERROR_INIT;
    if (why != NULL)
        error = *why;
    while (stream->next < stream->addresses_count)
        if (net_tunnel_open(stream->endpoint->net, 0, &stream->addresses[stream->next++],
                            &callbacks, &stream->tunnel, &error) == 0)
            return;
    close_stream(stream, &error);
}

static void on_resolved(void *context, const struct address *addresses, size_t addresses_count,
                        const struct error *error)
{
    struct stream *stream = context;
    stream->resolve = NULL;
    ASSERT(addresses_count <= NET_RESOLVE_ADDRESSES_MAX);
    for (size_t i = 0; i < addresses_count; i++)
        stream->addresses[stream->addresses_count++] = addresses[i];
    try_next(stream, error);
}

static int tunnel_open(void *context, const struct cli_stream_callbacks *callbacks,
                       void **ret_stream, struct error *error)
{
    struct endpoint *endpoint = context;
    (void)error;
    struct stream *stream = MEM_NEW(struct stream);
    *stream = (struct stream){.endpoint = endpoint, .callbacks = *callbacks};
    buf_init(&stream->waiting, NET_TUNNEL_QUEUE_BYTES_MAX);
    stream->resolve =
        net_resolve(endpoint->loop, endpoint->address, NET_PORT_DEFAULT, on_resolved, stream);
    *ret_stream = stream;
    return 0;
}

static void tunnel_write(void *context, struct bytes data)
{
    struct stream *stream = context;
    struct error error = ERROR_INIT;
    if (!stream->open)
        buf_append(&stream->waiting, data.data, data.size_bytes);
    else if (net_tunnel_write(stream->tunnel, data, &error) < 0)
        net_tunnel_shutdown(stream->tunnel); /* `on_closed` follows. */
}

static bool tunnel_is_writable(void *context)
{
    struct stream *stream = context;
    if (!stream->open)
        return stream->waiting.size_bytes < NET_TUNNEL_WRITABLE_BYTES;
    return net_tunnel_is_writable(stream->tunnel);
}

static void tunnel_pause(void *context, bool paused)
{
    struct stream *stream = context;
    if (stream->tunnel == NULL)
        return;
    if (paused)
        net_tunnel_pause(stream->tunnel);
    else
        net_tunnel_resume(stream->tunnel);
}

static void tunnel_fini(void *context)
{
    struct endpoint *endpoint = context;
    net_close(endpoint->net, NULL, NULL);
    seal_cluster_fini(&endpoint->cluster);
    mem_free(endpoint->address);
    mem_free(endpoint);
}

#define TUNNEL_REMEDY                                                                              \
    "on a node, add --token-file /var/lib/shoal/key, and elsewhere use the file that `shoal "      \
    "kubeconfig` prints"

static int read_cluster_key(const char *path, struct seal_cluster *ret_cluster, struct error *error)
{
    if (net_key_file_read(path, ret_cluster, error) == 0)
        return 0;
    if (net_token_file_read(path, ret_cluster, &ERROR_INIT) < 0)
        return -1;
    seal_cluster_fini(ret_cluster);
    return error_set(error, ERROR_DENIED,
                     "%.200s holds a join token, which gives no access to the API; " TUNNEL_REMEDY,
                     path);
}

int transport_tunnel_create(uv_loop_t *loop, const struct cli_server *server,
                            struct cli_transport *ret_transport, struct error *error)
{
    struct endpoint *endpoint = MEM_NEW(struct endpoint);
    int result = 0;
    if (server->token_file == NULL)
        result =
            error_set(error, ERROR_INVALID,
                      "--server %.200s requires the cluster key; " TUNNEL_REMEDY, server->address);
    if (result == 0)
        result = seal_init(error);
    if (result == 0)
        result = read_cluster_key(server->token_file, &endpoint->cluster, error);
    if (result == 0)
        result = net_open_client(loop, &endpoint->cluster, &endpoint->net, error);
    if (result < 0) {
        mem_free(endpoint);
        return -1;
    }
    endpoint->loop = loop;
    endpoint->address = mem_strdup(server->address);
    *ret_transport = (struct cli_transport){
        .context = endpoint,
        .open = tunnel_open,
        .write = tunnel_write,
        .is_writable = tunnel_is_writable,
        .pause = tunnel_pause,
        .close = tunnel_close,
        .fini = tunnel_fini,
    };
    return 0;
}
