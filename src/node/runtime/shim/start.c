/* Handles the calls that start pods, containers and execs, and reports the outcome. */
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include <sys/wait.h>

#include "base/memory.h"
#include "base/share.h"
#include "base/text.h"
#include "src/node/runtime/child/child.h"
#include "src/node/runtime/codecs.h"
#include "src/node/runtime/shim/protocol.h"
#include "src/node/runtime/shim/shim_internal.h"

#define READ_BYTES ((size_t)64 << 10)

/* Shared by all output reads, since there is only one thread. */
static char read_buffer[READ_BYTES];

#define PROCESS_OF(watch)                                                                          \
    ((struct process *)(void *)((char *)(watch) - offsetof(struct process, start)))
/* Returns the object whose output[stream] is `watch`. */
#define OUTPUT_OWNER(watch, stream, type)                                                          \
    ((type *)(void *)((char *)((watch) - (stream)) - offsetof(type, output)))

struct shim_failure shim_explain_start(struct process *process)
{
    if (process->ready)
        return (struct shim_failure){.step = STEP_NONE};
    struct step_failure *failure = &process->failure;
    int status = process->wait_status;
    bool has_report = process->failure_bytes >= offsetof(struct step_failure, text);
    failure->text[sizeof(failure->text) - 1] = 0;
    if (has_report && failure->step == STEP_PROGRAM)
        program_explain(failure);
    else if (!has_report && WIFSIGNALED(status))
        step_fail(failure, STEP_FORK, 0, "the process was killed by signal %d during startup%s",
                  WTERMSIG(status),
                  WTERMSIG(status) == SIGKILL ? " (is the memory limit too small?)" : "");
    else if (!has_report)
        step_fail(failure, STEP_FORK, 0, "the process exited with code %d during startup",
                  WEXITSTATUS(status));
    return (struct shim_failure){failure->step, failure->errnum, failure->text};
}

/* Reports that a pod or container reached execve(). Execs are reported only when they exit. */
static void report_started(struct shim *shim, struct process *process)
{
    if (process->kind == PROCESS_INSTANCE) {
        const struct instance *instance = PROCESS_OWNER(process, struct instance);
        serve_send(shim, &(struct shim_message){.type = SHIM_STARTED,
                                                .pod_id = instance->pod->id,
                                                .name = instance->name,
                                                .user = process->user,
                                                .attempt = instance->attempt});
    } else if (process->kind == PROCESS_POD) {
        const struct pod *pod = PROCESS_OWNER(process, struct pod);
        serve_send(shim, &(struct shim_message){.type = SHIM_POD_STARTED, .pod_id = pod->id});
    }
}

static void reply_accepted(struct shim *shim, uint64_t call_id, const struct process *process)
{
    serve_send(shim, &(struct shim_message){.type = SHIM_REPLY,
                                            .id = call_id,
                                            .pid = process->pid,
                                            .wall_ms = process->started_wall_ms});
}

/* Reads from the error pipe. Returns true at EOF. */
static bool read_start(struct process *process)
{
    char bytes[1 + sizeof(process->failure)];
    for (;;) {
        ssize_t count = read(process->start.fd, bytes, sizeof(bytes));
        if (count < 0 && errno == EINTR)
            continue;
        if (count < 0)
            return errno != EAGAIN;
        if (count == 0)
            return true;
        size_t at = 0;
        if (!process->ready && process->failure_bytes == 0 && bytes[0] == CHILD_READY) {
            process->ready = true;
            at = 1;
        } else if (!process->ready && process->failure_bytes == 0 && bytes[0] == CHILD_READY_AS &&
                   (size_t)count > sizeof(process->user)) {
            memcpy(process->user, bytes + 1, sizeof(process->user) - 1);
            process->ready = true;
            at = 1 + sizeof(process->user);
        }
        size_t free_bytes = sizeof(process->failure) - process->failure_bytes;
        size_t taken = (size_t)count - at < free_bytes ? (size_t)count - at : free_bytes;
        memcpy((char *)&process->failure + process->failure_bytes, bytes + at, taken);
        process->failure_bytes += taken;
    }
}

