#include "src/node/runtime/child/hooks.h"

#include <errno.h>
#include <fcntl.h>
#include <jansson.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include <sys/file.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/wait.h>

#include "base/memory.h"
#include "base/text.h"
#include "base/utf8.h"
#include "os/file.h"
#include "src/node/runtime/child/setup.h"
#include "src/node/runtime/child/sys.h"
#include "src/node/runtime/policy/error_line.h"

/* For a hook without a timeout, which could otherwise keep its pod's devices forever. */
#define HOOK_MS_DEFAULT   60000
#define OUTPUT_TAIL_BYTES 2048

/* Returns a file with the container's state (runtime-spec, runtime.md), or -1. */
static int open_state(const struct hook_caller *caller, enum runtime_hook_stage stage)
{
    const struct launch_container *launch = caller->launch;
    const char *status = stage == RUNTIME_HOOK_POSTSTOP          ? "stopped"
                         : stage == RUNTIME_HOOK_POSTSTART       ? "running"
                         : stage == RUNTIME_HOOK_START_CONTAINER ? "created"
                                                                 : "creating";
    json_auto_t *state = json_pack(
        "{s:s, s:o, s:s, s:o*, s:s}", "ociVersion", LAUNCH_OCI_VERSION, "id",
        json_sprintf("%s-%s-%u", launch->pod_id, launch->container.name, launch->attempt), "status",
        status, "pid", stage != RUNTIME_HOOK_POSTSTOP ? json_integer(caller->pid) : NULL, "bundle",
        launch->bundle_dir);
    const int fd = memfd_create("state", MFD_CLOEXEC);
    if (fd >= 0 && json_dumpfd(state, fd, JSON_COMPACT) == 0 && lseek(fd, 0, SEEK_SET) == 0)
        return fd;
    fd_close(fd);
    return -1;
}

/* The hook gets neither the container's variables nor a directory of the image, either of which
 * would let the image choose the libraries that it loads (CVE-2025-23266). */
static void execute_on_host(const struct hook_caller *caller, const struct runtime_hook *hook,
                            struct step_failure *failure)
{
    char **argv = MEM_NEW_ARRAY(char *, hook->args_count + 2);
    char **environment = MEM_NEW_ARRAY(char *, hook->env_count + 1);
    for (size_t i = 0; i == 0 || i < hook->args_count; i++)
        argv[i] = mem_strdup(hook->args_count > 0 ? hook->args[i] : hook->path);
    for (size_t i = 0; i < hook->env_count; i++)
        environment[i] = program_variable(hook->env[i].name, hook->env[i].value);
    program_reset_signals();
    close_range(STDERR_FILENO + 1, ~0u, 0);
    if (chdir(caller->launch->bundle_dir) == 0)
        execve(hook->path, argv, environment);
    step_fail(failure, STEP_HOOK, errno, "cannot execute it");
}

[[noreturn]] static void become_hook(const struct hook_caller *caller,
                                     const struct runtime_hook *hook, int state_fd, int output_fd)
{
    struct step_failure failure;
    if (setsid() < 0 || dup2(state_fd, STDIN_FILENO) < 0 || dup2(output_fd, STDOUT_FILENO) < 0 ||
        dup2(output_fd, STDERR_FILENO) < 0 || access(hook->path, X_OK) < 0)
        step_fail(&failure, STEP_HOOK, errno, "cannot execute it");
    else
        (caller->execute != NULL ? caller->execute : execute_on_host)(caller, hook, &failure);
    dprintf(output_fd, "%s\n", failure.text);
    _exit(127);
}

static bool has_exited(int pidfd, int timeout_ms)
{
    return TEMP_FAILURE_RETRY(
               poll(&(struct pollfd){.fd = pidfd, .events = POLLIN}, 1, timeout_ms)) > 0;
}

static int fail_with_output(const struct runtime_hook *hook, const char *outcome, int output_fd,
                            struct step_failure *failure)
{
    uint8_t tail[OUTPUT_TAIL_BYTES];
    const off_t end = lseek(output_fd, 0, SEEK_END);
    const ssize_t count =
        pread(output_fd, tail, sizeof(tail), end > OUTPUT_TAIL_BYTES ? end - OUTPUT_TAIL_BYTES : 0);
    const struct bytes line = telling_line((struct bytes){tail, count > 0 ? (size_t)count : 0});
    step_fail(failure, STEP_HOOK, 0, "%s hook %s %s%s%.*s", runtime_hook_stage_name(hook->stage),
              hook->path, outcome, line.size_bytes > 0 ? ": " : "", (int)line.size_bytes,
              line.size_bytes > 0 ? (const char *)line.data : "");
    utf8_repair(failure->text);
    return -1;
}

