/* Closes descriptors. This is apart from file.c, because both it and the platform files need it. */
#include <errno.h>
#include <unistd.h>

#include "os/file.h"

void fd_close(int fd)
{
    int errnum = errno;
    if (fd >= 0)
        close(fd);
    errno = errnum;
}

void fd_close_at(const int *fd)
{
    fd_close(*fd);
}
