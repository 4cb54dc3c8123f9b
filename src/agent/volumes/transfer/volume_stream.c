#include "src/agent/volumes/transfer/volume_stream.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/memory.h"
#include "src/agent/agent_internal.h"
#include "src/agent/jobs.h"

/* Freed when the job has ended and both handles are closed. */
struct volume_stream {
    const struct volume_producer *producer;
    void *context;
    int out_fd; /* The job's end of the pipe. */
    int in_fd;
    struct error error; /* Only the job may access this until it ends. */
    struct error abort_error;
    atomic_bool closed;
    bool produced;
    bool owes_newline;
    int handles_count;
    uv_poll_t poll;
    uv_timer_t keepalive;
    void (*on_more)(void *user);
    void *user;
};

static void produce(void *context)
{
    struct volume_stream *stream = context;
    (void)stream->producer->run(stream->context, stream->out_fd, &stream->closed, &stream->error);
    close(stream->out_fd);
}

static void release(struct volume_stream *stream)
{
    if (stream->produced && stream->handles_count == 0)
        mem_free(stream);
}

static void on_produced(void *context)
{
    struct volume_stream *stream = context;
    stream->produced = true;
    stream->producer->free(stream->context);
    if (!atomic_load(&stream->closed))
        stream->on_more(stream->user); /* The callback may close the stream. */
    else
        release(stream);
}

static void on_readable(uv_poll_t *poll, int status, int events)
{
    struct volume_stream *stream = poll->data;
    uv_poll_stop(poll);
    stream->on_more(stream->user);
}

static void on_keepalive(uv_timer_t *timer)
{
    struct volume_stream *stream = timer->data;
    stream->owes_newline = true;
    stream->on_more(stream->user);
}

static int start(struct agent *agent, struct volume_stream *stream, struct error *error)
{
    int fds[2];
    if (pipe2(fds, O_CLOEXEC) < 0)
        return error_set_errno(error, errno, "cannot create a pipe for the volume transfer");
    stream->in_fd = fds[0];
    stream->out_fd = fds[1];
    /* A pipe larger than 64 KiB needs fewer loop iterations. Failure is harmless. */
    (void)fcntl(fds[0], F_SETPIPE_SZ, 1 << 20);
    (void)fcntl(fds[0], F_SETFL, O_NONBLOCK);
    if (jobs_start(agent->jobs, produce, on_produced, stream))
        return 0;
    close(fds[0]);
    close(fds[1]);
    return error_set(error, ERROR_UNAVAILABLE,
                     "cannot copy the volume: node %s cannot start a thread", agent->name);
}

int volume_stream_open(struct agent *agent, const struct volume_producer *producer, void *context,
                       void (*on_more)(void *user), void *user, void **ret_stream,
                       struct error *error)
{
    struct volume_stream *stream = MEM_NEW(struct volume_stream);
    *stream = (struct volume_stream){.producer = producer,
                                     .context = context,
                                     .error = ERROR_INIT,
                                     .handles_count = 2,
                                     .on_more = on_more,
                                     .user = user};
    if (start(agent, stream, error) < 0) {
        producer->free(context);
        mem_free(stream);
        return -1;
    }
    ASSERT(uv_poll_init(agent->loop, &stream->poll, stream->in_fd) == 0);
    ASSERT(uv_timer_init(agent->loop, &stream->keepalive) == 0);
    stream->poll.data = stream->keepalive.data = stream;
    if (producer->sends_newlines)
        uv_timer_start(&stream->keepalive, on_keepalive, VOLUME_STREAM_KEEPALIVE_MS,
                       VOLUME_STREAM_KEEPALIVE_MS);
    *ret_stream = stream;
    return 0;
}

void volume_stream_abort(void *handle, const struct error *error)
{
    struct volume_stream *stream = handle;
    stream->abort_error = *error;
    if (!atomic_load(&stream->closed))
        stream->on_more(stream->user);
}

int volume_stream_read(void *context, void *handle, struct buf *out, size_t size_bytes_max,
                       enum api_log_state *ret_state, struct error *error)
{
    struct volume_stream *stream = handle;
    uint8_t data[64 << 10];
    if (stream->abort_error.code != ERROR_NONE) {
        *error = stream->abort_error;
        return -1;
    }
    if (stream->owes_newline)
        buf_append_byte(out, '\n');
    stream->owes_newline = false;
    ssize_t size_bytes =
        read(stream->in_fd, data, size_bytes_max < sizeof(data) ? size_bytes_max : sizeof(data));
    if (size_bytes < 0 && errno != EAGAIN && errno != EINTR)
        return error_set_errno(error, errno, "cannot read the file");
    *ret_state = size_bytes > 0 ? API_LOG_MORE : API_LOG_WAIT;
    if (size_bytes > 0) {
        buf_append(out, data, (size_t)size_bytes);
        uv_timer_stop(&stream->keepalive);
    } else if (size_bytes < 0) {
        (void)uv_poll_start(&stream->poll, UV_READABLE, on_readable);
    } else if (stream->produced) { /* Otherwise, `on_produced` follows shortly. */
        *error = stream->error;
        *ret_state = API_LOG_END;
        return stream->error.code == ERROR_NONE ? 0 : -1;
    }
    return 0;
}

static void on_handle_closed(uv_handle_t *handle)
{
    struct volume_stream *stream = handle->data;
    /* If the job is still writing, this makes it fail with EPIPE. */
    if (--stream->handles_count == 0)
        close(stream->in_fd);
    release(stream);
}

void volume_stream_close(void *context, void *handle)
{
    struct volume_stream *stream = handle;
    atomic_store(&stream->closed, true);
    if (!stream->produced && stream->producer->cancel != NULL)
        stream->producer->cancel(stream->context);
    uv_close((uv_handle_t *)&stream->poll, on_handle_closed);
    uv_close((uv_handle_t *)&stream->keepalive, on_handle_closed);
}
