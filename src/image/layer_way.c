/* Resolves a tar entry's parent path to a directory of the layer. Symbolic links are followed as in
 * a container: absolute links start at the layer's root, and no link can escape it. The kernel
 * never follows a link here, because each step opens one name below an open directory. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "files.h"
#include "layer_internal.h"
#include "rootfs.h"

/* Limit on links and ".." per path, equal to the kernel's link limit (path_resolution(7)). */
#define TURNS_MAX 40

/* `done` contains no links or "..", and `fd` is that directory. */
struct way {
    struct unpack *unpack;
    char done[PATH_MAX]; /* "" for the root. */
    char rest[PATH_MAX];
    int fd;
    bool below_shows; /* No directory on the path hides the lower layers. */
    unsigned int turns_count;
};

static int begin(struct way *way, struct error *error)
{
    if (way->turns_count++ > TURNS_MAX)
        return error_set(error, ERROR_INVALID, "its path has too many symbolic links");
    files_close(way->fd);
    way->done[0] = '\0';
    way->below_shows = true;
    way->fd = files_open_beneath(way->unpack->root_fd, ".", O_RDONLY | O_DIRECTORY, 0);
    return way->fd < 0 ? error_set_errno(error, errno, "cannot open the layer") : 0;
}

/* Restarts at the root with the path `from`/`middle`/`rest`. */
static int turn(struct way *way, const char *from, size_t from_bytes, const char *middle,
                struct error *error)
{
    char joined[PATH_MAX];
    int size =
        snprintf(joined, sizeof(joined), "%.*s/%s/%s", (int)from_bytes, from, middle, way->rest);
    if (size < 0 || (size_t)size >= sizeof(joined))
        return error_set(error, ERROR_LIMIT, "its path is too long after resolving links");
    memcpy(way->rest, joined, (size_t)size + 1);
    return begin(way, error);
}

/* Follows the link `path` in the layer `layer_fd`. */
static int follow(struct way *way, int layer_fd, const char *path, struct error *error)
{
    char target[PATH_MAX];
    int fd = files_open_beneath(layer_fd, path, O_PATH, 0);
    ssize_t size = fd < 0 ? -1 : readlinkat(fd, "", target, sizeof(target) - 1);
    files_close(fd);
    if (size < 0)
        return error_set_errno(error, errno, "readlink");
    target[size] = '\0';
    return turn(way, way->done, target[0] == '/' ? 0 : strlen(way->done), target, error);
}

/* Creates an implied directory with the mode and owner that it has in the lower layers, or with the
 * defaults of mkdir(1). If the lower layers have a link there, follows that instead. */
static int make_directory(struct way *way, const char *name, const char *path, struct error *error)
{
    struct unpack *unpack = way->unpack;
    struct stat status;
    int layer_fd = -1;
    int next_fd = -1;
    enum rootfs_found found = ROOTFS_NOTHING;
    if (way->below_shows)
        found = rootfs_look(unpack->folders->below_fds, unpack->folders->below_count, path, &status,
                            &layer_fd);
    if (found == ROOTFS_LINK)
        return follow(way, layer_fd, path, error);
    if (layer_directory_open(way->fd, name, false, &next_fd, error) < 0)
        return -1;
    if (found == ROOTFS_DIRECTORY && (fchown(next_fd, status.st_uid, status.st_gid) < 0 ||
                                      fchmod(next_fd, status.st_mode & 07777) < 0)) {
        files_close(next_fd);
        return error_set_errno(error, errno, "cannot set the mode and owner of its directory");
    }
    buf_append(&unpack->folders->implied, path, strlen(path) + 1);
    if (unpack->folders->implied.overflowed) {
        files_close(next_fd);
        return error_set(error, ERROR_LIMIT, "the layer has too many directories");
    }
    files_close(way->fd);
    way->fd = next_fd;
    return 0;
}

static int enter(struct way *way, const char *name, struct error *error)
{
    char path[PATH_MAX];
    struct stat status;
    int size =
        snprintf(path, sizeof(path), "%s%s%s", way->done, way->done[0] == '\0' ? "" : "/", name);
    if (size < 0 || (size_t)size >= sizeof(path))
        return error_set(error, ERROR_LIMIT, "its path is too long after resolving links");
    if (fstatat(way->fd, name, &status, AT_SYMLINK_NOFOLLOW) < 0) {
        if (errno != ENOENT)
            return error_set_errno(error, errno, "stat");
        unsigned int turns_count = way->turns_count;
        if (make_directory(way, name, path, error) < 0)
            return -1;
        if (way->turns_count != turns_count)
            return 0; /* A link restarted the walk at the root. */
    } else if (S_ISLNK(status.st_mode)) {
        return follow(way, way->unpack->root_fd, path, error);
    } else {
        int next_fd = -1;
        if (layer_directory_open(way->fd, name, false, &next_fd, error) < 0)
            return -1;
        files_close(way->fd);
        way->fd = next_fd;
        way->below_shows = way->below_shows && !rootfs_is_opaque(next_fd);
    }
    memcpy(way->done, path, (size_t)size + 1);
    return 0;
}

static int go(struct way *way, struct error *error)
{
    char name[NAME_MAX + 1];
    int result = begin(way, error);
    while (result == 0) {
        char *start = way->rest + strspn(way->rest, "/");
        size_t size_bytes = strcspn(start, "/");
        if (size_bytes == 0)
            return 0;
        if (size_bytes > NAME_MAX)
            return error_set_errno(error, ENAMETOOLONG, "its directory");
        memcpy(name, start, size_bytes);
        name[size_bytes] = '\0';
        memmove(way->rest, start + size_bytes, strlen(start + size_bytes) + 1);
        const char *slash = strrchr(way->done, '/');
        if (strcmp(name, "..") == 0)
            result =
                turn(way, way->done, slash == NULL ? 0 : (size_t)(slash - way->done), "", error);
        else if (strcmp(name, ".") != 0)
            result = enter(way, name, error);
    }
    return result;
}

int layer_folder_open(struct unpack *unpack, const char *folder, char ret_real[static PATH_MAX],
                      int *ret_fd, struct error *error)
{
    struct way way = {.unpack = unpack, .fd = -1};
    memcpy(way.rest, folder, strlen(folder) + 1);
    if (go(&way, error) < 0) {
        files_close(way.fd);
        return -1;
    }
    memcpy(ret_real, way.done, strlen(way.done) + 1);
    *ret_fd = way.fd;
    return 0;
}
