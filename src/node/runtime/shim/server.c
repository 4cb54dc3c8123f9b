/* Serves the agent's connection: reads frames, dispatches calls and sends replies. */
#include <errno.h>
#include <signal.h>
#include <string.h>
#include <unistd.h>

#include <sys/epoll.h>
#include <sys/socket.h>

#include "os/file.h"
#include "src/node/runtime/shim/protocol.h"
#include "src/node/runtime/shim/shim_internal.h"

#define READ_BYTES ((size_t)64 << 10)

void serve_send(struct shim *shim, const struct shim_message *message)
{
    struct buf frame;
    if (shim->connection.fd < 0)
        return;
    shim_frame_encode(message, &frame);
    /* If the buffer overflows, serve_flush() disconnects the agent later, outside any handler. */
    buf_append(&shim->output, frame.data, frame.size_bytes);
    buf_fini(&frame);
}

void reply_failure(struct shim *shim, uint64_t id, enum error_code error_code,
                   const struct step_failure *failure)
{
    serve_send(shim,
               &(struct shim_message){.type = SHIM_REPLY,
                                      .id = id,
                                      .error_code = error_code,
                                      .failure = {failure->step, failure->errnum, failure->text}});
}

void reply_error(struct shim *shim, uint64_t id, enum error_code error_code, const char *text)
{
    struct step_failure failure;
    step_fail(&failure, STEP_NONE, 0, "%s", text);
    reply_failure(shim, id, error_code, &failure);
}

static void reply_done(struct shim *shim, uint64_t id)
{
    serve_send(shim, &(struct shim_message){.type = SHIM_REPLY, .id = id});
}

static void call_hello(struct shim *shim, uint64_t id)
{
    /* If the ingress proxy serves HTTP, count it like a pod, so that a newer agent does not replace
     * this shim. */
    unsigned count = shim->pods_count + (ingress_proxy_is_needed(&shim->ingress_proxy) ? 1u : 0u);
    serve_send(shim, &(struct shim_message){.type = SHIM_REPLY,
                                            .id = id,
                                            .protocol = SHIM_PROTOCOL,
                                            .build = shim->build,
                                            .pid = getpid(),
                                            .in_use_count = count});
}

/* Builds an instance's LIST entry, and adds its approximate encoded size to `*list_bytes`. */
static struct shim_container_entry list_instance(struct instance *instance, size_t *list_bytes)
{
    struct process *process = &instance->process;
    struct shim_container_entry entry = {.name = instance->name,
                                         .attempt = instance->attempt,
                                         .pid = process->pid,
                                         .started_wall_ms = process->started_wall_ms,
                                         .ready = process->ready};
    entry.user = *list_bytes < SHIM_FRAME_BYTES_MAX / 4 ? process->user : "";
    *list_bytes += sizeof(entry) + strlen(entry.name) + strlen(entry.user);
    if (process->pid != 0)
        return entry;
    entry.has_exited = true;
    entry.wait_status = process->wait_status;
    entry.exited_wall_ms = process->exited_wall_ms;
    /* Omit failure messages once the list is large, so that it always fits one frame. */
    if (*list_bytes < SHIM_FRAME_BYTES_MAX / 4)
        entry.failure = shim_explain_start(process);
    if (entry.failure.text != NULL)
        *list_bytes += strlen(entry.failure.text);
    return entry;
}

static struct shim_pod_entry list_pod(struct pod *pod, struct arena *arena, size_t *list_bytes)
{
    struct instance *instance;
    size_t count = 0;
    LIST_FOREACH (instance, &pod->instances, in_pod)
        count++;
    struct shim_container_entry *containers = arena_alloc(arena, count, sizeof(*containers));
    count = 0;
    LIST_FOREACH (instance, &pod->instances, in_pod)
        containers[count++] = list_instance(instance, list_bytes);
    return (struct shim_pod_entry){.pod_id = pod->id,
                                   .pid = pod->process.pid,
                                   .ready = pod->process.ready,
                                   .started_wall_ms = pod->process.started_wall_ms,
                                   .until_boot_ms = pod->until_ms != UINT64_MAX ? pod->until_ms : 0,
                                   .containers = containers,
                                   .containers_count = count};
}

static void call_list(struct shim *shim, uint64_t id, struct arena *arena)
{
    struct shim_pod_entry *pods = arena_alloc(arena, shim->pods_count, sizeof(*pods));
    struct shim_message reply = {.type = SHIM_REPLY, .id = id, .pods = pods};
    size_t list_bytes = 0;
    struct pod *pod;
    RB_FOREACH (pod, shim_pods, &shim->pods)
        pods[reply.pods_count++] = list_pod(pod, arena, &list_bytes);
    serve_send(shim, &reply);
}

