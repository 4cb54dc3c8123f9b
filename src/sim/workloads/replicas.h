/* The `--replicas` mode: replicated volumes that fail over. */
#ifndef SHOAL_SIM_WORKLOADS_REPLICAS_H
#define SHOAL_SIM_WORKLOADS_REPLICAS_H

#include "shoal/volume_replicas.h"
#include "sim_internal.h"

/* The Deployment's pod mounts volumes 0 and 1, and the StatefulSet's pod mounts volume 2. */
#define REPLICAS_VOLUMES_COUNT 3
#define REPLICAS_DEPLOYMENT    "deployments.apps/default/db"
#define REPLICAS_STATEFULSET   "statefulsets.apps/default/set"
/* The default of shoal.dev/failover-max-age for the interval of 20 s. */
#define REPLICAS_AGE_MS_MAX 60000
extern const char *const replicas_claim_keys[REPLICAS_VOLUMES_COUNT];

/* What one node has of one volume. */
struct sim_copies {
    bool has_volume, has_replica;
    uint32_t volume_epoch, replica_epoch;
    wall_ms_t instant_wall_ms;
    struct replica_task task;      /* Its number is 0 if none is running. */
    uint64_t captured_ms, done_ms; /* Of that task. */
    /* When an administrator last asked for a failover to this node, or 0. */
    uint64_t requested_ms;
};

struct sim_replica_node {
    uint64_t node_id, incarnation; /* When the disk was last looked at. */
    uint64_t full_until_ms, off_until_ms;
    bool returns_isolated; /* After a power loss, it cannot learn of a failover by gossip. */
    struct sim_copies copies[REPLICAS_VOLUMES_COUNT];
};

struct sim_replicas {
    struct prng prng;
    struct sim_replica_node *nodes;
    uint8_t uids[REPLICAS_VOLUMES_COUNT][16];
    uint32_t used_epochs[REPLICAS_VOLUMES_COUNT]; /* The highest that a pod has run on. */
    uint64_t written_ms[REPLICAS_VOLUMES_COUNT];  /* When a pod last ran. */
    uint64_t captures_fail_until_ms;              /* No replica can be refreshed. */
    uint32_t withheld_count;                      /* Events that said so. */
    bool is_calm;                                 /* Tasks finish quickly. */
};

/* ---- cluster/replica_disks.c */
/* Runs the replica tasks of all nodes, and checks the pods. Call it often. */
void replica_disks_tick(struct sim *sim);
/* These take a node's EFFECT_REPLICA_TASK and EFFECT_OBJECT_EVENT. */
void replica_disks_start_task(struct sim *sim, struct sim_node *node,
                              const struct replica_task *task);
void replica_disks_check_event(struct sim *sim, const struct sim_node *node,
                               const struct effect *effect);
/* Returns the node on which a pod is using the volume, or NULL. */
struct sim_node *replica_disks_writer(struct sim *sim, size_t volume);
/* Returns false unless the node knows the volume's binding. */
bool replica_disks_binding(const struct sim_node *node, size_t volume,
                           struct model_binding *ret_binding);
/* Returns the instant that `observer` shows for the replica of `holder`, or 0. */
wall_ms_t replica_disks_shown(struct sim *sim, const struct sim_node *observer,
                              const struct sim_node *holder, size_t volume);

#endif
