#include "dirtree/attribute.h"

#include <errno.h>
#include <sys/xattr.h>

#include "os/file.h"
#include "src/node/dirtree/open.h"
#include "src/node/dirtree/walk.h"

struct aliasing {
    const char *from, *to;
    int errnum;
};

static bool alias_entry(void *context, int dir_fd, const char *name, const struct stat *status)
{
    struct aliasing *aliasing = context;
    char value[64];
    if (!S_ISDIR(status->st_mode))
        return true;
    fd_auto_t fd = open_beneath(dir_fd, name, O_DIRECTORY);
    ssize_t size = fd < 0 ? -1 : fgetxattr(fd, aliasing->from, value, sizeof(value));
    if (size < 0 ? errno == ENODATA
                 : fsetxattr(fd, aliasing->to, value, (size_t)size, 0) == 0 && fsync(fd) == 0)
        return true;
    aliasing->errnum = errno;
    return false;
}

int dirtree_alias_attribute(int dir_fd, const char *from, const char *to)
{
    struct aliasing aliasing = {.from = from, .to = to, .errnum = EBUSY};
    const struct tree_visitor visitor = {.visit = alias_entry, .context = &aliasing};
    int fd = open_beneath(dir_fd, ".", O_DIRECTORY);
    if (fd < 0)
        return -1;
    if (tree_walk(fd, UINT64_MAX, &visitor))
        return 0;
    errno = aliasing.errnum;
    return -1;
}
