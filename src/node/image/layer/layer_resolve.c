/* Resolves a tar entry's parent path to a directory of the layer. Symbolic links are followed as in
 * a container: absolute links start at the layer's root, and no link can escape it. The kernel
 * never follows a link here, because each step opens one name below an open directory. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/text.h"
#include "src/node/image/files.h"
#include "src/node/image/layer/layer_internal.h"

/* Limit on links and ".." per path, equal to the kernel's link limit (path_resolution(7)). */
#define RESTARTS_MAX 40

/* A path resolution in progress. `done` is the part resolved so far, without links or "..", and
 * `fd` is the open directory at `done`. */
struct resolver {
    struct unpack *unpack;
    char done[PATH_MAX]; /* "" for the root. */
    char rest[PATH_MAX];
    int fd;
    unsigned int restarts_count;
};

static int begin(struct resolver *resolver, struct error *error)
{
    if (resolver->restarts_count++ > RESTARTS_MAX)
        return error_set(error, ERROR_INVALID,
                         "the layer entry's path has too many symbolic links");
    fd_close(resolver->fd);
    resolver->done[0] = '\0';
    resolver->fd = files_open_beneath(resolver->unpack->root_fd, ".", O_RDONLY | O_DIRECTORY, 0);
    return resolver->fd < 0
               ? error_set_errno(error, errno, "cannot open the layer's root directory")
               : 0;
}

/* Restarts resolution at the layer's root, with `from`, `middle` and the remaining path joined by
 * "/". */
static int restart(struct resolver *resolver, const char *from, size_t from_bytes,
                   const char *middle, struct error *error)
{
    char joined[PATH_MAX];
    int size = snprintf(joined, sizeof(joined), "%.*s/%s/%s", (int)from_bytes, from, middle,
                        resolver->rest);
    if (size < 0 || (size_t)size >= sizeof(joined))
        return error_set(error, ERROR_LIMIT,
                         "the layer entry's path is too long after resolving links");
    memcpy(resolver->rest, joined, (size_t)size + 1);
    return begin(resolver, error);
}

static int follow(struct resolver *resolver, const char *target, struct error *error)
{
    return restart(resolver, resolver->done, target[0] == '/' ? 0 : strlen(resolver->done), target,
                   error);
}

/* Creates a directory that the tar implies but does not list. It gets its mode and owner from the
 * lower layers, or else the defaults of mkdir(1). If the lower layers have a link there, follows
 * the link instead. */
static int create_directory(struct resolver *resolver, const char *name, const char *path,
                            struct error *error)
{
    struct unpack *unpack = resolver->unpack;
    struct layer_lower lower = {.found = ROOTFS_NOTHING};
    int next_fd = -1;
    if (unpack->has_lower_layers && layer_find_lower(unpack, path, &lower, error) < 0)
        return -1;
    if (lower.found == ROOTFS_LINK)
        return follow(resolver, lower.target, error);
    if (layer_directory_open(unpack, resolver->fd, resolver->done, name, false, &next_fd, error) <
        0)
        return -1;
    if (lower.found == ROOTFS_DIRECTORY &&
        (fchown(next_fd, lower.status.st_uid, lower.status.st_gid) < 0 ||
         fchmod(next_fd, lower.status.st_mode & 07777) < 0)) {
        fd_close(next_fd);
        return error_set_errno(
            error, errno, "cannot set the mode and owner of the layer entry's parent directory");
    }
    buf_append(unpack->implied, path, strlen(path) + 1);
    if (unpack->implied->overflowed) {
        fd_close(next_fd);
        return error_set(error, ERROR_LIMIT, "the layer has too many directories");
    }
    fd_close(resolver->fd);
    resolver->fd = next_fd;
    return 0;
}

static int enter(struct resolver *resolver, const char *name, struct error *error)
{
    char path[PATH_MAX];
    struct stat status;
    int size = snprintf(path, sizeof(path), "%s%s%s", resolver->done,
                        resolver->done[0] == '\0' ? "" : "/", name);
    if (size < 0 || (size_t)size >= sizeof(path))
        return error_set(error, ERROR_LIMIT,
                         "the layer entry's path is too long after resolving links");
    if (fstatat(resolver->fd, name, &status, AT_SYMLINK_NOFOLLOW) < 0) {
        if (errno != ENOENT)
            return error_set_errno(error, errno, "cannot stat a file in the unpacked layer");
        unsigned int restarts_count = resolver->restarts_count;
        if (create_directory(resolver, name, path, error) < 0)
            return -1;
        if (resolver->restarts_count != restarts_count)
            return 0; /* `create_directory` followed a link and restarted at the root. */
    } else if (S_ISLNK(status.st_mode)) {
        char target[PATH_MAX];
        return rootfs_read_link(resolver->fd, name, target, error) < 0
                   ? -1
                   : follow(resolver, target, error);
    } else {
        int next_fd = -1;
        if (layer_directory_open(resolver->unpack, resolver->fd, resolver->done, name, false,
                                 &next_fd, error) < 0)
            return -1;
        fd_close(resolver->fd);
        resolver->fd = next_fd;
    }
    memcpy(resolver->done, path, (size_t)size + 1);
    return 0;
}

static int resolve(struct resolver *resolver, struct error *error)
{
    char name[NAME_MAX + 1];
    int result = begin(resolver, error);
    while (result == 0) {
        char *start = resolver->rest + strspn(resolver->rest, "/");
        size_t size_bytes = strcspn(start, "/");
        if (size_bytes == 0)
            return 0;
        if (size_bytes > NAME_MAX)
            return error_set_errno(error, ENAMETOOLONG,
                                   "cannot resolve the layer entry's parent directory");
        memcpy(name, start, size_bytes);
        name[size_bytes] = '\0';
        memmove(resolver->rest, start + size_bytes, strlen(start + size_bytes) + 1);
        const char *slash = strrchr(resolver->done, '/');
        if (string_equal(name, ".."))
            result = restart(resolver, resolver->done,
                             slash == NULL ? 0 : (size_t)(slash - resolver->done), "", error);
        else if (!string_equal(name, "."))
            result = enter(resolver, name, error);
    }
    return result;
}

int layer_resolve_directory(struct unpack *unpack, const char *directory,
                            char ret_real[static PATH_MAX], int *ret_fd, struct error *error)
{
    struct resolver resolver = {.unpack = unpack, .fd = -1};
    memcpy(resolver.rest, directory, strlen(directory) + 1);
    if (resolve(&resolver, error) < 0) {
        fd_close(resolver.fd);
        return -1;
    }
    memcpy(ret_real, resolver.done, strlen(resolver.done) + 1);
    *ret_fd = resolver.fd;
    return 0;
}
