/* Storage in a directory. It may be on another computer's disk, so its contents are untrusted: no
 * symbolic link is followed, and only regular files are read. */
#include <dirent.h>
#include <inttypes.h>
#include <limits.h>
#include <sodium.h>
#include <string.h>

#include "base/memory.h"
#include "base/text.h"
#include "os/clock.h"
#include "os/file.h"
#include "os/space.h"
#include "src/node/dirtree/open.h"
#include "src/node/repository/storage/backend.h"

#define TEMPORARY_PREFIX ".shoal-incomplete-"
/* A temporary file of this age was left by a crash. */
#define TEMPORARY_MS_MAX (3600 * 1000)

struct directory {
    struct storage storage;
    int fd;
    enum space_level free_level;
};

/* Opens the directory that contains `path`, and returns the file's name in it. */
static int open_parent(const struct directory *directory, const char *path, bool may_create,
                       const char **ret_name)
{
    int fd = open_beneath(directory->fd, ".", O_DIRECTORY);
    for (const char *slash; fd >= 0 && (slash = strchr(path, '/')) != NULL; path = slash + 1) {
        char name[STORAGE_FILE_PATH_BYTES];
        TEXT_FORMAT(name, "%.*s", (int)(slash - path), path);
        int below = open_beneath(fd, name, O_DIRECTORY);
        if (below < 0 && errno == ENOENT && may_create &&
            (mkdirat(fd, name, 0700) == 0 || errno == EEXIST) && fsync(fd) == 0)
            below = open_beneath(fd, name, O_DIRECTORY);
        fd_close(fd);
        fd = below;
    }
    *ret_name = path;
    return fd;
}

/* Returns 0, also if the file ends early, or -1 with errno. */
static int read_range(int fd, struct storage_range range, struct buf *out)
{
    uint8_t piece[64 << 10];
    if (lseek(fd, (off_t)range.offset_bytes, SEEK_SET) < 0)
        return -1;
    while (out->size_bytes < range.size_bytes && !out->overflowed) {
        size_t left_bytes = range.size_bytes - out->size_bytes;
        ssize_t count =
            fd_read_full(fd, piece, left_bytes < sizeof(piece) ? left_bytes : sizeof(piece));
        if (count <= 0)
            return (int)count;
        buf_append(out, piece, (size_t)count);
    }
    return 0;
}

static int directory_read(struct storage *storage, const char *path, struct storage_range range,
                          struct buf *out, struct error *error)
{
    struct stat status;
    buf_clear(out);
    int fd = open_file_or_directory(((struct directory *)storage)->fd, path, &status);
    if (fd >= 0 && range.size_bytes == 0)
        range.size_bytes = (size_t)status.st_size;
    int result = fd < 0 ? -1 : read_range(fd, range, out);
    fd_close(fd);
    /* A bad sector or a failed checksum affects only this file. Report it as corrupt, so that a
     * check of the repository can replace it. */
    if (result < 0 && (errno == EIO || errno == EBADMSG || errno == EUCLEAN))
        return error_set(error, ERROR_CORRUPT, "cannot read %s: %s", path, strerror(errno));
    if (result < 0)
        return error_set_errno(error, errno, "cannot read %s", path);
    if (out->size_bytes != range.size_bytes)
        return error_set(error, ERROR_CORRUPT, "%s has the wrong size", path);
    return 0;
}

static bool has_space(const struct directory *directory, size_t size_bytes)
{
    struct space disk;
    return space_of_fd(directory->fd, &disk) < 0 ||
           space_keeps_bytes(&disk, directory->free_level, size_bytes);
}

