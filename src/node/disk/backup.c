/* Writes a backup of the state file, and opens one for reading. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/memory.h"
#include "base/text.h"
#include "src/node/disk/disk_internal.h"

int copy_to(MDB_env *env, const char *part, struct error *error)
{
    (void)unlink(part); /* An interrupted backup may have left this file. */
    int fd = open(part, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (fd < 0)
        return error_set_errno(error, errno, "cannot create %s", part);
    int status = mdb_env_copyfd2(env, fd, MDB_CP_COMPACT);
    if (status == 0 && fsync(fd) != 0)
        status = errno;
    if (close(fd) != 0 && status == 0)
        status = errno;
    return status == 0 ? 0 : lmdb_error(part, status, "writing", error);
}

/* Edits a temporary copy, then copies that again. LMDB copies only live data, so no deleted data
 * remains in the result. */
static int copy_edited(struct disk *disk, const char *part, const struct disk_edit *edit,
                       struct error *error)
{
    char draft[PATH_BYTES_MAX], draft_lock[PATH_BYTES_MAX];
    MDB_env *env = NULL;
    TEXT_FORMAT(draft, "%.4000s.draft", part);
    TEXT_FORMAT(draft_lock, "%.4000s.draft-lock", part);
    int result = copy_to(disk->env, draft, error);
    if (result == 0)
        result = state_edit(draft, edit, error);
    if (result == 0 && (result = open_env(draft, disk->file_bytes_max, 0, &env, error)) == 0) {
        result = copy_to(env, part, error);
        mdb_env_close(env);
    }
    (void)unlink(draft);
    (void)unlink(draft_lock);
    return result;
}

/* Writes to a temporary file and renames it, so that a backup is never partial. */
int disk_backup(struct disk *disk, const char *path, const struct disk_edit *edit,
                struct error *error)
{
    char part[PATH_BYTES_MAX];
    if (strlen(path) + sizeof(".part.draft-lock") > sizeof(part))
        return error_set(error, ERROR_INVALID, "the backup path is too long");
    if (access(path, F_OK) == 0)
        return error_set(error, ERROR_EXISTS, "%s already exists", path);
    TEXT_FORMAT(part, "%s.part", path);
    int result =
        edit != NULL ? copy_edited(disk, part, edit, error) : copy_to(disk->env, part, error);
    if (result == 0 && (result = state_verify(part, error)) != 0 && error->code == ERROR_CORRUPT)
        (void)record_corrupt(disk->path, "its copy failed verification", error);
    if (result == 0 && renameat2(AT_FDCWD, part, AT_FDCWD, path, RENAME_NOREPLACE) != 0)
        result = error_set_errno(error, errno, "cannot write the backup %s", path);
    if (result != 0)
        (void)unlink(part);
    return result;
}

int open_read_only(struct disk *disk, struct error *error)
{
    if (open_env(disk->path, DISK_FILE_BYTES_DEFAULT, MDB_RDONLY | MDB_NOLOCK, &disk->env, error) !=
        0)
        return -1;
    return open_tables(disk->env, disk->path, false, disk->tables, error);
}

int disk_open_backup(const char *path, struct disk **ret_disk, struct error *error)
{
    if (access(path, R_OK) != 0)
        return error_set_errno(error, errno, "cannot read the backup %s", path);
    if (state_verify(path, error) != 0)
        return error_prefix(error, "the backup");
    struct disk *disk = MEM_NEW(struct disk);
    disk->lock_fd = -1;
    TEXT_COPY(disk->path, path);
    if (open_read_only(disk, error) != 0) {
        disk_close(disk);
        return -1;
    }
    *ret_disk = disk;
    return 0;
}
