/*
 * What a forked process does between clone3 and exec. Runs alone in its own address space (a copy
 * of the keeper's), never returns. `error_fd` tells how it went: the byte CHILD_READY just before
 * exec, closed by exec if that works; a struct step_failure, before or after that byte, when
 * something does not; its text may be cut short. Closed without the byte: killed on the way.
 */
#ifndef SHOAL_RUNTIME_CHILD_H
#define SHOAL_RUNTIME_CHILD_H

#include "../launch/launch.h"
#include "step.h"

struct child_fds {
    int error_fd;
    int stdout_fd; /* -1 for the pause process */
    int stderr_fd;
    int target_pidfd; /* the pause process, or the container to enter; -1 for the pause process
                         itself */
    int pause_image_fd;
    int node_net_fd; /* the machine's network, for a pod with NFS volumes and one of its own; -1 */
    int channel_fd;  /* takes the other ends of the standard streams; -1: they are pipes already */
    int users_fd;    /* the pod's user namespace; -1: it has the node's, or is being made */
};

#define CHILD_READY '+'

_Noreturn void child_pod(const struct launch_pod *launch, const struct child_fds *fds);
_Noreturn void child_container(const struct launch_container *launch, const struct child_fds *fds);
/*
 * A process in a running container. This one stays outside of the container's pid namespace: who is
 * in there could otherwise read, through /proc, the root, memory and descriptors that it has of the
 * node while it gets ready (CVE-2016-9962). Only the program itself is born inside, from an image
 * in memory that has nothing of the node (child/pause.c); this process waits for it and ends as it
 * does.
 */
_Noreturn void child_exec(const struct launch_exec *launch, const struct child_fds *fds);

/* Turns what pause.c reports of a program that cannot be executed into a sentence. */
void program_explain(struct step_failure *failure);

#endif
