#include "src/node/image/layer/rootfs.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "base/memory.h"
#include "base/text.h"
#include "os/user_namespace.h"
#include "src/node/image/files.h"

/* Maximum links per path, as in the kernel (path_resolution(7)). */
#define SYMLINKS_MAX 40

/* A position in the merged tree. `path` has no symbolic links, "." or "..", and `layer_fds` are the
 * layers visible there, topmost first. */
struct walk {
    int *layer_fds;
    size_t layers_count;
    char path[PATH_MAX]; /* Relative to each layer; "" for the root. */
};

enum found { FOUND_NOTHING, FOUND_DIRECTORY, FOUND_OTHER };

const char *rootfs_opaque_attribute(void)
{
    return in_user_namespace() ? ROOTFS_USER_OPAQUE : ROOTFS_OPAQUE;
}

bool rootfs_is_opaque(int dir_fd)
{
    char value = 0;
    return fgetxattr(dir_fd, rootfs_opaque_attribute(), &value, 1) == 1 && value == 'y';
}

/* Looks up `path` in one layer. A whiteout is FOUND_OTHER with `*ret_mode` 0. */
static enum found lookup(int layer_fd, const char *path, mode_t *ret_mode, bool *ret_opaque)
{
    struct stat status;
    enum found found = FOUND_OTHER;
    int fd = files_open_beneath(layer_fd, path, O_PATH, 0);
    if (fd < 0 || fstat(fd, &status) < 0) {
        fd_close(fd);
        return FOUND_NOTHING;
    }
    *ret_mode = status.st_mode;
    if (S_ISCHR(status.st_mode) && status.st_rdev == makedev(0, 0))
        *ret_mode = 0;
    fd_close(fd);
    if (S_ISDIR(status.st_mode)) {
        found = FOUND_DIRECTORY;
        fd = files_open_beneath(layer_fd, path, O_RDONLY | O_DIRECTORY, 0);
        *ret_opaque = fd >= 0 && rootfs_is_opaque(fd);
        fd_close(fd);
    }
    return found;
}

/* Descends to `path`. For a directory, drops the layers that do not contribute to it. For anything
 * else, `*ret_layer_fd` and `*ret_mode` refer to the topmost layer that has it. */
static enum found step(struct walk *walk, const char *path, int *ret_layer_fd, mode_t *ret_mode)
{
    enum found result = FOUND_NOTHING;
    size_t kept = 0;
    for (size_t i = 0; i < walk->layers_count; i++) {
        mode_t mode = 0;
        bool opaque = false;
        enum found found = lookup(walk->layer_fds[i], path, &mode, &opaque);
        if (found == FOUND_NOTHING)
            continue;
        if (found == FOUND_OTHER) {
            if (result == FOUND_NOTHING && mode != 0) {
                *ret_layer_fd = walk->layer_fds[i];
                *ret_mode = mode;
                result = FOUND_OTHER;
            }
            break; /* A non-directory hides the lower layers. */
        }
        result = FOUND_DIRECTORY;
        walk->layer_fds[kept++] = walk->layer_fds[i];
        if (opaque)
            break;
    }
    if (result == FOUND_DIRECTORY)
        walk->layers_count = kept;
    return result;
}

