/* Replaces and deletes single files of the volume, unless a service has written them or has them
 * open. These functions return -1 and set errno. */
#include <dirent.h>
#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include <sys/stat.h>

#include "base/memory.h"
#include "base/text.h"
#include "os/file.h"
#include "os/service_files.h"
#include "runtime/root.h"
#include "src/node/runtime/child/sent_mark.h"
#include "src/node/runtime/storage/copy_overwrite.h"
#include "src/node/runtime/storage/copying.h"
#include "tar/members.h"

enum copy_origin copying_classify_entry(const struct copying *copying, const char *path, int fd)
{
    char link[FD_PATH_BYTES_MAX];
    struct stat status;
    if (fstat(fd, &status) < 0 || S_ISDIR(status.st_mode))
        return COPY_MISSING;
    json_auto_t *hash = copying_hash_file(fd, 0);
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
    json_auto_t *other = copying_hash_file(fd, S_IXUSR);
    return json_equal(other, copied) ? COPY_OUTDATED : COPY_FOREIGN;
}

void copying_report_kept(const struct copying *copying, const char *directory, const char *path)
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
    fd_auto_t fd = copying_open_own_directory(copying, copying->state_fd, COPY_PREVIOUS_NAME, 0700);
    buf_printf(&name, "%ju", (uintmax_t)old->st_ino);
    append_stamp(&name, old);
    return fd < 0 ? -1 : renameat(copying->state_fd, aside, fd, buf_text(&name));
}

void copying_delete_previous(struct copying *copying)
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
        if (string_equal(name + strcspn(name, "-"), buf_text(&stamp)) &&
            copying_is_at_rest(fd, &status))
            (void)unlinkat(parent_fd, name, 0);
        else
            copying_report_kept(copying, SERVICE_FILES_STATE "/" COPY_PREVIOUS_NAME "/", name);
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
    fd_auto_t parent_fd = copying_open_containing(copying, path, false, &name);
    fd_auto_t fd = openat(parent_fd, name, O_PATH | O_NOFOLLOW | O_CLOEXEC);
    copy_name_aside(state_fd, aside);
    if (!copying_is_at_rest(fd, old)) {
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
    if (copying_sync_parent(parent_fd) < 0)
        return -1;
    fd_auto_t aside_fd = openat(state_fd, aside, O_PATH | O_NOFOLLOW | O_CLOEXEC);
    if (copying_is_at_rest(aside_fd, old))
        return keep_previous(copying, aside, old);
    copying_report_kept(copying, SERVICE_FILES_STATE "/", aside);
    return 0;
}

int copying_record_copy(const struct copying *copying, const char *path)
{
    char checksum[TAR_CHECKSUM_BYTES], target[PATH_MAX + 1] = "";
    buf_auto_t from = BUF_INIT;
    struct stat status;
    copying_append_source(copying, path, &from);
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

void copying_forget_copy(const struct copying *copying, const char *path)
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
    copying_append_source(copying, path, &from);
    if (!S_ISREG(old->st_mode) || stat(buf_text(&from), &wanted) < 0 ||
        file_read(AT_FDCWD, buf_text(&from), O_NOFOLLOW, COPY_CHUNK_BYTES, &content, &ERROR_INIT) <
            0)
        return false;
    fd_auto_t fd = open(fd_path(path_fd, link), O_RDWR | O_NONBLOCK | O_CLOEXEC);
    /* The space is reserved first, because half a file would count as the service's. */
    if (fcntl(fd, F_SETSIG, SIGURG) < 0 || fcntl(fd, F_SETLEASE, F_WRLCK) < 0 ||
        fstat(fd, &now) < 0 || !copying_is_unwritten_since(&now, old) ||
        fallocate(fd, FALLOC_FL_KEEP_SIZE, 0, (off_t)content.size_bytes + 1) < 0 ||
        fd_write_all(fd, content.data, content.size_bytes) < 0 ||
        ftruncate(fd, (off_t)content.size_bytes) < 0)
        return false;
    sent_mark_set(fd, SENT_BY_NODE);
    return fchmod(fd, wanted.st_mode & 0777) == 0 && fsync(fd) == 0;
}

