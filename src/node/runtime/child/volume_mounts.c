/* Mounts volumes in the pod's mount namespace, so that they disappear with its last process. Remote
 * volumes use the host network, because servers authorize the host's address. Mounting one can
 * block forever, so that runs in a separate process that is killed on timeout. */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <sys/wait.h>
#include <unistd.h>

#include "src/node/runtime/child/setup.h"
#include "src/node/runtime/volumes/driver.h"

#define REMOTE_MS_MAX 30000 /* For mounting all of a pod's remote volumes. */

static const char *target_of(const struct launch_pod *launch, const struct runtime_volume *volume,
                             char path[static PATH_MAX])
{
    snprintf(path, PATH_MAX, "%s/%s", launch->volumes_dir, volume->name);
    return path;
}

/* Mounts either the remote volumes or the others. */
static int mount_each(const struct launch_pod *launch, bool remote, int users_fd,
                      struct step_failure *failure)
{
    char path[PATH_MAX];
    for (size_t i = 0; i < launch->volumes_count; i++) {
        const struct runtime_volume *volume = &launch->volumes[i];
        const struct volume_driver *driver = volume_driver_of(volume);
        const struct volume_mount request = {launch, volume, target_of(launch, volume, path),
                                             users_fd};
        /* A shim outlives upgrades, so the agent may have drivers that it lacks. */
        if (driver == NULL || driver->mount == NULL)
            return step_fail(failure, STEP_VOLUME, 0,
                             "this node's shim is too old to mount volume %s", volume->name);
        if ((volume->kind == RUNTIME_VOLUME_REMOTE) == remote &&
            driver->mount(&request, failure) < 0)
            return -1;
    }
    return 0;
}

/* Waits for the mount process. Sets `failure->step` to STEP_NONE if all volumes were mounted. */
static void wait_for(pid_t pid, int fd, const char *title, struct step_failure *failure)
{
    struct pollfd polled = {.fd = fd, .events = POLLIN};
    if (poll(&polled, 1, REMOTE_MS_MAX) == 0) {
        /* Do not wait: the process may be stuck in the kernel, and is reaped with the pod. */
        (void)kill(pid, SIGKILL);
        step_fail(failure, STEP_VOLUME, 0,
                  "timed out after %d s mounting %s volumes: the server accepts connections "
                  "but does not respond",
                  REMOTE_MS_MAX / 1000, title);
        return;
    }
    if (read(fd, failure, sizeof(*failure)) != (ssize_t)sizeof(*failure))
        step_fail(failure, STEP_VOLUME, 0, "the process that mounts %s volumes was killed", title);
    (void)waitpid(pid, NULL, 0);
}

/* Keeps each remote mount busy by opening it in the pause process. A forced unmount
 * (storage/unreachable_file_server.c) then aborts pending requests without removing the mount, and
 * can be repeated. */
static int hold_remote(const struct launch_pod *launch, struct step_failure *failure)
{
    char path[PATH_MAX];
    for (size_t i = 0; i < launch->volumes_count; i++)
        if (launch->volumes[i].kind == RUNTIME_VOLUME_REMOTE &&
            /* Inherited across exec. */
            open(target_of(launch, &launch->volumes[i], path), O_PATH | O_DIRECTORY) < 0)
            return step_fail(failure, STEP_VOLUME, errno, "%s", path);
    return 0;
}

static int mount_remote(const struct launch_pod *launch, const char *title, int node_net_fd,
                        struct step_failure *failure)
{
    int fds[2];
    if (pipe2(fds, O_CLOEXEC) < 0)
        return step_fail(failure, STEP_VOLUME, errno, "pipe");
    pid_t pid = fork();
    if (pid < 0)
        return step_fail(failure, STEP_FORK, errno, "fork");
    *failure = (struct step_failure){.step = STEP_NONE};
    if (pid == 0) {
        if (node_net_fd >= 0 && setns(node_net_fd, CLONE_NEWNET) < 0)
            step_fail(failure, STEP_NAMESPACES, errno, "cannot enter the host network namespace");
        else
            (void)mount_each(launch, true, -1, failure);
        _exit(write(fds[1], failure, sizeof(*failure)) == (ssize_t)sizeof(*failure) ? 0 : 1);
    }
    close(fds[1]);
    wait_for(pid, fds[0], title, failure);
    close(fds[0]);
    return failure->step == STEP_NONE ? hold_remote(launch, failure) : -1;
}

int setup_volumes(const struct launch_pod *launch, int users_fd, int node_net_fd,
                  struct step_failure *failure)
{
    const struct runtime_volume *remote =
        volume_find_remote(launch->volumes, launch->volumes_count);
    if (volume_mount_shm(launch, failure) < 0 || mount_each(launch, false, users_fd, failure) < 0)
        return -1;
    return remote != NULL
               ? mount_remote(launch, volume_driver_of(remote)->title, node_net_fd, failure)
               : 0;
}
