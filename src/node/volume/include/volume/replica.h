/* Replicas of volumes that are bound to other nodes (docs/adr/0083). A replica is a plain directory
 * tree in DATA_DIR/volumes/.replicas/NAME/data, where NAME is the name of its volume. It is updated
 * by deltas (volume/update.h) and becomes the volume by a rename.
 *
 * All of these functions block. Those that take `cancelled`, which may be NULL, first wait for any
 * other thread that works on the same replica, so cancel a running transfer before you call one. */
#ifndef SHOAL_VOLUME_REPLICA_H
#define SHOAL_VOLUME_REPLICA_H

#include "base/time.h"
#include "volume/manifest.h"
#include "volume/volume.h"

/* A volume's data directory on one node (volume/delta.h). */
struct replica_origin {
    uint64_t node, origin;
};

struct replica {
    char volume[VOLUME_NAME_BYTES_MAX];
    char pvc[VOLUME_PVC_BYTES_MAX];   /* The PVC's key. */
    char uid[40];                     /* The PVC's UID. */
    wall_ms_t created_wall_ms;        /* Tells PVCs with the same UID apart. */
    uint32_t epoch;                   /* The binding's epoch when the data was captured. */
    wall_ms_t instant_wall_ms;        /* The data has every write from before this time. */
    uint64_t digest, metadata_digest; /* See dirtree/stream.h. */
    struct replica_origin source;     /* What it was last refreshed from. */
    /* The data no longer matches `digest`. It cannot be promoted until a transfer repairs it. */
    bool is_damaged;
};

/* Returns false if this node has no replica of the volume. A first transfer that is still running
 * is not a replica, and neither is the early copy of a move. Reads one small file. */
bool replica_read(const char *data_dir, const char *name, struct replica *ret_replica);
/* Calls `visit` with each replica, until it returns false. */
typedef bool (*replica_visit)(void *context, const struct replica *replica);
void replica_each(const char *data_dir, replica_visit visit, void *context);

/* Checks that the replica of the PVC `uid` can be promoted. Finishes a delta that was interrupted,
 * and compares all names and metadata with what was received. Also compares the contents, unless
 * that takes more than `time_ms_max`. It then succeeds, but the `digest` of the result is 0,
 * because the disk may no longer hold what was received. Fails with ERROR_NOT_FOUND if there is no
 * such replica, or with ERROR_CORRUPT, which marks it as damaged. */
int replica_verify(const char *data_dir, const char *name, const char *uid, uint32_t time_ms_max,
                   const atomic_bool *cancelled, struct replica *ret_replica, struct error *error);
/* Durably turns the replica into the volume `name`. Fails like `replica_verify`, but does not read
 * the contents of files, so call that first. Existing data under that name is kept, unmodified, as
 * an orphaned volume. Afterward, this node rejects deltas from before `epoch`. A repeated call with
 * the same epoch succeeds and changes nothing, also after a crash. */
int replica_promote(const char *data_dir, const char *name, const char *uid, uint32_t epoch,
                    const atomic_bool *cancelled, struct error *error);

/* Returns 1 if the volume `replica->volume` has the digests of `replica`, and 0 if it differs or
 * `replica->digest` is 0. Reads all of its files, unless their metadata differs. */
int replica_equals_volume(const char *data_dir, const struct replica *replica,
                          const atomic_bool *cancelled, struct error *error);
/* Durably turns such a volume into that replica. `volume_may_demote` must hold. Changes nothing if
 * there is a replica already. `created_wall_ms` is the creation time of the PVC. */
int replica_demote(const char *data_dir, const struct replica *replica, wall_ms_t created_wall_ms,
                   const atomic_bool *cancelled, struct error *error);

/* What this node knows about a replica's PVC. A zeroed struct never permits removal. */
struct replica_facts {
    /* This node has the tombstone of the replica's UID, and the reclaim policy was Delete. */
    bool pvc_deleted;
    /* The PVC with the replica's UID is bound to a node that is up and has the data, and the
     * cluster no longer needs a replica on this node. */
    bool is_surplus;
    /* A move has brought this directory to this node, and the copy is verified and durable. */
    struct replica_origin moved;
    uint32_t epoch; /* The binding's epoch, if `is_surplus` or `moved` is set. */
};

/* Moves the replica of the PVC `uid` to the trash (volume/trash.h). Fails with ERROR_DENIED unless
 * `facts` prove that it is not needed (docs/adr/0061). `now_seconds` is only for display. */
int replica_remove(const char *data_dir, const char *name, const char *uid,
                   const struct replica_facts *facts, uint64_t now_seconds,
                   const atomic_bool *cancelled, struct error *error);
/* Turns the replica into an orphaned volume, which an administrator can adopt or delete. Use it for
 * a replica that is no longer updated, if there is no proof for `replica_remove`. */
int replica_orphan(const char *data_dir, const char *name, const atomic_bool *cancelled,
                   struct error *error);

/* Removes what interrupted transfers and abandoned moves have left behind. Never waits for another
 * thread, and never touches a replica's data. */
void replica_tidy(const char *data_dir);

#endif
