/* Copies container output to attached clients, in addition to the log. No output is dropped, so a
 * slow client blocks the container until it is detached on timeout. The agent writes client input
 * directly to the container. */
#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#include "base/memory.h"
#include "os/file.h"
#include "src/node/runtime/common/unix_socket.h"
#include "src/node/runtime/shim/protocol.h"
#include "src/node/runtime/shim/shim_internal.h"

/* A client that reads nothing for this long is detached. Detecting a dead connection could take
 * much longer. */
#define STALL_TIMEOUT_MS 10000
/* Maximum output kept for the first client to attach. */
#define EARLY_BYTES_MAX ((size_t)16 << 10)

#define CHANNEL_OWNER(watch)                                                                       \
    ((struct instance *)(void *)((char *)(watch) - offsetof(struct instance, channel)))
/* Returns the attachment whose output[stream] is `watch`. */
#define ATTACHMENT_OWNER(watch, stream)                                                            \
    ((struct attachment *)(void *)((char *)((watch) - (stream)) -                                  \
                                   offsetof(struct attachment, output)))

/* ---- Container streams */

void attach_take_streams(struct shim *shim, struct instance *instance)
{
    int fds[UNIX_SOCKET_FDS_MAX];
    if (instance->channel.fd < 0)
        return;
    int count = unix_socket_take(instance->channel.fd, fds);
    if (count < 0 && (errno == EAGAIN || errno == EINTR))
        return;
    watch_close(shim, &instance->channel);
    if (count <= 0) /* The container failed to start; the error pipe reports why. */
        return;
    for (int i = 0; i < count; i++)
        (void)fcntl(fds[i], F_SETFL, O_NONBLOCK);
    instance->input_fd = instance->has_terminal ? fcntl(fds[0], F_DUPFD_CLOEXEC, 3) : fds[0];
    shim_read_output(shim, instance, instance->has_terminal ? (const int[]){fds[0], -1} : fds + 1);
}

static void channel_ready(struct shim *shim, struct watch *watch)
{
    attach_take_streams(shim, CHANNEL_OWNER(watch));
}

void attach_expect(struct shim *shim, struct instance *instance, int channel_fd,
                   const struct runtime_container *container)
{
    instance->takes_input = container->input;
    instance->input_once = container->input_once;
    instance->has_terminal = container->terminal;
    instance->keeps_early = true;
    (void)watch_add(shim, &instance->channel, channel_fd, channel_ready);
}

/* ---- Forwarding output */

static void attachment_free(struct shim *shim, struct attachment *attachment)
{
    for (int i = 0; i < 2; i++) {
        watch_close(shim, &attachment->output[i]);
        buf_fini(&attachment->left[i]);
    }
    LIST_REMOVE(attachment, in_shim);
    shim->attachments_count--;
    mem_free(attachment);
}

/* Blocks the container's output while any client is behind, and resumes it otherwise. */
static void update_backpressure(struct shim *shim, struct instance *instance)
{
    const struct attachment *other;
    if (instance == NULL)
        return;
    instance->is_blocked = false;
    LIST_FOREACH (other, &shim->attachments, in_shim)
        if (other->instance == instance && other->detach_at_ms != UINT64_MAX)
            instance->is_blocked = true;
    instance_update_reading(shim, instance);
}

/* Ends an attachment. `why` is NULL if the container exited and all output was delivered. */
static void attachment_finish(struct shim *shim, struct attachment *attachment, const char *why)
{
    struct instance *instance = attachment->instance;
    const struct shim_failure failure = {.step = why != NULL ? STEP_LOG : STEP_NONE, .text = why};
    serve_send(shim, &(struct shim_message){.type = SHIM_EXEC_EXITED,
                                            .call_id = attachment->call_id,
                                            .failure = failure});
    attachment_free(shim, attachment);
    update_backpressure(shim, instance);
}

/* Drops an attachment whose pipe the agent has closed. */
static void attachment_drop(struct shim *shim, struct attachment *attachment)
{
    struct instance *instance = attachment->instance;
    attachment_free(shim, attachment);
    update_backpressure(shim, instance);
}

