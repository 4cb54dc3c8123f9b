/* Groups of PVCs that pods mount together, directly or through other PVCs. A pod cannot run if its
 * volumes are on two nodes, so a group has one set of replica nodes and fails over as a whole. PVCs
 * that list each other (volumes/colocation.h) count as mounted together. */
#ifndef SHOAL_CONTROLLERS_VOLUMES_REPLICATION_GROUP_H
#define SHOAL_CONTROLLERS_VOLUMES_REPLICATION_GROUP_H

#include "model/object/replication.h"
#include "placement/reason.h"
#include "src/core/controllers/templates/templates.h"
#include "src/core/controllers/volumes/move_check.h"

/* A larger group is replicated in parts, and cannot fail over. */
#define GROUP_VOLUMES_MAX 16
/* The pods of only this many workloads are considered when nodes are chosen. Further workloads
 * still add their PVCs to the group. */
#define GROUP_MOUNTERS_MAX 16

struct group_volume {
    char key[MODEL_KEY_TEXT_BYTES_MAX]; /* The PVC's key. */
    struct model_binding binding;
};

/* Valid until a workload is reconciled. Objects may be written meanwhile. */
struct volume_group {
    struct group_volume volumes[GROUP_VOLUMES_MAX]; /* Sorted by key. */
    size_t count;
    struct mounter mounters[GROUP_MOUNTERS_MAX];
    struct version versions[GROUP_MOUNTERS_MAX];
    size_t mounters_count;
    bool is_in_use;      /* Some pod needs the data. */
    uint64_t size_bytes; /* The sum of the storage requests. */
    /* The most replicas and the shortest times that a volume asks for, but the longest delays.
     * Failover is automatic only if all volumes that ask for replicas say so. */
    uint32_t replicas, failover_ms;
    uint64_t interval_ms, failover_age_ms_max, outage_delay_ms;
    bool fails_over;
    char obstacle[MODEL_REPLICA_TEXT_BYTES]; /* Why the group cannot fail over, or "". */
};

/* Finds the group of a bound PVC. Returns NULL if the PVC has no volume that Shoal manages, or if a
 * workload is not decoded yet. O(workloads) per PVC in the group. */
struct volume_group *group_find(struct control *control, const struct control_view *view,
                                const char *pvc_key);
void group_free(struct volume_group *group);
/* Returns how well the least suitable of the group's pods fits on `member`. */
enum mounter_fit group_fit(const struct control *control, const struct control_view *view,
                           const struct volume_group *group, const struct control_member *member,
                           struct place_reason *ret_reason);
/* Returns true if `member` is cordoned or has a taint, and one of the group's pods does not
 * tolerate that. A group without pods tolerates nothing. */
bool group_cannot_tolerate(const struct volume_group *group, const struct control_member *member);
/* Reads what `node` has published about its replica of a volume. Returns false if nothing. */
bool group_replica(const struct store *store, const struct group_volume *volume, uint64_t node,
                   struct model_replica *ret_replica);
/* Reads the VolumeReplication of a PVC. The result is zeroed if it has none. */
void group_read_plan(const struct store *store, const char *pvc_key, const uint8_t uid[static 16],
                     struct model_replication *ret_plan);
void group_read_policy(const struct store *store, const struct store_object *pvc,
                       struct model_volume_policy *ret_policy);

#endif
