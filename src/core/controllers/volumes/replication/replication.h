/* Replication and failover of volumes (docs/adr/0084, proto/volumes.md 3). A node tracks each
 * replicated volume that it has, or has a replica of. */
#ifndef SHOAL_CONTROLLERS_VOLUMES_REPLICATION_REPLICATION_H
#define SHOAL_CONTROLLERS_VOLUMES_REPLICATION_REPLICATION_H

#include "base/minmax.h"
#include "controllers/volume_replicas.h"
#include "placement/reason.h"
#include "src/core/controllers/pods/lifecycle.h"
#include "src/core/controllers/volumes/replication/group.h"
#include "src/core/controllers/volumes/replication/volume_states.h"

/* How often a tracked volume is reconciled if nothing wakes it. */
#define VOLUME_TICK_MS 1000
/* No value has this sequence number, so a write that expects it only returns the current value. */
#define SEQUENCE_READ UINT64_MAX

/* The last request to the binding's register. */
struct binding_request {
    uint64_t number; /* 0 once its response is processed. */
    bool is_write, responded;
    boot_ms_t sent_boot_ms;
    enum control_register_result result;
    bool has_value;
    struct model_binding value;
    uint64_t sequence, age_ms;
    struct wire_chosen_ballot ballot;
    uint32_t idle_id;
    wall_ms_t renewed_wall_ms;
};

/* Extensions of a volume's lease. They continue while a write waits for the voters' disks. */
struct lease_extension {
    /* The ballot of a register value that names this node; zeroed if none is known. */
    struct wire_chosen_ballot ballot;
    uint64_t ticket;       /* Identifies the outstanding request; 0 if there is none. */
    uint64_t sent_counter; /* The counter of the ballot that this request has cited. */
    uint32_t sent_ms;      /* The length that it asks for. */
    boot_ms_t due_boot_ms;
};

/* The node that a refresh copies from, and the revision of the binding that named it. */
struct replica_source {
    uint64_t node;
    uint32_t revision;
};

/* This node's replica. */
struct local_replica {
    bool exists, is_damaged;
    bool is_verified; /* It has passed REPLICA_VERIFY, and has not changed since. */
    uint32_t epoch;
    wall_ms_t instant_wall_ms;
    /* After a failover, the former node gives up its volume if that has these digests. A disk can
     * damage a replica silently, so `data_digest` is 0 unless REPLICA_VERIFY has just read it all.
     */
    uint64_t data_digest, metadata_digest;
    uint32_t demoted_epoch;  /* The last failover for which REPLICA_DEMOTE has ended. */
    uint32_t promoted_epoch; /* The epoch for which it became the volume; 0 if it did not. */
    /* It has every write from before `captured_boot_ms`, which may be before this node booted. That
     * time is known only if this agent has refreshed the replica, and holds only if `source` still
     * had the volume. */
    bool knows_age;
    int64_t captured_boot_ms;
    /* Where the replica's data came from, and where its last refresh copied from. */
    struct model_replica_source source, refresh_source;
    /* The idle periods in which its data was captured and its last refresh began, or 0. */
    uint32_t idle_id, refresh_idle_id;
    uint32_t orphan_revision; /* See `struct model_replica`. */
    /* When this agent last started or lacked a majority; 0 if a refresh has succeeded since. */
    boot_ms_t outage_boot_ms;
    /* The last failover to this node whose data loss has been reported. */
    struct model_failover failover;

    struct replica_task task;                 /* Its number is 0 if no task is running. */
    boot_ms_t started_boot_ms, ended_boot_ms; /* Of the last task. */
    uint64_t refresh_ms;                      /* How long the last refresh took. */
    bool refresh_is_due;                      /* Another volume of the group is being refreshed. */
    boot_ms_t queued_boot_ms;                 /* Since when a refresh waits for its turn, or 0. */
    /* Its last refresh skipped the line, on one of the places that are reserved for other
     * namespaces. */
    bool has_reserved_place;
    uint32_t failures_count; /* Tasks that have failed in a row. */
    char error[MODEL_REPLICA_TEXT_BYTES];
    bool is_full;
    boot_ms_t unlisted_boot_ms; /* Since when this node should not have a replica, or 0. */
    /* The last version of the PersistentVolume that this node saw, and its reclaim policy. */
    uint64_t policy_hlc;
    bool policy_deletes;
};

