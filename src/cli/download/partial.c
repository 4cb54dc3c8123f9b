#include "src/cli/download/partial.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/memory.h"
#include "base/text.h"
#include "os/file.h"
#include "os/platform.h"
#include "src/cli/download/file_kinds.h"

int partial_create(struct partial *partial, int parent_fd, const char *link, mode_t mode)
{
    ASSERT(partial->parent_fd < 0);
    if (parent_fd < 0)
        return -1;
    partial->parent_fd = parent_fd;
    TEXT_FORMAT(partial->name, FILE_PARTIAL_PREFIX "%ld", (long)getpid());
    (void)unlinkat(parent_fd, partial->name, 0);
    if (link == NULL)
        partial->fd = openat(parent_fd, partial->name, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, mode);
    if (link == NULL ? partial->fd >= 0 : symlinkat(link, parent_fd, partial->name) == 0)
        return 0;
    partial_discard(partial);
    return -1;
}

void partial_discard(struct partial *partial)
{
    const int errnum = errno;
    if (partial->parent_fd >= 0)
        (void)unlinkat(partial->parent_fd, partial->name, 0);
    fd_close(partial->parent_fd);
    fd_close(partial->fd);
    *partial = PARTIAL_INIT;
    errno = errnum;
}

const char *path_last_name(const char *path)
{
    const char *slash = strrchr(path, '/');
    return slash != NULL ? slash + 1 : path;
}

char *path_directory(const char *path)
{
    const char *name = path_last_name(path);
    return mem_strndup(path, name > path ? (size_t)(name - path) - 1 : 0);
}

int path_open_directory(int dir_fd, const char *path)
{
    MEM_AUTO char *directory = path_directory(path);
    return directory_open_below(dir_fd, directory, true);
}
