/* Derives restart decisions, termination reasons and the pod phase from container exits. */
#ifndef SHOAL_RUNTIME_POLICY_POD_PHASE_H
#define SHOAL_RUNTIME_POLICY_POD_PHASE_H

#include <stddef.h>

#include "runtime/pod.h"

/* Returns true if the container should restart. Init containers restart only after a failure, and
 * never under the Never policy. */
bool decide_restart(enum runtime_restart_policy policy, bool init_container, int exit_code);

/* A container's contribution to the pod phase. */
enum container_outcome {
    OUTCOME_NOT_STARTED,
    OUTCOME_ACTIVE,    /* Running, or will restart. */
    OUTCOME_SUCCEEDED, /* Exited with 0 and will not restart. */
    OUTCOME_FAILED,    /* Failed and will not restart. */
};

/* Returns the pod phase, given the outcome of each container. A failed init container that will not
 * restart fails the pod. Sidecar exits are ignored. */
enum runtime_phase decide_phase(const struct runtime_container *containers,
                                const enum container_outcome *outcomes, size_t count);

/* Converts the wait status of a container's main process to an exit code, signal, reason and
 * message. `had_oom_kills` means that the OOM killer hit its cgroup, and `killed_by_us` that the
 * runtime sent SIGKILL. The reason is OOMKilled only if the main process was the victim. */
void decide_termination(int wait_status, bool had_oom_kills, bool killed_by_us,
                        struct runtime_termination *ret_end);

#endif
