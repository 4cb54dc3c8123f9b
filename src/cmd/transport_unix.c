/* The transport to the local agent, over its Unix socket. */
#include <string.h>
#include <sys/un.h>

#include "base/assert.h"
#include "base/memory.h"
#include "src/cmd/cmd_internal.h"

#define READ_BYTES     ((size_t)64 << 10)
#define WRITABLE_BYTES ((size_t)256 << 10)

struct endpoint {
    uv_loop_t *loop;
    char *path;
};

struct stream {
    uv_pipe_t pipe;
    uv_connect_t connect;
    const struct endpoint *endpoint;
    struct cli_stream_callbacks callbacks;
    struct error error; /* A write error, reported after all input has been read. */
    bool full;          /* A writer is waiting for `on_writable`. */
    char buffer[READ_BYTES];
};

struct write {
    uv_write_t write;
    uint8_t data[];
};

static void on_handle_closed(uv_handle_t *handle)
{
    mem_free(handle->data);
}

static void unix_close(void *context)
{
    struct stream *stream = context;
    stream->callbacks = (struct cli_stream_callbacks){.context = NULL};
    if (!uv_is_closing((uv_handle_t *)&stream->pipe))
        uv_close((uv_handle_t *)&stream->pipe, on_handle_closed);
}

static void close_stream(struct stream *stream, const struct error *error)
{
    struct cli_stream_callbacks callbacks = stream->callbacks;
    unix_close(stream);
    if (callbacks.on_closed != NULL)
        callbacks.on_closed(callbacks.context, error);
}

static int explain_connect(const char *path, int status, struct error *error)
{
    if (status == UV_EACCES || status == UV_EPERM)
        return error_set(
            error, ERROR_DENIED,
            "connecting to the agent at unix:%s requires root: use sudo, or a kubeconfig", path);
    if (status == UV_ENOENT || status == UV_ECONNREFUSED)
        return error_set(error, ERROR_UNAVAILABLE,
                         "no agent is listening at unix:%s: is `shoal agent` running? To start a "
                         "cluster on this host, run `sudo shoal local up`. For a remote "
                         "cluster, see `shoal help kubeconfig merge`",
                         path);
    return error_set(error, ERROR_UNAVAILABLE, "cannot connect to unix:%s: %s", path,
                     uv_strerror(status));
}

static void on_alloc(uv_handle_t *handle, size_t suggested_bytes, uv_buf_t *buffer)
{
    struct stream *stream = handle->data;
    *buffer = uv_buf_init(stream->buffer, sizeof(stream->buffer));
}

static void on_read(uv_stream_t *handle, ssize_t size_bytes, const uv_buf_t *buffer)
{
    struct stream *stream = handle->data;
    struct error error = ERROR_INIT;
    if (size_bytes > 0) {
        stream->callbacks.on_data(
            stream->callbacks.context,
            (struct bytes){(const uint8_t *)buffer->base, (size_t)size_bytes});
    } else if (size_bytes == UV_EOF) {
        close_stream(stream, stream->error.code != ERROR_NONE ? &stream->error : NULL);
    } else if (size_bytes < 0) {
        error_set(&error, ERROR_UNAVAILABLE, "lost the connection to the agent at unix:%s: %s",
                  stream->endpoint->path, uv_strerror((int)size_bytes));
        close_stream(stream, &error);
    }
}

static void on_connected(uv_connect_t *connect, int status)
{
    struct stream *stream = connect->handle->data;
    struct error error = ERROR_INIT;
    if (uv_is_closing((uv_handle_t *)&stream->pipe))
        return;
    if (status == 0)
        status = uv_read_start((uv_stream_t *)&stream->pipe, on_alloc, on_read);
    if (status < 0) {
        (void)explain_connect(stream->endpoint->path, status, &error);
        close_stream(stream, &error);
    }
}