struct tracked_volume {
    RB_ENTRY(tracked_volume) link;
    /* The PVC and the newest known binding. `binding.node` is 0 until one is known. */
    struct group_volume claim;
    enum claim_state claim_state;
    struct model_replication plan; /* Zeroed if the volume has no VolumeReplication. */
    boot_ms_t tracked_boot_ms, due_boot_ms, survey_boot_ms;

    struct binding_request request;
    /* The register's sequence number, or 0 if it must be read; when the request that returned it
     * was sent; and how long the register had been unchanged by then. */
    uint64_t sequence, age_ms;
    boot_ms_t read_boot_ms;
    /* The latest time at which that value can have been written or extended, and its idle period.
     */
    int64_t written_boot_ms;
    uint32_t stored_idle_id;
    wall_ms_t renewed_wall_ms; /* When it was written, by the clock of the volume's node; or 0. */
    bool lacks_majority;       /* The last request had no definite result. */
    bool is_doubted; /* The VolumeBinding went back to a lower revision, so the register must be
                        read. */

    /* ---- failover/volume_fencing.c */
    enum tenure tenure;
    /* When the lease ends or the volume was lost; 0 if this agent has not held the lease. */
    boot_ms_t until_boot_ms;
    /* The lease length that this node relies on. No value that may be in the register records a
     * shorter one. 0 until this agent has written the register. */
    uint32_t relied_ms;
    struct lease_extension extension;
    uint64_t fenced_disk_sequence; /* The last disk write before pods were fenced. */
    /* When this node first saw the volume's VolumeReplication, and a disk sequence number by which
     * that object is durable. 0 until they are known. */
    boot_ms_t planned_boot_ms;
    uint64_t planned_disk_sequence;
    /* The lease is not renewed before this time, because part of the group has failed over. */
    boot_ms_t yields_until_boot_ms;
    /* The current idle period, in which no pod uses the volume, or 0 (docs/adr/0144). */
    uint32_t idle_id;
    bool may_store_idle; /* The register may hold an idle period, so no pod may start. */

    struct local_replica replica;

    /* ---- failover/volume_failover.c */
    enum failover_phase failover;
    /* Until this time, an administrator's request for a failover to this node is in effect. */
    boot_ms_t requested_until_boot_ms;
    /* The time of the replica's data that the administrator has agreed to. */
    wall_ms_t promised_wall_ms;
    uint64_t off_node; /* The node that the administrator says is off, or 0. */
    /* Part of the group has failed over to this node, so it takes over the rest until this time. */
    boot_ms_t committed_until_boot_ms;
    struct model_failover attempt; /* What the last write that took the volume would lose. */
    const char *waits_for;         /* What the failover waits for; a literal or NULL. */
    char withheld[MODEL_REPLICA_TEXT_BYTES]; /* See `struct model_replica`. */
};
RB_HEAD(tracked_volumes, tracked_volume);

/* While pods use a leased volume, its node writes `renewed_wall_ms` at least this often. */
static inline uint64_t tracked_rewrite_ms(const struct tracked_volume *volume)
{
    return volume->plan.interval_ms / 2;
}

static inline uint32_t tracked_relied_ms(const struct tracked_volume *volume)
{
    return volume->relied_ms != 0 ? volume->relied_ms : LEASE_MS_MIN;
}

/* Returns when the volume's lease ends. That is unknown for pods that were adopted after a restart,
 * so a whole lease is assumed. The shim still enforces their real deadline. */
static inline boot_ms_t tracked_lease_end(const struct tracked_volume *volume)
{
    return volume->until_boot_ms != 0
               ? volume->until_boot_ms
               : volume->tracked_boot_ms + max_u64(volume->plan.failover_ms, LEASE_MS_MIN);
}

