/* The transport to the API port of a cluster's nodes. It uses the first node that responds, and
 * stays with it. Opening a stream blocks until the TLS handshake is complete. */
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "base/text.h"
#include "http/stream.h"
#include "src/cmd/cmd_internal.h"

#define READ_BYTES     ((size_t)64 << 10)
#define WRITABLE_BYTES ((size_t)256 << 10)
/* Each node first gets a short time to respond, so that a dead node delays a command little. If
 * none responds, the link may just be slow, and one node gets a longer time. */
#define CONNECT_SHORT_MS 1500
#define CONNECT_LONG_MS  10000

static_assert(READ_BYTES >= HTTP_STREAM_READ_BYTES_MIN, "a read takes a whole TLS record");

struct cluster {
    uv_loop_t *loop;
    struct http_tls *tls;
    char *tls_name; /* May be NULL. */
    struct http_url urls[CLI_SERVER_URLS_MAX];
    size_t urls_count, current;
};

struct stream {
    uv_poll_t poll;
    struct http_stream *connection;
    struct cli_stream_callbacks callbacks;
    char authority[HTTP_AUTHORITY_BYTES_MAX];
    struct buf queue;
    size_t sent_bytes;  /* The part of `queue` that has been written. */
    struct error error; /* A write error, reported after all input has been read. */
    bool full;          /* A writer is waiting for `on_writable`. */
    bool paused;
};

/* ---- Streams */

static void on_poll(uv_poll_t *poll, int status, int events);

static bool is_closing(const struct stream *stream)
{
    return uv_is_closing((const uv_handle_t *)&stream->poll) != 0;
}

static void update_poll(struct stream *stream)
{
    int events =
        (stream->paused ? 0 : UV_READABLE) | (stream->queue.size_bytes > 0 ? UV_WRITABLE : 0);
    if (!is_closing(stream))
        ASSERT(uv_poll_start(&stream->poll, events, on_poll) == 0);
}

static void on_handle_closed(uv_handle_t *handle)
{
    struct stream *stream = handle->data;
    http_stream_close(stream->connection);
    buf_fini(&stream->queue);
    mem_free(stream);
}

static void https_close(void *context)
{
    struct stream *stream = context;
    if (!is_closing(stream))
        uv_close((uv_handle_t *)&stream->poll, on_handle_closed);
}

/* The agent may respond before it has read the whole request, so a write error does not end the
 * stream. */
static void flush(struct stream *stream)
{
    struct buf *queue = &stream->queue;
    while (stream->sent_bytes < queue->size_bytes && stream->error.code == ERROR_NONE) {
        struct bytes rest = {queue->data + stream->sent_bytes,
                             queue->size_bytes - stream->sent_bytes};
        ssize_t size_bytes = http_stream_write(stream->connection, rest, &stream->error);
        if (size_bytes == HTTP_STREAM_AGAIN)
            return;
        stream->sent_bytes += size_bytes > 0 ? (size_t)size_bytes : 0;
    }
    buf_clear(queue);
    stream->sent_bytes = 0;
    if (stream->full && stream->error.code == ERROR_NONE) {
        stream->full = false;
        if (stream->callbacks.on_writable != NULL)
            stream->callbacks.on_writable(stream->callbacks.context);
    }
}

static void receive(struct stream *stream)
{
    uint8_t data[READ_BYTES];
    struct error error = stream->error;
    ssize_t size_bytes = http_stream_read(stream->connection, data, sizeof(data), &error);
    if (size_bytes > 0) {
        stream->callbacks.on_data(stream->callbacks.context,
                                  (struct bytes){data, (size_t)size_bytes});
    } else if (size_bytes != HTTP_STREAM_AGAIN) {
        bool failed = error.code != ERROR_NONE;
        if (failed)
            error_prefix(&error, "lost the connection to %s", stream->authority);
        https_close(stream);
        stream->callbacks.on_closed(stream->callbacks.context, failed ? &error : NULL);
    }
}

static void on_poll(uv_poll_t *poll, int status, int events)
{
    struct stream *stream = poll->data;
    /* After a socket error, the next write or read reports the cause. */
    if (status < 0 || (events & UV_WRITABLE) != 0)
        flush(stream);
    if (!is_closing(stream) && !stream->paused && (status < 0 || (events & UV_READABLE) != 0))
        receive(stream);
    update_poll(stream);
}

static void https_write(void *context, struct bytes data)
{
    struct stream *stream = context;
    buf_append_bytes(&stream->queue, data);
    update_poll(stream);
}

static bool https_is_writable(void *context)
{
    struct stream *stream = context;
    bool writable = stream->error.code == ERROR_NONE && stream->queue.size_bytes < WRITABLE_BYTES;
    stream->full = stream->full || !writable;
    return writable;
}

static void https_pause(void *context, bool paused)
{
    struct stream *stream = context;
    stream->paused = paused;
    update_poll(stream);
}

/* ---- Choosing a node */