static int unix_open(void *context, const struct cli_stream_callbacks *callbacks, void **ret_stream,
                     struct error *error)
{
    const struct endpoint *endpoint = context;
    struct stream *stream = MEM_NEW(struct stream);
    stream->endpoint = endpoint;
    stream->callbacks = *callbacks;
    ASSERT(uv_pipe_init(endpoint->loop, &stream->pipe, 0) == 0);
    stream->pipe.data = stream;
    uv_pipe_connect(&stream->connect, &stream->pipe, endpoint->path, on_connected);
    *ret_stream = stream;
    return 0;
}

static bool unix_is_writable(void *context)
{
    struct stream *stream = context;
    bool writable = stream->error.code == ERROR_NONE &&
                    uv_stream_get_write_queue_size((uv_stream_t *)&stream->pipe) < WRITABLE_BYTES;
    stream->full = stream->full || !writable;
    return writable;
}

/* Reports a write error only after reading the response, because the agent may respond before it
 * has read the whole request. */
static void on_written(uv_write_t *write, int status)
{
    struct stream *stream = write->handle->data;
    mem_free(write);
    if (uv_is_closing((uv_handle_t *)&stream->pipe))
        return;
    if (status < 0 && stream->error.code == ERROR_NONE)
        error_set(&stream->error, ERROR_UNAVAILABLE,
                  "the agent at unix:%s closed the connection: %s", stream->endpoint->path,
                  uv_strerror(status));
    if (status < 0 || !stream->full || stream->callbacks.on_writable == NULL ||
        uv_stream_get_write_queue_size((uv_stream_t *)&stream->pipe) >= WRITABLE_BYTES)
        return;
    stream->full = false;
    stream->callbacks.on_writable(stream->callbacks.context);
}

static void unix_write(void *context, struct bytes data)
{
    struct stream *stream = context;
    struct write *write = mem_alloc(1, sizeof(*write) + data.size_bytes);
    memcpy(write->data, data.data, data.size_bytes);
    uv_buf_t buffer = uv_buf_init((char *)write->data, (unsigned int)data.size_bytes);
    int status = uv_write(&write->write, (uv_stream_t *)&stream->pipe, &buffer, 1, on_written);
    if (status < 0)
        mem_free(write);
    if (uv_is_closing((uv_handle_t *)&stream->pipe))
        return;
    if (status < 0 && stream->error.code == ERROR_NONE)
        error_set(&stream->error, ERROR_UNAVAILABLE,
                  "the agent at unix:%s closed the connection: %s", stream->endpoint->path,
                  uv_strerror(status));
}

/* Pauses or resumes reading. Has no effect while connecting. */
static void unix_pause(void *context, bool paused)
{
    struct stream *stream = context;
    if (paused)
        uv_read_stop((uv_stream_t *)&stream->pipe);
    else
        (void)uv_read_start((uv_stream_t *)&stream->pipe, on_alloc, on_read);
}

static void unix_fini(void *context)
{
    struct endpoint *endpoint = context;
    mem_free(endpoint->path);
    mem_free(endpoint);
}

int transport_unix_create(uv_loop_t *loop, const struct cli_server *server,
                          struct cli_transport *ret_transport, struct error *error)
{
    const char *path = server->address + strlen("unix:");
    if (path[0] == '\0' || strlen(path) >= sizeof(((struct sockaddr_un *)NULL)->sun_path))
        return error_set(error, ERROR_INVALID, "'%.200s' is not a valid socket path",
                         server->address);
    struct endpoint *endpoint = MEM_NEW(struct endpoint);
    *endpoint = (struct endpoint){.loop = loop, .path = mem_strdup(path)};
    *ret_transport = (struct cli_transport){
        .context = endpoint,
        .open = unix_open,
        .write = unix_write,
        .is_writable = unix_is_writable,
        .pause = unix_pause,
        .close = unix_close,
        .fini = unix_fini,
    };
    return 0;
}
