/* Builds a container's overlay root file system, and pivots into it. */
#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#include <sys/mount.h>
#include <sys/stat.h>

#include "base/buf.h"
#include "runtime/root.h"
#include "src/node/runtime/child/layers.h"
#include "src/node/runtime/child/mount_tree.h"
#include "src/node/runtime/child/setup.h"
#include "src/node/runtime/child/sys.h"

/* Appends the lowerdir option. Only this process sees the layer mounts. */
static int append_layers(const struct launch_container *launch, int users_fd, struct buf *options,
                         struct step_failure *failure)
{
    const struct runtime_container *container = &launch->container;
    struct layers layers;
    int place_fd = open(launch->root_dir, O_PATH | O_DIRECTORY | O_CLOEXEC);
    if (place_fd < 0)
        return step_fail(failure, STEP_ROOTFS, errno, "%s", launch->root_dir);
    if (layers_open(&layers, container->layers, container->layers_count, users_fd, place_fd,
                    failure) < 0)
        return -1;
    layers_append_option(&layers, options);
    return 0;
}

static int append_writable(const struct launch_container *launch, struct buf *options,
                           struct step_failure *failure)
{
    char path[FD_PATH_BYTES_MAX];
    int upper_fd = open(launch->upper_dir, O_PATH | O_DIRECTORY | O_CLOEXEC);
    int work_fd = open(launch->work_dir, O_PATH | O_DIRECTORY | O_CLOEXEC);
    if (upper_fd < 0 || work_fd < 0)
        return step_fail(failure, STEP_ROOTFS, errno, "cannot open writable layer %s",
                         launch->upper_dir);
    buf_printf(options, ",upperdir=%s", fd_path(upper_fd, path));
    buf_printf(options, ",workdir=%s", fd_path(work_fd, path));
    return 0;
}

static int mount_overlay(const struct launch_container *launch, int users_fd,
                         struct step_failure *failure)
{
    struct buf options;
    buf_init(&options, 4095); /* mount(2) accepts at most one page of options. */
    if (append_layers(launch, users_fd, &options, failure) < 0 ||
        append_writable(launch, &options, failure) < 0)
        return -1;
    size_t size_bytes = options.size_bytes;
    /* The writable layer is discarded with the container, so skip syncs with "volatile" (Linux
     * 5.10). */
    buf_append_text(&options, ",volatile");
    if (options.overflowed)
        return step_fail(failure, STEP_ROOTFS, E2BIG, "cannot mount an overlay of %zu layers",
                         launch->container.layers_count);
    /* Device files in the root filesystem must not be usable. /dev is a separate mount. */
    unsigned long flags = launch->container.privileged ? 0 : MS_NODEV;
    if (mount("overlay", launch->root_dir, "overlay", flags, buf_text(&options)) < 0) {
        options.data[size_bytes] = 0;
        if (errno != EINVAL ||
            mount("overlay", launch->root_dir, "overlay", flags, buf_text(&options)) < 0)
            return step_fail(failure, STEP_ROOTFS, errno, "cannot mount an overlay of %zu layers",
                             launch->container.layers_count);
    }
    buf_fini(&options);
    return 0;
}

/* Mounts a directory on itself, so that it stays writable when the root becomes read-only. Skips
 * the root itself, and paths that are not directories. */
static int keep_writable(int root_fd, const char *path, struct step_failure *failure)
{
    struct stat root, status;
    int fd = root_open_dir(root_fd, path, false);
    if (fd < 0 && errno == ENOTDIR)
        return 0;
    if (fd < 0 || fstat(fd, &status) < 0 || fstat(root_fd, &root) < 0)
        return step_fail(failure, STEP_ROOTFS, errno, "cannot create the image's VOLUME %s", path);
    if (status.st_ino != root.st_ino || status.st_dev != root.st_dev) {
        int tree_fd = tree_copy(fd, 0);
        if (tree_fd < 0 || tree_attach(tree_fd, fd, 0) < 0)
            return step_fail(failure, STEP_ROOTFS, errno, "cannot mount the image's VOLUME %s",
                             path);
        close(tree_fd);
    }
    close(fd);
    return 0;
}

int setup_writable_dirs(const struct runtime_container *container, int root_fd,
                        struct step_failure *failure)
{
    for (size_t i = 0; i < container->writable_dirs_count; i++)
        if (keep_writable(root_fd, container->writable_dirs[i], failure) < 0)
            return -1;
    return 0;
}

int setup_rootfs(const struct launch_container *launch, int users_fd, int *ret_root_fd,
                 struct step_failure *failure)
{
    if (mount_overlay(launch, users_fd, failure) < 0)
        return -1;
    int root_fd = open(launch->root_dir, O_PATH | O_DIRECTORY | O_CLOEXEC);
    if (root_fd < 0)
        return step_fail(failure, STEP_ROOTFS, errno, "%s", launch->root_dir);
    *ret_root_fd = root_fd;
    return 0;
}

int setup_pivot(int root_fd, struct step_failure *failure)
{
    if (fchdir(root_fd) < 0)
        return step_fail(failure, STEP_PIVOT, errno, "cannot enter the container's root directory");
    /* Stack the old root on the new one, then detach it. See pivot_root(".", ".") in
     * pivot_root(2). */
    if (sys_pivot_root(".", ".") == 0) {
        if (umount2(".", MNT_DETACH) < 0)
            return step_fail(failure, STEP_PIVOT, errno,
                             "cannot detach the host's root file system from the container");
    } else if (errno == EINVAL) {
        /* The host runs from its initramfs, which cannot be pivoted, so mount over it instead. The
         * container cannot escape, because ".." stops at the top of the covering mount
         * (path_resolution(7)). */
        if (mount(".", "/", NULL, MS_MOVE, NULL) < 0 || chroot(".") < 0)
            return step_fail(failure, STEP_PIVOT, errno,
                             "cannot switch to the container's root file system");
    } else {
        return step_fail(failure, STEP_PIVOT, errno, "pivot_root");
    }
    if (chdir("/") < 0)
        return step_fail(failure, STEP_PIVOT, errno, "chdir /");
    return 0;
}