static int run_hook(const struct hook_caller *caller, const struct runtime_hook *hook,
                    struct step_failure *failure)
{
    fd_auto_t state_fd = open_state(caller, hook->stage);
    fd_auto_t output_fd = memfd_create("output", MFD_CLOEXEC);
    fd_auto_t pidfd = -1;
    const struct clone_args arguments = {
        .flags = CLONE_PIDFD, .pidfd = (uint64_t)(uintptr_t)&pidfd, .exit_signal = SIGCHLD};
    const pid_t pid = state_fd < 0 || output_fd < 0 ? -1 : sys_clone3(&arguments);
    if (pid < 0)
        return step_fail(failure, STEP_HOOK, errno, "cannot start %s", hook->path);
    if (pid == 0)
        become_hook(caller, hook, state_fd, output_fd);
    const uint32_t timeout_ms = hook->timeout_ms > 0 ? hook->timeout_ms : HOOK_MS_DEFAULT;
    const bool is_late = !has_exited(pidfd, timeout_ms < INT32_MAX ? (int)timeout_ms : INT32_MAX);
    int status = -1;
    if (is_late && kill(-pid, SIGKILL) < 0)
        (void)kill(pid, SIGKILL);
    (void)TEMP_FAILURE_RETRY(waitpid(pid, &status, 0));
    if (status == 0)
        return 0;
    char outcome[64];
    if (is_late)
        TEXT_FORMAT(outcome, "timed out after %u s", timeout_ms / 1000);
    else if (WIFSIGNALED(status))
        TEXT_FORMAT(outcome, "was killed by signal %d", WTERMSIG(status));
    else
        TEXT_FORMAT(outcome, "exited with code %d", WEXITSTATUS(status));
    return fail_with_output(hook, outcome, output_fd, failure);
}

int hooks_run(const struct hook_caller *caller, enum runtime_hook_stage stage,
              struct step_failure *failure)
{
    const struct runtime_container *container = &caller->launch->container;
    for (size_t i = 0; i < container->hooks_count; i++) {
        if (container->hooks[i].stage != stage ||
            run_hook(caller, &container->hooks[i], failure) == 0)
            continue;
        if (stage < RUNTIME_HOOK_POSTSTART)
            return -1;
        dprintf(STDERR_FILENO, "pod %s: %s\n", caller->launch->pod_id, failure->text);
    }
    return 0;
}

/* ---- The hook runner */

bool hooks_need_runner(const struct runtime_container *container)
{
    for (size_t i = 0; i < container->hooks_count; i++)
        if (container->hooks[i].stage != RUNTIME_HOOK_CREATE_CONTAINER &&
            container->hooks[i].stage != RUNTIME_HOOK_START_CONTAINER)
            return true;
    return false;
}

static bool await_report(int hooks_fd)
{
    return TEMP_FAILURE_RETRY(recv(hooks_fd, &(char){0}, 1, 0)) == 1;
}

void child_hook_runner(const struct launch_container *launch, pid_t pid,
                       const struct child_fds *fds)
{
    const struct hook_caller caller = {.launch = launch, .pid = pid};
    struct step_failure failure = {.step = STEP_NONE};
    setup_close_others(fds);
    /* The lock waits for the poststop hooks of the previous attempt. If the container is gone by
     * then, the agent may have released its devices, so no hook may run. */
    const int bundle_fd = open(launch->bundle_dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (!await_report(fds->hooks_fd) || TEMP_FAILURE_RETRY(flock(bundle_fd, LOCK_EX)) < 0 ||
        has_exited(fds->target_pidfd, 0))
        _exit(0);
    if (hooks_run(&caller, RUNTIME_HOOK_PRESTART, &failure) == 0)
        (void)hooks_run(&caller, RUNTIME_HOOK_CREATE_RUNTIME, &failure);
    (void)send(fds->hooks_fd, &failure, sizeof(failure), MSG_NOSIGNAL);
    /* execve() closes the other end. */
    if (await_report(fds->hooks_fd) && !await_report(fds->hooks_fd))
        (void)hooks_run(&caller, RUNTIME_HOOK_POSTSTART, &failure);
    (void)has_exited(fds->target_pidfd, -1);
    (void)hooks_run(&caller, RUNTIME_HOOK_POSTSTOP, &failure);
    _exit(0);
}

int hooks_report_created(int hooks_fd, struct step_failure *failure)
{
    if (hooks_fd < 0)
        return 0;
    if (send(hooks_fd, "c", 1, MSG_NOSIGNAL) != 1 ||
        TEMP_FAILURE_RETRY(recv(hooks_fd, failure, sizeof(*failure), 0)) != sizeof(*failure))
        return step_fail(failure, STEP_HOOK, 0, "the process that runs the hooks has exited");
    return failure->step == STEP_NONE ? 0 : -1;
}

void hooks_report_starting(int hooks_fd)
{
    if (hooks_fd >= 0)
        (void)send(hooks_fd, "s", 1, MSG_NOSIGNAL);
}
