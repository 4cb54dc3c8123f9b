#include "fs.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>

#include <sys/stat.h>

#include "os/file.h"

int fs_create_dirs(const char *path, mode_t mode)
{
    char copy[FS_PATH_BYTES_MAX];
    struct stat status;
    size_t length = strlen(path);
    if (length == 0 || length >= sizeof(copy)) {
        errno = ENAMETOOLONG;
        return -1;
    }
    memcpy(copy, path, length + 1);
    /* Most parents exist, so go up from the end until one does, and then down again. */
    char *slash = NULL;
    int result = 0;
    while ((result = mkdir(copy, mode)) < 0 && errno == ENOENT &&
           (slash = strrchr(copy + 1, '/')) != NULL)
        *slash = 0;
    while ((result == 0 || errno == EEXIST) && strlen(copy) < length) {
        copy[strlen(copy)] = '/';
        result = mkdir(copy, mode);
    }
    if (result == 0 || errno != EEXIST)
        return result;
    if (stat(path, &status) == 0 && !S_ISDIR(status.st_mode)) {
        errno = ENOTDIR;
        return -1;
    }
    return 0;
}

int fs_write_text(const char *path, const char *text, mode_t mode)
{
    int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK, mode);
    int result = fd < 0 ? -1 : fd_write_all(fd, text, strlen(text));
    fd_close(fd);
    return result;
}
