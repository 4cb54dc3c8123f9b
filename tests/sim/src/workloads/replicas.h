/* The `--replicas` mode: volumes that fail over and are moved. */
#ifndef SHOAL_SIM_WORKLOADS_REPLICAS_H
#define SHOAL_SIM_WORKLOADS_REPLICAS_H

#include "shoal/volume_replicas.h"
#include "tests/sim/src/sim_internal.h"

/* The Deployment's pod mounts volumes 0 and 1, and the StatefulSet's pod mounts volume 2. Volume 3
 * has no replicas, and belongs to another Deployment. */
#define REPLICAS_VOLUMES_COUNT    4
#define REPLICAS_REPLICATED_COUNT 3
#define REPLICAS_MOVES_COUNT      2
#define REPLICAS_TICK_MS          50
#define REPLICAS_PLAIN            "deployments.apps/default/plain"
#define REPLICAS_DEPLOYMENT       "deployments.apps/default/db"
#define REPLICAS_STATEFULSET      "statefulsets.apps/default/set"
/* The default of shoal.dev/failover-max-age for the interval of 20 s. */
#define REPLICAS_AGE_MS_MAX      60000
#define REPLICAS_OUTAGE_DELAY_MS 60000
/* The failover delay. Users raise it up to the maximum and lower it again during the faults. */
#define REPLICAS_DELAY_S     15
#define REPLICAS_DELAY_S_MAX 60
/* An automatic failover with the shortest delay takes at most this long. */
#define REPLICAS_FAILOVER_MS_MAX 25000
extern const char *const replicas_claim_keys[REPLICAS_VOLUMES_COUNT];

/* What one node has of one volume. */
struct sim_copies {
    bool has_volume, has_replica;
    uint32_t volume_epoch, replica_epoch;
    wall_ms_t instant_wall_ms;
    uint64_t written_ms;         /* When a pod made the last write that the volume has. */
    uint64_t stale_since_ms;     /* When a pod first wrote to another copy since then, or 0. */
    uint64_t replica_written_ms; /* Stands for the digest of the replica; 0 matches no volume. */
    uint64_t replica_until_ms;   /* The replica has every write up to this time. */
    uint32_t
        receipt_revision; /* The volume was sent at this revision, and is unchanged since; or 0. */
    struct replica_task task;      /* Its number is 0 if none is running. */
    uint64_t captured_ms, done_ms; /* Of that task. */
    /* What a REPLICA_LAST_COPY has received, and has yet to store. */
    bool has_received;
    uint32_t received_epoch;
    uint64_t received_written_ms;
    /* When an administrator last asked for a failover to this node, or 0. */
    uint64_t requested_ms;
    bool is_refreshed; /* The running agent has refreshed the replica. */
    /* The epoch of the running agent's last FailedOver Event, or 0, and whether any agent has
     * recorded one since the last promotion. */
    uint32_t reported_epoch;
    bool is_reported;
};

struct sim_replica_node {
    uint64_t node_id, incarnation; /* When the disk was last looked at. */
    uint64_t full_until_ms, off_until_ms;
    bool returns_isolated; /* After a power loss, it cannot learn of a failover by gossip. */
    struct sim_copies copies[REPLICAS_VOLUMES_COUNT];
};

enum sim_move_step {
    MOVE_IDLE,
    MOVE_PRECOPYING,
    MOVE_MARKING,
    MOVE_EVICTING,
    MOVE_COPYING,
    MOVE_CANCELING,
};

/* One run of `shoal volume move`. */
struct sim_move {
    enum sim_move_step step;
    size_t first, last, volume;  /* The volumes that move together, and the current one. */
    struct sim_node *to, *entry; /* The destination, and the node that the client talks to. */
    struct sim_node *server;     /* The node that has the request, in its `incarnation`. */
    uint64_t request, incarnation;
    uint64_t since_ms, fault_ms; /* When the request or step began; the next fault, or 0. */
    bool has_succeeded;
};

