/* A node's persistent state: a few ordered key-value tables in one LMDB file. A batch is atomic,
 * and is durable when `disk_commit` returns 0.
 *
 * `disk_commit` and `disk_backup` may run in a worker thread while the event loop reads. Reads
 * never see a partial batch. */
#ifndef SHOAL_DISK_H
#define SHOAL_DISK_H

#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/error.h"

/* Version of the state file and of everything else in the data directory. A file in any other
 * format is rejected with ERROR_UNSUPPORTED, and left unchanged. */
#define DISK_FORMAT 6

#define DISK_KEY_BYTES_MAX   500 /* Slightly below LMDB's limit of 511. */
#define DISK_VALUE_BYTES_MAX ((size_t)16 << 20)
/* Maximum batch size. One batch may hold the entire state, after the node joins a cluster or after
 * its disk was full. */
#define DISK_BATCH_BYTES_MAX    ((size_t)2 << 30)
#define DISK_FILE_BYTES_DEFAULT ((uint64_t)8 << 30)

enum disk_table {
    /* This node's key seed and generation, the cluster keyring, the roster and other metadata. */
    DISK_META,
    DISK_OBJECTS,     /* Replicated objects. */
    DISK_ASSIGNMENTS, /* This node's assignments and status. */
    DISK_MEMBERS,     /* Known peers, including dead ones. */
    DISK_COPIES,      /* Second copies of records in DISK_META that no peer has. */
    DISK_HISTORY,     /* Earlier versions of objects. */
    DISK_REGISTERS,   /* The roster, and this node's promises and accepted values as a voter. */
    DISK_TABLES_COUNT,
};

const char *disk_table_name(enum disk_table table);

struct disk_config {
    const char *path; /* The data directory. Created with mode 0700; its parent must exist. */
    uint64_t file_bytes_max; /* Growth limit; 0 selects DISK_FILE_BYTES_DEFAULT. */
};

struct disk;

/* Fails with ERROR_UNSUPPORTED if the directory has a state file in another format, and leaves all
 * other faults to `disk_open`. Writes nothing, not even the lock file, so an agent may be running.
 */
int disk_check_format(const char *directory, struct error *error)
    __attribute__((warn_unused_result));

/* Locks the directory, verifies the whole file and opens it.
 * Fails with ERROR_EXISTS if another process holds the
 * lock, ERROR_CORRUPT if the file is damaged or not a Shoal state, and ERROR_UNSUPPORTED if it has
 * another format. */
int disk_open(const struct disk_config *config, struct disk **ret_disk, struct error *error)
    __attribute__((warn_unused_result));
void disk_close(struct disk *disk); /* Accepts NULL. No read or commit may be in progress. */

/* An ordered list of changes. The last change to a key wins. */
struct disk_batch;
struct disk_batch *disk_batch_new(void);
void disk_batch_free(struct disk_batch *batch);
void disk_batch_clear(struct disk_batch *batch);
size_t disk_batch_count(const struct disk_batch *batch);
size_t disk_batch_bytes(const struct disk_batch *batch);
/* Copies the key (1 to DISK_KEY_BYTES_MAX bytes) and value. A change that exceeds a limit is
 * dropped, and makes `disk_commit` reject the whole batch with ERROR_LIMIT. */
void disk_batch_put(struct disk_batch *batch, enum disk_table table, struct bytes key,
                    struct bytes value);
void disk_batch_delete(struct disk_batch *batch, enum disk_table table,
                       struct bytes key); /* The key need not exist. */

/* Moves the changes of `later` to the end of `batch`, and clears `later`. */
void disk_batch_absorb(struct disk_batch *batch, struct disk_batch *later);
/* Drops changes that would have no effect on `disk`: changes that a later one overwrites, and
 * deletions of missing keys. This keeps a batch from outgrowing the state while it waits for disk
 * space. O(n log n). */
void disk_batch_compact(struct disk_batch *batch, struct disk *disk);

/* Applies the batch in one synced transaction, or not at all. Fails with ERROR_NO_SPACE if the disk
 * is full or `file_bytes_max` is reached, or with ERROR_IO. */
int disk_commit(struct disk *disk, const struct disk_batch *batch, struct error *error)
    __attribute__((warn_unused_result));
/* Returns true if the disk is full and commits are using the few MiB reserved in the state file.
 * The caller should then write only changes that free space. */
bool disk_is_low(const struct disk *disk);

/* Replaces the contents of `ret_value` with the value. Fails with ERROR_NOT_FOUND or
 * ERROR_CORRUPT. */
int disk_get(struct disk *disk, enum disk_table table, struct bytes key, struct buf *ret_value,
             struct error *error);

/* Calls `each` for every record of one snapshot, in key order, until it returns false. `key` and
 * `value` are valid during the call. The callback may call `disk_get` but not `disk_commit`. Fails
 * with ERROR_CORRUPT. */
typedef bool (*disk_each_callback)(void *context, struct bytes key, struct bytes value);
int disk_each(struct disk *disk, enum disk_table table, disk_each_callback each, void *context,
              struct error *error);
size_t disk_count(struct disk *disk, enum disk_table table);

struct disk_usage {
    uint64_t file_bytes;     /* Size of the file. */
    uint64_t used_bytes;     /* Bytes of the file that hold live data. */
    uint64_t file_bytes_max; /* The configured limit. */
    uint64_t commits;        /* Commits since the file was created. */
};
void disk_usage(struct disk *disk, struct disk_usage *ret_usage);

/* Verifies a backup, and opens it read-only,
 * without locking. Fails with ERROR_NOT_FOUND, or with ERROR_CORRUPT or ERROR_UNSUPPORTED like
 * `disk_open`. */
int disk_open_backup(const char *path, struct disk **ret_disk, struct error *error)
    __attribute__((warn_unused_result));

/* Changes to apply to a copy of the state during backup or restore. */
struct disk_edit {
    uint32_t tables_emptied;          /* If bit i is set, table i is emptied. */
    const struct disk_batch *changes; /* May be NULL. */
};
/* Writes a consistent, compacted snapshot to the new file `path`, or fails with ERROR_EXISTS.
 * Placing it in an empty data directory as "state.mdb" restores the node's state. Applies `edit`
 * unless it is NULL. No trace of the deleted data remains in the file. */
int disk_backup(struct disk *disk, const char *path, const struct disk_edit *edit,
                struct error *error) __attribute__((warn_unused_result));

struct disk_restore {
    const char *file; /* The backup. */
    bool force;       /* Keeps an existing state as "state.mdb.before-restore[.N]". */
    struct disk_edit edit;
};

/* Verifies a backup and atomically installs it in the data directory, which is created if needed.
 * Fails with ERROR_EXISTS if the directory is in use, or if it has a state file and `force` is not
 * set. Also fails with ERROR_NOT_FOUND, ERROR_NO_SPACE, or like `disk_open` with ERROR_CORRUPT or
 * ERROR_UNSUPPORTED. */
int disk_restore_backup(const char *directory, const struct disk_restore *restore,
                        struct error *error) __attribute__((warn_unused_result));

#endif
