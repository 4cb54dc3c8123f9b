/* Declarations shared by the files of this module. */
#ifndef SHOAL_DISK_INTERNAL_H
#define SHOAL_DISK_INTERNAL_H

#include <lmdb.h>
#include <stdatomic.h>
#include <stdint.h>
#include <string.h>

#include "disk/disk.h"

#define STATE_FILE      "state.mdb"
#define STATE_LOCK_FILE STATE_FILE "-lock" /* LMDB's reader table. */
#define PATH_BYTES_MAX  4096

/* Invariant: `lock_fd` holds the directory's flock while `env` is open. */
struct disk {
    MDB_env *env;
    MDB_dbi tables[DISK_TABLES_COUNT];
    int lock_fd;
    bool is_in_memory; /* A copy of the intact records of `path`. */
    uint64_t file_bytes_max;
    uint64_t reserve_bytes;    /* Bytes to keep preallocated beyond the used size; 0 until known. */
    uint64_t allocated_bytes;  /* Disk space is allocated up to this file offset. */
    atomic_bool is_low;        /* Disk space is low. Set by the committing thread. */
    char path[PATH_BYTES_MAX]; /* Path of STATE_FILE. */
};

/* Casts away const. LMDB does not write to keys. */
static inline MDB_val lmdb_key(const void *data, size_t size_bytes)
{
    MDB_val key = {.mv_size = size_bytes};
    memcpy(&key.mv_data, &data, sizeof(data));
    return key;
}

/* lock.c: locks the directory for this process. Returns the descriptor, or -1. */
int directory_lock(const char *directory, struct error *error);

/* reserve.c: preallocates more reserved space in the state file, if the disk has any free. */
void reserve_keep(struct disk *disk);

/* restore.c: applies `edit` to the state file `draft`, which must not be in use. */
int state_edit(const char *draft, const struct disk_edit *edit, struct error *error);

/* restore.c: installs a copy of `from` in the locked directory. Keeps the old file. */
int state_replace(const char *directory, struct disk *from, const struct disk_restore *restore,
                  bool is_repair, struct error *error);

/* Defined in backup.c. */
int copy_to(MDB_env *env, const char *part, struct error *error);
int open_read_only(struct disk *disk, struct error *error);

struct state_scan {
    struct disk_batch *intact; /* Receives the intact records. May be NULL. */
    /* Reports a loss, as `what` followed by a key that may itself be damaged. May be NULL. */
    void (*lose)(void *context, enum disk_table table, const char *what, struct bytes key);
    void *context;
    const char *fault; /* Output: the first damage, which need not have lost a record. */
};
/* verify.c: both read the whole file. Only `state_verify` fails because of damage. */
int state_scan(const char *state_path, struct state_scan *scan, struct error *error);
int state_verify(const char *state_path, struct error *error);

/* record.c: a record is an 8-byte little-endian XXH3 of table, key and value, followed by the
 * value. */
#define RECORD_CHECKSUM_BYTES 8
void record_write(enum disk_table table, struct bytes key, struct bytes value, uint8_t *ret_record);
/* Returns false if the checksum does not match. */
bool record_read(enum disk_table table, MDB_val key, MDB_val record, struct bytes *ret_value);
/* Key of the format record in LMDB's main database. */
#define FORMAT_KEY   "shoal.format"
#define FORMAT_BYTES 4
/* Returns the status of LMDB. */
int format_write(MDB_txn *txn);
/* Fails with ERROR_UNSUPPORTED for another format. */
int format_check(const char *state_path, uint32_t format, struct error *error);
int record_corrupt(const char *state_path, const char *what, struct error *error);

/* Defined in batch.c. */
struct change {
    enum disk_table table;
    bool is_delete;
    struct bytes key;
    struct bytes value;
};
/* Reads the change at `*offset` and advances the offset. Returns false at the end. */
bool batch_next(const struct disk_batch *batch, size_t *offset, struct change *ret_change);
/* Returns why the batch cannot be committed, or NULL. */
const char *batch_error(const struct disk_batch *batch);

/* Defined in disk.c and also used by restore.c. */
int prepare_directory(const char *directory, struct error *error);
int sync_directory(const char *directory, struct error *error);
int open_env(const char *path, uint64_t file_bytes_max, unsigned flags, MDB_env **ret_env,
             struct error *error);
int open_tables(MDB_env *env, const char *path, bool create,
                MDB_dbi tables[static DISK_TABLES_COUNT], struct error *error);

/* disk.c: converts an LMDB or system error into a `struct error`. */
int lmdb_error(const char *state_path, int status, const char *doing, struct error *error);

#endif
