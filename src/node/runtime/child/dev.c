/* Builds a container's /dev. Device nodes are created in one tmpfs and bind-mounted individually
 * into a second tmpfs that is mounted nodev. A container with CAP_MKNOD therefore cannot open nodes
 * that it creates, even without a device cgroup, and cannot reach the host's device files. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

#include "base/array.h"
#include "base/text.h"
#include "os/file.h"
#include "os/user_namespace.h"
#include "runtime/root.h"
#include "src/node/runtime/child/mount_tree.h"
#include "src/node/runtime/child/setup.h"

#define DEV_NODES_MAX 4096 /* Maximum host devices in a privileged container. */
#define DEV_DEPTH_MAX 3
/* The conventional GID of group "tty". */
#define TERMINALS_GROUP 5

/* Devices that every container gets. */
static const struct runtime_device common[] = {
    {.path = "/dev/null", .major = 1, .minor = 3, .mode = 0666},
    {.path = "/dev/zero", .major = 1, .minor = 5, .mode = 0666},
    {.path = "/dev/full", .major = 1, .minor = 7, .mode = 0666},
    {.path = "/dev/random", .major = 1, .minor = 8, .mode = 0666},
    {.path = "/dev/urandom", .major = 1, .minor = 9, .mode = 0666},
    {.path = "/dev/tty", .major = 5, .minor = 0, .mode = 0666},
};
#define COMMON_COUNT ARRAY_LENGTH(common)
#define NODES_MAX    (COMMON_COUNT + RUNTIME_DEVICES_MAX)

struct nodes {
    const struct runtime_device *items[NODES_MAX];
    size_t count;
    int tree_fds[NODES_MAX];
};

static const struct {
    const char *name;
    const char *to;
} links[] = {
    {"ptmx", "pts/ptmx"},          {"fd", "/proc/self/fd"},       {"stdin", "/proc/self/fd/0"},
    {"stdout", "/proc/self/fd/1"}, {"stderr", "/proc/self/fd/2"},
};

/* Mounts a new tmpfs on /dev and returns a descriptor for its root. */
static int mount_dev(int root_fd, unsigned long flags, struct step_failure *failure)
{
    char text[FD_PATH_BYTES_MAX];
    int fd = root_open_dir(root_fd, "/dev", true);
    if (fd < 0) {
        if (errno == ELOOP)
            return step_fail(failure, STEP_DEV, 0, "the image has a symbolic link at /dev");
        return step_fail(failure, STEP_DEV, errno, "/dev");
    }
    if (mount("tmpfs", fd_path(fd, text), "tmpfs", MS_NOSUID | MS_NOEXEC | MS_STRICTATIME | flags,
              "mode=755,size=64m") < 0)
        return step_fail(failure, STEP_DEV, errno, "cannot mount tmpfs on /dev");
    close(fd);
    return root_open(root_fd, "/dev", true);
}

static bool has_device_at(const struct runtime_container *container, const char *path)
{
    for (size_t i = 0; i < container->devices_count; i++)
        if (string_equal(container->devices[i].path, path))
            return true;
    return false;
}

static void list_nodes(const struct runtime_container *container, struct nodes *ret_nodes)
{
    ret_nodes->count = 0;
    for (size_t i = 0; i < COMMON_COUNT; i++)
        if (!has_device_at(container, common[i].path))
            ret_nodes->items[ret_nodes->count++] = &common[i];
    for (size_t i = 0; i < container->devices_count && ret_nodes->count < NODES_MAX; i++)
        ret_nodes->items[ret_nodes->count++] = &container->devices[i];
}

/* Returns the device's path relative to /dev, such as "dri/card0", and creates its parent
 * directories. */
static const char *name_in(int dev_fd, const struct runtime_device *node)
{
    const char *name = node->path + strlen("/dev/");
    char directory[256];
    for (const char *slash = strchr(name, '/'); slash != NULL; slash = strchr(slash + 1, '/')) {
        TEXT_FORMAT(directory, "%.*s", (int)(slash - name), name);
        (void)mkdirat(dev_fd, directory, 0755);
    }
    return name;
}

