#include "disk/disk.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/memory.h"
#include "base/text.h"
#include "disk/salvage.h"
#include "os/file.h"
#include "src/node/disk/disk_internal.h"

#define READER_TABLE_BYTES 8192 /* For LMDB's default of 126 readers. */

const char *disk_table_name(enum disk_table table)
{
    static const char *const names[DISK_TABLES_COUNT] = {
        [DISK_META] = "meta",
        [DISK_OBJECTS] = "objects",
        [DISK_ASSIGNMENTS] = "assignments",
        [DISK_MEMBERS] = "members",
        [DISK_COPIES] = "pods", /* The name is part of the format. */
        [DISK_HISTORY] = "history",
        [DISK_REGISTERS] = "registers",
    };
    ASSERT(table < DISK_TABLES_COUNT);
    return names[table];
}

int lmdb_error(const char *state_path, int status, const char *doing, struct error *error)
{
    switch (status) {
    case MDB_INVALID:
        return record_corrupt(state_path, "it is not a state file", error);
    case MDB_VERSION_MISMATCH:
        return record_corrupt(state_path, "it was written by another version of LMDB", error);
    case MDB_CORRUPTED:
    case MDB_PAGE_NOTFOUND:
    case MDB_PAGE_FULL:
    case MDB_CURSOR_FULL:
    case MDB_BAD_TXN:
        return record_corrupt(state_path, "pages are missing or torn", error);
    case MDB_MAP_RESIZED: /* No other process writes to the file. */
    case MDB_INCOMPATIBLE:
    case MDB_BAD_DBI:
        return record_corrupt(state_path, "its header is invalid", error);
    case MDB_MAP_FULL:
        return error_set(error, ERROR_NO_SPACE, "%s has reached its configured size limit",
                         state_path);
    case MDB_PANIC:
        return error_set(error, ERROR_IO,
                         "%s: an earlier write failed; restart the agent to verify the file",
                         state_path);
    default:
        break;
    }
    if (status > 0)
        return error_set_errno(error, status, "%s %s", doing, state_path);
    return error_set(error, ERROR_IO, "%s %s: %s", doing, state_path, mdb_strerror(status));
}

int open_env(const char *path, uint64_t file_bytes_max, unsigned flags, MDB_env **ret_env,
             struct error *error)
{
    MDB_env *env = NULL;
    int status = mdb_env_create(&env);
    /* Map the maximum size up front. It costs only address space, and the map then never moves
     * during a read. */
    if (status == 0)
        status = mdb_env_set_mapsize(env, file_bytes_max);
    if (status == 0)
        status = mdb_env_set_maxdbs(env, DISK_TABLES_COUNT + 1);
    /* MDB_NOTLS ties a reader slot to its transaction instead of its thread. Do not add
     * MDB_NOMEMINIT, which could write heap contents to disk. */
    if (status == 0)
        status = mdb_env_open(env, path, MDB_NOSUBDIR | MDB_NOTLS | flags, 0600);
    if (status != 0) {
        mdb_env_close(env);
        return lmdb_error(path, status, "opening", error);
    }
    *ret_env = env;
    return 0;
}

/* Opens all tables. With `create`, also creates them and the format record. */
int open_tables(MDB_env *env, const char *path, bool create,
                MDB_dbi tables[static DISK_TABLES_COUNT], struct error *error)
{
    MDB_txn *txn = NULL;
    int status = mdb_txn_begin(env, NULL, create ? 0 : MDB_RDONLY, &txn);
    if (status != 0)
        return lmdb_error(path, status, "opening", error);
    for (int table = 0; table < DISK_TABLES_COUNT && status == 0; table++)
        status = mdb_dbi_open(txn, disk_table_name((enum disk_table)table), create ? MDB_CREATE : 0,
                              &tables[table]);
    if (status == 0 && create)
        status = format_write(txn);
    if (status != 0) {
        mdb_txn_abort(txn);
        return lmdb_error(path, status, "opening", error);
    }
    status = mdb_txn_commit(txn);
    return status == 0 ? 0 : lmdb_error(path, status, "opening", error);
}

int sync_directory(const char *directory, struct error *error)
{
    if (directory_sync(directory) < 0)
        return error_set_errno(error, errno, "cannot sync %s", directory);
    return 0;
}

