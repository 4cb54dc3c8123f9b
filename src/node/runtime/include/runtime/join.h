/* Lets a process that the agent starts, such as the image builder, do its work on behalf of a
 * running container: in the pod's network, and within the container's limits. */
#ifndef SHOAL_RUNTIME_JOIN_H
#define SHOAL_RUNTIME_JOIN_H

#include "base/arena.h"
#include "runtime/runtime.h"

struct runtime_join {
    int netns_fd;       /* The caller closes it. */
    const char *cgroup; /* The container's cgroup, relative to the root of each hierarchy. */
    /* That cgroup's directories. All processes in and below it are killed with the container. */
    const char *unified_dir; /* NULL without cgroup v2. */
    const char *const *v1_dirs;
    size_t v1_dirs_count;
    /* A path at which the caller may create a directory. The container cannot see it, but it counts
     * toward the container's disk usage and is deleted when the container exits. */
    const char *scratch_dir;
    const char *etc_dir; /* Holds the pod's resolv.conf and hosts, which containers can write. */
};

/* Describes the pod's first container, with strings in `arena`. Fails with ERROR_NOT_FOUND or, if
 * the container is not running, with ERROR_CONFLICT. */
int runtime_join_container(struct runtime *runtime, const char *pod_id, struct arena *arena,
                           struct runtime_join *ret_join, struct error *error);

/* Makes a mount point the root of the caller's mount namespace, and detaches the old root. */
int runtime_pivot_root(int root_fd, struct error *error);

/* Returns the descriptor of a new user namespace, whose first `count` user and group IDs map to the
 * host IDs that start at `base`. */
int runtime_create_users(uint32_t base, uint32_t count, struct error *error);

/* Returns a static executable that sleeps until SIGTERM if its name is "pause". */
struct bytes runtime_pause_program(void);

#endif
