/* Stops all pods and the shim for `shoal uninstall`. */
#include "runtime/purge.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/text.h"
#include "dirtree/dirtree.h"
#include "src/node/runtime/cgroup/groups_internal.h"
#include "src/node/runtime/cgroup/kill.h"
#include "src/node/runtime/storage/volume_process.h"

#define POLL_MS 20
/* How long killed processes may take to exit. Only a process that is stuck in the kernel takes
 * longer. */
#define KILL_MS 10000

struct purge {
    struct groups groups;
    const char *pod_id; /* The pod being visited. */
    int signal;
    unsigned remaining_count;
};

static void signal_container(void *user, const char *leaf)
{
    struct purge *purge = user;
    char name[GROUPS_NAME_BYTES_MAX], path[GROUPS_PATH_BYTES];
    /* Do not signal the pause process. Its exit would kill the containers in its PID namespace. */
    if (string_equal(leaf, "_pause"))
        return;
    groups_name(&purge->groups, purge->pod_id, leaf, name);
    TEXT_FORMAT(path, "%s/%s", groups_any_mount(&purge->groups), name);
    purge->remaining_count += groups_signal(path, name, purge->signal);
}

static void signal_pod(void *user, const char *pod_id)
{
    struct purge *purge = user;
    char path[GROUPS_PATH_BYTES];
    purge->pod_id = pod_id;
    TEXT_FORMAT(path, "%s/%s/%s", groups_any_mount(&purge->groups), purge->groups.pods, pod_id);
    groups_each_child(path, signal_container, purge);
}

/* Signals all containers and returns true if any has a process. Signal 0 only checks. */
static bool signal_containers(struct purge *purge, int signal)
{
    char path[GROUPS_PATH_BYTES];
    purge->signal = signal;
    purge->remaining_count = 0;
    TEXT_FORMAT(path, "%s/%s", groups_any_mount(&purge->groups), purge->groups.pods);
    groups_each_child(path, signal_pod, purge);
    return purge->remaining_count > 0;
}

static void destroy_pod(void *user, const char *pod_id)
{
    struct purge *purge = user;
    purge->remaining_count += groups_destroy(&purge->groups, pod_id, NULL) != 0;
}

/* Destroys all cgroups and returns true once they are gone. Kills the shim last, because it
 * enforces the kill deadlines of pods that hold a lease. */
static bool destroy_all(struct purge *purge)
{
    char name[GROUPS_NAME_BYTES_MAX], path[GROUPS_PATH_BYTES];
    purge->remaining_count = 0;
    groups_each_pod(&purge->groups, destroy_pod, purge);
    if (purge->remaining_count > 0)
        return false;
    groups_shim_name(&purge->groups, name);
    TEXT_FORMAT(path, "%s/%s", groups_any_mount(&purge->groups), name);
    groups_kill(path, name);
    return groups_remove_all(&purge->groups) == 0;
}

static int stop_all(struct purge *purge, uint32_t grace_ms, struct error *error)
{
    if (groups_discover(&purge->groups, error) < 0)
        return -1;
    (void)signal_containers(purge, SIGTERM);
    for (uint32_t ms = 0; ms < grace_ms && signal_containers(purge, 0); ms += POLL_MS)
        usleep(POLL_MS * 1000);
    for (uint32_t ms = 0; ms < KILL_MS; ms += POLL_MS) {
        if (destroy_all(purge))
            return 0;
        usleep(POLL_MS * 1000);
    }
    return error_set(error, ERROR_UNAVAILABLE,
                     "processes in the cgroup %s did not exit after SIGKILL; reboot and try again",
                     purge->groups.parent);
}

int runtime_purge(const char *cgroup_parent, const char *run_dir, uint32_t grace_ms,
                  struct error *error)
{
    struct purge purge = {.pod_id = NULL};
    if (groups_init(&purge.groups, cgroup_parent, &(struct groups_limits){0}, error) < 0 ||
        (groups_exist(&purge.groups) && stop_all(&purge, grace_ms, error) < 0))
        return -1;
    int result = 0, run_fd = open(run_dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (run_fd < 0)
        return errno == ENOENT ? 0 : error_set_errno(error, errno, "cannot open %s", run_dir);
    (void)unlinkat(run_fd, VOLUME_PROCESS_LOCK, 0);
    if (dirtree_remove(run_fd, "shim") < 0)
        result = error_set_errno(error, errno, "cannot remove %s/shim", run_dir);
    close(run_fd);
    return result;
}