/* Writes as much buffered output as the pipes accept. May free `attachment`. */
static void push(struct shim *shim, struct attachment *attachment)
{
    bool moved = false, left = false;
    for (int i = 0; i < 2; i++) {
        struct buf *rest = &attachment->left[i];
        if (rest->size_bytes == 0)
            continue;
        ssize_t count = write(attachment->output[i].fd, rest->data, rest->size_bytes);
        if (count < 0 && errno != EAGAIN && errno != EINTR) {
            attachment_drop(shim, attachment);
            return;
        }
        if (count > 0)
            buf_consume(rest, (size_t)count);
        moved = moved || count > 0;
        left = left || rest->size_bytes > 0;
        watch_writable(shim, &attachment->output[i], rest->size_bytes > 0);
    }
    if (!left)
        attachment->detach_at_ms = UINT64_MAX;
    else if (moved || attachment->detach_at_ms == UINT64_MAX)
        attachment->detach_at_ms = shim_boot_ms() + STALL_TIMEOUT_MS;
    if (!left && attachment->instance == NULL)
        attachment_finish(shim, attachment, NULL);
    else
        update_backpressure(shim, attachment->instance);
}

/* Flushes buffered output. If nothing is buffered, the event is a hangup, so drops the
 * attachment. */
static void on_writable(struct shim *shim, struct attachment *attachment, int stream)
{
    if (attachment->left[stream].size_bytes > 0)
        push(shim, attachment);
    else
        attachment_drop(shim, attachment);
}

static void stdout_writable(struct shim *shim, struct watch *watch)
{
    on_writable(shim, ATTACHMENT_OWNER(watch, LOG_STDOUT), LOG_STDOUT);
}

static void stderr_writable(struct shim *shim, struct watch *watch)
{
    on_writable(shim, ATTACHMENT_OWNER(watch, LOG_STDERR), LOG_STDERR);
}

/* A container with stdinOnce expects a client, which may be saving its output. It therefore waits
 * for that client, once, before any is dropped. */
static void keep_early(struct shim *shim, struct instance *instance, struct buf *early,
                       const char *data, size_t size_bytes)
{
    buf_append(early, data, size_bytes);
    if (early->size_bytes <= 2 * EARLY_BYTES_MAX)
        return;
    if (instance->input_once && instance->early_until_ms == 0) {
        instance->early_until_ms = shim_boot_ms() + STALL_TIMEOUT_MS;
        instance->is_blocked = true;
        instance_update_reading(shim, instance);
        shim->early_ms = 0;
    }
    if (!instance->is_blocked)
        buf_consume(early, early->size_bytes - EARLY_BYTES_MAX);
}

/* Resumes the containers that have waited in vain. Returns when the next one will have. */
static uint64_t expire_early(struct shim *shim, uint64_t now_ms)
{
    struct pod *pod;
    struct instance *instance;
    if (now_ms < shim->early_ms)
        return shim->early_ms;
    shim->early_ms = UINT64_MAX;
    RB_FOREACH (pod, shim_pods, &shim->pods)
        LIST_FOREACH (instance, &pod->instances, in_pod) {
            if (!instance->keeps_early || !instance->is_blocked)
                continue;
            if (instance->early_until_ms <= now_ms)
                update_backpressure(shim, instance);
            else if (instance->early_until_ms < shim->early_ms)
                shim->early_ms = instance->early_until_ms;
        }
    return shim->early_ms;
}

void attach_pass(struct shim *shim, struct instance *instance, enum log_stream stream,
                 const char *data, size_t size_bytes)
{
    struct attachment *attachment = LIST_FIRST(&shim->attachments);
    if (instance->keeps_early)
        keep_early(shim, instance, &instance->early[stream], data, size_bytes);
    while (attachment != NULL) {
        struct attachment *next = LIST_NEXT(attachment, in_shim);
        if (attachment->instance == instance && attachment->output[stream].fd >= 0) {
            buf_append(&attachment->left[stream], data, size_bytes);
            push(shim, attachment);
        }
        attachment = next;
    }
}

void attach_leave(struct shim *shim, struct instance *instance)
{
    struct attachment *attachment = LIST_FIRST(&shim->attachments);
    while (attachment != NULL) {
        struct attachment *next = LIST_NEXT(attachment, in_shim);
        if (attachment->instance == instance) {
            attachment->instance = NULL;
            push(shim, attachment);
        }
        attachment = next;
    }
    watch_close(shim, &instance->channel);
    fd_close(instance->input_fd);
    instance->input_fd = -1;
    buf_fini(&instance->early[LOG_STDOUT]);
    buf_fini(&instance->early[LOG_STDERR]);
}

