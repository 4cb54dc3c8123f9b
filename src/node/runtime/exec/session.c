/* Interactive exec and attach sessions, which copy bytes between a process's streams and the
 * callbacks. */
#include <errno.h>
#include <string.h>
#include <unistd.h>

#include <sys/ioctl.h>
#include <sys/socket.h>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "base/share.h"
#include "base/status/cause.h"
#include "base/text.h"
#include "os/file.h"
#include "runtime/exec.h"
#include "src/node/runtime/common/unix_socket.h"
#include "src/node/runtime/exec/action_internal.h"

#define READ_BYTES ((size_t)32 << 10)
/* After the process exits, its pipes are drained until they are idle for this long. A child process
 * may keep them open. */
#define DRAIN_MS 100

/* The session's streams. An exec with a terminal uses STREAM_IN in both directions. For an attached
 * terminal, output arrives on a separate pipe. */
enum { STREAM_IN, STREAM_OUT, STREAM_ERR, STREAMS_COUNT };

struct stream {
    struct runtime_exec *exec;
    uv_pipe_t pipe;
    bool is_open, reads;
};

struct runtime_exec {
    LIST_ENTRY(runtime_exec) in_runtime;
    struct runtime *runtime;
    struct managed_pod *pod;
    uint64_t tenant; /* The pod's namespace. The session can outlive the pod. */
    struct runtime_exec_callbacks callbacks;
    struct action_run *run; /* NULL after the process has exited. */
    uv_poll_t channel;      /* Receives the stream descriptors. */
    int channel_fd;
    struct stream streams[STREAMS_COUNT];
    unsigned handles_count;
    struct buf early;    /* Input buffered until the stream descriptors arrive. */
    struct winsize size; /* The latest terminal size. Zero rows until the client has sent one. */
    bool terminal, connected, paused;
    bool attached; /* Attached to the container's main process. */
    bool input_ended;
    bool closed; /* No more callbacks are made. */
    struct deadline drain;
    bool drained; /* No output has arrived since `drain` was set. */
    int exit_code;
    struct error error;
    char bytes[READ_BYTES];
};

struct input {
    uv_write_t write;
    struct runtime_exec *exec;
    uint8_t data[];
};

/* ---- Closing */

static void on_handle_closed(uv_handle_t *handle)
{
    struct runtime_exec *exec = handle->data;
    exec->runtime->open_handles--;
    if (--exec->handles_count > 0 || !exec->closed)
        return;
    buf_fini(&exec->early);
    mem_free(exec);
}

static void close_handle(uv_handle_t *handle)
{
    if (!uv_is_closing(handle))
        uv_close(handle, on_handle_closed);
}

static void close_stream(struct stream *stream)
{
    if (stream->is_open)
        close_handle((uv_handle_t *)&stream->pipe);
    stream->is_open = stream->reads = false;
}

/* Closing the descriptors signals EOF to both the shim and the process. */
void runtime_exec_close(struct runtime_exec *exec)
{
    ASSERT(!exec->closed);
    exec->closed = true;
    action_cancel(exec->run);
    exec->run = NULL;
    deadline_cancel(&exec->runtime->deadlines, &exec->drain);
    LIST_REMOVE(exec, in_runtime);
    for (int i = 0; i < STREAMS_COUNT; i++)
        close_stream(&exec->streams[i]);
    fd_close(exec->channel_fd);
    exec->channel_fd = -1;
    close_handle((uv_handle_t *)&exec->channel);
}

static void finish(struct runtime_exec *exec)
{
    struct runtime_exec_callbacks callbacks = exec->callbacks;
    int exit_code = exec->exit_code;
    struct error error = exec->error;
    runtime_exec_close(exec);
    callbacks.on_ended(callbacks.user, exit_code, exit_code < 0 ? &error : NULL);
}

static bool still_reads(const struct runtime_exec *exec)
{
    return exec->streams[STREAM_IN].reads || exec->streams[STREAM_OUT].reads ||
           exec->streams[STREAM_ERR].reads;
}

/* Finishes the session once the exited process's output has been read. */
static void on_drain(void *user)
{
    struct runtime_exec *exec = user;
    if (!still_reads(exec) || (exec->drained && !exec->paused)) {
        finish(exec);
        return;
    }
    exec->drained = true;
    deadline_set(&exec->runtime->deadlines, &exec->drain, DRAIN_MS);
}

static void check_exit(struct runtime_exec *exec)
{
    if (exec->run == NULL)
        deadline_set(&exec->runtime->deadlines, &exec->drain, still_reads(exec) ? DRAIN_MS : 0);
}

static void on_process_exited(void *user, const struct action_result *result)
{
    struct runtime_exec *exec = user;
    exec->run = NULL;
    exec->exit_code = result->exit_code;
    if (result->exit_code < 0)
        error_set_cause(&exec->error, ERROR_INVALID, result->cause, "%s", result->message);
    check_exit(exec);
}

