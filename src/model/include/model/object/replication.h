/* The objects that describe a volume's replicas (proto/volumes.md 3). The volume's node writes
 * one VolumeReplication, which says where the replicas belong. Each node that has a replica writes
 * a VolumeReplica, which says how old it is. The PVC owns all of them. */
#ifndef SHOAL_MODEL_OBJECT_REPLICATION_H
#define SHOAL_MODEL_OBJECT_REPLICATION_H

#include "model/object/volume.h"
#include "model/object/volume_policy.h"

/* Each wanted replica may have a predecessor that stays until it is complete. */
#define MODEL_REPLICA_NODES_MAX  (2 * MODEL_VOLUME_REPLICAS_MAX)
#define MODEL_REPLICA_TEXT_BYTES 256

struct model_replication {
    /* The node and epoch of the binding that this was written for. It applies to no other. */
    uint64_t node;
    uint32_t epoch;
    /* The effective settings, which PVCs that are mounted together share. */
    uint32_t replicas;
    uint64_t interval_ms;
    bool fails_over;
    uint32_t failover_ms; /* The silence after which it does. */
    uint64_t group;       /* Equal for PVCs that are mounted together. */
    /* Identifies the current period in which no pod uses the volume; 0 if one may use it. */
    uint32_t idle_id;
    /* The nodes that keep a replica. Those after the first `replicas` are being replaced. */
    uint64_t nodes[MODEL_REPLICA_NODES_MAX];
    size_t nodes_count;
    char problem[MODEL_REPLICA_TEXT_BYTES]; /* Why the settings cannot be met, or "". */
};

/* The node that a refresh copied from, and the revision of the binding that named it. */
struct model_replica_source {
    uint64_t node; /* 0 if it is not known. */
    uint32_t revision;
};

#define MODEL_LOST_UNKNOWN UINT64_MAX
/* For this long, a failover is reported as a problem. */
#define MODEL_FAILOVER_RECENT_MS (60 * 60 * 1000)

/* The replica that a failover has promoted. If the volume on `source` still has these digests
 * (dirtree/stream.h), it has nothing that was lost (docs/adr/0267). */
struct model_promoted {
    uint64_t source; /* 0 if it is not known. */
    uint64_t digest, metadata_digest;
    uint32_t epoch;
    wall_ms_t instant_wall_ms;
};

/* What a failover has lost (docs/adr/0187). */
struct model_failover {
    uint32_t epoch; /* The epoch that it began; 0 if there was no failover. */
    wall_ms_t wall_ms;
    /* The lost writes span at most this time. 0 if there are none, or MODEL_LOST_UNKNOWN. */
    uint64_t lost_ms;
    /* No earlier write is lost, unless `lost_ms` is unknown. 0 if there is no such time. */
    wall_ms_t since_wall_ms;
    bool undoes_replacement;        /* The replica was from before a restore or an adoption. */
    struct model_promoted promoted; /* Only a VolumeReplica has this. */
};

struct model_replica {
    uint64_t node;
    char node_name[MODEL_NAMESPACE_CHARS_MAX + 1];
    /* The replica has every write that completed before this time; 0 if it has no data yet. */
    wall_ms_t instant_wall_ms;
    uint32_t epoch;                       /* The binding's epoch at that time. */
    char error[MODEL_REPLICA_TEXT_BYTES]; /* Why the last refresh failed, or "". */
    bool is_full;                         /* It failed because the node has too little space. */
    /* The idle period in which the data was captured, or 0. While that period lasts, the replica
     * has every write. */
    uint32_t idle_id;
    char withheld[MODEL_REPLICA_TEXT_BYTES]; /* Why it is not promoted automatically, or "". */
    /* The node has an orphaned volume that was the PVC's data at this revision of the binding,
     * although the binding is at an earlier one. Otherwise 0. */
    uint32_t orphan_revision;
    struct model_replica_source source;
    struct model_failover failover; /* The last one to this node. */
};

/* Builds the key of a PVC's VolumeReplication. Returns false if `claim_key` is not a key. */
bool model_replication_key(const char *claim_key, const uint8_t claim_uid[static 16],
                           char ret_key[static MODEL_KEY_TEXT_BYTES_MAX]);
/* Builds the key of the VolumeReplica of `node`, or the prefix of all of the PVC's if it is 0. */
bool model_replica_key(const char *claim_key, const uint8_t claim_uid[static 16], uint64_t node,
                       char ret_key[static MODEL_KEY_TEXT_BYTES_MAX]);

/* Both return a new reference to the object's `spec`. */
json_t *model_replication_encode(const struct model_replication *replication);
json_t *model_replica_encode(const struct model_replica *replica);
/* Both return false if the record is invalid. */
bool model_replication_decode(const struct kube_volume_replication_spec *spec,
                              struct model_replication *ret_replication);
bool model_replica_decode(const struct kube_volume_replica_spec *spec,
                          struct model_replica *ret_replica);
/* The same for a stored object, which may be NULL. */
#define MODEL_REPLICATION_OF(object, ret)                                                          \
    model_replication_decode(KUBE_OF(volume_replication, object)->spec, ret)
#define MODEL_REPLICA_OF(object, ret)                                                              \
    model_replica_decode(KUBE_OF(volume_replica, object)->spec, ret)

bool model_replication_lists(const struct model_replication *replication, uint64_t node);
/* Returns true if the binding shows that the volume has stayed on the node from which a replica got
 * its data of `epoch`. Otherwise that node may have been serving outdated data. */
bool model_replica_source_is_current(struct model_replica_source source, uint32_t epoch,
                                     const struct model_binding *binding);

/* Returns a new reference to {epoch, timeMs, lostMs, sinceMs, undoesReplacement}. "lostMs" is
 * missing if it is unknown. */
json_t *model_failover_encode(const struct model_failover *failover);
/* `json` may be NULL, which stands for no failover. */
struct model_failover model_failover_decode(const struct kube_volume_failover *record);
/* Returns true within MODEL_FAILOVER_RECENT_MS of the failover, in either direction. */
bool model_failover_is_recent(const struct model_failover *failover, wall_ms_t now_wall_ms);
/* Appends a sentence that says where the volume has gone, and what may be lost. */
void model_failover_describe(const struct model_failover *failover, const char *node_name,
                             struct buf *text);
/* Appends the sentence for a replica whose `withheld` is `reason`. It names the command that fails
 * the PVC over anyway. */
void model_replica_explain_withheld(const char *claim_key, const char *reason, struct buf *text);

#endif
