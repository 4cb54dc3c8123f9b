#include "tcp/stream.h"

#include "base/assert.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "tls/session.h"

/* More than a caller queues: the body of an API request is at most 3 MiB. */
#define TLS_QUEUED_BYTES_MAX ((size_t)4 << 20)

struct tcp_stream {
    uv_tcp_t tcp;
    uv_connect_t connect;
    uv_shutdown_t shutdown;
    struct tcp_stream_options options;
    size_t read_bytes_max;
    bool is_connected;
    struct tls_session *tls; /* NULL without TLS. */
    bool is_secured;         /* The handshake is complete. */
    struct buf early;        /* Data that waits for the handshake. */
};

struct output {
    uv_write_t write;
    uint8_t data[];
};

/* ---- Closing */

static void on_closed(uv_handle_t *handle)
{
    struct tcp_stream *stream = handle->data;
    tls_session_free(stream->tls);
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
    return uv_stream_get_write_queue_size((const uv_stream_t *)&stream->tcp) +
           stream->early.size_bytes;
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
    if (uv_write(&output->write, (uv_stream_t *)&stream->tcp, &buffer, 1, on_written) < 0)
        mem_free(output);
}

/* Sends the output of the TLS session, with the caller's data once the handshake is complete. */
static void send_sealed(struct tcp_stream *stream)
{
    buf_auto_t sealed = BUF_INIT;
    if (stream->is_secured) {
        /* The next read reports a failure. */
        (void)tls_session_write(stream->tls, bytes_of_buf(&stream->early));
        buf_fini(&stream->early);
    }
    tls_session_take(stream->tls, &sealed);
    send_bytes(stream, bytes_of_buf(&sealed));
}

void tcp_stream_write(struct tcp_stream *stream, struct bytes data)
{
    if (stream->tls == NULL) {
        send_bytes(stream, data);
        return;
    }
    buf_append_bytes(&stream->early, data);
    send_sealed(stream);
}

void tcp_stream_shutdown(struct tcp_stream *stream)
{
    (void)uv_shutdown(&stream->shutdown, (uv_stream_t *)&stream->tcp, NULL);
}

/* ---- Reading */

static void report_open(struct tcp_stream *stream)
{
    if (stream->options.on_open != NULL)
        stream->options.on_open(stream->options.user);
}

static void receive_sealed(struct tcp_stream *stream, struct bytes sealed)
{
    buf_auto_t plain = BUF_INIT;
    const bool was_secured = stream->is_secured;
    tls_session_put(stream->tls, sealed);
    enum tls_state state = was_secured ? TLS_OPEN : tls_session_handshake(stream->tls);
    stream->is_secured = state == TLS_OPEN;
    if (stream->is_secured)
        state = tls_session_read(stream->tls, &plain);
    send_sealed(stream);
    if (stream->is_secured && !was_secured)
        report_open(stream);
    if (plain.size_bytes > 0 && !is_closed(stream))
        stream->options.on_data(stream->options.user, bytes_of_buf(&plain));
    /* A server that provokes replies without reading them would otherwise fill the write queue. */
    if (state == TLS_FAILED || tcp_stream_queued_bytes(stream) > TLS_QUEUED_BYTES_MAX)
        end(stream, UV_EPROTO);
    else if (state == TLS_ENDED)
        end(stream, UV_EOF);
}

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
    if (count < 0)
        end(stream, (int)count);
    else if (count > 0 && stream->tls != NULL)
        receive_sealed(stream, data);
    else if (count > 0)
        stream->options.on_data(stream->options.user, data);
}

void tcp_stream_limit_reads(struct tcp_stream *stream, size_t size_bytes)
{
    ASSERT(size_bytes <= TCP_READ_BYTES_MAX);
    stream->read_bytes_max = size_bytes;
    if (size_bytes == 0)
        uv_read_stop((uv_stream_t *)&stream->tcp);
    else if (stream->is_connected)
        (void)uv_read_start((uv_stream_t *)&stream->tcp, on_alloc, on_read);
}

/* ---- Connecting */

static void on_connected(uv_connect_t *connect, int status)
{
    struct tcp_stream *stream = connect->handle->data;
    if (status < 0)
        end(stream, status);
    if (is_closed(stream))
        return;
    stream->is_connected = true;
    tcp_stream_limit_reads(stream, stream->read_bytes_max);
    if (stream->tls == NULL)
        report_open(stream);
}

int tcp_stream_open(uv_loop_t *loop, const struct tcp_stream_options *options,
                    struct tcp_stream **ret_stream)
{
    struct tcp_stream *stream = MEM_NEW(struct tcp_stream);
    stream->options = *options;
    stream->read_bytes_max = TCP_READ_BYTES_MAX;
    ASSERT(uv_tcp_init(loop, &stream->tcp) == 0);
    ASSERT(options->fd < 0 || uv_tcp_open(&stream->tcp, options->fd) == 0);
    stream->tcp.data = stream;
    const int status =
        uv_tcp_connect(&stream->connect, &stream->tcp, options->address, on_connected);
    if (status < 0) {
        tcp_stream_close(stream);
        return status;
    }
    if (options->tls) {
        stream->tls = tls_session_new_client();
        (void)tls_session_handshake(stream->tls);
        send_sealed(stream);
    }
    *ret_stream = stream;
    return 0;
}