/* Returns 0, or -1 with errno. */
static int write_atomically(int dir_fd, const char *name, struct bytes contents)
{
    char temporary[sizeof(TEMPORARY_PREFIX) + 16];
    uint64_t random = 0;
    randombytes_buf(&random, sizeof(random));
    TEXT_FORMAT(temporary, TEMPORARY_PREFIX "%016" PRIx64, random);
    int fd = openat(dir_fd, temporary, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (fd < 0)
        return -1;
    bool is_written = fd_write_all(fd, contents.data, contents.size_bytes) == 0 && fsync(fd) == 0;
    fd_close(fd);
    if (is_written && renameat(dir_fd, temporary, dir_fd, name) == 0)
        return fsync(dir_fd);
    int errnum = errno;
    (void)unlinkat(dir_fd, temporary, 0);
    errno = errnum;
    return -1;
}

static int directory_write(struct storage *storage, const char *path, struct bytes contents,
                           bool may_use_reserve, struct error *error)
{
    const struct directory *directory = (struct directory *)storage;
    const char *name = NULL;
    if (!may_use_reserve && directory->free_level != SPACE_NONE &&
        !has_space(directory, contents.size_bytes))
        return error_set(error, ERROR_NO_SPACE, "more data in the repository " SPACE_TOO_LITTLE);
    fd_auto_t dir_fd = open_parent(directory, path, true, &name);
    int result = dir_fd < 0 ? -1 : write_atomically(dir_fd, name, contents);
    return result < 0 ? error_set_errno(error, errno, "cannot write %s", path) : 0;
}

static int directory_remove(struct storage *storage, const char *path, struct error *error)
{
    const char *name = NULL;
    fd_auto_t dir_fd = open_parent((struct directory *)storage, path, false, &name);
    int result = dir_fd < 0 || unlinkat(dir_fd, name, 0) < 0 ? -1 : fsync(dir_fd);
    if (result == 0 || errno == ENOENT)
        return 0;
    error_set_errno(error, errno, "cannot remove %s", path);
    if (error->errnum == EPERM || error->errnum == EACCES)
        error->code = ERROR_DENIED;
    return -1;
}

/* Visits `name` as `prefix` + `name`. Removes it instead if it is an abandoned temporary file. */
static int visit_entry(int dir_fd, const char *prefix, const char *name,
                       const struct storage_listing *listing, struct error *error)
{
    struct stat status;
    char path[2 * (NAME_MAX + 1)];
    TEXT_FORMAT(path, "%s%s", prefix, name);
    if (fstatat(dir_fd, name, &status, AT_SYMLINK_NOFOLLOW) < 0)
        return errno == ENOENT ? 0 : error_set_errno(error, errno, "cannot list %s", listing->path);
    const struct storage_entry entry = {.name = path,
                                        .is_directory = S_ISDIR(status.st_mode),
                                        .size_bytes = (uint64_t)status.st_size,
                                        .modified_ms = (uint64_t)status.st_mtim.tv_sec * 1000 +
                                                       (uint64_t)status.st_mtim.tv_nsec / 1000000};
    if (!string_has_prefix(name, TEMPORARY_PREFIX))
        return listing->visit(listing->context, &entry, error);
    if (entry.modified_ms + TEMPORARY_MS_MAX < wall_now_ms())
        (void)unlinkat(dir_fd, name, 0);
    return 0;
}

static int list_one(const struct directory *directory, const char *prefix,
                    const struct storage_listing *listing, struct error *error)
{
    char path[STORAGE_FILE_PATH_BYTES + NAME_MAX + 4];
    TEXT_FORMAT(path, "./%s/%s", listing->path, prefix);
    int fd = open_beneath(directory->fd, path, O_DIRECTORY), result = 0;
    DIR *dir = fd < 0 ? NULL : fdopendir(fd);
    if (dir == NULL) {
        fd_close(fd);
        return errno == ENOENT ? 0 : error_set_errno(error, errno, "cannot list %s", listing->path);
    }
    while (result == 0) {
        errno = 0;
        const struct dirent *entry = readdir(dir);
        if (entry == NULL && errno != 0)
            result = error_set_errno(error, errno, "cannot list %s", listing->path);
        if (entry == NULL)
            break;
        if (!string_equal(entry->d_name, ".") && !string_equal(entry->d_name, ".."))
            result = visit_entry(fd, prefix, entry->d_name, listing, error);
    }
    closedir(dir);
    return result;
}

struct nested_listing {
    const struct directory *directory;
    const struct storage_listing *listing;
};

static int list_subdirectory(void *context, const struct storage_entry *entry, struct error *error)
{
    const struct nested_listing *nested = context;
    char prefix[NAME_MAX + 2];
    TEXT_FORMAT(prefix, "%s/", entry->name);
    return entry->is_directory ? list_one(nested->directory, prefix, nested->listing, error) : 0;
}

static int directory_list(struct storage *storage, const struct storage_listing *listing,
                          struct error *error)
{
    struct nested_listing nested = {(struct directory *)storage, listing};
    const struct storage_listing outer = {
        .path = listing->path, .visit = list_subdirectory, .context = &nested};
    return list_one(nested.directory, "", listing->is_nested ? &outer : listing, error);
}

static void directory_close(struct storage *storage)
{
    fd_close(((struct directory *)storage)->fd);
    mem_free(storage);
}

static const struct storage_backend backend = {directory_read, directory_write, directory_remove,
                                               directory_list, directory_close};

int storage_open_directory(const struct storage_options *options, struct storage **ret_storage,
                           struct error *error)
{
    int fd = open(options->directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0)
        return error_set(error, ERROR_INVALID, "cannot open the directory %s: %s",
                         options->directory, strerror(errno));
    struct directory *directory = MEM_NEW(struct directory);
    *directory = (struct directory){{.backend = &backend}, fd, options->free_level};
    *ret_storage = &directory->storage;
    return 0;
}
