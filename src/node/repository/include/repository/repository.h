/* Reads and writes backups in restic's repository format, version 2 (doc/design.rst in restic's
 * sources). restic 0.14 and later can check and restore them.
 *
 * All calls block; storage.h states the rules for threads and the errors that every call can
 * return. Each call reads what it needs from the storage, so an open repository holds only its key.
 *
 * Calls that write take a lock in the repository. They fail with ERROR_CONFLICT if another process
 * holds a conflicting one; try again later. Backups can run at the same time as each other. Calls
 * that only read take no lock, so they work on full or read-only storage. A call that fails or is
 * interrupted at any point leaves every snapshot intact.
 *
 * Backups and checks also work on storage that refuses deletions. Calls that must delete something
 * then fail with ERROR_DENIED. */
#ifndef SHOAL_REPOSITORY_H
#define SHOAL_REPOSITORY_H

#include "base/buf.h"
#include "base/time.h"
#include "os/space.h"
#include "repository/storage.h"

#define REPOSITORY_ID_TEXT_BYTES 65 /* 64 hexadecimal digits and a NUL. */
#define REPOSITORY_SNAPSHOTS_MAX 10000

struct repository;

struct repository_options {
    const char *path;      /* Within the storage; see `storage_list_directories`. */
    const char *password;  /* Not empty. */
    bool may_create;       /* Create the repository if it does not exist. */
    uint64_t lock_wait_ms; /* How long a call waits for a conflicting lock to go away. */
};

/* Derives the key, which takes about 100 ms and 32 MiB. Fails with ERROR_NOT_FOUND only if there is
 * no repository, and with ERROR_DENIED if the password is wrong. `storage` must outlive the result.
 *
 * Whoever controls the storage can exchange two repositories that have the same password. To detect
 * that, name the source in a tag of each snapshot and compare it before restoring. */
int repository_open(struct storage *storage, const struct repository_options *options,
                    struct repository **ret_repository, struct error *error);
void repository_close(struct repository *repository); /* Accepts NULL. */

/* ---- Backup */

/* An entry in the top directory of a snapshot. `restic restore --target T` creates T/name. */
struct repository_source {
    const char *name; /* A file name, unique in the snapshot. */
    /* If `contents.data` is NULL: an open directory or regular file, which must not change during
     * the call. It is not closed. */
    int fd;
    struct bytes contents; /* Otherwise: the contents of a file with mode 0600. */
    /* If not NULL, provides what follows `contents`. A piece stays valid until the next call, and
     * an empty one ends the file. */
    int (*read)(void *context, struct bytes *ret_piece, struct error *error);
    void *context;
};

struct repository_backup_options {
    const struct repository_source *sources;
    size_t sources_count;
    wall_ms_t time_ms;       /* The instant that the snapshot represents. */
    const char *host;        /* Shown by `restic snapshots`. May be NULL. */
    const char *const *tags; /* UTF-8 strings without commas, ending with NULL. May be NULL. */
    /* A file is not read if it has the same inode, size and times in this snapshot. NULL selects
     * the one that was stored last. A parent that is missing or damaged only costs time. */
    const char *parent_id;
    /* If not 0: the next backup reads a file whose ctime is later, even if that stays the same. */
    wall_ms_t settled_ms;
    /* Once this is set, the sources are unreliable, and the backup fails with ERROR_CONFLICT. May
     * be NULL. */
    const atomic_bool *revoked;
};

struct repository_backup_result {
    char id[REPOSITORY_ID_TEXT_BYTES];
    uint64_t files_count; /* Regular files. */
    uint64_t size_bytes;  /* Their total length. */
    uint64_t read_bytes;  /* The bytes that had to be read from them. */
    uint64_t added_bytes; /* What was added to the storage, after compression. */
};

/* Stores a snapshot with everything that `dirtree_digest` covers. The sources are untrusted. Fails
 * with ERROR_LIMIT if they are too large (docs/reference/limits.md). `repository_prune` frees what
 * a failed backup has stored. */
int repository_backup(struct repository *repository,
                      const struct repository_backup_options *options,
                      struct repository_backup_result *ret_result, struct error *error);

/* ---- Snapshots */

struct repository_snapshot {
    char id[REPOSITORY_ID_TEXT_BYTES];
    wall_ms_t time_ms;
    char *host;                       /* Never NULL. */
    char **tags;                      /* Ends with NULL. Never NULL. */
    uint64_t size_bytes, added_bytes; /* As in the backup's result, or 0 if not recorded. */
};