static int create_nodes(int dev_fd, const struct nodes *nodes, uint32_t users_base,
                        struct step_failure *failure)
{
    for (size_t i = 0; i < nodes->count; i++) {
        const struct runtime_device *node = nodes->items[i];
        const char *name = name_in(dev_fd, node);
        if (mknodat(dev_fd, name, (node->block ? S_IFBLK : S_IFCHR) | node->mode,
                    makedev(node->major, node->minor)) < 0 ||
            fchownat(dev_fd, name, users_base + node->uid, users_base + node->gid,
                     AT_SYMLINK_NOFOLLOW) < 0)
            return step_fail(failure, STEP_DEV, errno, "cannot create device %s", node->path);
    }
    return 0;
}

/* Creates a detached bind mount of each device node. These stay valid after the temporary /dev is
 * unmounted. */
static int copy_nodes(int dev_fd, struct nodes *nodes, struct step_failure *failure)
{
    for (size_t i = 0; i < nodes->count; i++) {
        const char *path = nodes->items[i]->path;
        int fd = openat(dev_fd, path + strlen("/dev/"), O_PATH | O_CLOEXEC | O_NOFOLLOW);
        nodes->tree_fds[i] = fd < 0 ? -1 : tree_copy(fd, 0);
        if (nodes->tree_fds[i] < 0)
            return step_fail(failure, STEP_DEV, errno,
                             "cannot clone the mount of %s for the container", path);
        close(fd);
    }
    return 0;
}

static int attach_nodes(int dev_fd, const struct nodes *nodes, struct step_failure *failure)
{
    for (size_t i = 0; i < nodes->count; i++) {
        const struct runtime_device *node = nodes->items[i];
        const char *name = name_in(dev_fd, node);
        /* readdir(3) reports the mount point's type, by which NVIDIA's hooks find devices. */
        const mode_t type = in_user_namespace() ? S_IFREG : node->block ? S_IFBLK : S_IFCHR;
        if (mknodat(dev_fd, name, type, makedev(node->major, node->minor)) < 0)
            return step_fail(failure, STEP_DEV, errno, "%s", nodes->items[i]->path);
        int fd = openat(dev_fd, name, O_PATH | O_CLOEXEC | O_NOFOLLOW);
        if (fd < 0 || tree_attach(nodes->tree_fds[i], fd, 0) < 0)
            return step_fail(failure, STEP_DEV, errno, "cannot mount %s", nodes->items[i]->path);
        close(fd);
        close(nodes->tree_fds[i]);
    }
    return 0;
}

/* Fills `nodes->tree_fds`. A user namespace cannot create devices, and takes those of its /dev. */
static int obtain_nodes(const struct launch_container *launch, int root_fd, struct nodes *nodes,
                        struct step_failure *failure)
{
    char text[FD_PATH_BYTES_MAX];
    if (in_user_namespace()) {
        fd_auto_t dev_fd = open("/dev", O_PATH | O_DIRECTORY | O_CLOEXEC);
        return copy_nodes(dev_fd, nodes, failure);
    }
    fd_auto_t first_fd = mount_dev(root_fd, 0, failure);
    if (first_fd < 0 || create_nodes(first_fd, nodes, launch->users_base, failure) < 0 ||
        copy_nodes(first_fd, nodes, failure) < 0)
        return -1;
    if (umount2(fd_path(first_fd, text), MNT_DETACH) < 0)
        return step_fail(failure, STEP_DEV, errno, "cannot unmount the temporary /dev");
    return 0;
}

static int create_safe_nodes(const struct launch_container *launch, int root_fd, int *ret_dev_fd,
                             struct step_failure *failure)
{
    struct nodes nodes;
    list_nodes(&launch->container, &nodes);
    if (obtain_nodes(launch, root_fd, &nodes, failure) < 0)
        return -1;
    *ret_dev_fd = mount_dev(root_fd, MS_NODEV, failure);
    return *ret_dev_fd < 0 ? -1 : attach_nodes(*ret_dev_fd, &nodes, failure);
}

/* Recreates all host devices for a privileged container. Skips directories that get their own
 * mounts. */
