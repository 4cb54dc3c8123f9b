/* The files of a repository, and its locks. Except for the config, a file's name is the hash of its
 * contents, so it never changes. */
#ifndef SHOAL_REPOSITORY_FILES_H
#define SHOAL_REPOSITORY_FILES_H

#include "repository/repository.h"
#include "src/node/repository/format/codec.h"
#include "src/node/repository/storage/backend.h"

#define STORED_PACKS_MAX 1000000

enum stored_type {
    STORED_CONFIG, /* Its ID is ignored. */
    STORED_KEY,
    STORED_LOCK,
    STORED_SNAPSHOT,
    STORED_INDEX,
    STORED_PACK,
};

struct repository_lock {
    bool is_held, is_exclusive;
    /* The storage refused to remove a stale lock. Its holder may thus be working unawares. */
    bool overrides_stale;
    struct id id;
    boot_ms_t written_ms;
    struct id token; /* Names `socket_fd`. */
    int socket_fd;   /* Shows other processes on this host that the holder is alive. */
};

struct repository {
    struct storage *storage;
    char prefix[STORAGE_PATH_BYTES_MAX + 2]; /* Empty, or ends with "/". */
    struct codec codec;
    struct repository_lock lock;
    uint64_t lock_wait_ms;
    uint64_t read_bytes, written_bytes; /* Since it was opened. */
    int fill_percent;                   /* Of the fullest directory that has been listed. */
    const atomic_bool *revoked;         /* Of the backup in progress, or NULL. */
};

struct stored_file {
    struct id id;
    uint64_t size_bytes;
    wall_ms_t modified_ms;
};

struct stored_files {
    struct stored_file *items; /* Sorted by ID. */
    size_t count, capacity;
};

/* ---- files.c. Each of these fails after cancellation, unless it removes a lock. */

int stored_list(struct repository *repository, enum stored_type type,
                struct stored_files *ret_files, struct error *error);
void stored_files_fini(struct stored_files *files);

/* Reads a whole file into `out`, and sets its limit. Fails with ERROR_CORRUPT if the hash is wrong
 * twice in a row; `out` then holds what could be read. */
int stored_read(struct repository *repository, enum stored_type type, const struct id *id,
                struct buf *out, struct error *error);
/* Reads part of a pack without verifying it. A missing pack is ERROR_CORRUPT. */
int stored_read_range(struct repository *repository, const struct id *id,
                      struct storage_range range, struct buf *out, struct error *error);
/* Writes a file and reads it back; of a pack, only the end. Tries to remove it after a failure. */
int stored_write(struct repository *repository, enum stored_type type, struct bytes contents,
                 struct id *ret_id, struct error *error);
int stored_remove(struct repository *repository, enum stored_type type, const struct id *id,
                  struct error *error);

/* Read and write the JSON of a lock, a snapshot or an index. Reading sets the limit of `json`. */
int stored_read_document(struct repository *repository, enum stored_type type, const struct id *id,
                         struct buf *json, struct error *error);
int stored_write_document(struct repository *repository, enum stored_type type,
                          const struct buf *json, struct id *ret_id, struct error *error);

/* Returns true if the error is about one file, as opposed to the storage as a whole. */
static inline bool is_damage(const struct error *error)
{
    return error->code == ERROR_CORRUPT || error->code == ERROR_NOT_FOUND;
}

/* ---- lock.c */

int repository_lock(struct repository *repository, bool is_exclusive, struct error *error);
/* Accepts a repository that is not locked. A lock that cannot be removed becomes stale. */
void repository_unlock(struct repository *repository);
/* Fails with ERROR_CONFLICT if another process has removed the lock as stale. */
int repository_confirm_lock(struct repository *repository, struct error *error);
/* Checks for cancellation, and renews the lock when that is due. Every long loop calls this. */
int repository_keep_alive(struct repository *repository, struct error *error);

/* ---- snapshots.c */

struct snapshot_root {
    struct id tree;
    struct timespec started; /* When the backup began to read its sources. */
};

int snapshot_parse_id(const char *text, struct id *ret_id, struct error *error);
int snapshot_read_root(struct repository *repository, const struct id *id,
                       struct snapshot_root *ret_root, struct error *error);
int snapshot_write(struct repository *repository, const struct repository_backup_options *options,
                   const struct snapshot_root *root, const struct repository_backup_result *result,
                   struct id *ret_id, struct error *error);

#endif