void shim_finish_start(struct shim *shim, struct process *process)
{
    (void)read_start(process);
    watch_close(shim, &process->start);
    if (process->failure_bytes > 0)
        process->ready = false;
    if (process->ready)
        report_started(shim, process);
}

/* Handles the error pipe. EOF means that execve() succeeded or that the process is exiting. */
static void start_ready(struct shim *shim, struct watch *watch)
{
    struct process *process = PROCESS_OF(watch);
    if (read_start(process))
        shim_finish_start(shim, process);
}

static void process_begin(struct shim *shim, struct process *process, uint64_t call_id,
                          int error_fd)
{
    process_track(shim, process);
    (void)watch_add(shim, &process->start, error_fd, start_ready);
    reply_accepted(shim, call_id, process);
}

static void process_init(struct process *process, enum process_kind kind)
{
    *process = (struct process){.kind = kind, .pidfd = -1, .start.fd = -1};
}

void shim_start_pod(struct shim *shim, uint64_t call_id, struct bytes body, struct arena *arena)
{
    struct launch_pod launch;
    struct step_failure failure;
    struct spawn_fds fds;
    if (launch_pod_decode(body, arena, &launch) != CODEC_OK ||
        strlen(launch.pod_id) != RUNTIME_POD_ID_CHARS) {
        reply_error(shim, call_id, ERROR_INVALID, "malformed request to the shim");
        return;
    }
    if (shim_find_pod(shim, launch.pod_id) != NULL) {
        reply_error(shim, call_id, ERROR_EXISTS, "the pod already exists");
        return;
    }
    if (shim->pods_count >= SHIM_PODS_MAX) {
        reply_error(shim, call_id, ERROR_LIMIT, "too many pods on this node");
        return;
    }
    const struct pod *provider = shim_find_pod(shim, launch.network_pod_id);
    if (launch.network_pod_id != NULL && (provider == NULL || provider->process.pid == 0)) {
        reply_error(shim, call_id, ERROR_NOT_FOUND, "the pod whose network is shared has stopped");
        return;
    }
    struct pod *pod = MEM_NEW(struct pod);
    process_init(&pod->process, PROCESS_POD);
    LIST_INIT(&pod->instances);
    pod->until_ms = UINT64_MAX;
    strcpy(pod->id, launch.pod_id);
    if (spawn_pod(shim, &launch, provider != NULL ? provider->process.pidfd : -1, &pod->process,
                  &fds, &failure) < 0) {
        reply_failure(shim, call_id, ERROR_IO, &failure);
        mem_free(pod);
        return;
    }
    RB_INSERT(shim_pods, &shim->pods, pod);
    shim->pods_count++;
    process_begin(shim, &pod->process, call_id, fds.error_fd);
}

/* Reads one chunk of output. Closes the watch at EOF. */
static void read_log(struct shim *shim, struct watch *watch, enum log_stream stream)
{
    struct instance *instance = OUTPUT_OWNER(watch, stream, struct instance);
    ssize_t count = read(watch->fd, read_buffer, sizeof(read_buffer));
    if (count > 0) {
        uint64_t written_bytes = instance->logger.written_bytes;
        logger_feed(&instance->logger, stream, read_buffer, (size_t)count);
        written_bytes = instance->logger.written_bytes - written_bytes;
        throttle_charge(shim, instance,
                        written_bytes > (uint64_t)count ? written_bytes : (uint64_t)count);
        attach_pass(shim, instance, stream, read_buffer, (size_t)count);
    } else if (count == 0 || (errno != EAGAIN && errno != EINTR)) {
        watch_close(shim, watch);
    }
}

static void stdout_ready(struct shim *shim, struct watch *watch)
{
    read_log(shim, watch, LOG_STDOUT);
}

static void stderr_ready(struct shim *shim, struct watch *watch)
{
    read_log(shim, watch, LOG_STDERR);
}