struct move_expiry {
    boot_ms_t due_boot_ms;
    struct binding_change *change; /* The cancellation in progress, or NULL. */
    uint64_t newest_hlc;           /* The newest version of any move that this node may cancel. */
    boot_ms_t renewed_boot_ms;     /* When `newest_hlc` last increased or a move was renewed. */
    char problem[WIRE_PROBLEM_MESSAGE_BYTES_MAX + 1];
};

struct job_volume_move {
    boot_ms_t due_boot_ms;
    struct binding_change *change; /* The step in progress, or NULL. */
    boot_ms_t next_boot_ms;        /* When the next move may begin. */
};

struct register_restore {
    boot_ms_t due_boot_ms;
    struct binding_change *change;        /* The read in progress, or NULL. */
    uint64_t lineage;                     /* See `control_view.voter_lineage`. */
    char after[MODEL_KEY_TEXT_BYTES_MAX]; /* The last PVC that was restored for `lineage`. */
};

struct replication {
    struct tracked_volumes volumes; /* Ordered by key, then by UID. */
    boot_ms_t due_boot_ms;
    bool is_loaded;   /* The driver has reported all replicas on this node's disk. */
    bool is_stopping; /* The agent is about to exit (docs/adr/0187). */
    uint64_t tasks_count, idle_periods_count;
    size_t requests_count; /* Outstanding requests of `volumes` to registers. */

    TAILQ_HEAD(, binding_change) changes; /* See volumes/binding_changes.h. */
    size_t changes_count;
    boot_ms_t changes_due_boot_ms;
    struct move_expiry expiry;
    struct job_volume_move job_move;
    struct register_restore restore;
};

/* ---- tracking.c */
/* Reports a new version of any object. O(PVCs) for a StorageClass, and otherwise O(log n). */
void replication_object_written(struct control *control, const struct store *store,
                                const struct store_object *object);
/* Reconciles the volumes that are due. Each is due at least every VOLUME_TICK_MS. */
void replication_run(const struct reconcile_context *ctx);

/* ---- volumes/binding_register_access.c */
void replication_on_response(struct control *control,
                             const struct control_register_response *response);
/* Writes `binding`, with the idle period unless that is 0, on the conditions in `write`. */
void binding_request_send(const struct reconcile_context *ctx, struct binding_request *request,
                          const char *claim_key, const struct model_binding *binding,
                          uint32_t idle_id, struct control_register_write write);
/* Returns true if the response shows that the register belongs to a newer PVC of the same name. */
bool binding_request_is_superseded(const struct store *store, const struct group_volume *claim,
                                   const struct binding_request *response);
/* Copies the node's name, which is "" for an unknown node or 0. */
void binding_name_node(const struct control_view *view, uint64_t node,
                       char ret_name[static MODEL_NAMESPACE_CHARS_MAX + 1]);
/* Makes `binding` name `node`, and removes any move from it. */
void binding_set_node(const struct control_view *view, struct model_binding *binding,
                      uint64_t node);
/* Updates the node name in the node affinity of the PersistentVolume, if that is the PVC's. */
void binding_publish_node(const struct reconcile_context *ctx, const char *pvc_key,
                          const struct model_binding *binding);
/* The two requests of a tracked volume do nothing while another one is outstanding. */
void binding_request_read(const struct reconcile_context *ctx, struct tracked_volume *volume);
/* Writes `binding`, unless the register has changed since `volume->sequence`, or another node's
 * lease in it has not expired. */
void binding_request_write(const struct reconcile_context *ctx, struct tracked_volume *volume,
                           const struct model_binding *binding);
/* Processes the response, if it has arrived. Returns true if a write has succeeded. */
bool binding_request_finish(const struct reconcile_context *ctx, struct tracked_volume *volume);

/* ---- failover/volume_fencing.c: the volume's node */
/* Returns NULL if a pod may start with this PVC, which is bound to this node. Otherwise returns the
 * reason, which is empty if the wait is likely to be short. Ends the volume's idle period. */
