/* Creates child processes with clone3() and sets up their pipes. */
#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <unistd.h>

#include <sys/socket.h>

#include "base/assert.h"
#include "base/text.h"
#include "os/clock.h"
#include "os/file.h"
#include "src/node/runtime/child/child.h"
#include "src/node/runtime/child/hooks.h"
#include "src/node/runtime/child/sys.h"
#include "src/node/runtime/launch/launch.h"
#include "src/node/runtime/shim/shim_internal.h"
#include "src/node/runtime/volumes/driver.h"

#define NAMESPACES_OF_POD (CLONE_NEWNS | CLONE_NEWIPC | CLONE_NEWUTS | CLONE_NEWPID)
/* Namespaces created first for a pod with a user namespace. child/sandbox.c creates the rest, so
 * that the user namespace owns them. */
#define NAMESPACES_OF_NODE (CLONE_NEWNS | CLONE_NEWPID)

/* In each descriptor pair, index 0 is the shim's end. */
struct pipes {
    int error[2];
    int output[2][2];
    int channel[2]; /* The socket over which the child sends its streams. */
    int hooks[2];   /* From the hook runner to the container. The shim keeps neither end. */
    int users_fd;   /* The user namespace for the child to enter; -1 for the shim's. */
};

static void close_end(struct pipes *pipes, int end)
{
    close(pipes->error[end]);
    for (int i = 0; i < 2; i++)
        fd_close(pipes->output[i][end]);
    fd_close(pipes->channel[end]);
    fd_close(pipes->hooks[end]);
    if (end == 1 && pipes->users_fd >= 0)
        close(pipes->users_fd);
}

enum output { OUTPUT_NONE, OUTPUT_PIPES, OUTPUT_CHANNEL };

static int open_pipes(struct pipes *pipes, enum output output, struct step_failure *failure)
{
    bool with_output = output == OUTPUT_PIPES;
    *pipes = (struct pipes){{-1, -1}, {{-1, -1}, {-1, -1}}, {-1, -1}, {-1, -1}, -1};
    bool opened = pipe2(pipes->error, O_CLOEXEC) == 0;
    for (int i = 0; opened && with_output && i < 2; i++)
        opened = pipe2(pipes->output[i], O_CLOEXEC) == 0;
    if (opened && output == OUTPUT_CHANNEL)
        opened = socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pipes->channel) == 0;
    if (!opened) {
        step_fail(failure, STEP_FORK, errno, "pipe");
        close_end(pipes, 0);
        close_end(pipes, 1);
        return -1;
    }
    /* Only the shim's ends are nonblocking, because programs do not expect O_NONBLOCK on stdout. */
    (void)fcntl(pipes->error[0], F_SETFL, O_NONBLOCK);
    for (int i = 0; with_output && i < 2; i++)
        (void)fcntl(pipes->output[i][0], F_SETFL, O_NONBLOCK);
    return 0;
}

/* Returns 0 in the child, the PID in the parent, or -1 on failure. With cgroup v2 the child starts
 * in its cgroup, so none of its memory is charged to the shim. */
static pid_t clone_process(const struct launch_cgroups *cgroups, uint64_t flags,
                           struct process *process, struct step_failure *failure)
{
    int cgroup_fd = -1;
    int pidfd = -1;
    struct clone_args arguments = {.flags = flags | (uint64_t)CLONE_PIDFD,
                                   .pidfd = (uint64_t)(uintptr_t)&pidfd,
                                   .exit_signal = SIGCHLD};
    if (cgroups->unified != NULL) {
        cgroup_fd = open(cgroups->unified, O_PATH | O_DIRECTORY | O_CLOEXEC);
        if (cgroup_fd < 0)
            return step_fail(failure, STEP_CGROUP, errno, "%s", cgroups->unified);
        arguments.flags |= CLONE_INTO_CGROUP;
        arguments.cgroup = (unsigned)cgroup_fd;
    }
    pid_t pid = sys_clone3(&arguments);
    if (pid == 0)
        return 0;
    if (pid < 0)
        step_fail(failure, STEP_FORK, errno, "clone3");
    fd_close(cgroup_fd);
    if (pid > 0) {
        process->pid = pid;
        process->pidfd = pidfd;
        process->started_wall_ms = clock_ns(CLOCK_REALTIME) / 1000000;
    }
    return pid;
}

/* In the parent, closes the child's pipe ends and returns the shim's. Closes all ends if `pid` is
 * negative. */
static int finish_spawn(pid_t pid, struct pipes *pipes, struct spawn_fds *ret_fds)
{
    close_end(pipes, 1);
    if (pid < 0) {
        close_end(pipes, 0);
        return -1;
    }
    *ret_fds = (struct spawn_fds){
        pipes->error[0], {pipes->output[0][0], pipes->output[1][0]}, pipes->channel[0]};
    return 0;
}

/* Opens the user namespace of `process` for the child. The PID is safe to use because it has not
 * been reaped. */
static int open_users(const struct process *process, struct pipes *pipes,
                      struct step_failure *failure)
{
    char path[64];
    TEXT_FORMAT(path, "/proc/%d/ns/user", (int)process->pid);
    pipes->users_fd = open(path, O_RDONLY | O_CLOEXEC);
    if (pipes->users_fd >= 0)
        return 0;
    step_fail(failure, STEP_NAMESPACES, errno, "cannot open the pod's user namespace");
    close_end(pipes, 0);
    close_end(pipes, 1);
    return -1;
}