/* Creates the state file atomically, so that an empty file always indicates corruption. */
static int create_state(const char *directory, const char *path, struct error *error)
{
    char draft[PATH_BYTES_MAX + 8];
    char draft_lock[PATH_BYTES_MAX + 16];
    TEXT_FORMAT(draft, "%s.new", path);
    TEXT_FORMAT(draft_lock, "%s-lock", draft);
    (void)unlink(draft);
    (void)unlink(draft_lock);
    MDB_env *env = NULL;
    MDB_dbi tables[DISK_TABLES_COUNT];
    if (open_env(draft, DISK_FILE_BYTES_DEFAULT, 0, &env, error) != 0)
        return -1;
    int result = open_tables(env, draft, true, tables, error);
    mdb_env_close(env);
    (void)unlink(draft_lock);
    if (result == 0 && rename(draft, path) != 0)
        result = error_set_errno(error, errno, "cannot create %s", path);
    if (result != 0) {
        (void)unlink(draft);
        return -1;
    }
    return sync_directory(directory, error);
}

int prepare_directory(const char *directory, struct error *error)
{
    struct stat info;
    if (strlen(directory) + sizeof(STATE_LOCK_FILE) + 8 > PATH_BYTES_MAX)
        return error_set(error, ERROR_INVALID, "the data directory path is too long");
    if (mkdir(directory, 0700) != 0 && errno != EEXIST)
        return error_set_errno(error, errno, "cannot create the data directory %s", directory);
    if (stat(directory, &info) != 0)
        return error_set_errno(error, errno, "cannot use the data directory %s", directory);
    if (!S_ISDIR(info.st_mode))
        return error_set(error, ERROR_INVALID, "%s is not a directory", directory);
    return 0;
}

/* Creates what LMDB opens for the path `alias`: a link to the state file, and the reader table. The
 * table is allocated now, because a full tmpfs would raise SIGBUS later. */
static bool create_alias(const char *state_path, const char *alias, const char *table_path)
{
    char target[PATH_MAX];
    fd_auto_t fd = open(table_path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    return fd >= 0 && posix_fallocate(fd, 0, READER_TABLE_BYTES) == 0 &&
           realpath(state_path, target) != NULL && symlink(target, alias) == 0;
}

/* Every read transaction writes to LMDB's reader table, which is a mapped file beside the path that
 * LMDB opens. On a busy disk, such a write waits seconds for the file system's journal, and the
 * event loop would look dead to its peers. No other process uses the table, so it can be in memory.
 */
static int open_with_readers_in_memory(struct disk *disk, struct error *error)
{
    char directory[] = "/dev/shm/shoal-XXXXXX", alias[64], table_path[64];
    if (mkdtemp(directory) == NULL)
        return open_env(disk->path, disk->file_bytes_max, 0, &disk->env, error);
    TEXT_FORMAT(alias, "%s/" STATE_FILE, directory);
    TEXT_FORMAT(table_path, "%s/" STATE_LOCK_FILE, directory);
    const bool is_open = create_alias(disk->path, alias, table_path) &&
                         open_env(alias, disk->file_bytes_max, 0, &disk->env, &ERROR_INIT) == 0;
    (void)unlink(alias);
    (void)unlink(table_path);
    (void)rmdir(directory);
    return is_open ? 0 : open_env(disk->path, disk->file_bytes_max, 0, &disk->env, error);
}

static int open_state(struct disk *disk, const char *directory, struct error *error)
{
    TEXT_FORMAT(disk->path, "%s/%s", directory, STATE_FILE);
    if (access(disk->path, F_OK) != 0) {
        if (errno != ENOENT)
            return error_set_errno(error, errno, "cannot access %s", disk->path);
        if (create_state(directory, disk->path, error) != 0)
            return -1;
    } else if (state_verify(disk->path, error) != 0) {
        return -1;
    }
    if (open_with_readers_in_memory(disk, error) != 0)
        return -1;
    if (open_tables(disk->env, disk->path, false, disk->tables, error) != 0)
        return -1;
    if (disk_needs_repair(disk))
        return record_corrupt(disk->path, "it was saved from a file that had lost records", error);
    reserve_keep(disk);
    return 0;
}

int disk_open(const struct disk_config *config, struct disk **ret_disk, struct error *error)
{
    if (prepare_directory(config->path, error) != 0)
        return -1;
    struct disk *disk = MEM_NEW(struct disk);
    disk->file_bytes_max =
        config->file_bytes_max ? config->file_bytes_max : DISK_FILE_BYTES_DEFAULT;
    disk->lock_fd = directory_lock(config->path, error);
    if (disk->lock_fd < 0 || open_state(disk, config->path, error) != 0) {
        disk_close(disk);
        return -1;
    }
    *ret_disk = disk;
    return 0;
}

void disk_close(struct disk *disk)
{
    if (disk == NULL)
        return;
    if (disk->env != NULL)
        mdb_env_close(disk->env);
    fd_close(disk->lock_fd);
    mem_free(disk);
}
