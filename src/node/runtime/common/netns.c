#include "src/node/runtime/common/netns.h"

#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include <sys/socket.h>

#include "base/assert.h"
#include "base/text.h"
#include "os/file.h"

/* Guards against PID reuse by checking that the process is in the pod's cgroup. */
int netns_open(pid_t pause_pid, const char *pod_id, struct error *error)
{
    char path[64];
    char text[8192];
    TEXT_FORMAT(path, "/proc/%d/ns/net", (int)pause_pid);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return error_set_errno(error, errno, "cannot open the pod's network namespace");
    TEXT_FORMAT(path, "/proc/%d/cgroup", (int)pause_pid);
    if (file_read_string(AT_FDCWD, path, text, sizeof(text)) <= 0 || strstr(text, pod_id) == NULL) {
        close(fd);
        return error_set(error, ERROR_NOT_FOUND, "the pod's pause process exited");
    }
    return fd;
}

int netns_socket(int netns_fd, int family, int type, int protocol, struct error *error)
{
    int own_fd = open("/proc/thread-self/ns/net", O_RDONLY | O_CLOEXEC);
    if (own_fd < 0)
        return error_set_errno(error, errno, "cannot open the agent's network namespace");
    int fd = -1;
    if (setns(netns_fd, CLONE_NEWNET) < 0) {
        error_set_errno(error, errno, "cannot enter the pod's network namespace");
    } else {
        fd = socket(family, type | SOCK_NONBLOCK | SOCK_CLOEXEC, protocol);
        if (fd < 0)
            error_set_errno(error, errno, "cannot create a socket");
        /* The thread must never stay in the pod's namespace. */
        ASSERT(setns(own_fd, CLONE_NEWNET) == 0);
    }
    close(own_fd);
    return fd;
}