int copying_write_copy(struct copying *copying, const char *path)
{
    struct stat old = {.st_uid = 0};
    fd_auto_t old_fd = copying_open_entry(copying, path);
    const bool exists = fstat(old_fd, &old) == 0;
    /* A container may have given the file to another user, who must still be able to write it. */
    const bool keeps_owner = exists && old.st_uid != 0;
    const enum copy_origin origin = copying_classify_entry(copying, path, old_fd);
    if (origin == COPY_CURRENT || (origin == COPY_OUTDATED && copying->copy->options.is_single &&
                                   rewrite_in_place(copying, path, old_fd, &old)))
        return copying_record_copy(copying, path);
    if (S_ISDIR(old.st_mode)) {
        errno = EEXIST;
        return -1;
    }
    if (origin == COPY_MISSING || origin == COPY_OUTDATED) {
        const struct copy_owner owner = keeps_owner ? (struct copy_owner){old.st_uid, old.st_gid}
                                                    : copying_owner_of(copying, path);
        if (copying_stage_copy(copying, path, owner.uid, owner.gid) < 0)
            return -1;
        if ((exists ? displace(copying, path, &old, RENAME_EXCHANGE)
                    : copying_place_staged(copying, path, RENAME_NOREPLACE)) == 0)
            return copying_record_copy(copying, path);
        if (errno != EEXIST)
            return -1;
    }
    if (origin != COPY_FETCHED)
        copying_report_kept(copying, "", path);
    return 0;
}

void copying_remove_empty_parents(const struct copying *copying, const char *path)
{
    MEM_AUTO char *rest = mem_strdup(path);
    if (!string_has_prefix(path, copying->prefix))
        return;
    for (char *slash; (slash = strrchr(rest + strlen(copying->prefix), '/')) != NULL;) {
        const char *name = NULL;
        if (json_object_getn(copying->wanted_dirs, rest, (size_t)(slash - rest) + 1) != NULL)
            return;
        *slash = '\0';
        fd_auto_t parent_fd = copying_open_containing(copying, rest, false, &name);
        if (unlinkat(parent_fd, name, AT_REMOVEDIR) < 0)
            return;
    }
}

int copying_delete_copy(struct copying *copying, const char *path)
{
    struct stat old;
    fd_auto_t fd = copying_open_entry(copying, path);
    if (fstat(fd, &old) < 0 || S_ISDIR(old.st_mode))
        return 0;
    const bool is_copy = copying_classify_entry(copying, path, fd) == COPY_OUTDATED;
    if (is_copy && displace(copying, path, &old, RENAME_NOREPLACE) == 0) {
        service_files_remove(copying->record_fd, path);
        copying_remove_empty_parents(copying, path);
        return 0;
    }
    if (is_copy && errno != EEXIST)
        return -1;
    service_files_add(copying->record_fd, path);
    copying_report_kept(copying, "", path);
    return 0;
}

void copying_hand_over(const struct copying *copying, const char *path)
{
    struct stat status;
    fd_auto_t fd = root_open(copying->volume_fd, path, true);
    if (fstat(fd, &status) == 0 && !S_ISLNK(status.st_mode) && status.st_uid == 0 &&
        (copying->copy->is_writer || (status.st_mode & S_IROTH) == 0))
        (void)!fchownat(fd, "", copying->uid, copying->gid, AT_EMPTY_PATH);
}

void copying_update_mode(const struct copying *copying, const char *path)
{
    char link[FD_PATH_BYTES_MAX];
    buf_auto_t from = BUF_INIT;
    struct stat wanted, status;
    json_t *mode = json_object_get(copying->wanted_modes, path);
    if (json_integer_value(mode) == json_integer_value(json_object_get(copying->modes, path)))
        return;
    copying_append_source(copying, path, &from);
    fd_auto_t fd = copying_open_entry(copying, path);
    if (lstat(buf_text(&from), &wanted) == 0 && S_ISREG(wanted.st_mode) &&
        fstat(fd, &status) == 0 && S_ISREG(status.st_mode)) {
        const struct copy_owner owner = copying_owner_of(copying, path);
        if (status.st_uid == 0)
            (void)!fchownat(fd, "", owner.uid, owner.gid, AT_EMPTY_PATH);
        (void)chmod(fd_path(fd, link), wanted.st_mode & 0777);
    }
    json_object_del(copying->modes, path);
    json_object_set(copying->modes, path, mode);
}