void shim_read_output(struct shim *shim, struct instance *instance, const int fds[static 2])
{
    (void)watch_add(shim, &instance->output[LOG_STDOUT], fds[0], stdout_ready);
    if (fds[1] >= 0)
        (void)watch_add(shim, &instance->output[LOG_STDERR], fds[1], stderr_ready);
}

static void start_instance(struct shim *shim, uint64_t call_id, struct pod *pod,
                           const struct launch_container *launch, int target_pidfd)
{
    struct step_failure failure;
    struct spawn_fds fds;
    struct instance *instance = MEM_NEW(struct instance);
    process_init(&instance->process, PROCESS_INSTANCE);
    instance->pod = pod;
    instance->attempt = launch->attempt;
    instance->log_bytes_per_s = launch->log_bytes_per_s;
    TEXT_COPY(instance->name, launch->container.name);
    instance->output[0].fd = instance->output[1].fd = instance->channel.fd = -1;
    instance->input_fd = -1;
    LIST_INSERT_HEAD(&pod->instances, instance, in_pod);
    if (logger_open(&instance->logger, launch->log_path, launch->log_bytes_max,
                    launch->log_files_max) < 0)
        step_fail(&failure, STEP_LOG, errno, "%s", launch->log_path);
    else if (spawn_container(shim, launch, &pod->process, target_pidfd, &instance->process, &fds,
                             &failure) == 0) {
        process_begin(shim, &instance->process, call_id, fds.error_fd);
        if (fds.channel_fd >= 0)
            attach_expect(shim, instance, fds.channel_fd, &launch->container);
        else
            shim_read_output(shim, instance, fds.output_fds);
        return;
    }
    reply_failure(shim, call_id, ERROR_IO, &failure);
    instance_free(shim, instance);
}

void shim_start_container(struct shim *shim, uint64_t call_id, struct bytes body,
                          struct arena *arena)
{
    struct launch_container launch;
    if (launch_container_decode(body, arena, &launch) != CODEC_OK ||
        launch.container.layers_count == 0 ||
        strlen(launch.container.name) > RUNTIME_NAME_CHARS_MAX) {
        reply_error(shim, call_id, ERROR_INVALID, "malformed request to the shim");
        return;
    }
    struct pod *pod = shim_find_pod(shim, launch.pod_id);
    if (pod == NULL || pod->process.pid == 0) {
        reply_error(shim, call_id, ERROR_NOT_FOUND, "the pod is not running");
        return;
    }
    struct instance *old = shim_find_instance(pod, launch.container.name);
    if (old != NULL && old->process.pid != 0) {
        reply_error(shim, call_id, ERROR_EXISTS, "the container is already running");
        return;
    }
    const char *target_name = launch.container.target;
    const struct instance *target =
        target_name != NULL ? shim_find_instance(pod, target_name) : NULL;
    if (target_name != NULL && (target == NULL || target->process.pid == 0)) {
        reply_error(shim, call_id, ERROR_NOT_FOUND, "the target container is not running");
        return;
    }
    if (old != NULL)
        instance_free(shim, old);
    start_instance(shim, call_id, pod, &launch, target != NULL ? target->process.pidfd : -1);
}

static void read_exec(struct shim *shim, struct watch *watch, int stream)
{
    struct exec *exec = OUTPUT_OWNER(watch, stream, struct exec);
    ssize_t count = read(watch->fd, read_buffer, sizeof(read_buffer));
    if (count > 0) {
        /* Keep the end, where programs report why they failed. */
        const size_t limit_bytes = exec->text_bytes_max;
        const size_t new_bytes = (size_t)count < limit_bytes ? (size_t)count : limit_bytes;
        if (exec->text.size_bytes + new_bytes > limit_bytes)
            buf_consume(&exec->text, exec->text.size_bytes + new_bytes - limit_bytes);
        buf_append(&exec->text, read_buffer + (size_t)count - new_bytes, new_bytes);
    } else if (count == 0 || (errno != EAGAIN && errno != EINTR)) {
        watch_close(shim, watch);
    }
}

static void exec_stdout_ready(struct shim *shim, struct watch *watch)
{
    read_exec(shim, watch, 0);
}

