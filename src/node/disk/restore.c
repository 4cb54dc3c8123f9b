/* Restores a backup into a data directory. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#include "base/text.h"
#include "src/node/disk/disk_internal.h"

struct paths {
    char state[PATH_BYTES_MAX + 16];
    char draft[PATH_BYTES_MAX + 16];
    char draft_lock[PATH_BYTES_MAX + 24];
    char before[PATH_BYTES_MAX + 48];
};

static int empty_tables(MDB_env *env, const MDB_dbi *tables, uint32_t emptied)
{
    MDB_txn *txn = NULL;
    int status = mdb_txn_begin(env, NULL, 0, &txn);
    if (status != 0)
        return status;
    for (int table = 0; table < DISK_TABLES_COUNT && status == 0; table++)
        if ((emptied >> table & 1) != 0)
            status = mdb_drop(txn, tables[table], 0);
    if (status == 0)
        return mdb_txn_commit(txn);
    mdb_txn_abort(txn);
    return status;
}

int state_edit(const char *draft, const struct disk_edit *edit, struct error *error)
{
    struct disk disk = {.lock_fd = -1, .file_bytes_max = DISK_FILE_BYTES_DEFAULT};
    TEXT_COPY(disk.path, draft);
    if (open_env(draft, disk.file_bytes_max, 0, &disk.env, error) != 0)
        return -1;
    int result = open_tables(disk.env, draft, false, disk.tables, error);
    if (result == 0) {
        int status = empty_tables(disk.env, disk.tables, edit->tables_emptied);
        if (status != 0)
            result = lmdb_error(draft, status, "writing", error);
    }
    if (result == 0 && edit->changes != NULL)
        result = disk_commit(&disk, edit->changes, error);
    mdb_env_close(disk.env);
    return result;
}

/* Replaces the state file with the restored copy, and keeps the old file under another name. */
static int install_draft(const struct paths *paths, bool existed, struct error *error)
{
    if (!existed && rename(paths->draft, paths->state) != 0)
        return error_set_errno(error, errno, "cannot create %s", paths->state);
    if (existed && renameat2(AT_FDCWD, paths->draft, AT_FDCWD, paths->state, RENAME_EXCHANGE) != 0)
        return error_set_errno(error, errno, "cannot replace %s", paths->state);
    if (existed && rename(paths->draft, paths->before) != 0)
        return error_set_errno(
            error, errno, "the state was replaced, but the previous one could not be renamed to %s",
            paths->before);
    return 0;
}

int state_replace(const char *directory, struct disk *from, const struct disk_restore *restore,
                  bool is_repair, struct error *error)
{
    const char *verb = is_repair ? "repair" : "restore";
    struct paths paths;
    TEXT_FORMAT(paths.state, "%s/%s", directory, STATE_FILE);
    TEXT_FORMAT(paths.draft, "%s/%s.new", directory, STATE_FILE);
    TEXT_FORMAT(paths.draft_lock, "%s-lock", paths.draft);
    TEXT_FORMAT(paths.before, "%s/%s.before-%s", directory, STATE_FILE, verb);
    /* A repair replaces the earlier file, because a failing disk would fill up with them. */
    for (unsigned number = 2; !is_repair && access(paths.before, F_OK) == 0; number++)
        TEXT_FORMAT(paths.before, "%s/%s.before-%s.%u", directory, STATE_FILE, verb, number);
    bool existed = access(paths.state, F_OK) == 0;
    if (existed && !restore->force)
        return error_set(error, ERROR_EXISTS,
                         "%s already has a state; use --force to replace it and keep the old one "
                         "as %s",
                         directory, paths.before);
    int result = copy_to(from->env, paths.draft, error);
    /* Edit the temporary copy before installing it, so that the unedited state is never in use. */
    if (result == 0)
        result = state_edit(paths.draft, &restore->edit, error);
    if (result == 0)
        result = install_draft(&paths, existed, error);
    (void)unlink(paths.draft);
    (void)unlink(paths.draft_lock);
    return result == 0 ? sync_directory(directory, error) : -1;
}

int disk_restore_backup(const char *directory, const struct disk_restore *restore,
                        struct error *error)
{
    struct disk *from = NULL;
    if (disk_open_backup(restore->file, &from, error) != 0)
        return -1;
    if (prepare_directory(directory, error) == 0)
        from->lock_fd = directory_lock(directory, error);
    int result = from->lock_fd < 0 ? -1 : state_replace(directory, from, restore, false, error);
    disk_close(from);
    return result;
}