static struct child_fds fds_for_child(const struct shim *shim, const struct pipes *pipes,
                                      int target_pidfd)
{
    return (struct child_fds){.error_fd = pipes->error[1],
                              .stdout_fd = pipes->output[0][1],
                              .stderr_fd = pipes->output[1][1],
                              .target_pidfd = target_pidfd,
                              .pause_image_fd = shim->pause_image_fd,
                              .node_net_fd = -1,
                              .channel_fd = pipes->channel[1],
                              .users_fd = pipes->users_fd,
                              .hooks_fd = pipes->hooks[1]};
}

int spawn_pod(struct shim *shim, const struct launch_pod *launch, int network_pidfd,
              struct process *process, struct spawn_fds *ret_fds, struct step_failure *failure)
{
    struct pipes pipes;
    if (open_pipes(&pipes, OUTPUT_NONE, failure) < 0)
        return -1;
    uint64_t flags = NAMESPACES_OF_POD | (launch->host_network ? 0 : CLONE_NEWNET);
    if (launch->host_ipc)
        flags &= ~(uint64_t)CLONE_NEWIPC;
    if (launch->users_base != 0)
        flags = NAMESPACES_OF_NODE;
    bool has_remote = volume_find_remote(launch->volumes, launch->volumes_count) != NULL;
    int node_net_fd =
        has_remote && !launch->host_network ? open("/proc/self/ns/net", O_RDONLY | O_CLOEXEC) : -1;
    pid_t pid = clone_process(&launch->cgroups, flags, process, failure);
    if (pid == 0) {
        struct child_fds fds = fds_for_child(shim, &pipes, network_pidfd);
        fds.node_net_fd = node_net_fd;
        child_pod(launch, &fds);
    }
    fd_close(node_net_fd);
    return finish_spawn(pid, &pipes, ret_fds);
}

/* Clones a child into the PID namespace of `pidfd` by temporarily switching the namespace for the
 * shim's children (setns(2), CLONE_NEWPID). */
static pid_t clone_in_pid_namespace(const struct launch_cgroups *cgroups, int pidfd,
                                    struct process *process, struct step_failure *failure)
{
    int own_fd = open("/proc/self/ns/pid", O_RDONLY | O_CLOEXEC);
    if (own_fd < 0 || setns(pidfd, CLONE_NEWPID) < 0) {
        step_fail(failure, STEP_NAMESPACES, errno,
                  "cannot enter the target PID namespace to start the process");
        close(own_fd);
        return -1;
    }
    pid_t pid = clone_process(cgroups, 0, process, failure);
    if (pid != 0)
        ASSERT(setns(own_fd, CLONE_NEWPID) == 0);
    close(own_fd);
    return pid;
}

static int open_hooks(struct pipes *pipes, struct step_failure *failure)
{
    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, pipes->hooks) == 0)
        return 0;
    step_fail(failure, STEP_HOOK, errno, "socketpair");
    close_end(pipes, 0);
    close_end(pipes, 1);
    return -1;
}

/* The runner stays in the shim's cgroup, because it outlives the container's. If it cannot be
 * started, the container finds its socket closed, and fails. */
static void spawn_hook_runner(const struct launch_container *launch,
                              const struct process *container, int hooks_fd)
{
    if (sys_clone3(&(struct clone_args){.exit_signal = SIGCHLD}) == 0)
        child_hook_runner(
            launch, container->pid,
            &(struct child_fds){.target_pidfd = container->pidfd, .hooks_fd = hooks_fd});
    close(hooks_fd);
}

int spawn_container(struct shim *shim, const struct launch_container *launch,
                    const struct process *pause, int target_pidfd, struct process *process,
                    struct spawn_fds *ret_fds, struct step_failure *failure)
{
    struct pipes pipes;
    bool is_interactive = launch->container.input || launch->container.terminal;
    if (open_pipes(&pipes, is_interactive ? OUTPUT_CHANNEL : OUTPUT_PIPES, failure) < 0 ||
        (launch->users_base != 0 && open_users(pause, &pipes, failure) < 0) ||
        (hooks_need_runner(&launch->container) && open_hooks(&pipes, failure) < 0))
        return -1;
    enum runtime_pids pids = launch->container.pids;
    int namespace_pidfd = target_pidfd >= 0          ? target_pidfd
                          : pids == RUNTIME_PIDS_POD ? pause->pidfd
                                                     : -1;
    pid_t pid = namespace_pidfd >= 0
                    ? clone_in_pid_namespace(&launch->cgroups, namespace_pidfd, process, failure)
                    : clone_process(&launch->cgroups, pids == RUNTIME_PIDS_HOST ? 0 : CLONE_NEWPID,
                                    process, failure);
    if (pid == 0) {
        struct child_fds fds = fds_for_child(shim, &pipes, pause->pidfd);
        child_container(launch, &fds);
    }
    if (pid > 0 && pipes.hooks[0] >= 0)
        spawn_hook_runner(launch, process, pipes.hooks[0]);
    return finish_spawn(pid, &pipes, ret_fds);
}

int spawn_exec(struct shim *shim, const struct launch_exec *launch, const struct process *target,
               int channel_fd, struct process *process, struct spawn_fds *ret_fds,
               struct step_failure *failure)
{
    struct pipes pipes;
    if (open_pipes(&pipes, channel_fd < 0 ? OUTPUT_PIPES : OUTPUT_NONE, failure) < 0 ||
        (launch->users_base != 0 && open_users(target, &pipes, failure) < 0))
        return -1;
    pid_t pid = clone_process(&launch->cgroups, 0, process, failure);
    if (pid == 0) {
        struct child_fds fds = fds_for_child(shim, &pipes, target->pidfd);
        fds.channel_fd = channel_fd;
        child_exec(launch, &fds);
    }
    return finish_spawn(pid, &pipes, ret_fds);
}
