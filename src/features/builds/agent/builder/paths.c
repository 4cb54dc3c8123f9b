/* Paths inside an image or a build context, whose symbolic links are untrusted. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/text.h"
#include "os/file.h"
#include "runtime/root.h"
#include "src/features/builds/agent/builder/files.h"

#define LINKS_MAX 40 /* As in the kernel (path_resolution(7)). */

int path_format(char ret_path[static PATH_MAX], const char *directory, const char *name,
                struct error *error)
{
    int length =
        snprintf(ret_path, PATH_MAX, "%s%s%s", directory, name[0] != '\0' ? "/" : "", name);
    return length < PATH_MAX
               ? 0
               : error_set(error, ERROR_LIMIT, "a path is longer than %d bytes", PATH_MAX);
}

const char *path_base(const char *path)
{
    const char *slash = strrchr(path, '/');
    return slash != NULL ? slash + 1 : path;
}

int path_resolve(int root_fd, const char *path, char ret_path[static PATH_MAX], struct error *error)
{
    char pending[PATH_MAX];
    char target[PATH_MAX];
    char next[PATH_MAX];
    unsigned int links_count = 0;
    ret_path[0] = '\0';
    if (path_format(pending, path, "", error) < 0)
        return -1;
    for (char *rest = pending; rest != NULL;) {
        const char *name = strsep(&rest, "/");
        if (string_equal(name, "..") && ret_path[0] != '\0')
            *strrchr(ret_path, '/') = '\0';
        if (name[0] == '\0' || string_equal(name, ".") || string_equal(name, ".."))
            continue;
        if (path_format(next, ret_path, name, error) < 0)
            return -1;
        ssize_t length = readlinkat(root_fd, next + 1, target, sizeof(target) - 1);
        if (length < 0) {
            memcpy(ret_path, next, strlen(next) + 1);
            continue;
        }
        target[length] = '\0';
        if (++links_count > LINKS_MAX)
            return error_set_errno(error, ELOOP, "%s", path);
        if (path_format(next, target, rest != NULL ? rest : "", error) < 0)
            return -1;
        rest = memcpy(pending, next, strlen(next) + 1);
        if (target[0] == '/')
            ret_path[0] = '\0';
    }
    return 0;
}

mode_t path_type(int root_fd, const char *path)
{
    struct stat status;
    fd_auto_t fd = root_open(root_fd, path[0] != '\0' ? path : "/", false);
    return fd >= 0 && fstat(fd, &status) == 0 ? status.st_mode & S_IFMT : 0;
}

int path_open_parent(int root_fd, const char *path, bool no_links)
{
    char parent[PATH_MAX + 1];
    TEXT_FORMAT(parent, "/%.*s", (int)(path_base(path) - path), path);
    return root_open(root_fd, parent, no_links);
}

static int create_directory(int root_fd, const char *path, const struct image_user *owner,
                            struct error *error)
{
    mode_t type = path_type(root_fd, path);
    if (type != 0)
        return S_ISDIR(type) ? 0
                             : error_set(error, ERROR_EXISTS,
                                         "%s exists in the image and is not a directory", path);
    fd_auto_t parent_fd = path_open_parent(root_fd, path, true);
    return parent_fd < 0 || mkdirat(parent_fd, path_base(path), 0755) < 0 ||
                   (owner != NULL && fchownat(parent_fd, path_base(path), owner->uid, owner->gid,
                                              AT_SYMLINK_NOFOLLOW) < 0)
               ? error_set_errno(error, errno, "cannot create %s", path)
               : 0;
}

int path_create_directories(int root_fd, const char *path, const struct image_user *owner,
                            struct error *error)
{
    char resolved[PATH_MAX];
    int result = path_resolve(root_fd, path, resolved, error);
    for (char *end = resolved; result == 0 && *end != '\0';) {
        end = strchrnul(end + 1, '/');
        char saved = *end;
        *end = '\0';
        result = create_directory(root_fd, resolved, owner, error);
        *end = saved;
    }
    return result;
}
