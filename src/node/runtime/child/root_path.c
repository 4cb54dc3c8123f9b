/* Resolves paths inside a container's root file system. Its symbolic links are untrusted, and must
 * not lead out of it. */
#include "runtime/root.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include <sys/stat.h>

#include "os/file.h"
#include "src/node/runtime/child/sys.h"

#define LINKS_MAX                                                                                  \
    40 /* Maximum symbolic links to follow, as in the kernel (path_resolution(7)).                 \
        */

static uint64_t resolve_flags(bool no_links)
{
    return RESOLVE_IN_ROOT | RESOLVE_NO_MAGICLINKS | (no_links ? RESOLVE_NO_SYMLINKS : 0);
}

int root_open(int root_fd, const char *path, bool no_links)
{
    return sys_openat2(root_fd, path, O_PATH | O_CLOEXEC, 0, resolve_flags(no_links));
}

static int open_dir(int root_fd, const char *path, bool no_links)
{
    return sys_openat2(root_fd, path, O_PATH | O_DIRECTORY | O_CLOEXEC, 0, resolve_flags(no_links));
}

/* A path being resolved inside the root. The kernel does not follow dangling symbolic links, so the
 * walk substitutes the link's target and starts over. */
struct cursor {
    char path[PATH_MAX];
    unsigned links_count;
    mode_t mode; /* Mode of created directories. */
};

static int cursor_init(struct cursor *cursor, const char *path)
{
    size_t length = strlen(path);
    cursor->links_count = 0;
    cursor->mode = 0755;
    if (length >= sizeof(cursor->path)) {
        errno = ENAMETOOLONG;
        return -1;
    }
    memcpy(cursor->path, path, length + 1);
    return 0;
}

/* Replaces the component [start, end), a symbolic link in `parent_fd`, with its target. An absolute
 * target restarts at the root. Fails with ENOENT if the component is not a link. */
static int cursor_follow(struct cursor *cursor, int parent_fd, size_t start, size_t end)
{
    char name[NAME_MAX + 1];
    char target[PATH_MAX];
    char joined[PATH_MAX];
    if (end - start >= sizeof(name) || ++cursor->links_count > LINKS_MAX) {
        errno = ELOOP;
        return -1;
    }
    memcpy(name, cursor->path + start, end - start);
    name[end - start] = 0;
    ssize_t length = readlinkat(parent_fd, name, target, sizeof(target) - 1);
    if (length < 0) {
        errno = ENOENT;
        return -1;
    }
    target[length] = 0;
    int chars = snprintf(joined, sizeof(joined), "%.*s%s%s", target[0] == '/' ? 0 : (int)start,
                         cursor->path, target, cursor->path + end);
    if (chars < 0 || (size_t)chars >= sizeof(joined)) {
        errno = ENAMETOOLONG;
        return -1;
    }
    memcpy(cursor->path, joined, (size_t)chars + 1);
    return 0;
}

/* Creates a directory with `mode`, whatever the umask. Another container of the pod may replace it
 * with a symbolic link at once, so the mode is set through a descriptor. */
static int create_dir(int parent_fd, const char *name, mode_t mode)
{
    if (mkdirat(parent_fd, name, mode) < 0)
        return -1;
    if (mode == 0755)
        return 0;
    fd_auto_t fd = openat(parent_fd, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0)
        return -1;
    return fchmod(fd, mode);
}

/* Opens the directory named by the first `end` bytes of the path. Creates the last component in
 * `parent_fd` if it is missing. Fails with ENOENT if that component is a dangling link. */
static int step_into(int root_fd, int parent_fd, struct cursor *cursor, size_t start, size_t end,
                     bool no_links)
{
    char *path = cursor->path;
    char saved = path[end];
    path[end] = 0;
    int fd = open_dir(root_fd, path, no_links);
    /* EEXIST means that the name is a link, or that another container has just created the
     * directory in a shared volume. */
    if (fd < 0 && errno == ENOENT &&
        (create_dir(parent_fd, path + start, cursor->mode) == 0 || errno == EEXIST))
        fd = open_dir(root_fd, path, no_links);
    path[end] = saved;
    return fd;
}

/* Opens the path from the root, creating directories. Rewrites the path when it follows dangling
 * links. */
static int walk(int root_fd, struct cursor *cursor, bool no_links)
{
    int fd = open_dir(root_fd, "/", no_links);
    size_t end = 0;
    while (fd >= 0) {
        size_t start = end + strspn(cursor->path + end, "/");
        if (cursor->path[start] == 0)
            break;
        end = start + strcspn(cursor->path + start, "/");
        int next_fd = step_into(root_fd, fd, cursor, start, end, no_links);
        if (next_fd < 0 && errno == ENOENT && !no_links &&
            cursor_follow(cursor, fd, start, end) == 0) {
            next_fd = open_dir(root_fd, "/", no_links);
            end = 0;
        }
        fd_close(fd);
        fd = next_fd;
    }
    return fd;
}

int root_open_dir(int root_fd, const char *path, bool no_links)
{
    struct cursor cursor;
    return cursor_init(&cursor, path) < 0 ? -1 : walk(root_fd, &cursor, no_links);
}

int root_create_dir(int root_fd, const char *path, mode_t mode)
{
    struct cursor cursor;
    if (cursor_init(&cursor, path) < 0)
        return -1;
    cursor.mode = mode;
    return walk(root_fd, &cursor, false);
}

/* Opens the parent of the last path component, which starts at byte `*ret_start`. */
static int open_parent(int root_fd, struct cursor *cursor, size_t *ret_start)
{
    struct cursor parent = {.links_count = cursor->links_count, .mode = cursor->mode};
    const char *slash = strrchr(cursor->path, '/');
    if (slash == NULL || slash[1] == 0) {
        errno = EISDIR;
        return -1;
    }
    *ret_start = (size_t)(slash - cursor->path) + 1;
    memcpy(parent.path, cursor->path, *ret_start);
    parent.path[*ret_start] = 0;
    return walk(root_fd, &parent, false);
}

int root_open_file(int root_fd, const char *path)
{
    const uint64_t flags = O_RDONLY | O_CREAT | O_CLOEXEC | O_NONBLOCK | O_NOCTTY;
    struct cursor cursor;
    size_t start;
    int fd = root_open(root_fd, path, false);
    if (fd >= 0 || errno != ENOENT || cursor_init(&cursor, path) < 0)
        return fd;
    for (;;) {
        int parent_fd = open_parent(root_fd, &cursor, &start);
        if (parent_fd < 0)
            return -1;
        /* O_CREAT creates the target of a dangling link, but not its parent directories. */
        int file_fd = sys_openat2(root_fd, cursor.path, flags, 0644, resolve_flags(false));
        if (file_fd >= 0) {
            close(file_fd);
            close(parent_fd);
            return root_open(root_fd, cursor.path, false);
        }
        int result =
            errno == ENOENT ? cursor_follow(&cursor, parent_fd, start, strlen(cursor.path)) : -1;
        fd_close(parent_fd);
        if (result < 0)
            return -1;
    }
}

const char *fd_path(int fd, char text[static FD_PATH_BYTES_MAX])
{
    snprintf(text, FD_PATH_BYTES_MAX, "/proc/self/fd/%d", fd);
    return text;
}
