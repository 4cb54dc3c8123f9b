/* Safely opens files that a container created. */
#ifndef SHOAL_DIRTREE_OPEN_H
#define SHOAL_DIRTREE_OPEN_H

#include <errno.h>
#include <fcntl.h>
#include <linux/openat2.h>
#include <stdint.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "base/text.h"

#define RESOLVE_FLAGS                                                                              \
    (RESOLVE_BENEATH | RESOLVE_NO_SYMLINKS | RESOLVE_NO_MAGICLINKS | RESOLVE_NO_XDEV)

/* Opens the entry `name` of `dir_fd` for reading, without following links or crossing mounts. */
static inline int open_beneath(int dir_fd, const char *name, int flags)
{
    struct open_how how = {
        .flags = (uint64_t)(unsigned)(flags | O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK),
        .resolve = RESOLVE_FLAGS,
    };
    return (int)syscall(SYS_openat2, dir_fd, name, &how, sizeof(how));
}

/* Opens a regular file or directory for reading and fills `ret_status`. Fails with ENOENT for any
 * other type. The type is checked before opening, because a container may swap in a device at any
 * time, and opening a device can affect the host. */
static inline int open_file_or_directory(int dir_fd, const char *name, struct stat *ret_status)
{
    char path[32];
    const struct open_how how = {.flags = O_PATH | O_CLOEXEC | O_NOFOLLOW,
                                 .resolve = RESOLVE_FLAGS};
    int path_fd = (int)syscall(SYS_openat2, dir_fd, name, &how, sizeof(how));
    if (path_fd < 0)
        return -1;
    TEXT_FORMAT(path, "/proc/self/fd/%d", path_fd);
    bool is_safe = fstat(path_fd, ret_status) == 0 &&
                   (S_ISREG(ret_status->st_mode) || S_ISDIR(ret_status->st_mode));
    int fd = is_safe ? open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK) : -1;
    int errnum = is_safe ? errno : ENOENT;
    close(path_fd);
    errno = errnum;
    return fd;
}

#endif