static void exec_stderr_ready(struct shim *shim, struct watch *watch)
{
    read_exec(shim, watch, 1);
}

#define CHANNEL_OWNER(watch)                                                                       \
    ((struct exec *)(void *)((char *)(watch) - offsetof(struct exec, channel)))

/* The only event on the channel is EOF, which means that the client has disconnected. */
static void channel_ready(struct shim *shim, struct watch *watch)
{
    process_kill(&CHANNEL_OWNER(watch)->process, SIGHUP);
    watch_close(shim, watch);
}

/* Unlike the agent, this also counts the programs that have outlived their client. */
static bool has_exec_slot(const struct shim *shim, uint64_t tenant)
{
    const struct exec *exec = NULL;
    struct share_usage share = {0};
    LIST_FOREACH (exec, &shim->execs, in_shim)
        if (exec->is_session)
            share_count(&share, exec->tenant == tenant);
    return share_allows(SHARED_EXEC_SESSIONS, share, 1);
}

static void start_exec(struct shim *shim, uint64_t call_id, struct instance *instance,
                       const struct launch_exec *launch)
{
    struct step_failure failure;
    struct spawn_fds fds;
    struct exec *exec = MEM_NEW(struct exec);
    process_init(&exec->process, PROCESS_EXEC);
    exec->call_id = call_id;
    exec->output[0].fd = exec->output[1].fd = exec->channel.fd = -1;
    exec->text_bytes_max = launch->output_bytes_max;
    if (launch->own_cgroup != NULL) {
        exec->cgroup = mem_strdup(launch->own_cgroup);
        exec->cgroup_name = strstr(exec->cgroup, launch->pod_id);
    }
    LIST_INSERT_HEAD(&shim->execs, exec, in_shim);
    exec->is_session = launch->streams.wanted;
    exec->tenant = launch->streams.tenant;
    if (launch->streams.wanted) {
        (void)watch_add(shim, &exec->channel, shim->passed_fd, channel_ready);
        shim->passed_fd = -1;
    }
    if (spawn_exec(shim, launch, &instance->process, exec->channel.fd, &exec->process, &fds,
                   &failure) < 0) {
        reply_failure(shim, call_id, ERROR_IO, &failure);
        exec_free(shim, exec);
        return;
    }
    /* Creating the process can block in the kernel, which must not count against the command. */
    exec->deadline_ms = launch->timeout_ms ? shim_boot_ms() + launch->timeout_ms : UINT64_MAX;
    process_begin(shim, &exec->process, call_id, fds.error_fd);
    if (launch->streams.wanted)
        return;
    (void)watch_add(shim, &exec->output[0], fds.output_fds[0], exec_stdout_ready);
    (void)watch_add(shim, &exec->output[1], fds.output_fds[1], exec_stderr_ready);
}

void shim_start_exec(struct shim *shim, uint64_t call_id, struct bytes body, struct arena *arena)
{
    struct launch_exec launch;
    if (launch_exec_decode(body, arena, &launch) != CODEC_OK ||
        (launch.streams.wanted && shim->passed_fd < 0) ||
        (launch.own_cgroup != NULL && strstr(launch.own_cgroup, launch.pod_id) == NULL)) {
        reply_error(shim, call_id, ERROR_INVALID, "malformed request to the shim");
        return;
    }
    struct pod *pod = shim_find_pod(shim, launch.pod_id);
    struct instance *instance = pod ? shim_find_instance(pod, launch.container_name) : NULL;
    if (instance == NULL || instance->attempt != launch.attempt || instance->process.pid == 0 ||
        !instance->process.ready) {
        reply_error(shim, call_id, ERROR_NOT_FOUND, "the container is not running");
        return;
    }
    /* Limit only interactive sessions. Probes and hooks are bounded by the number of containers,
     * and rejecting them would let one pod fail the liveness probes of all others. */
    if (launch.streams.wanted && !has_exec_slot(shim, launch.streams.tenant)) {
        reply_error(shim, call_id, ERROR_LIMIT,
                    "the namespace has too many exec sessions on this node");
        return;
    }
    start_exec(shim, call_id, instance, &launch);
}
