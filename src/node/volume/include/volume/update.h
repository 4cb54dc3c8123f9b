/* Updates a replica (volume/replica.h) with deltas (docs/adr/0083). A delta is either applied in
 * full or not at all, also across a power loss. All of these functions block. */
#ifndef SHOAL_VOLUME_UPDATE_H
#define SHOAL_VOLUME_UPDATE_H

#include "dirtree/stream.h"
#include "volume/delta.h"
#include "volume/replica.h"

/* A replica's contents are read back and checked this often. */
#define REPLICA_SCRUB_MS ((uint64_t)24 * 3600 * 1000)

/* The strings and `cancelled`, which may be NULL, must outlive the update. */
struct replica_update_options {
    const char *data_dir, *name;
    const char *pvc, *uid;
    wall_ms_t now_wall_ms;
    /* Checks the contents if the last check is longer ago. UINT64_MAX never does. */
    uint64_t scrub_ms;
    uint64_t dedicated_bytes; /* See volume/filesystem.h. */
    bool is_move;             /* The volume is moving to this node. */
    const atomic_bool *cancelled;
};

struct replica_update;

/* What the next delta must start from. */
struct replica_base {
    uint64_t digest;
    bool is_indexed;  /* `replica_open_index` provides the index of this digest. */
    bool is_replica;  /* False for an empty directory, and for the early copy of a move. */
    bool was_damaged; /* The replica was found damaged during this update, or before. */
};

/* Locks the replica, finishes an interrupted delta, and checks the replica for damage. Fails with
 * ERROR_CONFLICT if it belongs to another PVC. */
int replica_update_open(const struct replica_update_options *options,
                        struct replica_update **ret_update, struct error *error);
void replica_update_close(struct replica_update *update); /* Accepts NULL. */

/* Determines the base. Indexes the data if `needs_index` is set or its digest is not known. */
int replica_update_base(struct replica_update *update, bool needs_index,
                        struct replica_base *ret_base, struct error *error);
/* Returns a descriptor of the index, or -1. It is for another thread, so it takes no lock. */
int replica_open_index(const char *data_dir, const char *name, struct error *error);

/* Receives, verifies and applies the delta whose header is `delta`. `source` must end after it.
 * Fails with ERROR_CONFLICT if the delta has another base or PVC, is older than the replica, or is
 * live although there is a replica. It also does if the sender's data directory was replaced.
 * Unless the new directory is empty, the replica then becomes an orphaned volume, so that the next
 * update starts a new one. After a failure, only `replica_update_discard` and closing are allowed.
 */
int replica_update_apply(struct replica_update *update, const struct volume_delta *delta,
                         const struct dirtree_source *source, struct error *error);
/* Like `replica_promote`, right after a delta that was not live. */
int replica_update_promote(struct replica_update *update, struct error *error);
/* Removes the data, unless it is a replica. */
void replica_update_discard(struct replica_update *update);

#endif
