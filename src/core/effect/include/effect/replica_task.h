/* The effects and events of volumes. EFFECT_REPLICA_TASK hands work on this node's replica of a
 * volume to the driver. A volume has one task at a time. A new task replaces a running
 * REPLICA_REFRESH, which the driver cancels; all other tasks end with a report. */
#ifndef SHOAL_EFFECT_REPLICA_TASK_H
#define SHOAL_EFFECT_REPLICA_TASK_H

#include <stddef.h>
#include <stdint.h>

#include "base/error.h"
#include "base/time.h"

enum replica_verb {
    REPLICA_REFRESH, /* Create or update the replica from the volume's node. */
    REPLICA_PRECOPY, /* Prepare REPLICA_LAST_COPY while the pods of a volume still run. */
    /* Copy the stopped volume as of `revision`, and make that copy this node's volume. This uses up
     * the replica, if there is one. */
    REPLICA_LAST_COPY,
    /* Stop the copy `number` soon. This is not a task of its own, and the copy may yet succeed. */
    REPLICA_CANCEL,
    REPLICA_VERIFY,  /* Check that the replica can be promoted. */
    REPLICA_PROMOTE, /* Turn it into the volume. Succeeds if that was already done for `epoch`. */
    /* Turn this node's former volume into the replica of `epoch`, if it has the task's digests.
     * Otherwise succeed without a change. */
    REPLICA_DEMOTE,
    REPLICA_DROP,    /* Delete it, because the volume has enough other copies. */
    REPLICA_RECLAIM, /* Delete it, because its PVC was deleted under the reclaim policy Delete. */
    REPLICA_ORPHAN,  /* Keep it as an orphaned volume. */
};

struct replica_task {
    enum replica_verb verb;
    uint64_t number; /* Identifies the task. */
    const char *claim_key, *volume;
    uint8_t claim_uid[16];
    uint32_t epoch, revision; /* Of the binding. */
    uint64_t ticket;          /* For a copy, that of its request (effect/volume_request.h). */
    /* For REPLICA_REFRESH: the oldest capture that will do, and the replication interval. */
    uint64_t age_ms_max, interval_ms;
    /* For REPLICA_DEMOTE: the replica of `epoch` that was promoted at `revision`. */
    uint64_t data_digest, metadata_digest;
    wall_ms_t instant_wall_ms;
};

/* What is on this node's disk, at startup or after a task. */
struct replica_report {
    uint64_t number; /* The task's number; 0 at startup. */
    const char *claim_key, *volume;
    uint8_t claim_uid[16];
    bool exists, is_damaged;
    uint32_t epoch;
    wall_ms_t instant_wall_ms;
    uint64_t data_digest, metadata_digest; /* Of the replica. */
    uint64_t digest, copied_bytes;         /* Of the data that a copy has received. */
    const struct error *error;             /* NULL unless the task failed. */
};

/* An orphaned volume on this node that has later data than its PVC's binding knows of, because the
 * cluster was restored from an earlier state. */
struct replica_orphan {
    const char *claim_key;
    uint8_t claim_uid[16];
    uint32_t revision; /* The last revision of the binding at which it was the PVC's data. */
};

/* A volume of a CSI driver that is, or may be, staged or published on this node. */
struct volume_mount {
    const char *volume;      /* The name of its PersistentVolume. */
    uint64_t expanded_bytes; /* The size to which the node has expanded it, or 0. */
    bool is_network;         /* It was seen to be a network or FUSE file system. */
};

enum volume_event_kind {
    VOLUME_REPLICA_REPORTED, /* `replica` was found at startup, or its task has ended. */
    /* All replicas on the disk have been reported. No task starts before this. */
    VOLUME_REPLICAS_LOADED,
    VOLUME_ORPHANS_LISTED, /* `orphans` replaces the list of this node's newer orphans. */
    /* The data of `claim_key` on this node was replaced, so no replica counts as complete. */
    VOLUME_REPLACED,
    /* An administrator asks to carry out `plan` (shoal/volume_replicas.h) for `claim_key`. The
     * request lapses unless it is repeated every second or so, and is ignored if it is invalid.
     * Volumes that are not fenced need `node_is_off`. */
    VOLUME_FAILOVER_REQUESTED,
    /* The agent is about to exit, and should first wait for `core_volumes_release`. This cannot be
     * canceled. */
    VOLUME_AGENT_STOPPING,
    VOLUME_MOVE_RENEWED, /* A client is still working on its moves to this node. */
    /* The client of the CORE_VOLUME request with `ticket` has gone. The request stops, unless it is
     * already writing the binding, and still gets a reply. */
    VOLUME_REQUEST_ABANDONED,
    /* `mounts` replaces the list of this node's CSI volumes. Nothing is detached before the first
     * list. A volume must be listed before it is staged, and before its pod is reported as gone. */
    VOLUME_MOUNTS_LISTED,
};

/* The content of an EVENT_VOLUME. */
struct volume_event {
    enum volume_event_kind kind;
    const char *claim_key;
    const struct replica_report *replica;
    const struct replica_orphan *orphans;
    size_t orphans_count;
    const struct volume_mount *mounts;
    size_t mounts_count;
    const struct json_t *plan;
    bool node_is_off;
    uint64_t ticket;
};

#endif