static void call_signal(struct shim *shim, uint64_t id, const struct shim_message *call)
{
    struct pod *pod = shim_find_pod(shim, call->pod_id);
    struct instance *instance = pod ? shim_find_instance(pod, call->name) : NULL;
    if (instance == NULL || instance->process.pid == 0 || call->signal == 0) {
        reply_error(shim, id, ERROR_NOT_FOUND, "the container is not running");
        return;
    }
    process_kill(&instance->process, call->signal);
    reply_done(shim, id);
}

static void call_stop_pod(struct shim *shim, uint64_t id, const struct shim_message *call)
{
    struct pod *pod = shim_find_pod(shim, call->pod_id);
    if (pod != NULL)
        shim_pod_free(shim, pod);
    reply_done(shim, id);
}

static void call_limit(struct shim *shim, uint64_t id, const struct shim_message *call)
{
    struct pod *pod = shim_find_pod(shim, call->pod_id);
    if (pod != NULL)
        limit_pod(shim, pod, call->until_boot_ms);
    reply_done(shim, id);
}

static void call_freeze(struct shim *shim, uint64_t id, const struct shim_message *call)
{
    struct pod *pod = shim_find_pod(shim, call->pod_id);
    if (pod == NULL || call->name == NULL)
        reply_error(shim, id, ERROR_NOT_FOUND, "the pod is not running");
    else if (shim_freeze_pod(shim, pod, call->name, call->until_boot_ms) < 0)
        reply_error(shim, id, ERROR_IO, strerror(errno));
    else
        reply_done(shim, id);
}

/* The agent also uses this call to learn whether a command still runs, so exits are reported first.
 */
static void call_forget(struct shim *shim, uint64_t id, const struct shim_message *call)
{
    shim_reap(shim);
    struct pod *pod = shim_find_pod(shim, call->pod_id);
    struct instance *instance = pod ? shim_find_instance(pod, call->name) : NULL;
    if (instance != NULL && instance->process.pid == 0 && instance->attempt == call->attempt)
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

static void dispatch(struct shim *shim, const struct shim_message *call, struct arena *arena)
{
    uint64_t id = call->id;
    switch (call->type) {
    case SHIM_HELLO:
        call_hello(shim, id);
        return;
    case SHIM_LIST:
        call_list(shim, id, arena);
        return;
    case SHIM_START_POD:
        shim_start_pod(shim, id, call->body, arena);
        return;
    case SHIM_START_CONTAINER:
        shim_start_container(shim, id, call->body, arena);
        return;
    case SHIM_EXEC:
        shim_start_exec(shim, id, call->body, arena);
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
        attach_begin(shim, call);
        return;
    case SHIM_INGRESS_PROXY:
        ingress_proxy_serve(shim, id, call->body, arena);
        return;
    case SHIM_LIMIT:
        call_limit(shim, id, call);
        return;
    case SHIM_FREEZE:
        call_freeze(shim, id, call);
        return;
    default:
        reply_error(shim, id, ERROR_UNSUPPORTED, "the running shim is too old for this request");
    }
}

/* Handles one frame body. Returns false if it is malformed and the connection must be closed. */
static bool handle_frame(struct shim *shim, const uint8_t *data, size_t size_bytes)
{
    struct arena arena;
    struct shim_message call;
    arena_init(&arena, 0);
    bool decoded = shim_frame_decode((struct bytes){data, size_bytes}, &arena, &call);
    if (decoded)
        dispatch(shim, &call, &arena);
    arena_fini(&arena);
    return decoded;
}

static void handle_input(struct shim *shim)
{
    while (shim->connection.fd >= 0 && shim->input.size_bytes >= SHIM_HEADER_BYTES) {
        const uint8_t *data = shim->input.data;
        size_t body_bytes = shim_frame_size(data);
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
        serve_flush(shim); /* The next call may block in the kernel for seconds. */
    }
    /* Release the buffer, which a large launch spec may have grown. */
    if (shim->input.size_bytes == 0)
        buf_fini(&shim->input);
}

static void drop_passed(struct shim *shim)
{
    fd_close(shim->passed_fd);
    shim->passed_fd = -1;
}

/* Reads from the agent. A file descriptor may arrive with the first byte of a call. One read
 * returns at most one (unix(7)), so it belongs to the next call that is fully received. */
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
