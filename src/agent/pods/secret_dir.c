#include "src/agent/pods/secret_dir.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#include <stdint.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/sysinfo.h>

#include "base/text.h"
#include "dirtree/dirtree.h"
#include "os/file.h"
#include "os/space.h"

/* Secret files may use 1/16 of the host's memory in total. They count toward no pod's memory
 * limit. */
#define MEMORY_SHARE   16
#define SIZE_BYTES_MIN ((uint64_t)32 << 20)
/* The memory of an inode. At this cost, the bytes run out before the inodes of the tmpfs. */
#define SECRET_INODE_BYTES 1024
#define SECRET_WALK_MS_MAX 1000
/* As with the kubelet, a container can run a script from a Secret. Compose mounts scripts that way.
 */
#define SECRET_MOUNT_FLAGS (MS_NOSUID | MS_NODEV)

static bool is_mounted(int run_fd)
{
    struct stat own, parent;
    return fstatat(run_fd, SECRET_DIR_NAME, &own, AT_SYMLINK_NOFOLLOW) == 0 &&
           fstat(run_fd, &parent) == 0 && own.st_dev != parent.st_dev;
}

static int mount_tmpfs(const char *run_dir, struct error *error)
{
    struct sysinfo info;
    char path[4096], options[96];
    uint64_t size_bytes =
        sysinfo(&info) == 0 ? (uint64_t)info.totalram * info.mem_unit / MEMORY_SHARE : 0;
    if (size_bytes < SIZE_BYTES_MIN)
        size_bytes = SIZE_BYTES_MIN;
    TEXT_FORMAT(path, "%s/" SECRET_DIR_NAME, run_dir);
    /* Swapping would put Secrets on disk. Kernels before 6.4 do not support noswap. */
    for (int i = 0; i < 2; i++) {
        TEXT_FORMAT(options, "mode=0700,size=%" PRIu64 "%s", size_bytes, i == 0 ? ",noswap" : "");
        if (mount("shoal-secrets", path, "tmpfs", SECRET_MOUNT_FLAGS, options) == 0)
            return 0;
    }
    return error_set_errno(error, errno, "cannot mount a tmpfs for Secrets on %s", path);
}

/* The tmpfs outlives the agent, and version 0.4.0 mounted it with noexec. */
static int update_flags(const char *run_dir, struct error *error)
{
    char path[4096];
    TEXT_FORMAT(path, "%s/" SECRET_DIR_NAME, run_dir);
    return mount(NULL, path, NULL, MS_REMOUNT | MS_BIND | SECRET_MOUNT_FLAGS, NULL) == 0
               ? 0
               : error_set_errno(error, errno, "cannot remount %s", path);
}

int secret_dir_open(const char *run_dir, struct error *error)
{
    int fd = -1, run_fd = open(run_dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (run_fd < 0)
        return error_set_errno(error, errno, "%s", run_dir);
    if (mkdirat(run_fd, SECRET_DIR_NAME, 0700) < 0 && errno != EEXIST)
        error_set_errno(error, errno, "%s/" SECRET_DIR_NAME, run_dir);
    else if ((is_mounted(run_fd) ? update_flags(run_dir, error) : mount_tmpfs(run_dir, error)) == 0)
        fd = openat(run_fd, SECRET_DIR_NAME, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    close(run_fd);
    return fd;
}

void secret_dir_remove(const char *run_dir)
{
    char path[4096];
    TEXT_FORMAT(path, "%s/" SECRET_DIR_NAME, run_dir);
    /* Fails with EINVAL if it was never mounted. */
    (void)umount2(path, MNT_DETACH | UMOUNT_NOFOLLOW);
    (void)rmdir(path);
}

/* ---- The shares of namespaces */

static uint64_t measure_secrets(int dir_fd, const char *name)
{
    struct dirtree_size size = {.bytes = 0};
    dirtree_measure(dir_fd, name, SECRET_WALK_MS_MAX, &size);
    return size.bytes + size.files_count * SECRET_INODE_BYTES;
}

uint64_t secret_dir_usage(const char *run_dir, const char *pod_id)
{
    char path[4096];
    TEXT_FORMAT(path, "%s/" SECRET_DIR_NAME, run_dir);
    fd_auto_t fd = open(path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    return fd < 0 ? 0 : measure_secrets(fd, pod_id);
}

/* Leaves out directories and links, so the sum never exceeds the usage of the same files. */
static int add_secret_file(void *context, const struct model_file *file, struct error *error)
{
    const uint64_t page_bytes = (uint64_t)getpagesize();
    *(uint64_t *)context +=
        SECRET_INODE_BYTES + (file->data.size_bytes + page_bytes - 1) / page_bytes * page_bytes;
    return 0;
}

int secret_dir_reserve(int pod_fd, const struct model_volume *volume, const struct model_pod *pod,
                       const struct model_pod_facts *facts, struct share_usage *share,
                       struct error *error)
{
    struct space space;
    uint64_t wanted_bytes = 0;
    const uint64_t used_bytes = measure_secrets(pod_fd, volume->name);
    if (model_config_each_file(volume, pod, facts, add_secret_file, &wanted_bytes, error) < 0)
        return -1;
    if (wanted_bytes <= used_bytes)
        return 0;
    if (space_of_fd(pod_fd, &space) < 0)
        return error_set_errno(error, errno, "cannot get the size of the tmpfs for Secrets");
    const uint64_t more_bytes = wanted_bytes - used_bytes;
    if (!share_fits(space.total_bytes, *share, more_bytes))
        return error_set(
            error, ERROR_LIMIT,
            "the namespace has used its share of this node's memory for Secret volumes (%" PRIu64
            " KiB)",
            share->own >> 10);
    share->own += more_bytes;
    share->all += more_bytes;
    return 0;
}
