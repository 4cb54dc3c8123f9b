/* Copies files with their metadata, by the rules of BuildKit's COPY. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "base/text.h"
#include "dirtree/dirtree.h"
#include "dockerfile/mode.h"
#include "os/file.h"
#include "runtime/root.h"
#include "src/features/builds/agent/builder/files.h"

#define PIECE_BYTES ((size_t)256 << 10)

struct copier {
    const struct copy_options *options;
    const char *target;
    bool has_owners;
    json_t *linked; /* Maps the inodes of hard-linked files to the path of their first copy. */
    /* The entry being copied, and its destination. */
    const struct source_entry *entry;
    char path[PATH_MAX];
    int parent_fd;
    const char *name;
};

/* ---- Owner, mode, attributes and time */

static int set_attribute(void *context, const char *name, struct bytes value, struct error *error)
{
    return setxattr(context, name, value.data, value.size_bytes, 0) == 0 || errno == ENOTSUP
               ? 0
               : error_set_errno(error, errno, "cannot set extended attribute %s", name);
}

static int set_time(const struct copier *copier, struct error *error)
{
    const struct timespec times[2] = {copier->entry->status.st_mtim, copier->entry->status.st_mtim};
    return utimensat(copier->parent_fd, copier->name, times, AT_SYMLINK_NOFOLLOW) == 0
               ? 0
               : error_set_errno(error, errno, "cannot set the modification time");
}

/* The owner is set first, because chown clears setuid bits and capabilities. */
static int set_metadata(const struct copier *copier, struct error *error)
{
    char path[FD_PATH_BYTES_MAX];
    const struct stat *status = &copier->entry->status;
    const struct image_user own = {copier->has_owners ? status->st_uid : 0,
                                   copier->has_owners ? status->st_gid : 0};
    const struct image_user *owner = copier->options->owner != NULL ? copier->options->owner : &own;
    const char *change = copier->options->mode;
    mode_t mode = change != NULL ? (mode_t)dockerfile_chmod(change, status->st_mode)
                                 : status->st_mode & 07777;
    int fd = openat(copier->parent_fd, copier->name, O_PATH | O_NOFOLLOW | O_CLOEXEC);
    int result = fd < 0 || fchownat(fd, "", owner->uid, owner->gid, AT_EMPTY_PATH) < 0 ||
                         (!S_ISLNK(status->st_mode) && chmod(fd_path(fd, path), mode) < 0)
                     ? error_set_errno(error, errno, "cannot set the owner and mode")
                 : copier->has_owners
                     ? source_each_attribute(copier->entry, set_attribute, path, error)
                     : 0;
    fd_close(fd);
    return result < 0 ? -1 : set_time(copier, error);
}

/* ---- Files */

static int copy_contents(int from_fd, int to_fd, struct error *error)
{
    static char piece[PIECE_BYTES];
    ssize_t size_bytes = 0;
    while ((size_bytes = copy_file_range(from_fd, NULL, to_fd, NULL, PIECE_BYTES * 64, 0)) > 0)
        ;
    if (size_bytes == 0)
        return 0;
    /* copy_file_range() may fail across file systems, so continue with read() and write(). */
    while ((size_bytes = read(from_fd, piece, sizeof(piece))) > 0)
        if (fd_write_all(to_fd, piece, (size_t)size_bytes) < 0)
            return error_set_errno(error, errno, "cannot write the file");
    return size_bytes < 0 ? error_set_errno(error, errno, "cannot read the file") : 0;
}

