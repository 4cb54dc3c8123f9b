/* One pass over a mirror's source. While it walks the source, it keeps the corresponding directory
 * of the copy open. */
#include <dirent.h>
#include <linux/fs.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>

#include "base/text.h"
#include "os/clock.h"
#include "os/file.h"
#include "src/node/dirtree/ctime_proof.h"
#include "src/node/dirtree/mirror_internal.h"
#include "src/node/dirtree/open.h"
#include "src/node/dirtree/record.h"
#include "src/node/dirtree/update.h"
#include "src/node/dirtree/walk.h"

#define ID_BYTES 40

struct refresh {
    struct dirtree_mirror *mirror;
    const struct dirtree_pass *pass;
    struct updater updater;
    int to_fd; /* The current directory of the copy. */
    /* The file system's clock minus CLOCK_MONOTONIC. */
    int64_t clock_offset_ms;
    bool can_settle; /* The pass may call settle_contents(). */
    struct error error;
};

/* Returns false if the error ends the pass. A change to the source ends only a final pass. */
static bool fail(struct refresh *refresh, const char *name)
{
    int errnum = errno;
    bool has_changed = errnum == ENOENT || errnum == ESTALE || errnum == ENOTDIR ||
                       errnum == ELOOP || errnum == EINVAL || errnum == ENODATA;
    struct error *error = &refresh->error;
    if (error->code != ERROR_NONE)
        return false;
    if (has_changed && !refresh->pass->is_final)
        return true;
    if (errnum == ETIMEDOUT)
        error_set(error, ERROR_TIMEOUT, "copying the changes took too long");
    else if (errnum == ECANCELED)
        error_set(error, ERROR_UNAVAILABLE, "canceled");
    else if (errnum == ENOSPC)
        error_set(error, ERROR_NO_SPACE, "the copy " SPACE_TOO_LITTLE);
    else if (errnum == EMLINK)
        error_set(error, ERROR_LIMIT,
                  "there are more than %zu files, or a file has too many hard links",
                  DIRTREE_MIRROR_FILES_MAX);
    else
        record_fail(error, errnum, "copy", name);
    if (error->code == ERROR_NOT_FOUND)
        error->code = ERROR_IO;
    return false;
}

/* ---- Detecting changes. The mtime is of no use, since a container can set it. */

static uint64_t ctime_ns(const struct stat *status)
{
    return (uint64_t)status->st_ctim.tv_sec * 1000000000 + (uint64_t)status->st_ctim.tv_nsec;
}

/* Returns true if a change from now on would give the file a different ctime. */
static bool is_settled(const struct refresh *refresh, const struct stat *status)
{
    int64_t now_ms = (int64_t)monotonic_ms() + refresh->clock_offset_ms;
    return llabs(now_ms - (int64_t)(ctime_ns(status) / 1000000)) > DIRTREE_MIRROR_SETTLE_MS;
}

static bool is_unchanged(const struct mirror_entry *entry, const struct stat *source)
{
    return entry->settled_ctime_ns != 0 && entry->settled_ctime_ns == ctime_ns(source) &&
           entry->settled_size_bytes == source->st_size;
}

static bool mirrors(const struct mirror_entry *entry, const struct stat *source)
{
    return entry != NULL && entry->source_inode == source->st_ino &&
           entry->source_device == source->st_dev;
}

/* ---- Giving a name the right inode */

static const char *format_id(dev_t device, ino_t inode, char text[static ID_BYTES])
{
    snprintf(text, ID_BYTES, "%llx-%llx", (unsigned long long)device, (unsigned long long)inode);
    return text;
}

/* Returns the entry of `name` in `dir_fd` if that inode can become an exact copy of `source`. */
static struct mirror_entry *find_copy(struct refresh *refresh, int dir_fd, const char *name,
                                      const struct stat *source)
{
    struct stat copy;
    if (fstatat(dir_fd, name, &copy, AT_SYMLINK_NOFOLLOW) < 0 ||
        (copy.st_mode & S_IFMT) != (source->st_mode & S_IFMT))
        return NULL;
    struct mirror_entry *entry = mirror_find(refresh->mirror, copy.st_ino);
    if (!mirrors(entry, source))
        return NULL;
    /* A link target or device number cannot be updated, and the source inode may be a new one. */
    bool is_updatable = !S_ISLNK(copy.st_mode) && !S_ISCHR(copy.st_mode) && !S_ISBLK(copy.st_mode);
    return is_updatable || is_unchanged(entry, source) ||
                   entry->pass_number == refresh->mirror->pass_number
               ? entry
               : NULL;
}

