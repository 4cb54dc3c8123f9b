/* Decides what a volume on this node's disk is, from its manifest and from what the node knows
 * about the cluster (docs/adr/0061). These functions do no I/O. */
#ifndef SHOAL_VOLUME_STATE_H
#define SHOAL_VOLUME_STATE_H

#include "volume/manifest.h"

enum volume_presence {
    VOLUME_NODE_UNSURE, /* this node has not been in the cluster for long enough to know */
    VOLUME_NODE_UP,     /* it has been running at the same time as this node */
    VOLUME_NODE_GONE,
};

/* The PVC is the one that the volume is bound to on this node, or else the one in the manifest.
 * All zero means that nothing is known, which never permits a deletion. */
struct volume_facts {
    uint64_t self;  /* this node's identity */
    uint64_t inode; /* of the data directory */
    bool in_use;    /* a pod on this node mounts it */
    struct {
        bool exists;
        bool deleted; /* this node has the tombstone of its UID */
        bool is_copy; /* it has a dataSource */
    } claim;
    struct {
        uint64_t node; /* 0: the PVC is not bound */
        bool names_volume;
        bool names_host;               /* `node` had the name that this node has */
        enum volume_presence presence; /* of `node` */
        uint64_t moving_to;
        uint64_t moved_digest; /* of the last completed move */
        bool confirms_receipt; /* it shows that the move in this copy's receipt was verified */
    } binding;
    struct {
        uint64_t version; /* 0: there is no PersistentVolume */
        bool retains;
        bool edited;              /* its spec has changed since it was created */
        uint64_t deleted_version; /* the version that its tombstone replaced; 0: no tombstone */
    } pv;
};

enum volume_state {
    VOLUME_BOUND,     /* a PVC has its data here */
    VOLUME_INCOMING,  /* a complete copy that is about to be bound */
    VOLUME_RELEASED,  /* the PVC is deleted, but its PersistentVolume or a pod remains */
    VOLUME_UNDECIDED, /* bound to a former identity of this disk, which may still be running */
    VOLUME_RECOVERED, /* bound to a former identity that is gone: this node binds it again */
    VOLUME_DELETED,   /* volume_proof_of_tombstone succeeds */
    VOLUME_MOVED,     /* volume_proof_of_move succeeds */
    VOLUME_ORPHANED,  /* anything else */
};

struct volume_verdict {
    enum volume_state state;
    const char *reason; /* why it is orphaned, for people; a string literal, never NULL */
    bool is_displaced;  /* its PVC is bound to other data, so no pod may keep using it */
};

/* Adds what `facts` reveal to `manifest`, and returns what the volume is. The caller stores the
 * manifest if it has changed. */
struct volume_verdict volume_assess(struct volume_manifest *manifest,
                                    const struct volume_facts *facts);
/* "Bound", "Orphaned" and so on. */
const char *volume_state_name(enum volume_state state);

#endif