static int create_regular(const struct copier *copier, struct error *error)
{
    char path[FD_PATH_BYTES_MAX];
    fd_auto_t to_fd =
        openat(copier->parent_fd, copier->name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (to_fd < 0)
        return error_set_errno(error, errno, "cannot create the file");
    fd_auto_t from_fd = open(fd_path(copier->entry->fd, path), O_RDONLY | O_CLOEXEC | O_NOCTTY);
    return from_fd < 0 ? error_set_errno(error, errno, "cannot open the file")
                       : copy_contents(from_fd, to_fd, error);
}

/* Returns true if the file is a hard link to one that was already copied, and is now linked. */
static bool link_to_earlier(const struct copier *copier)
{
    char inode[48];
    const struct stat *status = &copier->entry->status;
    if (status->st_nlink < 2)
        return false;
    TEXT_FORMAT(inode, "%jx %jx", (uintmax_t)status->st_dev, (uintmax_t)status->st_ino);
    const char *earlier = json_string_value(json_object_get(copier->linked, inode));
    if (earlier == NULL) {
        json_object_set_new(copier->linked, inode, json_string_nocheck(copier->path));
        return false;
    }
    fd_auto_t fd = path_open_parent(copier->options->root_fd, earlier, false);
    return fd >= 0 && linkat(fd, path_base(earlier), copier->parent_fd, copier->name, 0) == 0;
}

static int create_link(const struct copier *copier, struct error *error)
{
    char target[PATH_MAX];
    ssize_t size_bytes = readlinkat(copier->entry->fd, "", target, sizeof(target) - 1);
    if (size_bytes < 0)
        return error_set_errno(error, errno, "cannot read the symbolic link");
    target[size_bytes] = '\0';
    return symlinkat(target, copier->parent_fd, copier->name) == 0
               ? 0
               : error_set_errno(error, errno, "cannot create the symbolic link");
}

static int copy_file(const struct copier *copier, mode_t existing, struct error *error)
{
    mode_t mode = copier->entry->status.st_mode;
    if (S_ISDIR(existing) && copier->options->implied == NULL)
        return error_set(error, ERROR_EXISTS, "cannot overwrite a directory with a file");
    if (existing != 0 && dirtree_remove(copier->parent_fd, copier->name) < 0)
        return error_set_errno(error, errno, "cannot replace the existing file");
    if (S_ISREG(mode) && link_to_earlier(copier))
        return 0;
    int result = S_ISREG(mode)   ? create_regular(copier, error)
                 : S_ISLNK(mode) ? create_link(copier, error)
                 : mkfifoat(copier->parent_fd, copier->name, 0600) < 0
                     ? error_set_errno(error, errno, "cannot create the named pipe")
                     : 0;
    return result < 0 ? -1 : set_metadata(copier, error);
}

/* ---- Directories */

/* An existing directory gets the source's metadata, unless it is only there as a parent. */
static int copy_directory(const struct copier *copier, mode_t existing, struct error *error)
{
    const struct copy_options *options = copier->options;
    if (json_object_get(options->implied, copier->entry->path) != NULL)
        return path_create_directories(options->root_fd, copier->path, NULL, error);
    if (copier->entry->leaving)
        return set_time(copier, error);
    if (S_ISDIR(existing))
        return copier->entry->is_only_parent ? 0 : set_metadata(copier, error);
    if (existing != 0 && options->implied == NULL)
        return error_set(error, ERROR_EXISTS, "cannot overwrite a %s with a directory",
                         S_ISLNK(existing) ? "symbolic link" : "file");
    if ((existing != 0 && unlinkat(copier->parent_fd, copier->name, 0) < 0) ||
        mkdirat(copier->parent_fd, copier->name, 0700) < 0)
        return error_set_errno(error, errno, "cannot create the directory");
    return set_metadata(copier, error);
}

static int copy_entry(void *context, const struct source_entry *entry, struct error *error)
{
    struct copier *copier = context;
    struct stat existing;
    mode_t mode = entry->status.st_mode;
    if (!S_ISDIR(mode) && !S_ISREG(mode) && !S_ISLNK(mode) && !S_ISFIFO(mode))
        return 0; /* Layers contain no sockets or devices. */
    if (path_format(copier->path, copier->target, entry->path, error) < 0)
        return -1;
    copier->entry = entry;
    copier->name = path_base(copier->path);
    copier->parent_fd = path_open_parent(copier->options->root_fd, copier->path, false);
    if (copier->parent_fd < 0)
        return error_set_errno(error, errno, "%s", copier->path);
    if (fstatat(copier->parent_fd, copier->name, &existing, AT_SYMLINK_NOFOLLOW) < 0)
        existing.st_mode = 0;
    int result = S_ISDIR(mode) ? copy_directory(copier, existing.st_mode, error)
                               : copy_file(copier, existing.st_mode, error);
    fd_close(copier->parent_fd);
    return result < 0 ? error_prefix(error, "%s", copier->path) : 0;
}

int copy_files(const struct source *source, const char *path, const char *target,
               const struct copy_options *options, struct error *error)
{
    struct copier copier = {.options = options,
                            .target = target,
                            .has_owners = source->has_owners,
                            .linked = json_object()};
    int result = source_walk(source, path, copy_entry, &copier, error);
    json_decref(copier.linked);
    return result;
}