/* Moves `name`, if it exists, from `dir_fd` to the spare files. */
static int set_aside(struct dirtree_mirror *mirror, int dir_fd, const char *name)
{
    char id[ID_BYTES];
    struct stat copy;
    if (fstatat(dir_fd, name, &copy, AT_SYMLINK_NOFOLLOW) < 0)
        return errno == ENOENT ? 0 : -1;
    const struct mirror_entry *entry = mirror_find(mirror, copy.st_ino);
    if (entry == NULL ||
        fstatat(mirror->spare_fd, format_id(entry->source_device, entry->source_inode, id), &copy,
                AT_SYMLINK_NOFOLLOW) == 0)
        TEXT_FORMAT(id, "%llu", (unsigned long long)++mirror->discard_count);
    return renameat(dir_fd, name, mirror->spare_fd, id);
}

static struct mirror_entry *create(struct refresh *refresh, int dir_fd, const char *name,
                                   const struct stat *source)
{
    char *target = refresh->updater.buffers;
    struct stat copy;
    ssize_t length = S_ISLNK(source->st_mode) ? readlinkat(dir_fd, name, target, PATH_MAX) : 0;
    if (length < 0 || update_check_space(refresh->pass, refresh->to_fd) < 0)
        return NULL;
    target[length] = '\0';
    int result =
        S_ISDIR(source->st_mode) ? mkdirat(refresh->to_fd, name, 0700)
        : S_ISLNK(source->st_mode)
            ? symlinkat(target, refresh->to_fd, name)
            : mknodat(refresh->to_fd, name, (source->st_mode & S_IFMT) | 0600, source->st_rdev);
    return result == 0 && fstatat(refresh->to_fd, name, &copy, AT_SYMLINK_NOFOLLOW) == 0
               ? mirror_add(refresh->mirror, copy.st_ino, source)
               : NULL;
}

/* Keeps the copy that has the name, or else reuses a spare one, or else creates an empty one. */
static struct mirror_entry *place(struct refresh *refresh, int dir_fd, const char *name,
                                  const struct stat *source)
{
    struct dirtree_mirror *mirror = refresh->mirror;
    char id[ID_BYTES];
    struct mirror_entry *entry = find_copy(refresh, refresh->to_fd, name, source);
    if (entry != NULL)
        return entry;
    if (set_aside(mirror, refresh->to_fd, name) < 0)
        return NULL;
    entry =
        find_copy(refresh, mirror->spare_fd, format_id(source->st_dev, source->st_ino, id), source);
    if (entry == NULL)
        return create(refresh, dir_fd, name, source);
    return renameat(mirror->spare_fd, id, refresh->to_fd, name) == 0 ? entry : NULL;
}

/* Like place(), but gives all names of the source the same copy. */
static struct mirror_entry *place_linked(struct refresh *refresh, int dir_fd, const char *name,
                                         const struct stat *source)
{
    struct dirtree_mirror *mirror = refresh->mirror;
    char id[ID_BYTES];
    struct mirror_entry *entry =
        find_copy(refresh, mirror->links_fd, format_id(source->st_dev, source->st_ino, id), source);
    if (entry != NULL)
        return find_copy(refresh, refresh->to_fd, name, source) == entry ||
                       (set_aside(mirror, refresh->to_fd, name) == 0 &&
                        linkat(mirror->links_fd, id, refresh->to_fd, name, 0) == 0)
                   ? entry
                   : NULL;
    entry = place(refresh, dir_fd, name, source);
    return entry != NULL && set_aside(mirror, mirror->links_fd, id) == 0 &&
                   linkat(refresh->to_fd, name, mirror->links_fd, id, 0) == 0
               ? entry
               : NULL;
}

/* ---- Updating an inode */

