/* Serves the agent's connection: reads frames, dispatches calls and sends replies. */
#include <errno.h>
#include <signal.h>
#include <string.h>
#include <unistd.h>

#include <sys/epoll.h>
#include <sys/socket.h>

#include "base/assert.h"
#include "protocol.h"
#include "shim_internal.h"

#define READ_BYTES ((size_t)64 << 10)

void frame_begin(struct frame *frame, uint64_t type, uint64_t id)
{
    buf_init(&frame->bytes, SHIM_FRAME_BYTES_MAX);
    buf_append(&frame->bytes, (const uint8_t[SHIM_HEADER_BYTES]){0}, SHIM_HEADER_BYTES);
    encoder_init(&frame->encoder, &frame->bytes);
    encode_map_begin(&frame->encoder);
    encode_u64(&frame->encoder, SHIM_TYPE, type);
    encode_u64(&frame->encoder, SHIM_ID, id);
}

void frame_send(struct shim *shim, struct frame *frame)
{
    encode_end(&frame->encoder);
    ASSERT(!frame->bytes.overflowed);
    if (shim->connection.fd >= 0) {
        size_t body_bytes = frame->bytes.size_bytes - SHIM_HEADER_BYTES;
        for (int i = 0; i < SHIM_HEADER_BYTES; i++)
            frame->bytes.data[i] = (uint8_t)(body_bytes >> (24 - 8 * i));
        /* Overflow is sticky. serve_flush() disconnects the agent later, when no handler is
         * running. */
        buf_append(&shim->output, frame->bytes.data, frame->bytes.size_bytes);
    }
    buf_fini(&frame->bytes);
}

void reply_failure(struct shim *shim, uint64_t id, uint64_t error_code,
                   const struct step_failure *failure)
{
    struct frame frame;
    frame_begin(&frame, SHIM_REPLY, id);
    encode_u64(&frame.encoder, SHIM_ERROR, error_code);
    encode_u64(&frame.encoder, SHIM_ERRNO, (uint64_t)failure->errnum);
    encode_u64(&frame.encoder, SHIM_STEP, failure->step);
    encode_text(&frame.encoder, SHIM_TEXT, failure->text);
    frame_send(shim, &frame);
}

void reply_error(struct shim *shim, uint64_t id, uint64_t error_code, const char *text)
{
    struct step_failure failure;
    step_fail(&failure, STEP_NONE, 0, "%s", text);
    reply_failure(shim, id, error_code, &failure);
}

static void reply_done(struct shim *shim, uint64_t id)
{
    struct frame frame;
    frame_begin(&frame, SHIM_REPLY, id);
    frame_send(shim, &frame);
}

static void call_hello(struct shim *shim, uint64_t id)
{
    struct frame frame;
    frame_begin(&frame, SHIM_REPLY, id);
    encode_u64(&frame.encoder, SHIM_PROTOCOL_NUMBER, SHIM_PROTOCOL);
    encode_text(&frame.encoder, SHIM_BUILD, shim->build);
    encode_u64(&frame.encoder, SHIM_PID, (uint64_t)getpid());
    /* Count a proxy that serves HTTP as a pod, so that a newer agent does not replace this shim. */
    encode_u64(&frame.encoder, SHIM_COUNT,
               shim->pods_count + (ingress_proxy_is_needed(&shim->ingress_proxy) ? 1u : 0u));
    frame_send(shim, &frame);
}

static void list_instance(struct encoder *encoder, const struct instance *instance)
{
    const struct process *process = &instance->process;
    encode_map_begin(encoder);
    encode_text(encoder, SHIM_NAME, instance->name);
    encode_u64(encoder, SHIM_ATTEMPT, instance->attempt);
    encode_u64(encoder, SHIM_PID, (uint64_t)process->pid);
    encode_u64(encoder, SHIM_WALL, process->started_wall_ms);
    encode_bool(encoder, SHIM_READY, process->ready);
    if (process->pid == 0) {
        encode_bool(encoder, SHIM_HAS_EXITED, true);
        encode_u64(encoder, SHIM_STATUS, (uint64_t)process->wait_status);
        encode_u64(encoder, SHIM_END_WALL, process->exited_wall_ms);
        /* The list must fit one frame even if every container failed with a long message. */
        if (encoder->out->size_bytes < SHIM_FRAME_BYTES_MAX / 4)
            shim_explain_start(process, encoder);
    }
    encode_end(encoder);
}

static void call_list(struct shim *shim, uint64_t id)
{
    struct frame frame;
    struct pod *pod;
    frame_begin(&frame, SHIM_REPLY, id);
    encode_array_begin(&frame.encoder, SHIM_PODS);
    RB_FOREACH (pod, shim_pods, &shim->pods) {
        encode_map_begin(&frame.encoder);
        encode_text(&frame.encoder, SHIM_POD, pod->id);
        encode_u64(&frame.encoder, SHIM_PID, (uint64_t)pod->process.pid);
        encode_u64(&frame.encoder, SHIM_WALL, pod->process.started_wall_ms);
        encode_bool(&frame.encoder, SHIM_READY, pod->process.ready);
        if (pod->until_ms != UINT64_MAX)
            encode_u64(&frame.encoder, SHIM_UNTIL, pod->until_ms);
        encode_array_begin(&frame.encoder, SHIM_CONTAINERS);
        struct instance *instance;
        LIST_FOREACH (instance, &pod->instances, in_pod)
            list_instance(&frame.encoder, instance);
        encode_end(&frame.encoder);
        encode_end(&frame.encoder);
    }
    encode_end(&frame.encoder);
    frame_send(shim, &frame);
}

