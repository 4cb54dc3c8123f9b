/* Removes a test's directory by path. */
#ifndef SHOAL_TESTS_RUNTIME_REMOVE_DIR_H
#define SHOAL_TESTS_RUNTIME_REMOVE_DIR_H

#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/text.h"
#include "dirtree/dirtree.h"

static inline int remove_dir(const char *path)
{
    char parent[4096];
    const char *slash = strrchr(path, '/');
    TEXT_FORMAT(parent, "%.*s", (int)(slash - path), path);
    int fd = open(parent, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    int result = fd < 0 ? -1 : dirtree_remove(fd, slash + 1);
    if (fd >= 0)
        close(fd);
    return result;
}

#endif
