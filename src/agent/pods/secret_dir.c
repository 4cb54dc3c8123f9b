#include "secret_dir.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdbool.h>
#include <stdio.h>
#include <unistd.h>

#include <stdint.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/sysinfo.h>

/* Secret files may use 1/16 of the host's memory in total. They count toward no pod's memory
 * limit. */
#define MEMORY_SHARE   16
#define SIZE_BYTES_MIN ((uint64_t)32 << 20)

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
    (void)snprintf(path, sizeof(path), "%s/" SECRET_DIR_NAME, run_dir);
    /* Swapping would put Secrets on disk. Kernels before 6.4 do not support noswap. */
    for (int i = 0; i < 2; i++) {
        (void)snprintf(options, sizeof(options), "mode=0700,size=%" PRIu64 "%s", size_bytes,
                       i == 0 ? ",noswap" : "");
        if (mount("shoal-secrets", path, "tmpfs", MS_NOSUID | MS_NODEV | MS_NOEXEC, options) == 0)
            return 0;
    }
    return error_set_errno(error, errno, "cannot mount a tmpfs for Secrets on %s", path);
}

int secret_dir_open(const char *run_dir, struct error *error)
{
    int fd = -1, run_fd = open(run_dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (run_fd < 0)
        return error_set_errno(error, errno, "%s", run_dir);
    if (mkdirat(run_fd, SECRET_DIR_NAME, 0700) < 0 && errno != EEXIST)
        (void)error_set_errno(error, errno, "%s/" SECRET_DIR_NAME, run_dir);
    else if (is_mounted(run_fd) || mount_tmpfs(run_dir, error) == 0)
        fd = openat(run_fd, SECRET_DIR_NAME, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    (void)close(run_fd);
    return fd;
}

void secret_dir_remove(const char *run_dir)
{
    char path[4096];
    (void)snprintf(path, sizeof(path), "%s/" SECRET_DIR_NAME, run_dir);
    /* Fails with EINVAL if it was never mounted. */
    (void)umount2(path, MNT_DETACH | UMOUNT_NOFOLLOW);
    (void)rmdir(path);
}