static int copy_host_devices(int from_fd, int to_fd, int depth, unsigned *count,
                             struct step_failure *failure)
{
    DIR *dir = fdopendir(from_fd);
    if (dir == NULL)
        return step_fail(failure, STEP_DEV, errno, "read /dev");
    int result = 0;
    struct dirent *entry;
    while (result == 0 && (entry = readdir(dir)) != NULL) {
        struct stat status;
        if (entry->d_name[0] == '.' || STRING_IS_ONE_OF(entry->d_name, "pts", "shm", "mqueue") ||
            fstatat(dirfd(dir), entry->d_name, &status, AT_SYMLINK_NOFOLLOW) < 0)
            continue;
        if (S_ISCHR(status.st_mode) || S_ISBLK(status.st_mode)) {
            if (++*count > DEV_NODES_MAX)
                break;
            /* The devices belong to the host's root, even in a pod with a user namespace. */
            int mknod_result = mknodat(to_fd, entry->d_name, status.st_mode, status.st_rdev);
            if (mknod_result < 0 ? errno != EEXIST
                                 : fchownat(to_fd, entry->d_name, 0, 0, AT_SYMLINK_NOFOLLOW) < 0)
                result = step_fail(failure, STEP_DEV, errno, "mknod /dev/%s", entry->d_name);
        } else if (S_ISDIR(status.st_mode) && depth < DEV_DEPTH_MAX) {
            (void)mkdirat(to_fd, entry->d_name, 0755);
            int from = openat(dirfd(dir), entry->d_name, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
            int to = openat(to_fd, entry->d_name, O_PATH | O_DIRECTORY | O_CLOEXEC);
            if (from >= 0 && to >= 0)
                result = copy_host_devices(from, to, depth + 1, count, failure);
            close(to);
        }
    }
    closedir(dir);
    return result;
}

static int create_all_nodes(const struct launch_container *launch, int root_fd, int *ret_dev_fd,
                            struct step_failure *failure)
{
    unsigned count = 0;
    struct nodes nodes;
    list_nodes(&launch->container, &nodes);
    int dev_fd = mount_dev(root_fd, 0, failure);
    if (dev_fd < 0 || create_nodes(dev_fd, &nodes, launch->users_base, failure) < 0)
        return -1;
    *ret_dev_fd = dev_fd;
    int host_fd = open("/dev", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (host_fd < 0)
        return step_fail(failure, STEP_DEV, errno, "cannot open the host's /dev");
    return copy_host_devices(host_fd, dev_fd, 0, &count, failure);
}

/* Mounts /dev/pts or /dev/mqueue. /dev/shm is a bind mount instead, because the pod's containers
 * share it. */
static int mount_below(int dev_fd, const char *name, const char *type, unsigned long flags,
                       const char *options, struct step_failure *failure)
{
    char text[FD_PATH_BYTES_MAX];
    if (mkdirat(dev_fd, name, 0755) < 0 && errno != EEXIST)
        return step_fail(failure, STEP_DEV, errno, "/dev/%s", name);
    int fd = openat(dev_fd, name, O_PATH | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0 || mount(type, fd_path(fd, text), type, flags, options) < 0)
        return step_fail(failure, STEP_DEV, errno, "cannot mount %s on /dev/%s", type, name);
    close(fd);
    return 0;
}

int setup_dev(const struct launch_container *launch, int root_fd, struct step_failure *failure)
{
    char options[64];
    int dev_fd = -1;
    mode_t mask = umask(0);
    int result = launch->container.privileged
                     ? create_all_nodes(launch, root_fd, &dev_fd, failure)
                     : create_safe_nodes(launch, root_fd, &dev_fd, failure);
    umask(mask);
    if (result < 0)
        return -1;
    for (size_t i = 0; i < ARRAY_LENGTH(links); i++)
        if (symlinkat(links[i].to, dev_fd, links[i].name) < 0 && errno != EEXIST)
            return step_fail(failure, STEP_DEV, errno, "/dev/%s", links[i].name);
    TEXT_FORMAT(options, "newinstance,ptmxmode=0666,mode=0620,gid=%u",
                launch->users_base + TERMINALS_GROUP);
    if (mount_below(dev_fd, "pts", "devpts", MS_NOSUID | MS_NOEXEC, options, failure) < 0 ||
        mount_below(dev_fd, "mqueue", "mqueue", MS_NOSUID | MS_NODEV | MS_NOEXEC, NULL, failure) <
            0)
        return -1;
    if (mkdirat(dev_fd, "shm", 01777) < 0 && errno != EEXIST)
        return step_fail(failure, STEP_DEV, errno, "/dev/shm");
    close(dev_fd);
    return 0;
}