struct repository_snapshots {
    struct repository_snapshot *items; /* Oldest first. */
    size_t count;
    /* Snapshots whose own file is damaged. Only the ID and the time of the upload are known. They
     * block `repository_prune` until they are forgotten. */
    struct repository_snapshot *damaged;
    size_t damaged_count;
};

/* Reads one small file per snapshot. Fails with ERROR_LIMIT above REPOSITORY_SNAPSHOTS_MAX. */
int repository_list(struct repository *repository, struct repository_snapshots *ret_snapshots,
                    struct error *error);
void repository_snapshots_fini(struct repository_snapshots *snapshots);
/* Returns the value of the tag "key=value", or NULL. */
const char *repository_snapshot_tag(const struct repository_snapshot *snapshot, const char *key);

/* ---- Restore
 *
 * `path` is the name of a source, optionally followed by "/" and a path below it. These calls
 * verify every byte. They fail with ERROR_NOT_FOUND if the snapshot or the path does not exist, and
 * with ERROR_INVALID if the path has the wrong type. After a failure, discard the output. */

struct repository_restore_options {
    const char *snapshot_id, *path;
    /* An empty directory that nothing else writes to. It gets the owner, mode and times of
     * `path`. */
    int to_fd;
    int links_fd; /* An empty scratch directory on the same file system; the caller removes it. */
    /* Fail with ERROR_NO_SPACE if less than this much of the disk is free. */
    enum space_level free_level;
};

/* Restores a directory. Blocks of zeros become holes. Touches nothing outside the two directories.
 * Does not sync. */
int repository_restore(struct repository *repository,
                       const struct repository_restore_options *options, struct error *error);

/* Passes the contents of a regular file to `write`, in pieces of any size. */
int repository_stream_file(struct repository *repository, const char *snapshot_id, const char *path,
                           int (*write)(void *context, struct bytes piece, struct error *error),
                           void *context, struct error *error);
/* Appends a regular file to `out`. Fails with ERROR_LIMIT if it exceeds the buffer's limit. */
int repository_read_file(struct repository *repository, const char *snapshot_id, const char *path,
                         struct buf *out, struct error *error);

/* ---- Maintenance */

struct repository_check_result {
    size_t snapshots_count;
    size_t incomplete_count;    /* Snapshots that cannot be restored in full. */
    size_t damaged_files_count; /* Files in the storage that are missing or corrupt. */
    uint64_t read_bytes;
};

/* Verifies the directories of all snapshots, and that the files with their data exist and have the
 * right size. With `reads_data`, or if it finds damage, also downloads and verifies all data.
 *
 * Fails with ERROR_CORRUPT if it finds damage, and fills `ret_result` even then. Before that, it
 * saves what is intact and removes the rest from the index, so that the next backup stores good
 * copies. That also completes older snapshots that contain the same data. It deletes no data. */
int repository_check(struct repository *repository, bool reads_data,
                     struct repository_check_result *ret_result, struct error *error);

/* A part of a repository's data. The files with the data have random positions, from 0 to below
 * REPOSITORY_POSITIONS_COUNT. */
#define REPOSITORY_POSITIONS_COUNT (UINT64_C(1) << 32)
struct repository_sample {
    uint64_t from, until;    /* `until` is exclusive. */
    uint64_t size_bytes_min; /* The sample extends beyond `until` to reach this size. */
};

/* Like `repository_check`, but downloads only the sample unless it finds damage. Sets
 * `from` and `until` to what it has read. */
int repository_check_sample(struct repository *repository, struct repository_sample *sample,
                            struct repository_check_result *ret_result, struct error *error);

/* Sets, for each item of `snapshots`, whether the index lacks some of its data. That reflects what
 * the last check has found. */
int repository_find_incomplete(struct repository *repository,
                               const struct repository_snapshots *snapshots, bool *ret_incomplete,
                               struct error *error);

/* Returns how close the repository is to a limit on its number of files, from 0 to 100, according
 * to the calls since it was opened. */
int repository_fill_percent(const struct repository *repository);

/* Removes snapshots, which need not exist. Their data stays until `repository_prune`. */
int repository_forget(struct repository *repository, const char *const *ids, size_t ids_count,
                      struct error *error);

/* Frees data that no snapshot needs. Up to a third of each file in the storage may remain unused.
 * Fails with ERROR_CORRUPT, and deletes nothing, while any snapshot is incomplete. It also fails if
 * it finds damage in data that it moves, and keeps failing until a check with `reads_data`. */
int repository_prune(struct repository *repository, uint64_t *ret_freed_bytes, struct error *error);

#endif
