/* Runs the OCI hooks of a container's devices (runtime-spec, config.md, "POSIX-platform Hooks").
 *
 * The container's first process runs those that belong in its namespaces. It cannot leave its PID
 * namespace, so the shim starts a second process, the hook runner, if there are others. */
#ifndef SHOAL_RUNTIME_CHILD_HOOKS_H
#define SHOAL_RUNTIME_CHILD_HOOKS_H

#include "src/node/runtime/child/child.h"

struct hook_caller {
    const struct launch_container *launch;
    pid_t pid; /* The container's first process, as the hooks see it. */
    /* Executes a hook, in a new process that has the hook's streams. Returns only on failure. NULL
     * executes a program of the host, with the caller's privileges. */
    void (*execute)(const struct hook_caller *caller, const struct runtime_hook *hook,
                    struct step_failure *failure);
    const void *context;
};

/* Runs the hooks of one stage in order, with the container's state on stdin. Stops at the first
 * that fails or times out, except in the stages after the start, whose failures are only logged. */
int hooks_run(const struct hook_caller *caller, enum runtime_hook_stage stage,
              struct step_failure *failure);

bool hooks_need_runner(const struct runtime_container *container);
/* The hook runner. `fds->hooks_fd` is connected to the container's first process, `pid`, and
 * `fds->target_pidfd` refers to it. Holds a lock on the bundle until the last hook has ended. */
[[noreturn]] void child_hook_runner(const struct launch_container *launch, pid_t pid,
                                    const struct child_fds *fds);
/* These are called by the container's first process, and do nothing if `hooks_fd` is -1. The first
 * waits for the runner's prestart and createRuntime hooks. The second must precede execve(). */
int hooks_report_created(int hooks_fd, struct step_failure *failure);
void hooks_report_starting(int hooks_fd);

#endif