static void call_signal(struct shim *shim, uint64_t id, const struct decoded *call)
{
    struct pod *pod = shim_find_pod(shim, decode_text(call, SHIM_POD));
    struct instance *instance = pod ? shim_find_instance(pod, decode_text(call, SHIM_NAME)) : NULL;
    uint64_t number = decode_u64(call, SHIM_SIGNAL_NUMBER, 64);
    if (instance == NULL || instance->process.pid == 0 || number == 0) {
        reply_error(shim, id, ERROR_NOT_FOUND, "the container is not running");
        return;
    }
    process_kill(&instance->process, (int)number);
    reply_done(shim, id);
}

static void call_stop_pod(struct shim *shim, uint64_t id, const struct decoded *call)
{
    struct pod *pod = shim_find_pod(shim, decode_text(call, SHIM_POD));
    if (pod != NULL)
        shim_pod_free(shim, pod);
    reply_done(shim, id);
}

static void call_limit(struct shim *shim, uint64_t id, const struct decoded *call)
{
    struct pod *pod = shim_find_pod(shim, decode_text(call, SHIM_POD));
    if (pod != NULL)
        limit_pod(shim, pod, decode_u64(call, SHIM_UNTIL, UINT64_MAX));
    reply_done(shim, id);
}

static void call_forget(struct shim *shim, uint64_t id, const struct decoded *call)
{
    struct pod *pod = shim_find_pod(shim, decode_text(call, SHIM_POD));
    struct instance *instance = pod ? shim_find_instance(pod, decode_text(call, SHIM_NAME)) : NULL;
    if (instance != NULL && instance->process.pid == 0 &&
        instance->attempt == decode_u64(call, SHIM_ATTEMPT, UINT32_MAX))
        instance_free(shim, instance);
    reply_done(shim, id);
}

static void call_quit(struct shim *shim, uint64_t id)
{
    if (shim->pods_count > 0) {
        reply_error(shim, id, ERROR_CONFLICT, "pods are running");
        return;
    }
    shim->quit = true;
    reply_done(shim, id);
}

static void dispatch(struct shim *shim, const struct decoded *call)
{
    uint64_t type = decode_u64(call, SHIM_TYPE, UINT32_MAX);
    uint64_t id = decode_u64(call, SHIM_ID, UINT64_MAX);
    struct decoded body = decode_map(call, SHIM_BODY);
    switch (type) {
    case SHIM_HELLO:
        call_hello(shim, id);
        return;
    case SHIM_LIST:
        call_list(shim, id);
        return;
    case SHIM_START_POD:
    case SHIM_START_USERNS_POD:
        shim_start_pod(shim, id, &body);
        return;
    case SHIM_START_CONTAINER:
        shim_start_container(shim, id, &body);
        return;
    case SHIM_EXEC:
        shim_start_exec(shim, id, &body);
        return;
    case SHIM_SIGNAL:
        call_signal(shim, id, call);
        return;
    case SHIM_STOP_POD:
        call_stop_pod(shim, id, call);
        return;
    case SHIM_FORGET:
        call_forget(shim, id, call);
        return;
    case SHIM_QUIT:
        call_quit(shim, id);
        return;
    case SHIM_ATTACH:
        attach_begin(shim, id, call);
        return;
    case SHIM_INGRESS_PROXY:
        ingress_proxy_serve(shim, id, &body);
        return;
    case SHIM_LIMIT:
        call_limit(shim, id, call);
        return;
    default:
        reply_error(shim, id, ERROR_UNSUPPORTED, "the running shim is too old for this request");
    }
}

/* Handles one frame body. Returns false if it is malformed and the connection must be closed. */
static bool handle_frame(struct shim *shim, const uint8_t *data, size_t size_bytes)
{
    struct arena arena;
    struct decoder decoder;
    struct decoded root;
    struct error error;
    arena_init(&arena, 0);
    bool decoded = decoder_init(&decoder, &arena, data, size_bytes, &root, &error) == 0;
    if (decoded) {
        dispatch(shim, &root);
        decoder_fini(&decoder);
    }
    arena_fini(&arena);
    return decoded;
}