uint64_t attach_expire(struct shim *shim, uint64_t now_ms)
{
    uint64_t next_ms = expire_early(shim, now_ms);
    struct attachment *attachment = LIST_FIRST(&shim->attachments);
    while (attachment != NULL) {
        struct attachment *next = LIST_NEXT(attachment, in_shim);
        if (attachment->detach_at_ms <= now_ms)
            attachment_finish(
                shim, attachment,
                "detached after not reading output for 10 seconds; see the log for the rest");
        else if (attachment->detach_at_ms < next_ms)
            next_ms = attachment->detach_at_ms;
        attachment = next;
    }
    return next_ms;
}

void attach_forget_all(struct shim *shim)
{
    while (!LIST_EMPTY(&shim->attachments))
        attachment_drop(shim, LIST_FIRST(&shim->attachments));
}

/* ---- The ATTACH call */

/* Returns the write end of the container's stdin for the agent. If stdin is unavailable, returns a
 * pipe with no reader. */
static int open_input(struct instance *instance, bool wanted)
{
    int fds[2];
    if (wanted && instance->takes_input && instance->input_fd >= 0) {
        int fd = fcntl(instance->input_fd, F_DUPFD_CLOEXEC, 3);
        if (instance->input_once && !instance->has_terminal) {
            close(instance->input_fd);
            instance->input_fd = -1;
        }
        return fd;
    }
    if (pipe2(fds, O_CLOEXEC) < 0)
        return -1;
    close(fds[0]);
    return fds[1];
}

static void close_all(int fds[static 3])
{
    for (int i = 0; i < 3; i++)
        fd_close(fds[i]);
}

/* Creates the pipes and sends one end of each to the agent. */
static int connect_streams(struct shim *shim, struct attachment *attachment, bool input)
{
    static void (*const handlers[2])(struct shim *, struct watch *) = {stdout_writable,
                                                                       stderr_writable};
    struct instance *instance = attachment->instance;
    size_t count = instance->has_terminal ? 2 : 3;
    int theirs[3] = {-1, -1, -1};
    for (size_t i = 1; i < count; i++) {
        int fds[2];
        if (pipe2(fds, O_CLOEXEC | O_NONBLOCK) < 0) {
            close_all(theirs);
            return -1;
        }
        theirs[i] = fds[0];
        (void)watch_add(shim, &attachment->output[i - 1], fds[1], handlers[i - 1]);
        watch_writable(shim, &attachment->output[i - 1], false);
    }
    theirs[0] = open_input(instance, input);
    int result = theirs[0] >= 0 ? unix_socket_pass(shim->passed_fd, theirs, count) : -1;
    close_all(theirs);
    return result;
}

static void attach_to(struct shim *shim, uint64_t call_id, struct instance *instance, bool input)
{
    struct attachment *attachment = MEM_NEW(struct attachment);
    *attachment = (struct attachment){.instance = instance,
                                      .call_id = call_id,
                                      .output = {{.fd = -1}, {.fd = -1}},
                                      .detach_at_ms = UINT64_MAX};
    LIST_INSERT_HEAD(&shim->attachments, attachment, in_shim);
    shim->attachments_count++;
    int result = connect_streams(shim, attachment, input);
    int errnum = errno;
    close(shim->passed_fd);
    shim->passed_fd = -1;
    if (result < 0) {
        struct step_failure failure;
        step_fail(&failure, STEP_NONE, errnum,
                  "cannot create stdin, stdout and stderr for the container process");
        reply_failure(shim, call_id, ERROR_IO, &failure);
        attachment_free(shim, attachment);
        return;
    }
    serve_send(shim, &(struct shim_message){.type = SHIM_REPLY, .id = call_id});
    for (int i = 0; i < 2 && instance->keeps_early; i++) {
        buf_append(&attachment->left[i], instance->early[i].data, instance->early[i].size_bytes);
        buf_fini(&instance->early[i]);
    }
    instance->keeps_early = false;
    push(shim, attachment);
}

void attach_begin(struct shim *shim, const struct shim_message *call)
{
    struct pod *pod = shim_find_pod(shim, call->pod_id);
    struct instance *instance = pod != NULL ? shim_find_instance(pod, call->name) : NULL;
    if (shim->passed_fd < 0)
        reply_error(shim, call->id, ERROR_INVALID, "malformed request to the shim");
    else if (instance == NULL || instance->process.pid == 0 || !instance->process.ready ||
             instance->attempt != call->attempt)
        reply_error(shim, call->id, ERROR_NOT_FOUND, "the container is not running");
    else if (shim->attachments_count >= SHIM_EXECS_MAX)
        reply_error(shim, call->id, ERROR_LIMIT, "too many attach sessions on this node");
    else
        attach_to(shim, call->id, instance, call->input);
}
