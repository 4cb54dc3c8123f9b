/* Determines the state of a local volume from its manifest and the node's view of the cluster
 * (docs/adr/0061). These functions do no I/O. */
#ifndef SHOAL_VOLUME_ORPHAN_DETECTION_H
#define SHOAL_VOLUME_ORPHAN_DETECTION_H

#include "volume/manifest.h"

enum volume_presence {
    VOLUME_NODE_UNSURE, /* This node joined too recently to know whether the bound node is up. */
    VOLUME_NODE_UP,     /* The bound node has been seen running while this node ran. */
    VOLUME_NODE_GONE,
};

/* What this node knows about a volume. `pvc` describes the PVC bound to the volume, or else the PVC
 * named in its manifest. A zeroed struct means that nothing is known, and never permits
 * deletion. */
struct volume_facts {
    uint64_t self;      /* This node's ID. */
    uint64_t inode;     /* Inode of the data directory. */
    bool in_use;        /* A pod on this node mounts the volume. */
    bool has_snapshots; /* A move does not transfer them. */
    wall_ms_t now_wall_ms;
    wall_ms_t changed_wall_ms; /* When the volume was last renamed, or its manifest written. */
    struct {
        bool exists;
        bool deleted; /* This node has a tombstone for the PVC's UID. */
        bool is_copy; /* The PVC has a dataSource. */
    } pvc;
    struct {
        uint64_t node; /* 0 if the PVC is not bound. */
        bool names_volume;
        bool names_host;               /* The bound node had the same name as this node. */
        enum volume_presence presence; /* Liveness of `node`. */
        bool promoting;                /* A replica is about to become the volume. */
        struct volume_history history;
        uint32_t replaced_epoch; /* The last one that began with an adoption or a restore, or 0. */
        uint64_t moving_to;
        uint64_t moved_digest; /* Digest of the last completed move. */
        bool confirms_receipt; /* The move named in this node's receipt was verified. */
    } binding;
    /* The last failover away from this node, and the digests of the replica that it promoted. */
    struct {
        uint32_t epoch; /* 0 if none is known. */
        wall_ms_t wall_ms;
        uint64_t digest, metadata_digest;
    } failover;
    bool has_current_replica; /* This node also has an intact replica from the binding's epoch. */
    struct {
        uint64_t version; /* 0 if there is no PersistentVolume. */
        bool retains;
        bool edited;              /* The spec was modified after creation. */
        uint64_t deleted_version; /* The last version before its deletion, or 0 if not deleted. */
    } pv;
};

enum volume_state {
    VOLUME_BOUND,     /* A PVC has its data here. */
    VOLUME_INCOMING,  /* A complete copy that is about to be bound. */
    VOLUME_RELEASED,  /* The PVC is deleted, but its PersistentVolume or a pod remains. */
    VOLUME_UNDECIDED, /* Bound to a former ID of this node, which may still be in use elsewhere. */
    VOLUME_RECOVERED, /* Bound to a former, dead ID of this node, and will be rebound. */
    VOLUME_DELETED,   /* Deletable, because its PVC was deleted (`volume_proof_of_tombstone`). */
    VOLUME_MOVED,     /* Deletable, because it moved to another node (`volume_proof_of_move`). */
    VOLUME_ORPHANED,  /* Any other case. */
};

struct volume_verdict {
    enum volume_state state;
    const char *reason;       /* Why the volume is orphaned. A string literal, never NULL. */
    wall_ms_t unused_wall_ms; /* Since when the volume is orphaned or released; otherwise 0. */
    bool is_displaced; /* The PVC is bound to other data, so pods must stop using this copy. */
    /* This copy was the PVC's data under a later binding than the current one, which must have been
     * restored from an earlier state (docs/adr/0145). */
    bool is_ahead;
};

/* Updates `manifest` from `facts` and returns the volume's state. The caller stores the manifest if
 * it has changed. */
struct volume_verdict volume_assess(struct volume_manifest *manifest,
                                    const struct volume_facts *facts);
/* Returns true if this was the PVC's volume until another node took over, and only its files are
 * worth keeping. The manifest must have been assessed. */
bool volume_may_demote(const struct volume_manifest *manifest, const struct volume_facts *facts);
/* Returns true if the volume may be deleted should it have the digest of `facts->failover`. The
 * PVC's data then continues from exactly these files. The manifest must have been assessed. */
bool volume_may_be_redundant(const struct volume_manifest *manifest,
                             const struct volume_facts *facts);
/* Returns true if no pod can write to the volume before it is bound again, so that it needs no room
 * to grow. */
bool volume_needs_no_reservation(const struct volume_manifest *manifest,
                                 const struct volume_facts *facts, enum volume_state state);
/* Returns true if this was the PVC's volume on this node, until other data replaced it in a way
 * that the cluster has recorded. No decision is pending. The manifest must have been assessed. */
bool volume_is_former(const struct volume_manifest *manifest, const struct volume_facts *facts);
/* The part of `volume_assess` that updates `released` and `loss`. It also applies to a replica. */
void volume_note_loss(struct volume_manifest *manifest, const struct volume_facts *facts);
/* Returns a name such as "Bound" or "Orphaned". */
const char *volume_state_name(enum volume_state state);

#endif
