#include <errno.h>

#include "dirtree/dirtree.h"
#include "open.h"
#include "walk.h"

struct heir {
    gid_t group;
    int errnum; /* The first error, or 0. */
};

/* Calls chown(2) first, because it clears setuid and setgid bits. Uses a descriptor, so that the
 * file cannot be swapped for a link in between. */
static int give(int fd, gid_t group, const struct stat *status)
{
    mode_t wanted = S_ISDIR(status->st_mode) ? S_ISGID | S_IRWXG : S_IRGRP | S_IWGRP;
    if (status->st_gid != group && fchown(fd, (uid_t)-1, group) < 0)
        return -1;
    return (status->st_mode & wanted) == wanted && status->st_gid == group
               ? 0
               : fchmod(fd, (status->st_mode & 07777) | wanted);
}

static bool hand_over(void *context, int dir_fd, const char *name, const struct stat *status)
{
    struct heir *heir = context;
    if (!S_ISREG(status->st_mode) && !S_ISDIR(status->st_mode))
        return true;    /* Opening a device or FIFO could have side effects. */
    struct stat opened; /* The name may refer to another file by now. */
    int fd = open_file_or_directory(dir_fd, name, &opened);
    if (fd < 0) {
        if (errno != ENOENT && errno != EXDEV && heir->errnum == 0)
            heir->errnum = errno;
        return true;
    }
    if (give(fd, heir->group, &opened) < 0 && heir->errnum == 0)
        heir->errnum = errno;
    (void)close(fd);
    return true;
}

int dirtree_hand_over(int dir_fd, gid_t group)
{
    struct heir heir = {.group = group};
    const struct tree_visitor visitor = {.visit = hand_over, .context = &heir};
    struct stat status;
    int fd = fcntl(dir_fd, F_DUPFD_CLOEXEC, 0);
    if (fd < 0 || fstat(dir_fd, &status) < 0)
        return -1;
    if (!tree_walk(fd, UINT64_MAX, &visitor) && heir.errnum == 0)
        heir.errnum = EBUSY;
    errno = heir.errnum;
    return heir.errnum != 0 ? -1 : give(dir_fd, group, &status);
}
