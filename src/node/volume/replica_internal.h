/* The directory of a replica. Besides `data` and `about`, it contains the following. */
#ifndef SHOAL_VOLUME_REPLICA_INTERNAL_H
#define SHOAL_VOLUME_REPLICA_INTERNAL_H

#include "src/node/volume/filesystem_internal.h"
#include "volume/delta.h"
#include "volume/replica.h"

#define REPLICA_RECORD "record" /* A `struct replica_record`. Replacing it commits a delta. */
#define REPLICA_SPOOL  "spool"  /* A delta that is not applied yet. A sibling of the data. */
#define REPLICA_INDEX  "index"  /* The latest index of the data; only while it is needed. */

enum replica_state {
    REPLICA_PARTIAL, /* The data has never been a consistent copy. */
    REPLICA_GOOD,
    REPLICA_DAMAGED,
};

/* The record stays behind when the data is promoted, so that old epochs are still rejected. */
struct replica_record {
    enum replica_state state;
    struct volume_delta last; /* The last delta that was committed. */
    bool is_pending;          /* That delta is in the spool, and may not be applied yet. */
    bool is_promoted;         /* The data has become the volume of `epoch_min`, or is about to. */
    uint32_t epoch_min;
    wall_ms_t scrubbed_wall_ms; /* When all of the contents were last checked. */
    uint64_t admitted_bytes;    /* The size for which the disk last had ample room (update.c). */
};

/* ---- replica_record.c */

/* Fails with ERROR_NOT_FOUND if the record is missing or invalid. */
int replica_record_read(int replica_fd, struct replica_record *ret_record, struct error *error);
int replica_record_write(int replica_fd, const struct replica_record *record, struct error *error);
struct replica replica_record_describe(const struct replica_record *record, const char *name);
/* Encodes a manifest that names the record's PVC, and returns the part of `text` that it fills. */
struct bytes replica_record_about(const struct replica_record *record, bool is_stale,
                                  char text[static VOLUME_ABOUT_BYTES_MAX]);

/* ---- replica_lock.c: operations that need exclusive access */

struct locked_replica {
    const char *data_dir, *name;
    const atomic_bool *cancelled; /* May be NULL. */
    int replicas_fd, fd;
    int data_fd;                  /* -1 if there is no data. */
    struct replica_record record; /* Zeroed if there is none. */
    bool is_unmounted; /* The lock is held, but failed because the file system is not mounted. */
};

/* Waits for the lock until canceled. Set the first three fields before, and call `replica_unlock`
 * even after a failure. Fails with ERROR_NOT_FOUND if there is no directory and `create` is not
 * set. */
int replica_lock(struct locked_replica *replica, bool create, struct error *error);
void replica_unlock(struct locked_replica *replica);
bool replica_exists(const struct locked_replica *replica);
/* Returns false if the data cannot be read. */
bool replica_has_no_files(const struct locked_replica *replica);
/* Writes `record`, and makes it the replica's record if that succeeds. */
int replica_commit(struct locked_replica *replica, struct replica_record record,
                   struct error *error);
int replica_set_state(struct locked_replica *replica, enum replica_state state,
                      struct error *error);
/* Applies a pending delta and removes the spool. If the delta turns out to be impossible to apply,
 * marks the replica as damaged and fails with ERROR_CORRUPT. */
int replica_settle(struct locked_replica *replica, struct error *error);
/* Compares everything but the contents of files with the record. Fails with ERROR_CORRUPT if the
 * replica is damaged, and marks it. */
int replica_check(struct locked_replica *replica, struct error *error);
int replica_make_volume(struct locked_replica *replica, uint32_t epoch, struct error *error);
int replica_make_orphan(struct locked_replica *replica, struct error *error);
/* Returns -1 with errno set on failure. */
int replica_open_spool(const struct locked_replica *replica, bool create);
/* Removes REPLICA_SPOOL or REPLICA_INDEX. */
int replica_remove_file(const struct locked_replica *replica, const char *file,
                        struct error *error);
/* Removes the directory, unless it holds a replica. */
void replica_discard(struct locked_replica *replica);

#endif