enum rootfs_found rootfs_lookup(const int *layer_fds, size_t layers_count, const char *path,
                                struct stat *ret_status, int *ret_layer_fd)
{
    struct walk walk = {.layer_fds = MEM_NEW_ARRAY(int, layers_count + 1),
                        .layers_count = layers_count};
    enum found found = FOUND_DIRECTORY;
    mode_t mode = 0;
    size_t size_bytes = 0;
    if (strlen(path) >= sizeof(walk.path))
        found = FOUND_NOTHING;
    if (layers_count > 0)
        memcpy(walk.layer_fds, layer_fds, layers_count * sizeof(layer_fds[0]));
    while (found == FOUND_DIRECTORY && path[size_bytes] != '\0') {
        size_bytes += strspn(path + size_bytes, "/");
        size_bytes += strcspn(path + size_bytes, "/");
        memcpy(walk.path, path, size_bytes);
        walk.path[size_bytes] = '\0';
        found = step(&walk, walk.path, ret_layer_fd, &mode);
    }
    if (found == FOUND_DIRECTORY && walk.layers_count > 0)
        *ret_layer_fd = walk.layer_fds[0];
    mem_free(walk.layer_fds);
    if (found == FOUND_NOTHING || path[size_bytes] != '\0' || layers_count == 0)
        return ROOTFS_NOTHING;
    int fd = files_open_beneath(*ret_layer_fd, path, O_PATH, 0);
    int result = fd < 0 ? -1 : fstat(fd, ret_status);
    fd_close(fd);
    if (result < 0)
        return ROOTFS_NOTHING;
    if (found == FOUND_DIRECTORY)
        return ROOTFS_DIRECTORY;
    return S_ISLNK(mode) ? ROOTFS_LINK : ROOTFS_OTHER;
}

int rootfs_read_link(int dir_fd, const char *path, char ret_target[static PATH_MAX],
                     struct error *error)
{
    fd_auto_t fd = files_open_beneath(dir_fd, path, O_PATH, 0);
    ssize_t size = fd < 0 ? -1 : readlinkat(fd, "", ret_target, PATH_MAX - 1);
    if (size < 0)
        return error_set_errno(error, errno, "cannot read the symbolic link");
    ret_target[size] = '\0';
    return 0;
}

/* Reads the symbolic link `path` and prepends its target to `rest`. Afterward, `rest` is relative
 * to the root. */
static int follow(int layer_fd, const char *path, const char *parent, char *rest,
                  struct error *error)
{
    char target[PATH_MAX];
    char joined[PATH_MAX];
    if (rootfs_read_link(layer_fd, path, target, error) < 0)
        return -1;
    int joined_bytes =
        snprintf(joined, sizeof(joined), "%s/%s/%s", target[0] == '/' ? "" : parent, target, rest);
    if (joined_bytes < 0 || (size_t)joined_bytes >= sizeof(joined))
        return error_set(error, ERROR_INVALID,
                         "the path in the image is too long after resolving links");
    memcpy(rest, joined, (size_t)joined_bytes + 1);
    return 0;
}

/* Removes the next component from `rest`. The component is "" at the end. */
static void take_component(char *rest, char component[static NAME_MAX + 1], bool *ret_too_long)
{
    char *start = rest + strspn(rest, "/");
    size_t size_bytes = strcspn(start, "/");
    *ret_too_long = size_bytes > NAME_MAX;
    if (*ret_too_long)
        return;
    memcpy(component, start, size_bytes);
    component[size_bytes] = '\0';
    memmove(rest, start + size_bytes, strlen(start + size_bytes) + 1);
}

/* A path resolution in progress: the current position and the remaining path. */
struct resolution {
    struct walk walk;
    const int *all_fds; /* All layers, topmost first. */
    size_t all_count;
    char rest[PATH_MAX];
    unsigned int restarts; /* Number of symbolic links and ".." components followed so far. */
};

static int start_again(struct resolution *resolution, struct error *error)
{
    /* Add 1, because the first call is not caused by a link. */
    if (++resolution->restarts > SYMLINKS_MAX + 1)
        return error_set(error, ERROR_INVALID, "the path in the image has too many symbolic links");
    memcpy(resolution->walk.layer_fds, resolution->all_fds,
           resolution->all_count * sizeof(resolution->all_fds[0]));
    resolution->walk.layers_count = resolution->all_count;
    resolution->walk.path[0] = '\0';
    return 0;
}

/* Handles "..". The current path has no links, so its parent is found lexically and then walked
 * again from the root to find the visible layers. */
static int go_up(struct resolution *resolution, struct error *error)
{
    char joined[PATH_MAX];
    const char *path = resolution->walk.path;
    const char *slash = strrchr(path, '/');
    int size = snprintf(joined, sizeof(joined), "%.*s/%s", slash == NULL ? 0 : (int)(slash - path),
                        path, resolution->rest);
    if (size < 0 || (size_t)size >= sizeof(joined))
        return error_set(error, ERROR_INVALID,
                         "the path in the image is too long after resolving links");
    memcpy(resolution->rest, joined, (size_t)size + 1);
    return start_again(resolution, error);
}

