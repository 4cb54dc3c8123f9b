#include "src/node/runtime/common/unix_socket.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include <sys/socket.h>
#include <sys/un.h>

#include "base/text.h"
#include "os/file.h"

#define BACKLOG 4

static struct sockaddr_un address_of(int dir_fd, const char *name)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    TEXT_FORMAT(address.sun_path, "/proc/self/fd/%d/%s", dir_fd, name);
    return address;
}

static int fail(int fd)
{
    fd_close(fd);
    return -1;
}

int unix_socket_connect(int dir_fd, const char *name)
{
    struct sockaddr_un address = address_of(dir_fd, name);
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0 || connect(fd, (struct sockaddr *)&address, sizeof(address)) < 0)
        return fail(fd);
    return fd;
}

int unix_socket_listen(int dir_fd, const char *name)
{
    struct sockaddr_un address = address_of(dir_fd, name);
    (void)unlinkat(dir_fd, name, 0);
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0 || bind(fd, (struct sockaddr *)&address, sizeof(address)) < 0 ||
        listen(fd, BACKLOG) < 0)
        return fail(fd);
    return fd;
}

union control {
    struct cmsghdr header;
    char space[CMSG_SPACE(UNIX_SOCKET_FDS_MAX * sizeof(int))];
};

int unix_socket_pass(int fd, const int *fds, size_t count)
{
    union control control = {.space = {0}};
    struct iovec part = {&(char){'+'}, 1};
    struct msghdr message = {.msg_iov = &part,
                             .msg_iovlen = 1,
                             .msg_control = &control,
                             .msg_controllen = CMSG_SPACE(count * sizeof(int))};
    struct cmsghdr *header = CMSG_FIRSTHDR(&message);
    header->cmsg_level = SOL_SOCKET;
    header->cmsg_type = SCM_RIGHTS;
    header->cmsg_len = CMSG_LEN(count * sizeof(int));
    memcpy(CMSG_DATA(header), fds, count * sizeof(int));
    return sendmsg(fd, &message, MSG_NOSIGNAL) == 1 ? 0 : -1;
}

int unix_socket_take(int fd, int fds[static UNIX_SOCKET_FDS_MAX])
{
    char byte;
    union control control;
    struct iovec part = {&byte, 1};
    struct msghdr message = {.msg_iov = &part,
                             .msg_iovlen = 1,
                             .msg_control = &control,
                             .msg_controllen = sizeof(control)};
    ssize_t count = recvmsg(fd, &message, MSG_CMSG_CLOEXEC | MSG_DONTWAIT);
    if (count < 0)
        return -1;
    const struct cmsghdr *header = count > 0 ? CMSG_FIRSTHDR(&message) : NULL;
    if (header == NULL || header->cmsg_type != SCM_RIGHTS)
        return 0;
    size_t size_bytes = header->cmsg_len - CMSG_LEN(0);
    memcpy(fds, CMSG_DATA(header), size_bytes);
    return (int)(size_bytes / sizeof(int));
}
