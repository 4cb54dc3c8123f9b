/* Bind-mounts volumes and files into a container. */
#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <unistd.h>

#include <linux/magic.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/statfs.h>

#include "os/file.h"
#include "runtime/root.h"
#include "src/node/runtime/child/mount_tree.h"
#include "src/node/runtime/child/propagation.h"
#include "src/node/runtime/child/setup.h"
#include "src/node/runtime/child/user_namespace.h"

/* Opens the source of a bind mount in the current mount namespace. */
static int open_source(const struct launch_bind *bind, struct step_failure *failure)
{
    int fd = open(bind->source, O_PATH | O_CLOEXEC);
    if (fd < 0)
        return step_fail(failure, STEP_VOLUME, errno, "%s", bind->source);
    if (bind->sub_path == NULL)
        return fd;
    /* Resolve subPath inside the volume, so that a symbolic link cannot escape it
     * (CVE-2021-25741). */
    int sub_fd = root_open(fd, bind->sub_path, false);
    struct stat volume;
    /* Create a missing subPath with the volume's mode, as Kubernetes does. */
    if (sub_fd < 0 && errno == ENOENT && fstat(fd, &volume) == 0)
        sub_fd = root_create_dir(fd, bind->sub_path, volume.st_mode & 07777);
    if (sub_fd < 0 && errno == EROFS)
        errno = ENOENT; /* A read-only volume lacks the path; report it as missing. */
    if (sub_fd < 0)
        return step_fail(failure, STEP_VOLUME, errno, "cannot open subPath %s of %s",
                         bind->sub_path, bind->source);
    close(fd);
    return sub_fd;
}

static bool shares_any(const struct launch_container *launch)
{
    for (size_t i = 0; i < launch->binds_count; i++)
        if (launch->binds[i].propagation != RUNTIME_PROPAGATION_NONE)
            return true;
    return false;
}

/* Returns true if the source mount should be cloned just before it is attached. A clone made
 * earlier would miss submounts created in between, because mount events do not reach detached
 * clones. Pods with a user namespace still clone early: the clone must be ID-mapped while detached,
 * and later submounts would have the wrong IDs anyway. */
static bool is_copied_late(const struct launch_container *launch, const struct launch_bind *bind,
                           int fd)
{
    struct stat status;
    return bind->recursive && launch->users_base == 0 && fstat(fd, &status) == 0 &&
           S_ISDIR(status.st_mode);
}

/* Clones and ID-maps the mount at `fd`. Takes ownership of `fd`. */
static int copy_early(const struct launch_bind *bind, int users_fd, int fd,
                      struct step_failure *failure)
{
    int tree_fd = tree_copy(fd, bind->recursive ? TREE_RECURSIVE : 0);
    if (tree_fd < 0)
        return step_fail(failure, STEP_VOLUME, errno,
                         "cannot clone the mount of %s for the container", bind->source);
    if (users_fd >= 0 && !bind->has_node_ids &&
        users_map_tree(tree_fd, users_fd, bind->recursive) < 0)
        return step_fail(
            failure, STEP_VOLUME, errno,
            "cannot ID-map %s for hostUsers: false (its file system may not support it)",
            bind->source);
    close(fd);
    return tree_fd;
}

int setup_open_binds(const struct launch_container *launch, enum runtime_propagation propagation,
                     int users_fd, struct setup_binds *binds, struct step_failure *failure)
{
    binds->namespace_fds[propagation] =
        shares_any(launch) ? open("/proc/self/ns/mnt", O_RDONLY | O_CLOEXEC) : -1;
    for (size_t i = 0; i < launch->binds_count; i++) {
        const struct launch_bind *bind = &launch->binds[i];
        if (bind->propagation != propagation)
            continue;
        int fd = open_source(bind, failure);
        if (fd < 0)
            return -1;
        if (propagation != RUNTIME_PROPAGATION_NONE && !propagation_is_on(fd))
            return step_fail(failure, STEP_VOLUME, 0,
                             "mountPropagation of %s is Bidirectional, but %s", bind->source,
                             propagation == RUNTIME_PROPAGATION_NODE
                                 ? "its mount on the node is not shared (mount --make-rshared /)"
                                 : "the pod was not started with a Bidirectional mount");
        binds->fds[i] =
            is_copied_late(launch, bind, fd) ? fd : copy_early(bind, users_fd, fd, failure);
        if (binds->fds[i] < 0)
            return -1;
    }
    return 0;
}

/* Returns true if `fd` is in /proc, which no volume may cover (CVE-2023-27561 and related
 * issues). */
static bool is_proc(int fd)
{
    struct statfs status;
    return fstatfs(fd, &status) == 0 && status.f_type == PROC_SUPER_MAGIC;
}

/* Clones a mount by bind-mounting it on the overlayfs work directory, whose path is no longer
 * needed. The clone is moved to its target later. */
