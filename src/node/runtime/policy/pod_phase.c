#include "src/node/runtime/policy/pod_phase.h"

#include <signal.h>
#include <stdio.h>

#include <sys/wait.h>

#include "base/status/cause.h"
#include "base/text.h"

bool decide_restart(enum runtime_restart_policy policy, bool init_container, int exit_code)
{
    switch (policy) {
    case RUNTIME_RESTART_ALWAYS:
        return !(init_container && exit_code == 0);
    case RUNTIME_RESTART_ON_FAILURE:
        return exit_code != 0;
    case RUNTIME_RESTART_NEVER:
        break;
    }
    return false;
}

enum runtime_phase decide_phase(const struct runtime_container *containers,
                                const enum container_outcome *outcomes, size_t count)
{
    bool any_waiting = false;
    bool any_active = false;
    bool any_failed = false;
    for (size_t i = 0; i < count; i++) {
        if (containers[i].ephemeral != NULL)
            continue;
        if (containers[i].sidecar) {
            if (outcomes[i] == OUTCOME_NOT_STARTED)
                return RUNTIME_PHASE_PENDING;
            continue;
        }
        if (containers[i].init_container) {
            if (outcomes[i] == OUTCOME_FAILED)
                return RUNTIME_PHASE_FAILED;
            if (outcomes[i] != OUTCOME_SUCCEEDED)
                return RUNTIME_PHASE_PENDING;
            continue;
        }
        any_waiting = any_waiting || outcomes[i] == OUTCOME_NOT_STARTED;
        any_active = any_active || outcomes[i] == OUTCOME_ACTIVE;
        any_failed = any_failed || outcomes[i] == OUTCOME_FAILED;
    }
    if (any_waiting)
        return RUNTIME_PHASE_PENDING;
    if (any_active)
        return RUNTIME_PHASE_RUNNING;
    return any_failed ? RUNTIME_PHASE_FAILED : RUNTIME_PHASE_SUCCEEDED;
}

void decide_termination(int wait_status, bool had_oom_kills, bool killed_by_us,
                        struct runtime_termination *ret_end)
{
    struct runtime_termination *end = ret_end;
    end->signal = WIFSIGNALED(wait_status) ? WTERMSIG(wait_status) : 0;
    end->exit_code = end->signal ? 128 + end->signal : WEXITSTATUS(wait_status);
    const char *reason = end->exit_code == 0 ? "Completed" : "Error";
    end->message[0] = 0;
    end->cause = had_oom_kills && end->exit_code != 0 ? CAUSE_MEMORY_LIMIT : CAUSE_NONE;
    /* Treat the SIGKILL as the OOM killer's. No process in the container can send SIGKILL to its
     * PID 1 (pid_namespaces(7)). */
    if (had_oom_kills && end->signal == SIGKILL && !killed_by_us) {
        reason = "OOMKilled";
        TEXT_FORMAT(end->message, "the memory limit was exceeded");
    } else if (had_oom_kills && end->exit_code != 0) {
        TEXT_FORMAT(end->message,
                    "one of its processes was killed because the memory limit was exceeded");
    }
    TEXT_COPY(end->reason, reason);
}
