/* Code that runs in a child of the shim between clone3() and execve(). These functions never
 * return. The child reports on the pipe `error_fd`. Just before execve(), it writes the byte
 * CHILD_READY; a successful execve() then closes the pipe. On failure it writes a possibly
 * truncated `struct step_failure`, before or after that byte. If the pipe closes with nothing
 * written, the child was killed. */
#ifndef SHOAL_RUNTIME_CHILD_H
#define SHOAL_RUNTIME_CHILD_H

#include "src/node/runtime/child/step.h"
#include "src/node/runtime/launch/launch.h"

struct child_fds {
    int error_fd;
    int stdout_fd; /* -1 for the pause process. */
    int stderr_fd;
    /* The process whose namespaces to join. A pause process joins only its network, or gets -1. */
    int target_pidfd;
    int pause_image_fd;
    int node_net_fd; /* The host network namespace, if remote volumes need it; otherwise -1. */
    int channel_fd;  /* Socket for sending the standard streams; -1 if pipes are provided. */
    int users_fd;    /* The pod's user namespace; -1 if it has none or none exists yet. */
    int hooks_fd;    /* Socket between a container and its hook runner (hooks.h); otherwise -1. */
};

#define CHILD_READY '+'
/* Like CHILD_READY, but the same write adds the process's user in RUNTIME_USER_BYTES_MAX bytes. */
#define CHILD_READY_AS '*'

[[noreturn]] void child_pod(const struct launch_pod *launch, const struct child_fds *fds);
[[noreturn]] void child_container(const struct launch_container *launch,
                                  const struct child_fds *fds);
/* Runs a command in a running container, waits for it and exits with its status. This process stays
 * outside the container's PID namespace. Inside, other processes could read its host root, memory
 * and descriptors through /proc (CVE-2016-9962). The command is forked from a helper that holds no
 * host state (child/pause.c). */
[[noreturn]] void child_exec(const struct launch_exec *launch, const struct child_fds *fds);

/* Converts an execve() failure reported by pause.c into a message. */
void program_explain(struct step_failure *failure);

#endif