/* Descends one component. Returns 1 on reaching the final regular file, which is in
 * `*ret_layer_fd`. */
static int go_down(struct resolution *resolution, const char *component, int *ret_layer_fd,
                   struct error *error)
{
    struct walk *walk = &resolution->walk;
    char next[PATH_MAX];
    mode_t mode = 0;
    int size = snprintf(next, sizeof(next), "%s%s%s", walk->path, walk->path[0] == '\0' ? "" : "/",
                        component);
    if (size < 0 || (size_t)size >= sizeof(next))
        return error_set(error, ERROR_INVALID,
                         "the path in the image is too long after resolving links");
    enum found found = step(walk, next, ret_layer_fd, &mode);
    if (found == FOUND_NOTHING)
        return error_set(error, ERROR_NOT_FOUND, "the path is not in the image");
    if (found == FOUND_OTHER && S_ISLNK(mode)) {
        if (follow(*ret_layer_fd, next, walk->path, resolution->rest, error) < 0)
            return -1;
        return start_again(resolution, error);
    }
    memcpy(walk->path, next, (size_t)size + 1);
    if (found == FOUND_DIRECTORY)
        return 0;
    bool is_end = resolution->rest[strspn(resolution->rest, "/")] == '\0';
    if (!is_end || !S_ISREG(mode))
        return error_set(error, ERROR_INVALID, "the path in the image is not a regular file");
    return 1;
}

static int resolve(struct resolution *resolution, int *ret_layer_fd, struct error *error)
{
    char component[NAME_MAX + 1];
    int result = start_again(resolution, error);
    while (result == 0) {
        bool is_too_long = false;
        take_component(resolution->rest, component, &is_too_long);
        if (is_too_long)
            result =
                error_set(error, ERROR_INVALID, "a component of the path in the image is too long");
        else if (component[0] == '\0')
            result =
                error_set(error, ERROR_INVALID, "the path in the image is a directory, not a file");
        else if (string_equal(component, ".."))
            result = go_up(resolution, error);
        else if (!string_equal(component, "."))
            result = go_down(resolution, component, ret_layer_fd, error);
    }
    return result < 0 ? -1 : 0;
}

static int read_merged(const struct image *image, int *layer_fds, const char *path,
                       size_t size_bytes_max, struct buf *contents, struct error *error)
{
    int layer_fd = -1;
    MEM_AUTO struct resolution *resolution = MEM_NEW(struct resolution);
    resolution->all_fds = layer_fds;
    resolution->all_count = image->lowerdirs.count;
    resolution->walk.layer_fds = MEM_NEW_ARRAY(int, resolution->all_count);
    TEXT_COPY(resolution->rest, path);
    int result = resolve(resolution, &layer_fd, error);
    if (result == 0)
        result = files_read(layer_fd, resolution->walk.path, size_bytes_max, contents, error);
    mem_free(resolution->walk.layer_fds);
    return result;
}

int rootfs_read(const struct image *image, const char *path, size_t size_bytes_max,
                struct buf *contents, struct error *error)
{
    size_t count = image->lowerdirs.count;
    MEM_AUTO int *layer_fds = MEM_NEW_ARRAY(int, count);
    int result = 0;
    size_t opened = 0;
    for (; result == 0 && opened < count; opened++) {
        layer_fds[opened] =
            open(image->lowerdirs.items[opened], O_PATH | O_DIRECTORY | O_CLOEXEC | O_NOFOLLOW);
        if (layer_fds[opened] < 0)
            result =
                error_set_errno(error, errno, "cannot open %s", image->lowerdirs.items[opened]);
    }
    if (result == 0)
        result = read_merged(image, layer_fds, path, size_bytes_max, contents, error);
    for (size_t i = 0; i < opened; i++)
        fd_close(layer_fds[i]);
    return result < 0 ? error_prefix(error, "cannot read %s in the image", path) : 0;
}