const char *fencing_obstacle(const struct reconcile_context *ctx, const struct store_object *pvc);
/* Confirms the binding, holds the lease, and stops pods that must not use the volume. `has_written`
 * is the result of `binding_request_finish`. */
void fencing_reconcile(const struct reconcile_context *ctx, struct tracked_volume *volume,
                       bool has_written);
/* Returns true if the register's last value shows that no pod runs on the volume's node. */
bool fencing_has_expired(const struct tracked_volume *volume);
/* Returns true if the volume has a lease, or can get one without the disk once its pods are gone.
 */
bool fencing_can_yield(const struct control_view *view, const struct tracked_volume *volume);
/* Returns true once the register is as a stopping agent must leave it: the volume has no lease, or
 * one that names its idle period. */
bool fencing_is_released(const struct tracked_volume *volume, boot_ms_t now_boot_ms);
void fencing_note_replaced(struct control *control, const char *claim_key);

/* ---- failover/volume_handover_before_exit.c: the volume's node */
void handover_begin(struct control *control);

/* ---- replica_node_choice.c: the volume's node */
/* Chooses the nodes that keep the replicas of the volume's group. */
void replica_nodes_reconcile(const struct reconcile_context *ctx, struct tracked_volume *volume);
/* Returns true if `node` is up and has a complete replica of the volume's current data. */
bool replica_is_complete(const struct control_view *view, const struct group_volume *volume,
                         uint64_t node);

/* ---- replica_refresh_and_removal.c: a node with a replica */
void replica_take_report(struct control *control, const struct replica_report *report);
void replica_take_orphans(struct control *control, const struct replica_orphan *orphans,
                          size_t count);
/* Returns the last failover that promoted a replica of the volume on `node`, or a zeroed one. */
struct model_failover replica_find_failover(const struct store *store, const char *claim_key,
                                            const uint8_t claim_uid[static 16], uint64_t node);
/* Reads what this node published about its replica before its agent restarted. */
void replica_recall(const struct reconcile_context *ctx, struct tracked_volume *volume);
/* Returns true if the binding shows that the volume has stayed on the replica's source. */
bool replica_source_is_current(const struct tracked_volume *volume);
/* Refreshes, publishes and removes this node's replica. `may_refresh` is false in a failover. */
void replica_reconcile(const struct reconcile_context *ctx, struct tracked_volume *volume,
                       bool may_refresh);
/* Starts a task, unless one is running that cannot be replaced or the last one has just failed. */
void replica_start_task(const struct reconcile_context *ctx, struct tracked_volume *volume,
                        enum replica_verb verb);
/* Starts a copy for a move to this node, as the volume's one task. Returns the task's number, or 0
 * while the replica has another task or is failing over. */
uint64_t replica_start_copy(const struct reconcile_context *ctx, const struct group_volume *claim,
                            enum replica_verb verb, uint64_t ticket);
void replica_cancel_copy(const struct reconcile_context *ctx, const struct group_volume *claim);

/* ---- failover/volume_data_loss.c: a node with a replica. All need the register's last value. */
/* Returns true if an automatic failover of the group would lose too much. Sets `withheld` of its
 * volumes accordingly, and records an Event when that begins. */
bool failover_withhold(const struct reconcile_context *ctx, const struct volume_group *group);
/* Returns what a promotion of the replica for `epoch` would lose. */
struct model_failover failover_measure(const struct reconcile_context *ctx,
                                       const struct tracked_volume *volume, uint32_t epoch);
/* When this node's replica is being promoted, reports how much data the failover loses, in the log
 * and in a FailedOver Event. Does nothing if this failover has already been reported. */
void failover_announce(const struct reconcile_context *ctx, struct tracked_volume *volume);

/* ---- failover/volume_manual_failover.c */
/* Returns the node whose leases a request with `node_is_off` ends, or 0. The request does not name
 * the node. If the group has volumes on two other nodes, the administrator may have confirmed
 * either, so both leases must expire. */
