/* Tracks the shim's pods, instances and execs, and handles their exits. */
#include <errno.h>
#include <signal.h>
#include <string.h>
#include <unistd.h>

#include <sys/pidfd.h>
#include <sys/wait.h>

#include "base/assert.h"
#include "base/memory.h"
#include "base/text.h"
#include "os/clock.h"
#include "os/file.h"
#include "src/node/runtime/cgroup/kill.h"
#include "src/node/runtime/shim/protocol.h"
#include "src/node/runtime/shim/shim_internal.h"

/* Maximum reads from a pipe after its process exits. Another process may hold the pipe open and
 * keep writing. */
#define DRAIN_READS_MAX 16

static int shim_compare_pods(const struct pod *a, const struct pod *b)
{
    return strcmp(a->id, b->id);
}

static int shim_compare_processes(const struct process *a, const struct process *b)
{
    return a->pid < b->pid ? -1 : a->pid > b->pid;
}

RB_GENERATE(shim_pods, pod, by_id, shim_compare_pods)
RB_GENERATE(shim_processes, process, by_pid, shim_compare_processes)

struct pod *shim_find_pod(struct shim *shim, const char *id)
{
    struct pod key = {0};
    if (id == NULL || strlen(id) >= sizeof(key.id))
        return NULL;
    strcpy(key.id, id);
    return RB_FIND(shim_pods, &shim->pods, &key);
}

struct instance *shim_find_instance(struct pod *pod, const char *name)
{
    struct instance *instance;
    LIST_FOREACH (instance, &pod->instances, in_pod)
        if (name != NULL && string_equal(instance->name, name))
            return instance;
    return NULL;
}

void process_kill(const struct process *process, int signal)
{
    if (process->pid > 0)
        (void)pidfd_send_signal(process->pidfd, signal, NULL, 0);
}

void process_track(struct shim *shim, struct process *process)
{
    struct process *other = RB_INSERT(shim_processes, &shim->processes, process);
    ASSERT(other == NULL);
}

void process_release(struct shim *shim, struct process *process)
{
    if (process->pid > 0)
        RB_REMOVE(shim_processes, &shim->processes, process);
    fd_close(process->pidfd);
    watch_close(shim, &process->start);
    process->pid = 0;
    process->pidfd = -1;
}

void instance_update_reading(struct shim *shim, struct instance *instance)
{
    bool waits = instance->is_throttled || instance->is_blocked;
    for (int i = 0; i < 2 && waits != instance->output_paused; i++)
        if (waits)
            watch_pause(shim, &instance->output[i]);
        else
            watch_resume(shim, &instance->output[i]);
    instance->output_paused = waits;
}

void instance_free(struct shim *shim, struct instance *instance)
{
    throttle_forget(instance);
    attach_leave(shim, instance);
    process_release(shim, &instance->process);
    watch_close(shim, &instance->output[LOG_STDOUT]);
    watch_close(shim, &instance->output[LOG_STDERR]);
    logger_close(&instance->logger);
    LIST_REMOVE(instance, in_pod);
    mem_free(instance);
}

/* Kills the pod's processes and frees the pod. Its pause process is reaped later, as an untracked
 * child. */
void shim_pod_free(struct shim *shim, struct pod *pod)
{
    while (!LIST_EMPTY(&pod->instances)) {
        struct instance *instance = LIST_FIRST(&pod->instances);
        process_kill(&instance->process, SIGKILL);
        instance_free(shim, instance);
    }
    process_kill(&pod->process, SIGKILL);
    process_release(shim, &pod->process);
    shim_thaw_pod(pod);
    RB_REMOVE(shim_pods, &shim->pods, pod);
    shim->pods_count--;
    mem_free(pod);
}

void exec_kill(const struct exec *exec)
{
    if (exec->cgroup != NULL)
        groups_kill(exec->cgroup, exec->cgroup_name);
    process_kill(&exec->process, SIGKILL);
}

void exec_free(struct shim *shim, struct exec *exec)
{
    if (exec->process.pid > 0)
        exec_kill(exec);
    process_release(shim, &exec->process);
    watch_close(shim, &exec->channel);
    watch_close(shim, &exec->output[LOG_STDOUT]);
    watch_close(shim, &exec->output[LOG_STDERR]);
    buf_fini(&exec->text);
    mem_free(exec->cgroup);
    LIST_REMOVE(exec, in_shim);
    mem_free(exec);
}

static void instance_exited(struct shim *shim, struct instance *instance)
{
    attach_take_streams(shim, instance);
    for (int i = 0; i < 2; i++)
        for (int reads = 0; instance->output[i].fd >= 0 && reads < DRAIN_READS_MAX; reads++)
            instance->output[i].ready(shim, &instance->output[i]);
    watch_close(shim, &instance->output[LOG_STDOUT]);
    watch_close(shim, &instance->output[LOG_STDERR]);
    attach_leave(shim, instance);
    logger_close(&instance->logger);
    struct process *process = &instance->process;
    serve_send(shim, &(struct shim_message){.type = SHIM_EXITED,
                                            .pod_id = instance->pod->id,
                                            .name = instance->name,
                                            .attempt = instance->attempt,
                                            .wait_status = process->wait_status,
                                            .wall_ms = process->exited_wall_ms,
                                            .failure = shim_explain_start(process)});
}

static void pod_exited(struct shim *shim, struct pod *pod)
{
    serve_send(shim, &(struct shim_message){.type = SHIM_POD_EXITED,
                                            .pod_id = pod->id,
                                            .failure = shim_explain_start(&pod->process)});
    shim_pod_free(shim, pod);
}

static void exec_exited(struct shim *shim, struct exec *exec)
{
    for (int i = 0; i < 2; i++)
        for (int reads = 0; exec->output[i].fd >= 0 && reads < DRAIN_READS_MAX; reads++)
            exec->output[i].ready(shim, &exec->output[i]);
    serve_send(shim, &(struct shim_message){.type = SHIM_EXEC_EXITED,
                                            .call_id = exec->call_id,
                                            .wait_status = exec->process.wait_status,
                                            .timed_out = exec->timed_out,
                                            .output = exec->text.data,
                                            .output_bytes = exec->text.size_bytes,
                                            .failure = shim_explain_start(&exec->process)});
    exec_free(shim, exec);
}

static void process_exited(struct shim *shim, struct process *process, int wait_status)
{
    RB_REMOVE(shim_processes, &shim->processes, process);
    process->pid = 0;
    process->wait_status = wait_status;
    process->exited_wall_ms = clock_ns(CLOCK_REALTIME) / 1000000;
    if (process->start.fd >= 0)
        shim_finish_start(shim, process);
    switch (process->kind) {
    case PROCESS_POD:
        pod_exited(shim, PROCESS_OWNER(process, struct pod));
        return;
    case PROCESS_INSTANCE:
        instance_exited(shim, PROCESS_OWNER(process, struct instance));
        return;
    case PROCESS_EXEC:
        exec_exited(shim, PROCESS_OWNER(process, struct exec));
        return;
    case PROCESS_INGRESS_PROXY:
        ingress_proxy_exited(shim);
        return;
    }
    UNREACHABLE();
}

void shim_reap(struct shim *shim)
{
    for (;;) {
        int wait_status;
        pid_t pid = waitpid(-1, &wait_status, WNOHANG);
        if (pid < 0 && errno == EINTR)
            continue;
        if (pid <= 0)
            return;
        struct process *process =
            RB_FIND(shim_processes, &shim->processes, &(struct process){.pid = pid});
        if (process != NULL)
            process_exited(shim, process, wait_status);
    }
}
