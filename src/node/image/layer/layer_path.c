/* Sanitizes tar paths and creates the directories of a layer. */
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "base/text.h"
#include "src/node/image/files.h"
#include "src/node/image/layer/layer_internal.h"

#define WHITEOUT_PREFIX       ".wh."
#define WHITEOUT_PREFIX_BYTES (sizeof(WHITEOUT_PREFIX) - 1)

int layer_path_parse(const struct image_limits *limits, const char *name,
                     struct layer_path *ret_path, struct error *error)
{
    struct layer_path *path = ret_path;
    size_t used_bytes = 0;
    size_t base_start = 0;
    uint32_t depth = 0;
    while (*name != '\0') {
        size_t part_bytes = strcspn(name, "/");
        if (part_bytes == 2 && memcmp(name, "..", 2) == 0)
            return error_set(error, ERROR_DENIED, "the layer entry's name contains \"..\"");
        if (part_bytes > 0 && !(part_bytes == 1 && name[0] == '.')) {
            if (used_bytes + part_bytes + 2 > sizeof(path->text) ||
                used_bytes + part_bytes + 1 > limits->path_bytes_max)
                return error_set(error, ERROR_LIMIT,
                                 "the layer entry's name is longer than %u bytes",
                                 limits->path_bytes_max);
            if (++depth > limits->path_depth_max)
                return error_set(error, ERROR_LIMIT,
                                 "the layer entry's name has more than %u components",
                                 limits->path_depth_max);
            if (used_bytes > 0)
                path->text[used_bytes++] = '/';
            base_start = used_bytes;
            memcpy(path->text + used_bytes, name, part_bytes);
            used_bytes += part_bytes;
        }
        name += part_bytes + (name[part_bytes] == '/');
    }
    path->text[used_bytes] = '\0';
    path->base = path->text + base_start;
    size_t parent_bytes = base_start > 0 ? base_start - 1 : 0;
    memcpy(path->parent, path->text, parent_bytes);
    path->parent[parent_bytes] = '\0';
    return 0;
}

bool layer_path_is_inside_whiteout(const struct layer_path *path)
{
    return strncmp(path->parent, WHITEOUT_PREFIX, WHITEOUT_PREFIX_BYTES) == 0 ||
           strstr(path->parent, "/" WHITEOUT_PREFIX) != NULL;
}

bool layer_is_whiteout(const struct stat *status)
{
    return S_ISCHR(status->st_mode) && status->st_rdev == makedev(0, 0);
}

void layer_parent_forget(struct unpack *unpack)
{
    fd_close(unpack->parent_fd);
    unpack->parent_fd = -1;
}

/* Removes a file that is in the way of a directory. Returns 1 if it was a whiteout, in which case
 * the directory must become opaque. For any other file, returns 0 if `replace` is set, and fails
 * otherwise. */
static int remove_obstacle(int dir_fd, const char *name, bool replace, struct error *error)
{
    struct stat status;
    if (fstatat(dir_fd, name, &status, AT_SYMLINK_NOFOLLOW) < 0)
        return error_set_errno(error, errno, "cannot stat a file in the unpacked layer");
    bool whiteout = layer_is_whiteout(&status);
    if (!whiteout && !replace)
        return error_set(error, ERROR_DENIED, "its path passes through a %s in the same layer",
                         S_ISLNK(status.st_mode) ? "symbolic link" : "file");
    if (unlinkat(dir_fd, name, 0) < 0)
        return error_set_errno(error, errno, "cannot remove a file to replace it with a directory");
    return whiteout ? 1 : 0;
}

static int open_new(int dir_fd, const char *name, int *ret_fd, struct error *error)
{
    int fd = files_open_beneath(dir_fd, name, O_RDONLY | O_DIRECTORY, 0);
    if (fd < 0)
        return error_set_errno(error, errno,
                               "cannot open a newly created directory in the unpacked layer");
    /* Set the mode explicitly, because mkdir() applies the umask. */
    if (fchmod(fd, 0755) < 0) {
        fd_close(fd);
        return error_set_errno(error, errno, "cannot set the mode of the extracted file");
    }
    *ret_fd = fd;
    return 0;
}

int layer_directory_open(struct unpack *unpack, int dir_fd, const char *parent, const char *name,
                         bool replace, int *ret_fd, struct error *error)
{
    int opaque = 0;
    for (int attempt = 0; attempt < 2; attempt++) {
        if (mkdirat(dir_fd, name, 0755) == 0)
            return opaque > 0 && layer_set_opaque(unpack, parent, name, error) < 0
                       ? -1
                       : open_new(dir_fd, name, ret_fd, error);
        if (errno != EEXIST)
            return error_set_errno(error, errno, "cannot create a directory in the unpacked layer");
        int fd = files_open_beneath(dir_fd, name, O_RDONLY | O_DIRECTORY, 0);
        if (fd >= 0) {
            *ret_fd = fd;
            return 0;
        }
        if (errno != ENOTDIR && errno != ELOOP)
            return error_set_errno(error, errno, "cannot open a directory");
        opaque = remove_obstacle(dir_fd, name, replace, error);
        if (opaque < 0)
            return -1;
    }
    return error_set(error, ERROR_INTERNAL, "another process is modifying the layer");
}

int layer_parent_open(struct unpack *unpack, const char *parent, int *ret_fd, struct error *error)
{
    int fd = -1;
    if (unpack->parent_fd >= 0 && string_equal(unpack->parent_path, parent)) {
        *ret_fd = unpack->parent_fd;
        return 0;
    }
    layer_parent_forget(unpack);
    if (layer_resolve_directory(unpack, parent, unpack->parent_real, &fd, error) < 0)
        return -1;
    unpack->parent_fd = fd;
    memcpy(unpack->parent_path, parent, strlen(parent) + 1);
    *ret_fd = fd;
    return 0;
}
