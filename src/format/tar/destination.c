/* Creates the unpacked files, directories and links safely. */
#include "src/format/tar/destination.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <sys/stat.h>

#include "base/text.h"
#include "os/file.h"
#include "os/platform.h"

/* Opens the parent of `path` and gets its last component, which must not be "..". */
static int open_parent(const struct place *place, const char *path, const char **ret_name)
{
    char parent[TAR_PATH_BYTES_MAX];
    const char *slash = strrchr(path, '/');
    const char *name = slash != NULL ? slash + 1 : path;
    if (path[0] == '\0') {
        *ret_name = place->name;
        return fcntl(place->parent_fd, F_DUPFD_CLOEXEC, 3);
    }
    *ret_name = name;
    if (name[0] == '\0' || STRING_IS_ONE_OF(name, ".", "..")) {
        errno = EXDEV;
        return -1;
    }
    TEXT_FORMAT(parent, "%.*s", slash != NULL ? (int)(slash - path) : 0, path);
    return directory_open_below(place->root_fd, parent, false);
}

int place_directory(struct place *place, const char *path)
{
    const char *name = NULL;
    struct stat stat;
    fd_auto_t dir_fd = open_parent(place, path, &name);
    if (dir_fd < 0)
        return -1;
    int result = mkdirat(dir_fd, name, 0700);
    if (result < 0 && errno == EEXIST) {
        result = fstatat(dir_fd, name, &stat, AT_SYMLINK_NOFOLLOW);
        if (result == 0 && !S_ISDIR(stat.st_mode)) {
            errno = ENOTDIR;
            result = -1;
        }
    }
    if (result == 0 && path[0] == '\0') {
        place->root_fd = openat(dir_fd, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
        result = place->root_fd < 0 ? -1 : 0;
    }
    return result;
}

int place_file(const struct place *place, const char *path)
{
    const int flags = O_WRONLY | O_CREAT | O_NOFOLLOW | O_NONBLOCK | O_NOCTTY | O_CLOEXEC;
    const char *name = NULL;
    struct stat stat;
    fd_auto_t dir_fd = open_parent(place, path, &name);
    if (dir_fd < 0)
        return -1;
    int fd = openat(dir_fd, name, flags, 0600);
    /* Reuse an existing regular file, because it may be a mount point. Replace any other kind of
     * entry. */
    if (fd >= 0 && (fstat(fd, &stat) < 0 || !S_ISREG(stat.st_mode) || ftruncate(fd, 0) < 0)) {
        close(fd);
        fd = -1;
    }
    if (fd < 0 && errno != ENOSPC && errno != EISDIR && unlinkat(dir_fd, name, 0) == 0)
        fd = openat(dir_fd, name, flags | O_EXCL, 0600);
    return fd;
}

int place_link(const struct place *place, const char *path, const char *to)
{
    const char *name = NULL;
    fd_auto_t dir_fd = open_parent(place, path, &name);
    if (dir_fd < 0)
        return -1;
    int result = symlinkat(to, dir_fd, name);
    if (result < 0 && errno == EEXIST && unlinkat(dir_fd, name, 0) == 0)
        result = symlinkat(to, dir_fd, name);
    return result;
}

void place_finish_file(int fd, const struct place_metadata *metadata)
{
    const struct timespec times[2] = {{.tv_nsec = UTIME_NOW}, {.tv_sec = metadata->mtime_s}};
    (void)fchmod(fd, (mode_t)metadata->mode);
    (void)futimens(fd, times);
}

void place_finish_directory(const struct place *place, const char *path,
                            const struct place_metadata *metadata)
{
    fd_auto_t fd = directory_open_below(place->root_fd, path, true);
    if (fd < 0)
        return;
    place_finish_file(fd, metadata);
}

/* Sets `*ret_below` if the archive's root becomes a new entry inside the target directory. */
static int goes_below(const struct tarball_target *target, bool is_tree, bool *ret_below,
                      struct error *error)
{
    struct stat found;
    size_t length = strlen(target->path);
    bool exists = stat(target->path, &found) == 0;
    bool is_directory =
        exists ? S_ISDIR(found.st_mode) : !is_tree && length > 0 && target->path[length - 1] == '/';
    if (exists && !is_directory && is_tree)
        return error_set(error, ERROR_INVALID, "cannot overwrite file %s with a directory",
                         target->path);
    *ret_below = is_directory && (target->into || !is_tree);
    return 0;
}

/* Splits a path into its directory and last component. */
static int split(const char *path, char parent[static PATH_MAX], char *name, size_t size_bytes)
{
    size_t length = strlen(path);
    while (length > 1 && path[length - 1] == '/')
        length--;
    size_t at = length;
    while (at > 0 && path[at - 1] != '/')
        at--;
    snprintf(parent, PATH_MAX, "%.*s", at > 0 ? (int)at : 1, at > 0 ? path : ".");
    int chars = snprintf(name, size_bytes, "%.*s", (int)(length - at), path + at);
    if (chars == 0)
        snprintf(name, size_bytes, ".");
    return (size_t)chars < size_bytes ? 0 : -1;
}

int place_open(struct place *place, const struct tarball_target *target,
               const struct tar_entry *root, struct error *error)
{
    char parent[PATH_MAX], real[PATH_MAX];
    const char *name = root->path;
    bool below = false;
    if (strlen(target->path) >= PATH_MAX || strlen(name) >= sizeof(place->name))
        return error_set(error, ERROR_INVALID, "the destination path is too long");
    if (goes_below(target, root->type == TAR_DIRECTORY, &below, error) < 0)
        return -1;
    const char *path = realpath(target->path, real) != NULL ? real : target->path;
    if (below && !string_equal(name, ".")) {
        TEXT_COPY(parent, path);
        TEXT_COPY(place->name, name);
    } else if (split(path, parent, place->name, sizeof(place->name)) < 0) {
        return error_set(error, ERROR_INVALID, "%s: the destination name is too long", path);
    }
    place->parent_fd = directory_open_path(parent);
    return place->parent_fd >= 0 ? 0 : error_set_errno(error, errno, "%s", parent);
}

void place_close(struct place *place)
{
    fd_close(place->parent_fd);
    fd_close(place->root_fd);
}