void sessions_pod_gone(struct managed_pod *pod)
{
    struct runtime_exec *exec = LIST_FIRST(&pod->runtime->sessions);
    while (exec != NULL) {
        struct runtime_exec *next = LIST_NEXT(exec, in_runtime);
        if (exec->pod == pod && exec->run != NULL) {
            action_cancel(exec->run);
            exec->run = NULL;
            exec->exit_code = exec->attached ? 0 : -1;
            error_set(&exec->error, ERROR_UNAVAILABLE, "the pod has stopped");
            check_exit(exec);
        }
        exec = next;
    }
}

/* ---- Output */

static void on_alloc(uv_handle_t *handle, size_t suggested_bytes, uv_buf_t *ret_buffer)
{
    struct runtime_exec *exec = handle->data;
    *ret_buffer = uv_buf_init(exec->bytes, sizeof(exec->bytes));
}

static void on_read(uv_stream_t *pipe, ssize_t count, const uv_buf_t *buffer)
{
    struct runtime_exec *exec = pipe->data;
    struct stream *stream = &exec->streams[STREAM_IN];
    while ((uv_stream_t *)&stream->pipe != pipe)
        stream++;
    if (count > 0) {
        exec->drained = false;
        exec->callbacks.on_output(exec->callbacks.user, stream == &exec->streams[STREAM_ERR],
                                  (struct bytes){(const uint8_t *)buffer->base, (size_t)count});
    } else if (count < 0) { /* A terminal reports EOF as EIO. */
        close_stream(stream);
        check_exit(exec);
    }
}

static void update_reading(struct runtime_exec *exec)
{
    for (int i = 0; i < STREAMS_COUNT; i++) {
        uv_stream_t *pipe = (uv_stream_t *)&exec->streams[i].pipe;
        if (exec->streams[i].reads && exec->paused)
            uv_read_stop(pipe);
        else if (exec->streams[i].reads)
            (void)uv_read_start(pipe, on_alloc, on_read);
    }
}

void runtime_exec_pause(struct runtime_exec *exec, bool paused)
{
    exec->paused = paused;
    update_reading(exec);
}

/* ---- Input */

size_t runtime_exec_queued_bytes(const struct runtime_exec *exec)
{
    const struct stream *stream = &exec->streams[STREAM_IN];
    return exec->early.size_bytes +
           (stream->is_open ? uv_stream_get_write_queue_size((const uv_stream_t *)&stream->pipe)
                            : 0);
}

static void close_input(struct runtime_exec *exec)
{
    if (exec->input_ended && !exec->terminal && exec->connected &&
        runtime_exec_queued_bytes(exec) == 0)
        close_stream(&exec->streams[STREAM_IN]);
}

static void on_written(uv_write_t *write, int status)
{
    struct input *input = write->data;
    struct runtime_exec *exec = input->exec;
    mem_free(input);
    if (exec->closed)
        return;
    if (status < 0 && !exec->terminal) /* The process closed its stdin. */
        close_stream(&exec->streams[STREAM_IN]);
    if (runtime_exec_queued_bytes(exec) > 0)
        return;
    close_input(exec);
    exec->callbacks.on_writable(exec->callbacks.user);
}

void runtime_exec_write(struct runtime_exec *exec, struct bytes data)
{
    struct stream *stream = &exec->streams[STREAM_IN];
    if (exec->run == NULL || exec->input_ended || data.size_bytes == 0)
        return;
    if (!exec->connected) {
        buf_append_bytes(&exec->early, data);
        return;
    }
    if (!stream->is_open)
        return;
    struct input *input = mem_alloc(1, sizeof(*input) + data.size_bytes);
    memcpy(input->data, data.data, data.size_bytes);
    input->exec = exec;
    input->write.data = input;
    uv_buf_t buffer = uv_buf_init((char *)input->data, (unsigned)data.size_bytes);
    if (uv_write(&input->write, (uv_stream_t *)&stream->pipe, &buffer, 1, on_written) < 0)
        mem_free(input);
}

void runtime_exec_close_input(struct runtime_exec *exec)
{
    exec->input_ended = true;
    close_input(exec);
}

/* Sets the terminal size. Does nothing until the streams arrive, when connect_streams() calls it
 * again. */
static void apply_size(const struct runtime_exec *exec)
{
    uv_os_fd_t fd = -1;
    if (exec->terminal && exec->size.ws_row > 0 && exec->streams[STREAM_IN].is_open &&
        uv_fileno((const uv_handle_t *)&exec->streams[STREAM_IN].pipe, &fd) == 0)
        (void)ioctl(fd, TIOCSWINSZ, &exec->size);
}

void runtime_exec_resize(struct runtime_exec *exec, uint16_t rows, uint16_t columns)
{
    exec->size = (struct winsize){.ws_row = rows, .ws_col = columns};
    apply_size(exec);
}

/* ---- Starting */

