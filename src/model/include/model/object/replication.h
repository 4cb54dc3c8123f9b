/* The objects that describe a volume's replicas (proto/placement.md 11.2). The volume's node writes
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
    uint64_t group; /* Equal for PVCs that are mounted together. */
    /* Identifies the current period in which no pod uses the volume; 0 if one may use it. */
    uint32_t idle_id;
    /* The nodes that keep a replica. Those after the first `replicas` are being replaced. */
    uint64_t nodes[MODEL_REPLICA_NODES_MAX];
    size_t nodes_count;
    char problem[MODEL_REPLICA_TEXT_BYTES]; /* Why the settings cannot be met, or "". */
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
/* Both take a canonical object, and return false if it is invalid. */
bool model_replication_read(struct bytes canonical, struct model_replication *ret_replication);
bool model_replica_read(struct bytes canonical, struct model_replica *ret_replica);

bool model_replication_lists(const struct model_replication *replication, uint64_t node);
/* Returns true if `a` has later data than `b`. */
bool model_replica_is_newer(const struct model_replica *a, const struct model_replica *b);
/* Appends the sentence for a replica whose `withheld` is `reason`. It names the command that fails
 * the PVC over anyway. */
void model_replica_explain_withheld(const char *claim_key, const char *reason, struct buf *text);

#endif
