/* Applies a pod's fsGroup to a tree. A pod may replace files meanwhile, so they are changed through
 * descriptors. */
#include <errno.h>

#include "dirtree/dirtree.h"
#include "src/node/dirtree/open.h"
#include "src/node/dirtree/walk.h"

struct group_change {
    gid_t group;
    int errnum; /* The first error, or 0. */
};

/* Sets the group, then the mode, because chown(2) clears setuid and setgid bits. Uses a descriptor,
 * so that the file cannot be swapped for a link in between. */
static int set_group(int fd, gid_t group, const struct stat *status)
{
    mode_t wanted = S_ISDIR(status->st_mode) ? S_ISGID | S_IRWXG : S_IRGRP | S_IWGRP;
    if (status->st_gid != group && fchown(fd, (uid_t)-1, group) < 0)
        return -1;
    return (status->st_mode & wanted) == wanted && status->st_gid == group
               ? 0
               : fchmod(fd, (status->st_mode & 07777) | wanted);
}

static bool visit_entry(void *context, int dir_fd, const char *name, const struct stat *status)
{
    struct group_change *group_change = context;
    if (!S_ISREG(status->st_mode) && !S_ISDIR(status->st_mode))
        return true;    /* Skip devices and FIFOs; opening them could have side effects. */
    struct stat opened; /* Use a fresh status, because the name may refer to another file by now. */
    int fd = open_file_or_directory(dir_fd, name, &opened);
    if (fd < 0) {
        if (errno != ENOENT && errno != EXDEV && group_change->errnum == 0)
            group_change->errnum = errno;
        return true;
    }
    if (set_group(fd, group_change->group, &opened) < 0 && group_change->errnum == 0)
        group_change->errnum = errno;
    close(fd);
    return true;
}

int dirtree_set_group(int dir_fd, gid_t group)
{
    struct group_change group_change = {.group = group};
    const struct tree_visitor visitor = {.visit = visit_entry, .context = &group_change};
    struct stat status;
    int fd = fstat(dir_fd, &status) < 0 ? -1 : fcntl(dir_fd, F_DUPFD_CLOEXEC, 0);
    if (fd < 0)
        return -1;
    if (!tree_walk(fd, UINT64_MAX, &visitor) && group_change.errnum == 0)
        group_change.errnum = EBUSY;
    errno = group_change.errnum;
    return group_change.errnum != 0 ? -1 : set_group(dir_fd, group, &status);
}