static void handle_input(struct shim *shim)
{
    while (shim->connection.fd >= 0 && shim->input.size_bytes >= SHIM_HEADER_BYTES) {
        const uint8_t *data = shim->input.data;
        size_t body_bytes =
            (size_t)data[0] << 24 | (size_t)data[1] << 16 | (size_t)data[2] << 8 | (size_t)data[3];
        if (body_bytes > SHIM_FRAME_BYTES_MAX) {
            serve_disconnect(shim);
            return;
        }
        if (shim->input.size_bytes - SHIM_HEADER_BYTES < body_bytes)
            return;
        if (!handle_frame(shim, data + SHIM_HEADER_BYTES, body_bytes)) {
            serve_disconnect(shim);
            return;
        }
        buf_consume(&shim->input, SHIM_HEADER_BYTES + body_bytes);
    }
    /* Release the buffer, which a large launch spec may have grown. */
    if (shim->input.size_bytes == 0)
        buf_fini(&shim->input);
}

static void drop_passed(struct shim *shim)
{
    if (shim->passed_fd >= 0)
        close(shim->passed_fd);
    shim->passed_fd = -1;
}

/* Reads from the agent. A call's first byte may carry a descriptor. The kernel ends the read before
 * the next descriptor (unix(7)), so it belongs to the first call that completes. */
static ssize_t receive(struct shim *shim, uint8_t *bytes, size_t size_bytes)
{
    union {
        struct cmsghdr header;
        char space[CMSG_SPACE(sizeof(int))];
    } control;
    struct iovec part = {bytes, size_bytes};
    struct msghdr message = {.msg_iov = &part,
                             .msg_iovlen = 1,
                             .msg_control = &control,
                             .msg_controllen = sizeof(control)};
    ssize_t count = recvmsg(shim->connection.fd, &message, MSG_CMSG_CLOEXEC);
    const struct cmsghdr *header = count > 0 ? CMSG_FIRSTHDR(&message) : NULL;
    if (header != NULL && header->cmsg_level == SOL_SOCKET && header->cmsg_type == SCM_RIGHTS) {
        drop_passed(shim);
        memcpy(&shim->passed_fd, CMSG_DATA(header), sizeof(shim->passed_fd));
    }
    return count;
}

static void connection_ready(struct shim *shim, struct watch *watch)
{
    uint8_t bytes[READ_BYTES];
    (void)watch;
    ssize_t count = receive(shim, bytes, sizeof(bytes));
    if (count > 0) {
        buf_append(&shim->input, bytes, (size_t)count);
        handle_input(shim);
    } else if (count == 0 || (errno != EAGAIN && errno != EINTR)) {
        serve_disconnect(shim);
    }
}

/* Accepts one agent at a time, and only from the same user (SO_PEERCRED). Others wait in the
 * backlog. */
void serve_accept(struct shim *shim, struct watch *watch)
{
    struct ucred peer;
    socklen_t size_bytes = sizeof(peer);
    int fd = accept4(watch->fd, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK);
    if (fd < 0)
        return;
    if (getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &size_bytes) < 0 || peer.uid != geteuid()) {
        close(fd);
        return;
    }
    if (watch_add(shim, &shim->connection, fd, connection_ready) < 0)
        return;
    struct epoll_event event = {.events = 0, .data.ptr = watch};
    (void)epoll_ctl(shim->epoll_fd, EPOLL_CTL_MOD, watch->fd, &event);
}

void serve_disconnect(struct shim *shim)
{
    watch_close(shim, &shim->connection);
    drop_passed(shim);
    buf_fini(&shim->input);
    buf_fini(&shim->output);
    shim->output.overflowed = false;
    shim->output_blocked = false;
    shim->idle_since_ms = shim_boot_ms();
    /* Execs and attachments belong to the disconnected agent, so drop them. */
    struct exec *exec;
    while ((exec = LIST_FIRST(&shim->execs)) != NULL)
        exec_free(shim, exec);
    attach_forget_all(shim);
    struct epoll_event event = {.events = EPOLLIN, .data.ptr = &shim->listener};
    (void)epoll_ctl(shim->epoll_fd, EPOLL_CTL_MOD, shim->listener.fd, &event);
}

void serve_flush(struct shim *shim)
{
    if (shim->connection.fd >= 0 && shim->output.overflowed)
        serve_disconnect(shim);
    while (shim->connection.fd >= 0 && shim->output.size_bytes > 0) {
        ssize_t count =
            send(shim->connection.fd, shim->output.data, shim->output.size_bytes, MSG_NOSIGNAL);
        if (count < 0 && errno == EINTR)
            continue;
        if (count < 0 && errno != EAGAIN) {
            serve_disconnect(shim);
            return;
        }
        if (count < 0)
            break;
        buf_consume(&shim->output, (size_t)count);
    }
    if (shim->connection.fd < 0)
        return;
    bool blocked = shim->output.size_bytes > 0;
    if (!blocked)
        buf_fini(&shim->output);
    if (blocked != shim->output_blocked) {
        struct epoll_event event = {.events = EPOLLIN | (blocked ? (uint32_t)EPOLLOUT : 0u),
                                    .data.ptr = &shim->connection};
        (void)epoll_ctl(shim->epoll_fd, EPOLL_CTL_MOD, shim->connection.fd, &event);
        shim->output_blocked = blocked;
    }
}
