/* Some descriptors become close-on-exec only after their creation. That is safe in the client,
 * which starts no program while it has a second thread. */
#include "os/platform.h"

#include <errno.h>
#include <limits.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <sys/socket.h>

#include "base/text.h"
#include "os/file.h"

#ifdef __APPLE__
#define TCP_KEEPIDLE TCP_KEEPALIVE
#endif

#define DIRECTORY_FLAGS (O_RDONLY | O_DIRECTORY | O_CLOEXEC)

int socket_open(int family, int type)
{
    const int fd = socket(family, type & ~SOCKET_NONBLOCK, 0);
    if (fd < 0 || (fcntl(fd, F_SETFD, FD_CLOEXEC) == 0 &&
                   ((type & SOCKET_NONBLOCK) == 0 || fcntl(fd, F_SETFL, O_NONBLOCK) == 0)))
        return fd;
    fd_close(fd);
    return -1;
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
    if (pipe(ret_fds) < 0)
        return -1;
    for (size_t i = 0; i < 2; i++)
        (void)fcntl(ret_fds[i], F_SETFD, FD_CLOEXEC); /* Cannot fail for an open descriptor. */
    return 0;
}

int file_open_for_reading(int dir_fd, const char *path, int flags)
{
    return openat(dir_fd, path, O_RDONLY | O_CLOEXEC | flags);
}

int file_open_temporary(const char *directory)
{
    char path[PATH_MAX];
    if ((size_t)snprintf(path, sizeof(path), "%s/shoal-XXXXXX", directory) >= sizeof(path)) {
        errno = ENAMETOOLONG;
        return -1;
    }
    const int fd = mkstemp(path);
    if (fd < 0 || (unlink(path) == 0 && fcntl(fd, F_SETFD, FD_CLOEXEC) == 0))
        return fd;
    fd_close(fd);
    return -1;
}

int file_open_anonymous(void)
{
    const char *directory = getenv("TMPDIR");
    return file_open_temporary(directory != NULL && directory[0] != '\0' ? directory : "/tmp");
}

int file_rename_new(const char *from, const char *to)
{
    return link(from, to) < 0 ? -1 : unlink(from);
}

int directory_open_path(const char *path)
{
    return open(path, DIRECTORY_FLAGS);
}

/* Opens one component after the other. Rejects even a ".." that would stay inside. */
int directory_open_below(int dir_fd, const char *path, bool is_readable)
{
    if (path[0] == '/') {
        errno = EXDEV;
        return -1;
    }
    int fd = openat(dir_fd, ".", DIRECTORY_FLAGS);
    while (fd >= 0 && path[0] != '\0') {
        char name[PATH_MAX];
        const size_t length = strcspn(path, "/");
        const fd_auto_t parent_fd = fd;
        TEXT_FORMAT(name, "%.*s", (int)length, path);
        if (length >= sizeof(name) || string_equal(name, "..")) {
            errno = length >= sizeof(name) ? ENAMETOOLONG : EXDEV;
            return -1;
        }
        fd = openat(parent_fd, name, DIRECTORY_FLAGS | O_NOFOLLOW);
        path += length + strspn(path + length, "/");
    }
    return fd;
}