static void connect_streams(struct runtime_exec *exec, const int *fds, size_t count)
{
    buf_auto_t early = exec->early;
    bool input_ended = exec->input_ended;
    for (size_t i = 0; i < count; i++) {
        struct stream *stream = &exec->streams[i];
        ASSERT(uv_pipe_init(exec->runtime->loop, &stream->pipe, 0) == 0);
        stream->pipe.data = exec;
        exec->handles_count++;
        exec->runtime->open_handles++;
        ASSERT(uv_pipe_open(&stream->pipe, fds[i]) == 0);
        stream->is_open = true;
        stream->reads = i != STREAM_IN || (exec->terminal && !exec->attached);
    }
    exec->connected = true;
    apply_size(exec);
    exec->early = BUF_INIT;
    exec->input_ended = false;
    runtime_exec_write(exec, bytes_of_buf(&early));
    exec->input_ended = input_ended;
    close_input(exec);
    update_reading(exec);
}

/* Receives the streams from child/streams.c. If none arrive, the start failed and the shim reports
 * why. */
static void on_channel(uv_poll_t *poll, int status, int events)
{
    struct runtime_exec *exec = poll->data;
    int fds[UNIX_SOCKET_FDS_MAX];
    int count = unix_socket_take(exec->channel_fd, fds);
    if (count < 0 && (errno == EAGAIN || errno == EINTR))
        return;
    uv_poll_stop(poll);
    if (count > 0)
        connect_streams(exec, fds, (size_t)count);
}

uint64_t session_tenant(const struct managed_pod *pod)
{
    const char *name = pod->spec.namespace_name;
    return share_tenant(bytes_of_string(string_or_empty(name)));
}

static bool has_session_slot(const struct managed_pod *pod)
{
    const uint64_t tenant = session_tenant(pod);
    const struct runtime_exec *exec = NULL;
    struct share_usage share = {0};
    LIST_FOREACH (exec, &pod->runtime->sessions, in_runtime)
        share_count(&share, exec->tenant == tenant);
    return share_allows(SHARED_EXEC_SESSIONS, share, 1);
}

static struct runtime_exec *new_exec(struct managed_pod *pod, bool terminal, int channel_fd)
{
    struct runtime_exec *exec = MEM_NEW(struct runtime_exec);
    exec->runtime = pod->runtime;
    exec->pod = pod;
    exec->tenant = session_tenant(pod);
    exec->terminal = terminal;
    deadline_init(&exec->drain, on_drain, exec);
    exec->channel_fd = channel_fd;
    exec->channel.data = exec;
    ASSERT(uv_poll_init(exec->runtime->loop, &exec->channel, channel_fd) == 0);
    ASSERT(uv_poll_start(&exec->channel, UV_READABLE, on_channel) == 0);
    exec->handles_count = 1;
    exec->runtime->open_handles++;
    LIST_INSERT_HEAD(&exec->runtime->sessions, exec, in_runtime);
    return exec;
}

/* Finds the session's container and checks that it is running and may have another session. */
static int find_running(struct runtime *runtime, const char *pod_id, const char *name,
                        struct managed_container **ret_container, struct error *error)
{
    struct managed_pod *pod = runtime_find(runtime, pod_id);
    size_t index = 0;
    if (pod == NULL)
        return fail_absent_pod(runtime, pod_id, error);
    if (choose_container(pod, name, &index, error) < 0)
        return -1;
    if (pod->containers[index]->stage != CONTAINER_RUN)
        return error_set_cause(error, ERROR_CONFLICT, CAUSE_NOT_RUNNING,
                               "container %s of pod %s is not running",
                               pod->spec.containers[index].name, pod->spec.name);
    if (!has_session_slot(pod))
        return error_set(error, ERROR_LIMIT,
                         "the namespace has too many exec and attach sessions on this node");
    *ret_container = pod->containers[index];
    return 0;
}

int runtime_exec_start(struct runtime *runtime, const char *pod_id,
                       const struct runtime_exec_options *options,
                       const struct runtime_exec_callbacks *callbacks,
                       struct runtime_exec **ret_exec, struct error *error)
{
    struct managed_container *container = NULL;
    int fds[2];
    ASSERT(options->argv_count > 0);
    if (find_running(runtime, pod_id, options->container, &container, error) < 0)
        return -1;
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, fds) < 0)
        return error_set_errno(error, errno, "cannot create a socket pair");
    struct runtime_exec *exec = new_exec(container->pod, options->terminal, fds[0]);
    exec->callbacks = *callbacks;
    exec->run = action_start_session(container, options, fds[1], on_process_exited, exec);
    *ret_exec = exec;
    return 0;
}

int runtime_exec_attach(struct runtime *runtime, const char *pod_id, const char *container_name,
                        bool input, const struct runtime_exec_callbacks *callbacks,
                        struct runtime_exec **ret_exec, struct error *error)
{
    struct managed_container *container = NULL;
    int fds[2];
    if (find_running(runtime, pod_id, container_name, &container, error) < 0)
        return -1;
    if (runtime->client == NULL)
        return error_set(error, ERROR_UNAVAILABLE, "lost the connection to the shim");
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, fds) < 0)
        return error_set_errno(error, errno, "cannot create a socket pair");
    struct runtime_exec *exec =
        new_exec(container->pod, container_spec(container)->terminal, fds[0]);
    exec->attached = true;
    exec->callbacks = *callbacks;
    exec->run = action_attach(container, input, fds[1], on_process_exited, exec);
    *ret_exec = exec;
    return 0;
}