uint64_t failover_confirmed_node(const struct control *control, const struct control_view *view,
                                 const struct volume_group *group);
void failover_take_request(struct control *control, const struct control_view *view,
                           const struct volume_event *request);

/* ---- failover/volume_failover.c: a node with a replica */
/* Takes over the volume's group if it is this node's turn. Returns true while that is under way. */
bool failover_reconcile(const struct reconcile_context *ctx, struct tracked_volume *volume);
/* For the volume's node: returns true if a healthy node would take over the PVC's group. */
bool failover_has_successor(const struct reconcile_context *ctx, const char *claim_key);

struct failover_choice {
    uint64_t node;       /* 0 if no node that is up has all replicas. */
    uint64_t newer_node; /* A node with newer replicas that is passed over, or 0. */
    bool fits;           /* The pods may run there; otherwise `reason` says why not. */
    struct place_reason reason;
};
/* Chooses the node with the newest replicas, preferably one where the pods may run. Considers only
 * `node` unless that is 0. */
void failover_choose(const struct control *control, const struct control_view *view,
                     const struct volume_group *group, uint64_t node,
                     struct failover_choice *ret_choice);

/* ---- tracked_volumes.c */
struct replication *replication_new(void);
void replication_free(struct replication *replication);
boot_ms_t replication_deadline(const struct replication *replication);
struct tracked_volume *tracked_find(const struct control *control, const char *key,
                                    const uint8_t uid[static 16]);
/* Iterate in key order, starting with the first volume whose key is not less than `key`. */
struct tracked_volume *tracked_from(const struct control *control, const char *key);
struct tracked_volume *tracked_after(struct tracked_volume *volume);
struct tracked_volume *tracked_ensure(struct control *control, const char *key,
                                      const uint8_t uid[static 16]);
/* Schedules a reconciliation no later than `boot_ms`. */
void tracked_schedule(struct control *control, struct tracked_volume *volume, boot_ms_t boot_ms);
void tracked_remove(struct replication *replication, struct tracked_volume *volume);
/* Records which PVCs a pod mounts, when it is started or adopted. */
void fencing_note_claims(struct control_pod *pod, const struct model_workload *spec);
/* Reports that a pod no longer uses its volumes, so that their replicas are refreshed at once. */
void fencing_note_stop(struct control *control, const struct control_pod *pod);
/* Takes the response to an extension of a volume's lease. Ignores any other ticket. */
void fencing_note_extension(struct control *control, const struct control_lease_response *response,
                            boot_ms_t now_boot_ms);
bool fencing_has_pods(const struct control *control, const struct tracked_volume *volume);
/* Returns the time until which the pod's volumes let it run: BOOT_MS_NEVER if there is no limit,
 * and 0 if that is not known yet. */
boot_ms_t fencing_until(const struct control *control, const struct control_pod *pod);
/* Returns true if the pod mounts the volume. A pod whose template is no longer known is assumed to
 * mount every PVC of its namespace. */
bool pod_mounts(const struct control_pod *pod, const struct tracked_volume *volume);
/* Returns the time until which pods may use the volume, or 0 if only the shim knows. */
boot_ms_t tracked_until(const struct tracked_volume *volume);

/* ---- volumes/binding.c */
/* Writes an object that the PVC owns, unless it is unchanged. Takes ownership of `spec`. */
void tracked_publish(const struct reconcile_context *ctx, const struct group_volume *claim,
                     const char *key, json_t *spec);

/* Returns true once this node has read the register of the volume's binding. */
static inline bool knows_register(const struct tracked_volume *volume)
{
    return volume->sequence != 0;
}

/* Returns how long another node's lease of the volume must have gone without a renewal. */
static inline uint64_t tracked_expiry_ms(const struct tracked_volume *volume)
{
    const struct model_binding *binding = &volume->claim.binding;
    return volume->off_node == binding->node ? MODEL_LEASE_QUIET_MS
                                             : LEASE_EXPIRED_MS(binding->lease_ms);
}

#endif
