#include "src/node/runtime/common/fs.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>

#include <sys/stat.h>

#include "os/file.h"

int fs_create_dirs(const char *path, mode_t mode)
{
    char copy[FS_PATH_BYTES_MAX];
    size_t length = strlen(path);
    if (length == 0 || length >= sizeof(copy)) {
        errno = ENAMETOOLONG;
        return -1;
    }
    memcpy(copy, path, length + 1);
    if (mkdir(path, mode) == 0)
        return 0;
    bool exists = errno == EEXIST;
    for (size_t i = 1; !exists && i <= length; i++) {
        if (copy[i] != '/' && copy[i] != 0)
            continue;
        char saved = copy[i];
        copy[i] = 0;
        if (mkdir(copy, mode) < 0 && errno != EEXIST)
            return -1;
        copy[i] = saved;
    }
    struct stat status;
    if (stat(path, &status) == 0 && !S_ISDIR(status.st_mode)) {
        errno = ENOTDIR;
        return -1;
    }
    return 0;
}

int fs_write_text(const char *path, const char *text, mode_t mode)
{
    fd_auto_t fd =
        open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK, mode);
    return fd < 0 ? -1 : fd_write_all(fd, text, strlen(text));
}