/* Opens the file or directory that was visited. Fails with ESTALE if it was replaced since. */
static int open_source(int dir_fd, const char *name, const struct stat *visited)
{
    struct stat opened;
    int fd = open_file_or_directory(dir_fd, name, &opened);
    if (fd < 0)
        return -1;
    if (opened.st_ino == visited->st_ino && opened.st_dev == visited->st_dev &&
        (opened.st_mode & S_IFMT) == (visited->st_mode & S_IFMT)) {
        (void)fcntl(fd, F_SETFL, O_NOATIME);
        return fd;
    }
    close(fd);
    errno = ESTALE;
    return -1;
}

static int update_file(struct refresh *refresh, struct mirror_entry *entry, int from_fd,
                       const char *name, const struct stat *source)
{
    const off_t size_bytes = source->st_size;
    struct stat copy;
    if (!refresh->mirror->has_reflinks)
        entry->hashes = piece_hashes_resize(entry->hashes, source);
    fd_auto_t fd = openat(refresh->to_fd, name, O_RDWR | O_NOFOLLOW | O_CLOEXEC);
    int result = fd < 0 || fstat(fd, &copy) < 0 ? -1 : 0;
    if (result == 0 && copy.st_size != size_bytes)
        result = ftruncate(fd, size_bytes);
    if (result == 0 && (!refresh->mirror->has_reflinks || ioctl(fd, FICLONE, from_fd) < 0))
        result = update_contents(&refresh->updater, from_fd, fd, size_bytes, entry->hashes);
    return result;
}

/* Sets aside the entries of the directory `name` in the copy that `from_fd` no longer has under the
 * same name. */
static int prune(struct refresh *refresh, int from_fd, const char *name)
{
    int fd = open_beneath(refresh->to_fd, name, O_DIRECTORY);
    DIR *dir = fd < 0 ? NULL : fdopendir(fd);
    int result = 0;
    if (dir == NULL) {
        fd_close(fd);
        return -1;
    }
    for (const struct dirent *child; result == 0 && (errno = 0, child = readdir(dir)) != NULL;) {
        struct stat source;
        if (STRING_IS_ONE_OF(child->d_name, ".", ".."))
            continue;
        result = update_check_time(refresh->pass);
        if (result == 0 && (fstatat(from_fd, child->d_name, &source, AT_SYMLINK_NOFOLLOW) < 0 ||
                            find_copy(refresh, fd, child->d_name, &source) == NULL))
            result = set_aside(refresh->mirror, fd, child->d_name);
    }
    int errnum = errno;
    closedir(dir);
    errno = errnum;
    return errnum == 0 ? 0 : -1;
}

/* Updates everything except a directory's children and metadata, which follow later. */
static int update_inode(struct refresh *refresh, struct mirror_entry *entry, int dir_fd,
                        const char *name, const struct stat *source)
{
    bool is_file = S_ISREG(source->st_mode), is_directory = S_ISDIR(source->st_mode);
    bool settled = is_settled(refresh, source);
    int fd = is_file || is_directory ? open_source(dir_fd, name, source) : -1;
    int result = 0;
    entry->settled_ctime_ns = 0;
    if (fd < 0 && (is_file || is_directory))
        return errno == EXDEV ? 0 : -1; /* A mount point stays empty. */
    if (is_file) {
        settled = settled && refresh->can_settle && settle_contents(fd) == 0;
        result = update_file(refresh, entry, fd, name, source);
    }
    if (result == 0)
        result = is_directory
                     ? prune(refresh, fd, name)
                     : update_metadata(&refresh->updater, dir_fd, refresh->to_fd, name, source);
    if (result == 0 && settled) {
        entry->settled_ctime_ns = ctime_ns(source);
        entry->settled_size_bytes = source->st_size;
    }
    fd_close(fd);
    return result;
}

/* ---- The walk */

