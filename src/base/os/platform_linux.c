/* Implements os/platform.h for Linux. Clients on other systems use platform_posix.c. */
#include "os/platform.h"

#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <unistd.h>

#include <linux/openat2.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/syscall.h>

static_assert(SOCKET_NONBLOCK == SOCK_NONBLOCK, "callers that run only on Linux pass either");

int socket_open(int family, int type)
{
    return socket(family, type | SOCK_CLOEXEC, 0);
}

void socket_keep_alive(int fd, int idle_s, int interval_s, int probes_count)
{
    (void)setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &(int){1}, sizeof(int));
    (void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPIDLE, &idle_s, sizeof(idle_s));
    (void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPINTVL, &interval_s, sizeof(interval_s));
    (void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPCNT, &probes_count, sizeof(probes_count));
}

int pipe_open(int ret_fds[static 2])
{
    return pipe2(ret_fds, O_CLOEXEC);
}

int file_open_for_reading(int dir_fd, const char *path, int flags)
{
    const int fd = openat(dir_fd, path, O_RDONLY | O_CLOEXEC | O_NOATIME | flags);
    if (fd >= 0 || errno != EPERM) /* Only the file's owner and root may use O_NOATIME. */
        return fd;
    return openat(dir_fd, path, O_RDONLY | O_CLOEXEC | flags);
}

int file_open_temporary(const char *directory)
{
    return open(directory, O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
}

int file_open_anonymous(void)
{
    return memfd_create("anonymous", MFD_CLOEXEC);
}

int file_rename_new(const char *from, const char *to)
{
    return renameat2(AT_FDCWD, from, AT_FDCWD, to, RENAME_NOREPLACE);
}

int directory_open_path(const char *path)
{
    return open(path, O_PATH | O_DIRECTORY | O_CLOEXEC);
}

int directory_open_below(int dir_fd, const char *path, bool is_readable)
{
    const struct open_how how = {
        .flags = (is_readable ? O_RDONLY : O_PATH) | O_DIRECTORY | O_CLOEXEC,
        .resolve = RESOLVE_BENEATH | RESOLVE_NO_SYMLINKS | RESOLVE_NO_MAGICLINKS};
    return (int)syscall(SYS_openat2, dir_fd, path[0] != '\0' ? path : ".", &how, sizeof(how));
}