struct sim_replicas {
    uint32_t delay_s_max; /* The longest failover delay that users may set. */
    struct prng prng, moves_prng;
    struct sim_move moves[REPLICAS_MOVES_COUNT];
    uint64_t moves_pause_ms; /* The mean time between an administrator's moves. */
    struct sim_replica_node *nodes;
    uint8_t uids[REPLICAS_VOLUMES_COUNT][16];
    uint32_t used_epochs[REPLICAS_VOLUMES_COUNT];    /* The highest that a pod has run on. */
    uint64_t written_ms[REPLICAS_VOLUMES_COUNT];     /* When a pod last ran. */
    uint64_t captures_fail_until_ms;                 /* No replica can be refreshed. */
    uint32_t withheld_count;                         /* Events that said so. */
    uint32_t reports_counts[REPLICAS_VOLUMES_COUNT]; /* FailedOver Events. */
    uint64_t clock_error_ms;                         /* The largest that any node has had. */
    uint32_t extra_delay_s; /* Added to REPLICAS_DELAY_S when a PVC is applied. */
    bool is_calm;           /* Tasks finish quickly. */
};

/* ---- replicas.c */
/* Both return false once an invariant is broken. The second breaks one with `failure`, unless
 * `holds` comes true in time. */
bool replicas_run_for(struct sim *sim, uint64_t duration_ms);
bool replicas_await(struct sim *sim, bool (*holds)(struct sim *sim), uint64_t wait_ms_max,
                    const char *failure);
void replicas_boot_later(struct sim *sim, const struct sim_node *node, uint64_t in_ms);
void replicas_apply_claim(struct sim *sim, struct sim_node *node, size_t volume, uint32_t replicas,
                          bool automatic);
/* Asks `node` for a failover to `to`, or to the best node if that is 0. Returns false if the
 * request is rejected. */
bool replicas_fail_over(struct sim *sim, struct sim_node *node, size_t volume, uint64_t to);
/* Stalls, crashes, isolates or powers off the node, for long enough to be replaced. */
void replicas_attack(struct sim *sim, struct sim_node *node);

/* Waits until the pods run, and each volume has a lease and two current replicas. */
bool replicas_await_protection(struct sim *sim);

/* ---- outage_checks.c */
/* Stops the node's agent as SIGTERM does. The caller must start it again. Returns true if it has
 * released its leases. */
bool outage_stop_agent(struct sim *sim, struct sim_node *node);
/* Needs three nodes. Returns false once an invariant is broken. */
bool outage_check(struct sim *sim);

/* ---- moves.c */
/* Starts and advances moves. Call it every REPLICAS_TICK_MS. */
void moves_tick(struct sim *sim);
/* Starts moving the volume, and those that are mounted with it. */
void moves_begin(struct sim *sim, struct sim_move *move, size_t volume, struct sim_node *to);
/* Returns true if the EFFECT_REPLY was for a move. */
bool moves_reply(struct sim *sim, const struct effect *effect);
/* Returns true if no client is moving a volume, and no node shows one as moving. */
bool moves_have_ended(struct sim *sim);

/* ---- move_checks.c */
/* Runs moves after the faults have ended. Returns false once an invariant is broken. */
bool moves_check(struct sim *sim);
/* Needs three nodes, and two replicas of volume 2. */
void moves_check_overtaken_failover(struct sim *sim);

/* ---- cluster/move_copies.c */
/* Makes the copies that have received the volume end soon, so that they race with a failover. */
void move_copies_hurry(struct sim *sim, size_t volume);
void move_copies_cancel(struct sim *sim, struct sim_copies *copies,
                        const struct replica_task *task);
void move_copies_tick(struct sim *sim, struct sim_node *node, size_t volume);
/* Ends a REPLICA_LAST_COPY, and returns the digest of its data. */
uint64_t move_copies_finish(struct sim *sim, struct sim_node *node, size_t volume,
                            struct error *error);

/* ---- cluster/replica_disks.c */
struct sim_copies *replica_disks_copies(struct sim *sim, const struct sim_node *node,
                                        size_t volume);
/* Returns the node that can send the volume to `node` now, or NULL. */
struct sim_node *replica_disks_source(struct sim *sim, const struct sim_node *node, size_t volume);
/* Finds a pod of the node that mounts the volume, even if the shim has stopped it for now. */
bool replica_disks_find_pod(struct sim_node *node, size_t volume,
                            char ret_key[static MODEL_KEY_TEXT_BYTES_MAX]);
bool replica_disks_is_in_use(struct sim_node *node, size_t volume);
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