static int clone_in_place(const struct launch_container *launch, int source_fd)
{
    char path[FD_PATH_BYTES_MAX];
    if (mount(fd_path(source_fd, path), launch->work_dir, NULL, MS_BIND | MS_REC, NULL) < 0)
        return -1;
    return open(launch->work_dir, O_PATH | O_DIRECTORY | O_CLOEXEC);
}

/* Clones a shared mount in its source's mount namespace, because only there does the clone join the
 * source's peer group. */
static int clone_in_source_namespace(const struct setup_binds *binds,
                                     enum runtime_propagation propagation, int source_fd)
{
    if (setns(binds->namespace_fds[propagation], CLONE_NEWNS) < 0)
        return -1;
    int tree_fd = tree_copy(source_fd, TREE_RECURSIVE);
    int errnum = errno;
    if (setns(binds->namespace_fds[RUNTIME_PROPAGATION_NONE], CLONE_NEWNS) < 0)
        return -1;
    errno = errnum;
    return tree_fd;
}

static bool is_restricted_late(const struct launch_bind *bind)
{
    return bind->read_only && bind->allows_mount_points;
}

/* Attaches a bind, and replaces its descriptor with that of the new mount. */
static int attach(const struct launch_container *launch, struct setup_binds *binds, size_t index,
                  int target_fd)
{
    const struct launch_bind *bind = &launch->binds[index];
    int flags = (bind->read_only && !is_restricted_late(bind) ? TREE_READ_ONLY : 0) |
                (bind->recursive ? TREE_RECURSIVE : 0) | (bind->is_private ? TREE_PRIVATE : 0) |
                (launch->container.privileged || bind->allows_devices ? 0 : TREE_NO_DEVICES);
    int fd = binds->fds[index];
    if (is_copied_late(launch, bind, fd)) {
        binds->fds[index] = bind->propagation == RUNTIME_PROPAGATION_NONE
                                ? clone_in_place(launch, fd)
                                : clone_in_source_namespace(binds, bind->propagation, fd);
        fd_close(fd);
    }
    return binds->fds[index] < 0 ? -1 : tree_attach(binds->fds[index], target_fd, flags);
}

/* Makes the remaining mounts read-only, but not the mounts inside them. Closes all descriptors. */
static int finish_binds(const struct launch_container *launch, const struct setup_binds *binds,
                        struct step_failure *failure)
{
    for (size_t i = 0; i < launch->binds_count; i++) {
        if (is_restricted_late(&launch->binds[i]) &&
            tree_restrict(binds->fds[i], TREE_READ_ONLY | TREE_NO_DEVICES) < 0)
            return step_fail(failure, STEP_MOUNT, errno, "cannot make %s read-only",
                             launch->binds[i].target);
        close(binds->fds[i]);
    }
    return 0;
}

/* If `is_hidden` is set, excludes the container's root from recursive bind mounts. A volume may
 * contain that directory. */
static int hide_root(int root_fd, bool is_hidden)
{
    char path[FD_PATH_BYTES_MAX];
    return mount(NULL, fd_path(root_fd, path), NULL, is_hidden ? MS_UNBINDABLE : MS_PRIVATE, NULL);
}

int setup_attach_binds(const struct launch_container *launch, int root_fd,
                       struct setup_binds *binds, struct step_failure *failure)
{
    if (hide_root(root_fd, true) < 0)
        return step_fail(failure, STEP_MOUNT, errno,
                         "cannot make the container's root mount unbindable");
    const bool shares = shares_any(launch);
    for (size_t i = 0; i < launch->binds_count; i++) {
        const struct launch_bind *bind = &launch->binds[i];
        struct stat status;
        if (fstat(binds->fds[i], &status) < 0)
            return step_fail(failure, STEP_MOUNT, errno, "%s", bind->source);
        int target_fd = S_ISDIR(status.st_mode) ? root_open_dir(root_fd, bind->target, false)
                                                : root_open_file(root_fd, bind->target);
        if (target_fd < 0)
            return step_fail(failure, STEP_MOUNT, errno, "cannot create mount point %s",
                             bind->target);
        if (is_proc(target_fd))
            return step_fail(failure, STEP_MOUNT, 0,
                             "cannot mount on %s: volumes must not cover /proc", bind->target);
        struct propagation_pause pause = PROPAGATION_PAUSE_INIT;
        if ((shares && propagation_pause(target_fd, &pause) < 0) ||
            attach(launch, binds, i, target_fd) < 0 || propagation_resume(&pause) < 0)
            return step_fail(failure, STEP_MOUNT, errno, "cannot mount %s on %s", bind->source,
                             bind->target);
        close(target_fd);
    }
    if (hide_root(root_fd, false) < 0)
        return step_fail(failure, STEP_MOUNT, errno,
                         "cannot make the container's root mount private");
    return finish_binds(launch, binds, failure);
}
