/* The index is in the volume, so that it follows the data through moves, replicas and backups, and
 * serves every workstation. It has these maps:
 *
 *   files        PATH: the hash of the last copy. A file that a service has created is never here.
 *   sent         PATH: [SIZE, CHECKSUM] of that copy, from which a fetch learns what has changed.
 *   modes        PATH: its mode, unless that is 644 or 755.
 *   directories  "PATH/": true, for those that were created empty.
 *   versions     "CONTAINER:SUB_PATH": the hash of all files that it has applied last.
 *   overwritten  "ID:SUB_PATH": true, for the requests that were carried out.
 *   pending      PATH: HASH, or null for a deletion. It exists until a copy is complete.
 *
 * Containers can change it and everything around it, so all paths are resolved inside the volume.
 */
#include "src/node/runtime/storage/file_copy.h"

#include <dirent.h>
#include <errno.h>
#include <inttypes.h>
#include <jansson.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <sys/sendfile.h>
#include <sys/stat.h>
#include <sys/xattr.h>

#include "base/hash.h"
#include "base/json/dump.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "base/status/pod_texts.h"
#include "base/text.h"
#include "os/file.h"
#include "os/service_files.h"
#include "os/space.h"
#include "runtime/root.h"
#include "src/node/runtime/child/sent_mark.h"
#include "src/node/runtime/policy/passwd.h"
#include "src/node/runtime/storage/copy_guard.h"
#include "src/node/runtime/storage/copy_overwrite.h"
#include "tar/members.h"

#define COPY_INDEX_NAME       "index"
#define COPY_STAGED_NAME      "staged"
#define COPY_SINGLE_NAME      "file"
#define COPY_PREVIOUS_NAME    "previous"
#define COPY_CHUNK_BYTES      ((size_t)1 << 20)
#define COPY_TEXT_BYTES_MAX   ((size_t)64 << 20)
#define COPY_DEPTH_MAX        256
#define COPY_REPORT_BYTES_MAX 256

struct copying {
    const struct file_copy *copy;
    const char *prefix;   /* Of the paths in the index: the subPath and "/", or "". */
    json_t *wanted;       /* Maps such paths to hashes. */
    json_t *wanted_dirs;  /* Maps directories, with a final "/", to whether they are empty. */
    json_t *wanted_modes; /* Of the files and directories that have an unusual one. */
    json_t *files, *sent, *modes, *directories; /* Borrowed from the index. */
    json_t *owners;   /* Maps the private files of a Secret to [UID, GID]. May be NULL. */
    json_t *held;     /* The set of paths whose change is not applied. */
    json_t *named;    /* The list of paths that the user has asked to overwrite. */
    const char *from; /* The directory with the wanted files. */
    bool has_deleted_previous;
    int volume_fd, state_fd, record_fd;
    uint32_t uid, gid;
};

/* ---- Reading */

/* Never opens a device or a FIFO. Takes an O_PATH descriptor, which may be negative. */
static bool read_regular(int fd, struct buf *ret_content)
{
    char path[FD_PATH_BYTES_MAX];
    struct stat status;
    return fstat(fd, &status) == 0 && S_ISREG(status.st_mode) &&
           file_read(AT_FDCWD, fd_path(fd, path), O_NONBLOCK, COPY_TEXT_BYTES_MAX, ret_content,
                     &ERROR_INIT) == 0;
}

static json_t *hash_text(const void *data, size_t size_bytes, uint64_t seed)
{
    return json_sprintf("%016" PRIx64, hash64(data, size_bytes, seed));
}

/* Returns a new hash of a link's target, or of a file's contents and execute bit. Returns NULL for
 * anything else. */