static int connect_current(const struct cluster *cluster, uint32_t timeout_ms,
                           struct http_stream **ret_connection, struct error *error)
{
    const struct http_request request = {.url = &cluster->urls[cluster->current],
                                         .tls = cluster->tls,
                                         .tls_name = cluster->tls_name,
                                         .scopes = ADDRESS_SCOPES_ALL,
                                         .idle_timeout_ms = timeout_ms};
    return http_stream_open(&request, ret_connection, error);
}

static bool https_fail_over(void *context)
{
    struct cluster *cluster = context;
    cluster->current = (cluster->current + 1) % cluster->urls_count;
    return cluster->urls_count > 1;
}

/* `first` is the error of the current node. A certificate error explains more than any other. */
static int explain_failure(const struct cluster *cluster, const struct error *first,
                           const struct error *denied, struct error *error)
{
    char authority[HTTP_AUTHORITY_BYTES_MAX];
    if (denied->code != ERROR_NONE)
        return error_set(error, ERROR_DENIED,
                         "%.300s: the kubeconfig is for another cluster or is out of date; choose "
                         "a context with --context, or get a new file from `shoal kubeconfig`",
                         denied->message);
    if (cluster->urls_count == 1)
        return error_set(error, ERROR_UNAVAILABLE, "cannot connect to %s: %.300s",
                         http_url_authority(&cluster->urls[0], authority), first->message);
    return error_set(error, ERROR_UNAVAILABLE,
                     "none of %zu addresses in the kubeconfig responds; the first failed with: "
                     "%.300s",
                     cluster->urls_count, first->message);
}

static int connect_any(struct cluster *cluster, struct http_stream **ret_connection,
                       struct error *error)
{
    struct error first = ERROR_INIT, denied = ERROR_INIT;
    size_t slow = SIZE_MAX;
    for (size_t i = 0; i < cluster->urls_count; i++) {
        struct error reason = ERROR_INIT;
        if (connect_current(cluster, CONNECT_SHORT_MS, ret_connection, &reason) == 0)
            return 0;
        if (i == 0)
            first = reason;
        if (reason.code == ERROR_DENIED)
            denied = reason;
        if (reason.code == ERROR_TIMEOUT && slow == SIZE_MAX)
            slow = cluster->current;
        (void)https_fail_over(cluster);
    }
    if (slow != SIZE_MAX) {
        struct error ignored = ERROR_INIT;
        cluster->current = slow;
        if (connect_current(cluster, CONNECT_LONG_MS, ret_connection, &ignored) == 0)
            return 0;
    }
    return explain_failure(cluster, &first, &denied, error);
}

static int https_open(void *context, const struct cli_stream_callbacks *callbacks,
                      void **ret_stream, struct error *error)
{
    struct cluster *cluster = context;
    struct http_stream *connection = NULL;
    int result = connect_any(cluster, &connection, error);
    uv_update_time(cluster->loop);
    if (result < 0)
        return -1;
    struct stream *stream = MEM_NEW(struct stream);
    stream->connection = connection;
    stream->callbacks = *callbacks;
    (void)http_url_authority(&cluster->urls[cluster->current], stream->authority);
    ASSERT(uv_poll_init(cluster->loop, &stream->poll, http_stream_fd(connection)) == 0);
    stream->poll.data = stream;
    update_poll(stream);
    *ret_stream = stream;
    return 0;
}

/* ---- Lifecycle */

static void https_fini(void *context)
{
    struct cluster *cluster = context;
    http_tls_free(cluster->tls);
    mem_free(cluster->tls_name);
    mem_free(cluster);
}

static int add_url(struct cluster *cluster, const char *text, struct error *error)
{
    struct http_url *url = &cluster->urls[cluster->urls_count++];
    if (http_url_parse(text, url, error) < 0)
        return -1;
    if (!url->tls || !string_equal(url->target, "/"))
        return error_set(error, ERROR_INVALID,
                         "the server must have the form https://HOST[:PORT], not '%.200s'", text);
    return 0;
}

int transport_https_create(uv_loop_t *loop, const struct cli_server *server,
                           struct cli_transport *ret_transport, struct error *error)
{
    const struct http_tls_options options = {.ca_pem = server->ca_pem,
                                             .skip_verify = server->skip_verify};
    struct cluster *cluster = MEM_NEW(struct cluster);
    cluster->loop = loop;
    cluster->tls_name = server->tls_name != NULL ? mem_strdup(server->tls_name) : NULL;
    int result = http_tls_new(&options, &cluster->tls, error);
    for (size_t i = 0; result == 0 && i < server->urls_count; i++)
        result = add_url(cluster, server->urls[i], error);
    if (result < 0) {
        https_fini(cluster);
        return error_prefix(error, "kubeconfig");
    }
    *ret_transport = (struct cli_transport){
        .context = cluster,
        .open = https_open,
        .write = https_write,
        .is_writable = https_is_writable,
        .pause = https_pause,
        .fail_over = https_fail_over,
        .close = https_close,
        .fini = https_fini,
    };
    return 0;
}
