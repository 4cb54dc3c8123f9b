#include "tcp/stream.h"

#include "base/assert.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "src/node/tcp/tls_worker.h"

struct tcp_stream {
    uv_tcp_t tcp;
    uv_stream_t *io; /* `tcp`, or `plain` with TLS. */
    uv_connect_t connect;
    uv_shutdown_t shutdown;
    struct tcp_stream_options options;
    size_t read_bytes_max;
    bool is_connected;
    unsigned handles_count;
    /* Only with TLS. */
    struct worker_process worker;
    uv_pipe_t plain;  /* The worker's channel. */
    struct buf early; /* Data that waits for the worker. */
};

struct output {
    uv_write_t write;
    uint8_t data[];
};

/* ---- Closing */

static void on_closed(uv_handle_t *handle)
{
    struct tcp_stream *stream = handle->data;
    if (--stream->handles_count > 0)
        return;
    buf_fini(&stream->early);
    mem_free(stream);
}

static bool is_closed(const struct tcp_stream *stream)
{
    return uv_is_closing((const uv_handle_t *)&stream->tcp);
}

void tcp_stream_close(struct tcp_stream *stream)
{
    if (stream == NULL)
        return;
    ASSERT(!is_closed(stream));
    uv_close((uv_handle_t *)&stream->tcp, on_closed);
    if (stream->options.tls)
        uv_close((uv_handle_t *)&stream->plain, on_closed);
    worker_stop(&stream->worker);
}

static void end(struct tcp_stream *stream, int status)
{
    if (is_closed(stream))
        return;
    tcp_stream_close(stream);
    stream->options.on_ended(stream->options.user, status);
}

/* ---- Writing */

size_t tcp_stream_queued_bytes(const struct tcp_stream *stream)
{
    return uv_stream_get_write_queue_size(stream->io) + stream->early.size_bytes;
}

static void on_written(uv_write_t *write, int status)
{
    struct tcp_stream *stream = write->handle->data;
    mem_free(write->data);
    if (!is_closed(stream) && status == 0 && stream->options.on_writable != NULL &&
        tcp_stream_queued_bytes(stream) == 0)
        stream->options.on_writable(stream->options.user);
}

static void send_bytes(struct tcp_stream *stream, struct bytes data)
{
    if (data.size_bytes == 0)
        return;
    struct output *output = mem_alloc(1, sizeof(*output) + data.size_bytes);
    memcpy(output->data, data.data, data.size_bytes);
    output->write.data = output;
    uv_buf_t buffer = uv_buf_init((char *)output->data, (unsigned)data.size_bytes);
    if (uv_write(&output->write, stream->io, &buffer, 1, on_written) < 0)
        mem_free(output);
}

void tcp_stream_write(struct tcp_stream *stream, struct bytes data)
{
    if (stream->options.tls && !stream->is_connected)
        buf_append_bytes(&stream->early, data);
    else
        send_bytes(stream, data);
}

void tcp_stream_shutdown(struct tcp_stream *stream)
{
    (void)uv_shutdown(&stream->shutdown, (uv_stream_t *)&stream->tcp, NULL);
}

/* ---- Reading */

static void on_alloc(uv_handle_t *handle, size_t suggested_bytes, uv_buf_t *ret_buffer)
{
    static char shared[TCP_READ_BYTES_MAX]; /* Each read is consumed before the next one. */
    const struct tcp_stream *stream = handle->data;
    *ret_buffer = uv_buf_init(shared, (unsigned)stream->read_bytes_max);
}

static void on_read(uv_stream_t *handle, ssize_t count, const uv_buf_t *buffer)
{
    struct tcp_stream *stream = handle->data;
    const struct bytes data = {(const uint8_t *)buffer->base, count > 0 ? (size_t)count : 0};
    if (count < 0 && stream->options.tls)
        end(stream, tls_worker_has_finished(&stream->worker) ? UV_EOF : UV_EPROTO);
    else if (count < 0)
        end(stream, (int)count);
    else if (count > 0)
        stream->options.on_data(stream->options.user, data);
}

void tcp_stream_limit_reads(struct tcp_stream *stream, size_t size_bytes)
{
    ASSERT(size_bytes <= TCP_READ_BYTES_MAX);
    stream->read_bytes_max = size_bytes;
    if (size_bytes == 0)
        uv_read_stop(stream->io);
    else if (stream->is_connected)
        (void)uv_read_start(stream->io, on_alloc, on_read);
}

/* ---- Connecting */

/* Returns 0, or an error of libuv. */
static int start_tls(struct tcp_stream *stream)
{
    struct worker_options options = {.kind = &tls_worker};
    if (uv_fileno((uv_handle_t *)&stream->tcp, &options.input_fd) < 0 ||
        worker_start(&options, &stream->worker, &ERROR_INIT) < 0 ||
        uv_pipe_open(&stream->plain, stream->worker.channel.fd) < 0)
        return UV_EAGAIN;
    stream->worker.channel.fd = -1;
    send_bytes(stream, bytes_of_buf(&stream->early));
    buf_fini(&stream->early);
    return 0;
}

static void on_connected(uv_connect_t *connect, int status)
{
    struct tcp_stream *stream = connect->handle->data;
    if (status == 0 && stream->options.tls && !is_closed(stream))
        status = start_tls(stream);
    if (status < 0)
        end(stream, status);
    if (is_closed(stream))
        return;
    stream->is_connected = true;
    tcp_stream_limit_reads(stream, stream->read_bytes_max);
    if (!stream->options.tls && stream->options.on_open != NULL)
        stream->options.on_open(stream->options.user);
}

int tcp_stream_open(uv_loop_t *loop, const struct tcp_stream_options *options,
                    struct tcp_stream **ret_stream)
{
    struct tcp_stream *stream = MEM_NEW(struct tcp_stream);
    stream->options = *options;
    stream->read_bytes_max = TCP_READ_BYTES_MAX;
    ASSERT(uv_tcp_init(loop, &stream->tcp) == 0);
    ASSERT(options->fd < 0 || uv_tcp_open(&stream->tcp, options->fd) == 0);
    ASSERT(!options->tls || uv_pipe_init(loop, &stream->plain, 0) == 0);
    stream->io = options->tls ? (uv_stream_t *)&stream->plain : (uv_stream_t *)&stream->tcp;
    stream->handles_count = options->tls ? 2 : 1;
    stream->tcp.data = stream->plain.data = stream;
    const int status =
        uv_tcp_connect(&stream->connect, &stream->tcp, options->address, on_connected);
    if (status < 0) {
        tcp_stream_close(stream);
        return status;
    }
    *ret_stream = stream;
    return 0;
}
