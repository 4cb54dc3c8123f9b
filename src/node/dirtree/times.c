/* Resets the times of the files in a tree. */
#include <errno.h>

#include "dirtree/dirtree.h"
#include "src/node/dirtree/open.h"
#include "src/node/dirtree/walk.h"

static bool reset(void *context, int dir_fd, const char *name, const struct stat *status)
{
    static const struct timespec epoch[2] = {{.tv_sec = 0}, {.tv_sec = 0}};
    int *errnum = context;
    if (utimensat(dir_fd, name, epoch, AT_SYMLINK_NOFOLLOW) == 0)
        return true;
    *errnum = errno;
    return false;
}

int dirtree_reset_times(int dir_fd, const char *name)
{
    /* Reported if the walk fails without setting an error, which means that it hit the depth
     * limit. */
    int errnum = ELOOP;
    const struct tree_visitor visitor = {.visit = reset, .context = &errnum};
    int fd = open_beneath(dir_fd, name, O_DIRECTORY);
    if (fd < 0)
        return -1;
    if (tree_walk(fd, UINT64_MAX, &visitor) && reset(&errnum, dir_fd, name, NULL))
        return 0;
    errno = errnum;
    return -1;
}