static bool visit(void *context, int dir_fd, const char *name, const struct stat *source)
{
    struct refresh *refresh = context;
    if (refresh->error.code != ERROR_NONE || update_check_time(refresh->pass) < 0)
        return fail(refresh, name);
    struct mirror_entry *entry = !S_ISDIR(source->st_mode) && source->st_nlink > 1
                                     ? place_linked(refresh, dir_fd, name, source)
                                     : place(refresh, dir_fd, name, source);
    if (entry == NULL) /* The walk cannot enter a directory that has no copy. */
        return fail(refresh, name) && !S_ISDIR(source->st_mode);
    bool is_current =
        entry->pass_number == refresh->mirror->pass_number || is_unchanged(entry, source);
    entry->pass_number = refresh->mirror->pass_number;
    return is_current || update_inode(refresh, entry, dir_fd, name, source) == 0 ||
           fail(refresh, name);
}

static void move_to(struct refresh *refresh, const char *name)
{
    if (refresh->error.code != ERROR_NONE)
        return;
    int fd = openat(refresh->to_fd, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0) { /* Always ends the pass, which could otherwise leave the copy through "..". */
        record_fail(&refresh->error, errno, "open the copy of", name);
        return;
    }
    close(refresh->to_fd);
    refresh->to_fd = fd;
}

static void enter(void *context, const char *name)
{
    move_to(context, name);
}

/* Updates a directory's metadata, after its children have changed its times. */
static void finish_directory(struct refresh *refresh, int dir_fd)
{
    struct stat source;
    if (refresh->error.code != ERROR_NONE)
        return;
    if (fstat(dir_fd, &source) < 0 ||
        update_metadata(&refresh->updater, dir_fd, refresh->to_fd, ".", &source) < 0)
        (void)fail(refresh, ".");
}

static void leave(void *context, int dir_fd)
{
    finish_directory(context, dir_fd);
    move_to(context, "..");
}

/* Reads the clock that the file system uses for timestamps, by touching a directory. */
static int examine_file_system(struct refresh *refresh)
{
    struct stat status;
    if (futimens(refresh->mirror->spare_fd, NULL) < 0 ||
        fstat(refresh->mirror->spare_fd, &status) < 0)
        return -1;
    refresh->clock_offset_ms = (int64_t)(ctime_ns(&status) / 1000000) - (int64_t)monotonic_ms();
    refresh->can_settle =
        refresh->pass->deadline_boot_ms == 0 && dirtree_has_reliable_ctimes(refresh->pass->from_fd);
    return 0;
}

static void walk(struct refresh *refresh)
{
    const struct tree_visitor visitor = {
        .visit = visit, .enter = enter, .leave = leave, .context = refresh};
    int from_fd = refresh->pass->from_fd;
    int fd =
        refresh->to_fd < 0 || examine_file_system(refresh) < 0 || prune(refresh, from_fd, ".") < 0
            ? -1
            : open_beneath(from_fd, ".", O_DIRECTORY);
    if (fd < 0) {
        (void)fail(refresh, ".");
        return;
    }
    refresh->mirror->was_complete = tree_walk(fd, UINT64_MAX, &visitor);
    if (refresh->mirror->was_complete)
        finish_directory(refresh, from_fd);
    else if (refresh->pass->is_final && refresh->error.code == ERROR_NONE)
        error_set(&refresh->error, ERROR_IO, "a directory cannot be read or is nested too deeply");
}

int dirtree_mirror_update(struct dirtree_mirror *mirror, const struct dirtree_pass *pass,
                          struct dirtree_pass_cost *ret_cost, struct error *error)
{
    uint64_t began_cpu_ms = clock_ms(CLOCK_THREAD_CPUTIME_ID);
    struct refresh refresh = {.mirror = mirror,
                              .pass = pass,
                              .to_fd = fcntl(mirror->copy_fd, F_DUPFD_CLOEXEC, 0),
                              .error = ERROR_INIT};
    mirror->pass_number++;
    mirror->was_complete = false;
    updater_init(&refresh.updater, pass, mirror->hash_seed);
    walk(&refresh);
    updater_fini(&refresh.updater);
    fd_close(refresh.to_fd);
    if (refresh.error.code != ERROR_NONE) {
        *error = refresh.error;
        return -1;
    }
    *ret_cost = refresh.updater.cost;
    ret_cost->cpu_ms = clock_ms(CLOCK_THREAD_CPUTIME_ID) - began_cpu_ms;
    return 0;
}