static json_t *hash_file(int path_fd, mode_t flipped)
{
    char path[FD_PATH_BYTES_MAX], target[PATH_MAX];
    struct stat status;
    ssize_t size = readlinkat(path_fd, "", target, sizeof(target));
    if (size > 0)
        return hash_text(target, (size_t)size, S_IFLNK);
    if (fstat(path_fd, &status) < 0 || !S_ISREG(status.st_mode))
        return NULL;
    size_t left_bytes = (size_t)status.st_size;
    fd_auto_t fd = open(fd_path(path_fd, path), O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    MEM_AUTO char *chunk = MEM_NEW_ARRAY(char, min_u64(left_bytes + 1, COPY_CHUNK_BYTES));
    uint64_t hash = (status.st_mode ^ flipped) & S_IXUSR;
    do {
        const size_t chunk_bytes = min_u64(left_bytes, COPY_CHUNK_BYTES);
        if (fd_read_full(fd, chunk, chunk_bytes) != (ssize_t)chunk_bytes)
            return NULL;
        hash = hash64(chunk, chunk_bytes, hash);
        left_bytes -= chunk_bytes;
    } while (left_bytes > 0);
    return json_sprintf("%016" PRIx64, hash);
}

static int is_child_entry(const struct dirent *entry)
{
    return !STRING_IS_ONE_OF(entry->d_name, ".", "..", SERVICE_FILES_STATE);
}

/* A directory that others may enter needs no entry, because all of them may write to the copy. */
static void want_mode(struct copying *copying, const char *key, mode_t mode)
{
    const mode_t usual = mode & S_IXUSR ? 0755 : 0644;
    if (S_ISDIR(mode) ? (mode & S_IXOTH) == 0 : S_ISREG(mode) && (mode & 0777) != usual)
        json_object_set_new(copying->wanted_modes, key, json_integer(mode & 0777));
}

static int list_wanted(struct copying *copying, const char *path, const char *key, size_t depth)
{
    MEM_AUTO struct dirent **entries = NULL;
    int count = depth < COPY_DEPTH_MAX ? scandir(path, &entries, is_child_entry, alphasort) : -1;
    int result = count < 0 ? -1 : 0;
    if (depth > 0)
        json_object_set_new(copying->wanted_dirs, key, json_boolean(count == 0));
    for (int i = 0; i < count; i++) {
        buf_auto_t child = BUF_INIT, child_key = BUF_INIT;
        buf_printf(&child, "%s/%s", path, entries[i]->d_name);
        buf_printf(&child_key, "%s%s", key, entries[i]->d_name);
        free(entries[i]);
        fd_auto_t fd = open(buf_text(&child), O_PATH | O_NOFOLLOW | O_CLOEXEC);
        struct stat status;
        if (result < 0 || fstat(fd, &status) < 0) {
            result = -1;
        } else if (S_ISDIR(status.st_mode)) {
            buf_append_byte(&child_key, '/');
            result = list_wanted(copying, buf_text(&child), buf_text(&child_key), depth + 1);
        } else {
            result = json_object_set_new(copying->wanted, buf_text(&child_key), hash_file(fd, 0));
        }
        if (result == 0)
            want_mode(copying, buf_text(&child_key), status.st_mode);
    }
    return result;
}

/* Returns true if `path` is `top` or below it. "" is the volume's root. */
static bool is_at_or_below(const char *path, const char *top)
{
    const size_t length = strlen(top);
    return length == 0 || (string_has_prefix(path, top) && strcspn(path + length, "/") == 0);
}

static bool is_in_mount(const struct copying *copying, const char *path)
{
    return is_at_or_below(path, copying->copy->sub_path) &&
           copying->copy->options.is_single == string_equal(path, copying->copy->sub_path);
}

static void append_source(const struct copying *copying, const char *path, struct buf *from)
{
    buf_printf(from, "%s/%s", copying->from,
               copying->copy->options.is_single ? COPY_SINGLE_NAME
                                                : path + strlen(copying->prefix));
}

struct copy_owner {
    uint32_t uid, gid;
};

/* Many images start as root and then change to the user that the project's files have. Under Docker
 * that user can read the private ones, so these keep their local owner. An image has that itself.
 */
static struct copy_owner owner_of(const struct copying *copying, const char *path)
{
    buf_auto_t from = BUF_INIT;
    struct stat status;
    if (copying->uid != 0 || !is_in_mount(copying, path))
        return (struct copy_owner){copying->uid, copying->gid};
    append_source(copying, path, &from);
    const json_t *listed =
        json_object_get(copying->owners, buf_text(&from) + strlen(copying->from) + 1);
    if (listed != NULL)
        return (struct copy_owner){(uint32_t)json_integer_value(json_array_get(listed, 0)),
                                   (uint32_t)json_integer_value(json_array_get(listed, 1))};
    return lstat(buf_text(&from), &status) == 0 && (status.st_mode & S_IROTH) == 0
               ? (struct copy_owner){status.st_uid, status.st_gid}
               : (struct copy_owner){copying->uid, copying->gid};
}

/* Returns a new index, which is empty if the volume has no valid one. */
static json_t *read_index(int volume_fd)
{
    buf_auto_t text = BUF_INIT;
    fd_auto_t fd = root_open(volume_fd, SERVICE_FILES_STATE "/" COPY_INDEX_NAME, true);
    json_t *index = read_regular(fd, &text) ? json_loads(buf_text(&text), 0, NULL) : NULL;
    if (json_is_object(json_object_get(index, "files")) &&
        json_is_object(json_object_get(index, "versions")))
        return index;
    json_decref(index);
    return json_pack("{s:{}, s:{}}", "files", "versions");
}

/* Leaves root as the owner if the image does not have the user. The container then fails anyway. */
static int find_owner(struct copying *copying, struct error *error)
{
    buf_auto_t passwd = BUF_INIT, group = BUF_INIT;
    struct passwd_identity identity;
    const struct runtime_container *container = &copying->copy->container;
    fd_auto_t etc_fd = -1;
    if (container->user[0] == '\0' && container->run_as_uid == RUNTIME_ID_UNSET)
        return 0;
    if (seed_open_in_image(&copying->copy->seed, &etc_fd, error) < 0)
        return -1;
    fd_auto_t passwd_fd = root_open(etc_fd, "passwd", false);
    fd_auto_t group_fd = root_open(etc_fd, "group", false);
    (void)read_regular(passwd_fd, &passwd);
    (void)read_regular(group_fd, &group);
    const struct passwd_files files = {buf_text(&passwd), passwd.size_bytes, buf_text(&group),
                                       group.size_bytes};
    if (passwd_resolve(&files, container, &identity, &ERROR_INIT) == 0) {
        copying->uid = identity.uid;
        copying->gid = identity.gid;
    }
    return 0;
}

/* ---- Writing. These functions return -1 and set errno. */

/* Creates a directory that belongs to the container's user, unless it exists. */
static int open_own_directory(const struct copying *copying, int parent_fd, const char *name,
                              mode_t mode)
{
    const bool is_new = mkdirat(parent_fd, name, 0700) == 0;
    int fd = openat(parent_fd, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0 || !is_new || (fchown(fd, copying->uid, copying->gid) == 0 && fchmod(fd, mode) == 0))
        return fd;
    fd_close(fd);
    return -1;
}

/* Opens the directory of `path`, and gets the rest. Like the volume's root, a new directory is
 * writable by all, because services with different users may share it. */
static int open_containing(const struct copying *copying, const char *path, bool creates,
                           const char **ret_name)
{
    const char *slash = strrchr(path, '/'), *name = NULL;
    MEM_AUTO char *head = slash != NULL ? mem_strndup(path, (size_t)(slash - path)) : NULL;
    *ret_name = slash != NULL ? slash + 1 : path;
    int fd = root_open(copying->volume_fd, head != NULL ? head : ".", false);
    if (fd >= 0 || errno != ENOENT || !creates || head == NULL)
        return fd;
    fd_auto_t parent_fd = open_containing(copying, head, true, &name);
    const json_t *mode = json_object_getn(copying->wanted_modes, path, strlen(head) + 1);
    fd = parent_fd < 0 ? -1
                       : open_own_directory(copying, parent_fd, name,
                                            mode != NULL ? (mode_t)json_integer_value(mode) : 0777);
    if (fd >= 0 && mode != NULL) {
        const struct copy_owner owner = owner_of(copying, head);
        (void)!fchown(fd, owner.uid, owner.gid);
    }
    return fd;
}

static int open_staged(const struct copying *copying)
{
    (void)unlinkat(copying->state_fd, COPY_STAGED_NAME, 0);
    return openat(copying->state_fd, COPY_STAGED_NAME, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC,
                  0600);
}

static int finish_staged(int fd, uint32_t uid, uint32_t gid, mode_t mode)
{
    return fchown(fd, uid, gid) < 0 || fchmod(fd, mode & 0777) < 0 ? -1 : fsync(fd);
}

/* Copies a wanted file or link to COPY_STAGED_NAME. */
static int stage_copy(const struct copying *copying, const char *path, uint32_t uid, uint32_t gid)
{
    char target[PATH_MAX + 1] = "";
    buf_auto_t from = BUF_INIT;
    struct stat status;
    append_source(copying, path, &from);
    if (readlink(buf_text(&from), target, PATH_MAX) > 0) {
        (void)unlinkat(copying->state_fd, COPY_STAGED_NAME, 0);
        return symlinkat(target, copying->state_fd, COPY_STAGED_NAME);
    }
    fd_auto_t from_fd = open(buf_text(&from), O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
    fd_auto_t fd = from_fd < 0 || fstat(from_fd, &status) < 0 ? -1 : open_staged(copying);
    if (fd < 0)
        return -1;
    struct space disk;
    if ((size_t)status.st_size > COPY_CHUNK_BYTES && space_of_fd(fd, &disk) == 0 &&
        !space_keeps_bytes(&disk, SPACE_PODS, (uint64_t)status.st_size)) {
        errno = ENOSPC;
        return -1;
    }
    ssize_t size = 1;
    while (size > 0)
        size = sendfile(fd, from_fd, NULL, COPY_CHUNK_BYTES);
    sent_mark_set(fd, SENT_BY_NODE);
    return size != 0 ? -1 : finish_staged(fd, uid, gid, status.st_mode);
}

/* Syncs a directory that may have been opened with O_PATH. */
static int sync_parent(int fd)
{
    char path[FD_PATH_BYTES_MAX];
    return directory_sync(fd_path(fd, path));
}

static int place_staged(const struct copying *copying, const char *path, unsigned flags)
{
    const char *name = NULL;
    fd_auto_t fd = open_containing(copying, path, true, &name);
    return fd < 0 || renameat2(copying->state_fd, COPY_STAGED_NAME, fd, name, flags) < 0
               ? -1
               : sync_parent(fd);
}

static int open_entry(const struct copying *copying, const char *path)
{
    const char *name = NULL;
    fd_auto_t parent_fd = open_containing(copying, path, false, &name);
    return openat(parent_fd, name, O_PATH | O_NOFOLLOW | O_CLOEXEC);
}

static bool is_unwritten_since(const struct stat *now, const struct stat *old)
{
    return now->st_size == old->st_size && now->st_mtime == old->st_mtime &&
           now->st_mtim.tv_nsec == old->st_mtim.tv_nsec;
}

/* Returns true if the file is as it was, and no process has it open or mapped for writing. Only
 * then does the kernel grant a read lease. An open() meanwhile would send SIGIO, which is fatal. */
static bool is_at_rest(int path_fd, const struct stat *old)
{
    char path[FD_PATH_BYTES_MAX];
    struct stat now;
    if (fstat(path_fd, &now) < 0 || now.st_ino != old->st_ino)
        return false;
    if (!S_ISREG(now.st_mode))
        return S_ISLNK(now.st_mode);
    fd_auto_t fd = open(fd_path(path_fd, path), O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    return fcntl(fd, F_SETSIG, SIGURG) == 0 && fcntl(fd, F_SETLEASE, F_RDLCK) == 0 &&
           fcntl(fd, F_SETLEASE, F_UNLCK) == 0 && fstat(fd, &now) == 0 &&
           is_unwritten_since(&now, old);
}

enum copy_origin {
    COPY_MISSING,  /* Or a directory, or an unknown empty file, such as a former mount point. */
    COPY_CURRENT,  /* It was sent, and is the wanted version. */
    COPY_OUTDATED, /* It was sent. */
    COPY_FETCHED,  /* The service has written it, and the sender has the same. */
    COPY_FOREIGN,
};

/* Equal contents do not make a file the project's. Otherwise a fetch of a database would expose it
 * to the next local change. */
static enum copy_origin classify_entry(const struct copying *copying, const char *path, int fd)
{
    char link[FD_PATH_BYTES_MAX];
    struct stat status;
    if (fstat(fd, &status) < 0 || S_ISDIR(status.st_mode))
        return COPY_MISSING;
    json_auto_t *hash = hash_file(fd, 0);
    const json_t *copied = json_object_get(copying->files, path);
    const enum sent_mark mark = sent_mark_of(fd_path(fd, link), &status);
    const bool is_recorded = service_files_has(copying->record_fd, path);
    const bool is_sent = json_equal(hash, copied) || mark == SENT_BY_WATCH;
    if (json_equal(hash, json_object_get(copying->wanted, path)))
        return is_sent || mark == SENT_BY_NODE || (S_ISLNK(status.st_mode) && !is_recorded)
                   ? COPY_CURRENT
                   : COPY_FETCHED;
    if (is_sent)
        return COPY_OUTDATED;
    if (copied == NULL)
        return hash != NULL && status.st_size == 0 && !is_recorded ? COPY_MISSING : COPY_FOREIGN;
    /* Many entrypoints run chmod, which writes no data. */
    json_auto_t *other = hash_file(fd, S_IXUSR);
    return json_equal(other, copied) ? COPY_OUTDATED : COPY_FOREIGN;
}

static void report_kept(const struct copying *copying, const char *directory, const char *path)
{
    struct buf *list = copying->copy->kept;
    if (list->size_bytes < COPY_REPORT_BYTES_MAX)
        buf_printf(list, "%s%s%.200s", list->size_bytes > 0 ? ", " : "", directory, path);
}

/* The name of a previous version is its inode number and this suffix, which a write changes. */
static void append_stamp(struct buf *name, const struct stat *status)
{
    buf_printf(name, "-%jd-%jd.%ld", (intmax_t)status->st_size, (intmax_t)status->st_mtime,
               status->st_mtim.tv_nsec);
}

/* No check can see an open() that has resolved its path and then stalled. A replaced file therefore
 * keeps a name until the next change of the directory. */
static int keep_previous(const struct copying *copying, const char *aside, const struct stat *old)
{
    buf_auto_t name = BUF_INIT;
    fd_auto_t fd = open_own_directory(copying, copying->state_fd, COPY_PREVIOUS_NAME, 0700);
    buf_printf(&name, "%ju", (uintmax_t)old->st_ino);
    append_stamp(&name, old);
    return fd < 0 ? -1 : renameat(copying->state_fd, aside, fd, buf_text(&name));
}

/* Deletes the previous versions that nobody has written, once in a run. */
static void delete_previous(struct copying *copying)
{
    char path[FD_PATH_BYTES_MAX];
    if (copying->has_deleted_previous)
        return;
    copying->has_deleted_previous = true;
    fd_auto_t parent_fd = openat(copying->state_fd, COPY_PREVIOUS_NAME,
                                 O_PATH | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    DIR *directory = parent_fd >= 0 ? opendir(fd_path(parent_fd, path)) : NULL;
    if (directory == NULL)
        return;
    const struct dirent *entry = NULL;
    while ((entry = readdir(directory)) != NULL) {
        const char *name = entry->d_name;
        buf_auto_t stamp = BUF_INIT;
        struct stat status;
        fd_auto_t fd = openat(parent_fd, name, O_PATH | O_NOFOLLOW | O_CLOEXEC);
        if (fstat(fd, &status) < 0 || S_ISDIR(status.st_mode))
            continue;
        append_stamp(&stamp, &status);
        if (string_equal(name + strcspn(name, "-"), buf_text(&stamp)) && is_at_rest(fd, &status))
            (void)unlinkat(parent_fd, name, 0);
        else
            report_kept(copying, SERVICE_FILES_STATE "/" COPY_PREVIOUS_NAME "/", name);
    }
    closedir(directory);
}

/* Removes an outdated copy, or exchanges it for the staged file. Fails with EEXIST if it is in use.
 * A writer can still arrive just before the rename, so the file is checked again afterward, under a
 * name that nothing else deletes. */
static int displace(const struct copying *copying, const char *path, const struct stat *old,
                    unsigned flags)
{
    char aside[COPY_ASIDE_BYTES_MAX];
    const char *name = NULL;
    const int state_fd = copying->state_fd;
    const bool exchanges = flags == RENAME_EXCHANGE;
    fd_auto_t parent_fd = open_containing(copying, path, false, &name);
    fd_auto_t fd = openat(parent_fd, name, O_PATH | O_NOFOLLOW | O_CLOEXEC);
    copy_name_aside(state_fd, aside);
    if (!is_at_rest(fd, old)) {
        errno = EEXIST;
        return -1;
    }
    if (exchanges && renameat2(state_fd, COPY_STAGED_NAME, state_fd, aside, RENAME_NOREPLACE) < 0)
        return -1;
    if (renameat2(parent_fd, name, state_fd, aside, flags) < 0) {
        if (exchanges)
            (void)renameat(state_fd, aside, state_fd, COPY_STAGED_NAME);
        return -1;
    }
    if (sync_parent(parent_fd) < 0)
        return -1;
    fd_auto_t aside_fd = openat(state_fd, aside, O_PATH | O_NOFOLLOW | O_CLOEXEC);
    if (is_at_rest(aside_fd, old))
        return keep_previous(copying, aside, old);
    report_kept(copying, SERVICE_FILES_STATE "/", aside);
    return 0;
}

/* Records that the volume has the wanted version. */
static int record_copy(const struct copying *copying, const char *path)
{
    char checksum[TAR_CHECKSUM_BYTES], target[PATH_MAX + 1] = "";
    buf_auto_t from = BUF_INIT;
    struct stat status;
    append_source(copying, path, &from);
    json_object_set(copying->files, path, json_object_get(copying->wanted, path));
    fd_auto_t fd = open(buf_text(&from), O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
    if (readlink(buf_text(&from), target, PATH_MAX) > 0)
        tar_checksum_link(target, checksum);
    else if (tar_checksum_file(fd, NULL, checksum) < 0)
        return -1;
    return lstat(buf_text(&from), &status) < 0
               ? -1
               : json_object_set_new(copying->sent, path,
                                     json_pack("[I, s]", (json_int_t)status.st_size, checksum));
}

static void forget_copy(const struct copying *copying, const char *path)
{
    json_object_del(copying->sent, path);
    json_object_del(copying->modes, path);
    json_object_del(copying->files, path);
}

/* A running container keeps the inode of a single file that it mounts, so after a rename it would
 * write where nobody looks. A small file is therefore rewritten, under a lease that makes others
 * wait in open(). Returns false, without a change, if some process has it open. */
static bool rewrite_in_place(const struct copying *copying, const char *path, int path_fd,
                             const struct stat *old)
{
    char link[FD_PATH_BYTES_MAX];
    buf_auto_t from = BUF_INIT, content = BUF_INIT;
    struct stat wanted, now;
    append_source(copying, path, &from);
    if (!S_ISREG(old->st_mode) || stat(buf_text(&from), &wanted) < 0 ||
        file_read(AT_FDCWD, buf_text(&from), O_NOFOLLOW, COPY_CHUNK_BYTES, &content, &ERROR_INIT) <
            0)
        return false;
    fd_auto_t fd = open(fd_path(path_fd, link), O_RDWR | O_NONBLOCK | O_CLOEXEC);
    /* The space is reserved first, because half a file would count as the service's. */
    if (fcntl(fd, F_SETSIG, SIGURG) < 0 || fcntl(fd, F_SETLEASE, F_WRLCK) < 0 ||
        fstat(fd, &now) < 0 || !is_unwritten_since(&now, old) ||
        fallocate(fd, FALLOC_FL_KEEP_SIZE, 0, (off_t)content.size_bytes + 1) < 0 ||
        fd_write_all(fd, content.data, content.size_bytes) < 0 ||
        ftruncate(fd, (off_t)content.size_bytes) < 0)
        return false;
    sent_mark_set(fd, SENT_BY_NODE);
    return fchmod(fd, wanted.st_mode & 0777) == 0 && fsync(fd) == 0;
}

static int write_copy(struct copying *copying, const char *path)
{
    struct stat old = {.st_uid = 0};
    fd_auto_t old_fd = open_entry(copying, path);
    const bool exists = fstat(old_fd, &old) == 0;
    /* A container may have given the file to another user, who must still be able to write it. */
    const bool keeps_owner = exists && old.st_uid != 0;
    const enum copy_origin origin = classify_entry(copying, path, old_fd);
    if (origin == COPY_CURRENT || (origin == COPY_OUTDATED && copying->copy->options.is_single &&
                                   rewrite_in_place(copying, path, old_fd, &old)))
        return record_copy(copying, path);
    if (S_ISDIR(old.st_mode)) {
        errno = EEXIST;
        return -1;
    }
    if (origin == COPY_MISSING || origin == COPY_OUTDATED) {
        const struct copy_owner owner =
            keeps_owner ? (struct copy_owner){old.st_uid, old.st_gid} : owner_of(copying, path);
        if (stage_copy(copying, path, owner.uid, owner.gid) < 0)
            return -1;
        if ((exists ? displace(copying, path, &old, RENAME_EXCHANGE)
                    : place_staged(copying, path, RENAME_NOREPLACE)) == 0)
            return record_copy(copying, path);
        if (errno != EEXIST)
            return -1;
    }
    if (origin != COPY_FETCHED)
        report_kept(copying, "", path);
    return 0;
}

/* Stops at the directory that the container mounts, and at the first that is wanted or not empty.
 */
static void remove_empty_parents(const struct copying *copying, const char *path)
{
    MEM_AUTO char *rest = mem_strdup(path);
    if (!string_has_prefix(path, copying->prefix))
        return;
    for (char *slash; (slash = strrchr(rest + strlen(copying->prefix), '/')) != NULL;) {
        const char *name = NULL;
        if (json_object_getn(copying->wanted_dirs, rest, (size_t)(slash - rest) + 1) != NULL)
            return;
        *slash = '\0';
        fd_auto_t parent_fd = open_containing(copying, rest, false, &name);
        if (unlinkat(parent_fd, name, AT_REMOVEDIR) < 0)
            return;
    }
}

static int delete_copy(struct copying *copying, const char *path)
{
    struct stat old;
    fd_auto_t fd = open_entry(copying, path);
    if (fstat(fd, &old) < 0 || S_ISDIR(old.st_mode))
        return 0;
    const bool is_copy = classify_entry(copying, path, fd) == COPY_OUTDATED;
    if (is_copy && displace(copying, path, &old, RENAME_NOREPLACE) == 0) {
        service_files_remove(copying->record_fd, path);
        remove_empty_parents(copying, path);
        return 0;
    }
    if (is_copy && errno != EEXIST)
        return -1;
    service_files_add(copying->record_fd, path);
    report_kept(copying, "", path);
    return 0;
}

/* Root needs no ownership, so its files go to the first other user who needs them. */
static void hand_over(const struct copying *copying, const char *path)
{
    struct stat status;
    fd_auto_t fd = root_open(copying->volume_fd, path, true);
    if (fstat(fd, &status) == 0 && !S_ISLNK(status.st_mode) && status.st_uid == 0 &&
        (copying->copy->is_writer || (status.st_mode & S_IROTH) == 0))
        (void)!fchownat(fd, "", copying->uid, copying->gid, AT_EMPTY_PATH);
}

/* A mode is not data, so a change of it also reaches a file that the service has written. */
static void update_mode(const struct copying *copying, const char *path)
{
    char link[FD_PATH_BYTES_MAX];
    buf_auto_t from = BUF_INIT;
    struct stat wanted, status;
    json_t *mode = json_object_get(copying->wanted_modes, path);
    if (json_integer_value(mode) == json_integer_value(json_object_get(copying->modes, path)))
        return;
    append_source(copying, path, &from);
    fd_auto_t fd = open_entry(copying, path);
    if (lstat(buf_text(&from), &wanted) == 0 && S_ISREG(wanted.st_mode) &&
        fstat(fd, &status) == 0 && S_ISREG(status.st_mode)) {
        const struct copy_owner owner = owner_of(copying, path);
        if (status.st_uid == 0)
            (void)!fchownat(fd, "", owner.uid, owner.gid, AT_EMPTY_PATH);
        (void)chmod(fd_path(fd, link), wanted.st_mode & 0777);
    }
    json_object_del(copying->modes, path);
    json_object_set(copying->modes, path, mode);
}

/* ---- Planning */

static bool is_changed(const struct copying *copying, const char *path)
{
    return !json_equal(json_object_get(copying->wanted, path),
                       json_object_get(copying->files, path));
}

static bool is_named(const struct copying *copying, const char *path)
{
    JSON_ARRAY_FOREACH (top, copying->named)
        if (is_at_or_below(path, json_text(top)))
            return true;
    return false;
}

static bool is_held(const struct copying *copying, const char *path)
{
    return json_object_get(copying->held, path) != NULL;
}

/* Returns a new map from the changed files to their origins. */
static json_t *survey_changes(const struct copying *copying, struct copy_guard *guard)
{
    json_t *origins = json_object();
    JSON_OBJECT_FOREACH (path, hash, copying->wanted) {
        if (!is_changed(copying, path))
            continue;
        fd_auto_t fd = open_entry(copying, path);
        const enum copy_origin origin = classify_entry(copying, path, fd);
        json_object_set_new(origins, path, json_integer(origin));
        if (origin == COPY_FOREIGN)
            copy_guard_note_outdated(guard, path);
        if (origin == COPY_FOREIGN || origin == COPY_FETCHED)
            service_files_add(copying->record_fd, path);
    }
    JSON_OBJECT_FOREACH (path, hash, copying->files)
        copy_guard_note_copied(guard, path);
    JSON_OBJECT_FOREACH (path, unused, copying->directories)
        copy_guard_note_copied(guard, path);
    return origins;
}

/* Fills `held`, and returns a new object with what apply_changes() is about to do. `unfinished` is
 * that of a copy which has failed, and whose own files must not keep it from completing. */
static json_t *plan_changes(const struct copying *copying, const json_t *unfinished)
{
    struct copy_guard guard;
    copy_guard_init(&guard, copying->volume_fd, copying->record_fd);
    json_auto_t *origins = survey_changes(copying, &guard);
    json_t *pending = json_object();
    JSON_OBJECT_FOREACH (path, hash, copying->files)
        if (is_in_mount(copying, path) && json_object_get(copying->wanted, path) == NULL)
            json_object_set_new(copy_guard_allows_change(&guard, path) ? pending : copying->held,
                                path, json_null());
    JSON_OBJECT_FOREACH (path, origin, origins) {
        json_t *hash = json_object_get(copying->wanted, path);
        const bool is_new = json_integer_value(origin) == COPY_MISSING;
        if (!is_new && json_integer_value(origin) != COPY_OUTDATED)
            continue;
        /* A container cannot start without the file that it mounts. */
        const bool is_allowed = (is_new && copying->copy->options.is_single) ||
                                is_named(copying, path) ||
                                json_equal(hash, json_object_get(unfinished, path)) ||
                                (is_new ? copy_guard_allows_addition(&guard, path)
                                        : copy_guard_allows_change(&guard, path));
        json_object_set(is_allowed ? pending : copying->held, path, hash);
    }
    JSON_OBJECT_FOREACH (path, is_empty, copying->wanted_dirs) {
        if (!json_is_true(is_empty) || json_object_get(copying->directories, path) != NULL)
            continue;
        const bool is_allowed = is_named(copying, path) ||
                                json_object_get(unfinished, path) != NULL ||
                                copy_guard_allows_addition(&guard, path);
        json_object_set_new(is_allowed ? pending : copying->held, path, json_true());
    }
    JSON_OBJECT_FOREACH (path, unused, copying->directories)
        if (!copy_guard_allows_change(&guard, path))
            json_object_set_new(copying->held, path, json_null());
    copy_guard_fini(&guard);
    return pending;
}

/* Records the changes that a killed process made, which would otherwise count as a container's. */
static void recover_pending(const struct copying *copying, json_t *pending)
{
    JSON_OBJECT_FOREACH (path, hash, pending) {
        fd_auto_t fd = open_entry(copying, path);
        json_auto_t *found = hash_file(fd, 0);
        if (json_is_null(hash) && found == NULL) {
            forget_copy(copying, path);
        } else if (json_equal(hash, found)) {
            json_object_set(copying->files, path, hash);
            json_object_del(copying->sent, path);
        }
    }
}

/* ---- The whole */

static int apply_deletions(struct copying *copying, struct error *error)
{
    json_auto_t *files = json_copy(copying->files), *directories = json_copy(copying->directories);
    JSON_OBJECT_FOREACH (path, hash, files) {
        if (!is_in_mount(copying, path) || json_object_get(copying->wanted, path) != NULL)
            continue;
        if (is_held(copying, path)) {
            report_kept(copying, "", path);
            continue;
        }
        delete_previous(copying);
        if (delete_copy(copying, path) < 0)
            return error_set_errno(error, errno, "cannot delete %.200s", path);
        forget_copy(copying, path);
    }
    JSON_OBJECT_FOREACH (path, unused, directories) {
        if (!is_in_mount(copying, path) || json_object_get(copying->wanted_dirs, path) != NULL ||
            is_held(copying, path))
            continue;
        remove_empty_parents(copying, path);
        json_object_del(copying->directories, path);
    }
    return 0;
}

static void create_empty_directories(const struct copying *copying, json_t *pending)
{
    JSON_OBJECT_FOREACH (path, is_directory, pending) {
        const char *name = NULL;
        if (!json_is_true(is_directory))
            continue;
        fd_auto_t present_fd = open_containing(copying, path, false, &name);
        fd_auto_t fd = present_fd < 0 ? open_containing(copying, path, true, &name) : -1;
        if (fd >= 0)
            json_object_set_new(copying->directories, path, json_true());
    }
}

/* Deletions come first, because a file may take the place of a directory, and vice versa. */
static int apply_changes(struct copying *copying, json_t *pending, bool is_new_user,
                         struct error *error)
{
    if (apply_deletions(copying, error) < 0)
        return -1;
    JSON_OBJECT_FOREACH (path, hash, copying->wanted) {
        if (is_held(copying, path)) {
            report_kept(copying, "", path);
            continue;
        }
        if (json_object_get(pending, path) != NULL)
            delete_previous(copying);
        if (is_changed(copying, path)
                ? write_copy(copying, path) < 0
                : json_object_get(copying->sent, path) == NULL && record_copy(copying, path) < 0)
            return error_set_errno(error, errno, "cannot write %.200s", path);
        if (json_object_get(copying->files, path) == NULL)
            continue;
        update_mode(copying, path);
        if (is_new_user)
            hand_over(copying, path);
    }
    create_empty_directories(copying, pending);
    JSON_OBJECT_FOREACH (path, mode, copying->wanted_modes)
        if (is_new_user && json_object_get(copying->wanted_dirs, path) != NULL)
            hand_over(copying, path);
    return 0;
}

static int write_index(const struct copying *copying, const json_t *index, struct error *error)
{
    fd_auto_t fd = open_staged(copying);
    MEM_AUTO char *text = json_dump_text(index, JSON_COMPACT);
    if (fd < 0 || fd_write_all(fd, text, strlen(text)) < 0 ||
        finish_staged(fd, copying->uid, copying->gid, 0644) < 0 ||
        renameat(copying->state_fd, COPY_STAGED_NAME, copying->state_fd, COPY_INDEX_NAME) < 0 ||
        fsync(copying->state_fd) < 0)
        return error_set_errno(error, errno, "cannot write " SERVICE_FILES_STATE);
    return 0;
}

static int want_single(struct copying *copying)
{
    const char *path = copying->copy->sub_path;
    buf_auto_t from = BUF_INIT;
    struct stat status;
    append_source(copying, path, &from);
    fd_auto_t fd = open(buf_text(&from), O_PATH | O_NOFOLLOW | O_CLOEXEC);
    if (path[0] == '\0' || fstat(fd, &status) < 0 || !S_ISREG(status.st_mode))
        return -1;
    want_mode(copying, path, status.st_mode);
    return json_object_set_new(copying->wanted, path, hash_file(fd, 0));
}

static int read_wanted(struct copying *copying, struct error *error)
{
    if (copying->from[0] == '\0' ||
        (copying->copy->options.is_single
             ? want_single(copying)
             : list_wanted(copying, copying->from, copying->prefix, 0)) == 0)
        return 0;
    return error_set(error, ERROR_IO, "cannot read the files in %s", copying->copy->files_dir);
}

/* An image is known by its layers, ".../DIGEST/fs", so that a restart need not read its files. */
static json_t *version_of_files(const struct copying *copying)
{
    const struct runtime_volume *image = &copying->copy->image;
    MEM_AUTO char *text = json_dump_text(copying->wanted, JSON_SORT_KEYS);
    MEM_AUTO char *modes = json_dump_text(copying->wanted_modes, JSON_SORT_KEYS);
    uint64_t seed = json_object_size(copying->wanted_modes) > 0 ? hash64_string(modes, 0) : 0;
    if (copying->copy->options.stamp != NULL)
        seed = hash64_string(copying->copy->options.stamp, seed);
    if (copying->copy->options.overwrite != NULL)
        seed = hash64_string(copying->copy->options.overwrite, seed);
    for (size_t i = 0; i < image->layers_count; i++) {
        const size_t length = strlen(image->layers[i]), tail = min_u64(length, 64);
        seed = hash64(image->layers[i] + length - tail, tail, seed);
    }
    return hash_text(text, strlen(text), seed);
}

static json_t *index_map(json_t *index, const char *key)
{
    if (!json_is_object(json_object_get(index, key)))
        json_object_set_new(index, key, json_object());
    return json_object_get(index, key);
}

static void forget_named(const struct copying *copying)
{
    json_auto_t *known = json_copy(copying->files);
    json_object_update(known, copying->directories);
    json_object_update(known, copying->wanted);
    JSON_OBJECT_FOREACH (path, unused, known) {
        if (!is_named(copying, path))
            continue;
        service_files_remove(copying->record_fd, path);
        json_object_del(copying->directories, path);
        forget_copy(copying, path);
    }
}

static int name_and_move_aside(const struct copying *copying, json_t *path)
{
    return json_array_append(copying->named, path) < 0
               ? -1
               : copy_move_aside(copying->volume_fd, copying->state_fd, json_text(path));
}

/* `item` is relative to the mount. A journal goes with its database, because the service would
 * otherwise apply it to the new one. */
static int overwrite_item(const struct copying *copying, const char *item)
{
    json_auto_t *path = item[0] != '\0' ? json_sprintf("%s%s", copying->prefix, item)
                                        : json_string(copying->copy->sub_path);
    for (const char *const *suffix = service_files_journal_suffixes; *suffix != NULL; suffix++) {
        json_auto_t *journal = json_sprintf("%s%s", json_text(path), *suffix);
        fd_auto_t fd = open_entry(copying, json_text(journal));
        struct stat status;
        const bool is_journal =
            fstat(fd, &status) == 0 ? S_ISREG(status.st_mode) : errno != ENAMETOOLONG;
        if (is_journal && name_and_move_aside(copying, journal) < 0)
            return -1;
    }
    return name_and_move_aside(copying, path);
}

/* The request stays in the pod template, so the index remembers that it was carried out. */
static int overwrite_named(const struct copying *copying, json_t *index, struct error *error)
{
    const struct file_copy *copy = copying->copy;
    json_auto_t *request = json_loads(string_or_empty(copy->options.overwrite), 0, NULL);
    buf_auto_t key = BUF_INIT;
    buf_printf(&key, "%s:%s", json_text(json_object_get(request, "id")), copy->sub_path);
    if (request == NULL || json_object_get(index_map(index, "overwritten"), buf_text(&key)) != NULL)
        return 0;
    JSON_ARRAY_FOREACH (item, json_object_get(request, "paths"))
        if (overwrite_item(copying, json_text(item)) < 0)
            return error_set_errno(error, errno, "cannot overwrite %.200s", json_text(item));
    forget_named(copying);
    return json_object_set_new(index_map(index, "overwritten"), buf_text(&key), json_true());
}

static int change_version(struct copying *copying, json_t *index, const char *key, json_t *version,
                          struct error *error)
{
    json_t *versions = json_object_get(index, "versions");
    const bool is_first = json_object_get(versions, key) == NULL;
    const bool is_service = !copying->copy->options.is_one_off;
    /* Until the end, the directory matches neither version, so a rollback has work to do. */
    if (!is_first && is_service)
        json_object_set_new(versions, key, json_null());
    if (overwrite_named(copying, index, error) < 0)
        return -1;
    json_t *pending = plan_changes(copying, json_object_get(index, "pending"));
    json_object_set_new(index, "pending", pending);
    (void)write_index(copying, index, &ERROR_INIT); /* The changes may free a full volume. */
    if (apply_changes(copying, pending, is_first && copying->uid != 0, error) < 0) {
        (void)write_index(copying, index, &ERROR_INIT);
        return -1;
    }
    json_object_del(index, "pending");
    if (is_service)
        json_object_set(versions, key, version);
    return write_index(copying, index, error);
}

/* An index of 0.4.0 also has the files that were skipped, and their last real copies in "kept". */
static void open_index(struct copying *copying, json_t *index)
{
    copying->files = index_map(index, "files");
    copying->sent = index_map(index, "sent");
    copying->modes = index_map(index, "modes");
    copying->directories = index_map(index, "directories");
    JSON_OBJECT_FOREACH (path, hash, json_object_get(index, "kept")) {
        forget_copy(copying, path);
        if (json_is_string(hash))
            json_object_set(copying->files, path, hash);
    }
    json_object_del(index, "kept");
    recover_pending(copying, json_object_get(index, "pending"));
}

/* A directory that has never had files stays empty, as a new database requires. */
static bool has_work(const struct copying *copying)
{
    return json_object_size(copying->wanted) > 0 || json_object_size(copying->wanted_dirs) > 0 ||
           json_object_size(copying->files) > 0 || json_object_size(copying->directories) > 0 ||
           copying->copy->options.overwrite != NULL;
}

/* The version keeps a pod of an older revision from undoing what another service has copied. */
static int update_directory(struct copying *copying, json_t *index, struct error *error)
{
    const struct file_copy *copy = copying->copy;
    buf_auto_t key = BUF_INIT;
    if (copy->image.layers_count == 0 && read_wanted(copying, error) < 0)
        return -1;
    json_auto_t *version = version_of_files(copying);
    buf_printf(&key, "%s:%s", copy->container.name, copy->sub_path);
    if (!copy->options.is_one_off &&
        json_equal(version, json_object_get(json_object_get(index, "versions"), buf_text(&key))))
        return 0;
    open_index(copying, index);
    if (copy->image.layers_count > 0 && read_wanted(copying, error) < 0)
        return -1;
    if (!has_work(copying))
        return 0;
    if (find_owner(copying, error) < 0)
        return -1;
    fd_auto_t state_fd = open_own_directory(copying, copying->volume_fd, SERVICE_FILES_STATE, 0755);
    if (state_fd < 0)
        return error_set_errno(error, errno, "cannot open " SERVICE_FILES_STATE);
    fd_auto_t record_fd = service_files_create(copying->volume_fd, copying->uid, copying->gid);
    copying->state_fd = state_fd;
    copying->record_fd = record_fd;
    return change_version(copying, index, buf_text(&key), version, error);
}

/* The files of a Secret have no owners, so it lists them under a name that is never copied. */
static json_t *read_owners(const struct file_copy *copy)
{
    buf_auto_t path = BUF_INIT, text = BUF_INIT;
    if (copy->image.layers_count > 0 || copy->files_dir[0] == '\0')
        return NULL;
    buf_printf(&path, "%s/" SERVICE_FILES_STATE, copy->files_dir);
    fd_auto_t fd = open(buf_text(&path), O_PATH | O_NOFOLLOW | O_CLOEXEC);
    return read_regular(fd, &text) ? json_loads(buf_text(&text), 0, NULL) : NULL;
}

int file_copy_run(const struct file_copy *copy, struct error *error)
{
    buf_auto_t prefix = BUF_INIT;
    buf_printf(&prefix, "%s%s", copy->sub_path, copy->sub_path[0] != '\0' ? "/" : "");
    json_auto_t *wanted = json_object(), *dirs = json_object(), *modes = json_object();
    json_auto_t *held = json_object(), *named = json_array();
    char image_path[FD_PATH_BYTES_MAX];
    struct seed source = copy->seed;
    source.image = copy->image;
    source.image_path = "/";
    fd_auto_t image_fd = -1;
    if (copy->image.layers_count > 0 && seed_open_in_image(&source, &image_fd, error) < 0)
        return -1;
    fd_auto_t volume_fd = open(copy->seed.volume_dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (volume_fd < 0)
        return error_set_errno(error, errno, "%s", copy->seed.volume_dir);
    json_auto_t *index = read_index(volume_fd), *owners = read_owners(copy);
    struct copying copying = {.copy = copy,
                              .prefix = buf_text(&prefix),
                              .wanted = wanted,
                              .wanted_dirs = dirs,
                              .wanted_modes = modes,
                              .owners = owners,
                              .held = held,
                              .named = named,
                              .from = copy->image.layers_count > 0 ? fd_path(image_fd, image_path)
                                                                   : copy->files_dir,
                              .volume_fd = volume_fd};
    return update_directory(&copying, index, error) < 0
               ? error_prefix(error, POD_TEXT_CANNOT_COPY " into the volume")
               : 0;
}
