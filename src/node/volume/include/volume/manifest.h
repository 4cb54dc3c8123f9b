/* A volume's manifest records which PVC the data belongs to. It is stored as JSON in the file
 * `about` next to the data, so it survives the loss of the node's state. */
#ifndef SHOAL_VOLUME_MANIFEST_H
#define SHOAL_VOLUME_MANIFEST_H

#include <stdint.h>

#include "base/buf.h"
#include "base/error.h"
#include "base/time.h"

#define VOLUME_PVC_BYTES_MAX 384
/* Maximum number of node IDs in a manifest. A node gets a new ID each time it loses its state. */
#define VOLUME_NODES_MAX 8

/* A point in the history of a PVC's binding (model/object/volume.h). */
struct volume_history {
    uint64_t created_wall_ms; /* Tells PVCs with the same UID apart. */
    uint32_t revision, epoch;
};

/* Whether the PVC is gone although nobody has deleted it, and what this copy was at that time. */
enum volume_loss {
    VOLUME_NOT_LOST,
    VOLUME_LOST_COPY, /* A replica, or an outdated volume. */
    VOLUME_LOST_LAST,
};

/* What has made a copy outdated. The binding shows this only until it changes again. */
enum volume_cause {
    VOLUME_CAUSE_UNKNOWN,
    VOLUME_CAUSE_FAILOVER,
    VOLUME_CAUSE_REPLACEMENT, /* An adoption or a restore. */
    VOLUME_CAUSE_REPLICA,     /* It never was the volume. */
};

/* Fields that the file lacks are zero. */
struct volume_manifest {
    char pvc[VOLUME_PVC_BYTES_MAX]; /* The PVC's key: persistentvolumeclaims/NAMESPACE/NAME. */
    char uid[40];                   /* The PVC's UID. */
    char size[32];                  /* The PVC's storage request. */
    bool retain;                    /* The reclaim policy is Retain. */
    uint64_t policy_version;        /* Last seen version of the PersistentVolume. */
    /* The IDs that this node has had while holding the PVC's data, oldest first. */
    uint64_t nodes[VOLUME_NODES_MAX];
    uint64_t inode;        /* Inode of the data directory, to detect copies. */
    uint64_t moved_digest; /* Checksum of the data when it was moved to this node. */
    /* The last binding under which this was the PVC's data. Zero once a later one names other data.
     */
    struct volume_history history;
    /* This copy is outdated, because the PVC has since used other data. Only an administrator can
     * bind or delete it. */
    bool stale;
    enum volume_cause cause;
    wall_ms_t unused_wall_ms; /* Since when it is orphaned or released. Only for display. */
    bool differs;  /* It is not equal to the replica that a failover has promoted in its place. */
    bool released; /* Someone has deleted the PVC. This outlasts its tombstone. */
    enum volume_loss loss;
    /* If the volume was created for the temporary PVC of a restore, the UID of the PVC that is
     * restored. Such a volume is deleted with its PVC, even if it was never bound. */
    char restore_of[40];
};

/* Decodes a manifest. Invalid input yields an empty manifest. */
void volume_manifest_decode(struct bytes text, struct volume_manifest *ret_manifest);
void volume_manifest_read(const char *data_dir, const char *name,
                          struct volume_manifest *ret_manifest);
/* Replaces the manifest of an existing volume, atomically and durably. */
int volume_manifest_write(const char *data_dir, const char *name,
                          const struct volume_manifest *manifest, struct error *error);
/* Returns when the volume was last renamed or its manifest written, or 0. Fast. */
wall_ms_t volume_changed_time(const char *data_dir, const char *name);
bool volume_manifest_equal(const struct volume_manifest *a, const struct volume_manifest *b);
bool volume_manifest_has_node(const struct volume_manifest *manifest, uint64_t node);
/* Adds a node, and drops the oldest one if the list is full. */
void volume_manifest_add_node(struct volume_manifest *manifest, uint64_t node);

#endif
