/* The controllers of one node. They compare objects (desired state) with assignments and members,
 * and act for this node only: they assign or decline slots, start and stop pods, and offer other
 * nodes the slots of writes that this node accepted. Performs no I/O. See proto/placement.md. */
#ifndef SHOAL_CONTROLLERS_CONTROL_H
#define SHOAL_CONTROLLERS_CONTROL_H

#include <stddef.h>
#include <stdint.h>

#include <jansson.h>

#include "base/limit.h"
#include "base/status/cause.h"
#include "base/time.h"
#include "effect/effects.h"
#include "placement/allocator.h"
#include "store/assignments.h"
#include "wire/wire.h"

struct control;

struct control_config {
    uint64_t node;
    uint64_t generation;
    uint64_t seed;
    struct wire_resources capacity;
    model_privileges_t forbidden; /* Privileges that no pod on this node may have. */
    const char
        *userns_problem; /* Why user namespaces are unavailable; NULL or "" if they work. Copied. */
};

/* A placement candidate: a member that is alive or suspect. */
struct control_member {
    uint64_t node;
    const struct wire_member *record;
    struct wire_resources allocated; /* Allocated resources, without devices; zero until known. */
    bool has_detours;                /* Its status names peers to which it has no direct path. */
};

/* The membership state of any node, whether or not it is a candidate. */
enum control_presence {
    CONTROL_NODE_FORGOTTEN, /* Also used for a node that was never known. */
    CONTROL_NODE_PRESENT,
    CONTROL_NODE_UNREACHABLE,
    CONTROL_NODE_REMOVED, /* The node left, was banned, or was reinstalled. */
};
struct control_node {
    enum control_presence presence;
    boot_ms_t since_boot_ms; /* May be before this agent started. */
    uint64_t waited_ms;      /* The part of its silence in which this node could have heard it. */
    bool is_suspect, is_leaving; /* Of a node that is present. */
    bool is_declared_off;        /* It is down, and an administrator has run `shoal node remove`. */
    struct bytes name;           /* The node's name, or empty if unknown. Valid during the call. */
};

/* The cluster state, valid for one call. */
struct control_view {
    struct instant now;
    const struct store *store;
    const struct control_member *members; /* Sorted by node ID; includes this node. */
    size_t members_count;
    /* The disk counts as stuck if no write completes by this time. BOOT_MS_NEVER if no write is
     * pending. */
    boot_ms_t disk_late_boot_ms;
    /* How overloaded the cluster is; normally 0. Timeouts after which another node takes a slot are
     * longer by this multiple of themselves (docs/adr/0139). */
    uint32_t congestion;
    bool has_backlog;     /* See `struct event`. */
    const char *pressure; /* Why this node accepts no new pods; NULL if it accepts them. */
    /* The node may fill vacant slots: it has synchronized with a peer (or is alone), has adopted
     * its pods, and is not leaving. */
    bool may_heal;
    bool is_synced; /* The node believes that it has caught up with its peers. */
    bool leaving;
    /* Set by `control_plan`. Missing PVCs that a controller would create are then treated as
     * unbound PVCs. */
    bool is_plan;
    bool has_no_execute_taints; /* Some member has a NoExecute taint, which may evict pods. */
    bool lacks_majority; /* A majority of the voters has been unreachable for a few seconds. */
    bool may_lose; /* This node's version of an object may be about to lose to the majority's. */
    /* Fewer than half of the permanent nodes respond, or this node has not caught up since they
     * returned. */
    bool is_minority;
    bool is_returning;      /* Only the second of those applies, for at most 10 s. */
    bool lacks_assignments; /* No peer has responded since the start, and some were running before.
                             */
    /* When this node last lost or regained half of the nodes, resumed after a pause, or started. */
    boot_ms_t side_since_boot_ms;
    /* Since when it has waited with half of the nodes, but without most voters; otherwise 0. */
    boot_ms_t halved_boot_ms;
    struct {
        uint64_t episode_ms;       /* Since the first of this node's recent absences began. */
        uint64_t absent_ms;        /* Their length, less half of the time between them. */
        uint64_t present_ms;       /* Since the last one ended. */
        uint64_t last_ms, calm_ms; /* The last one's length, and the time present before it. */
    } flapping;
    bool voters_work; /* Most voters are up and can write. Known only on an unhealthy node. */
    bool is_alone;    /* This node is the only member and the only voter. */
    size_t voters_count;
    /* Changes whenever the voters are reset. 0 if they never were, or this node has no vote. */
    uint64_t voter_lineage;
    /* Sequence numbers of the last write before this call and of the last persisted write. */
    uint64_t disk_requested, disk_reached;
    /* Looks up any node. If NULL, only `members` are known. */
    struct control_node (*find_node)(void *context, uint64_t node);
    /* Returns true if the pod may be receiving requests. If NULL, no pod is. */
    bool (*has_clients)(void *context, const struct wire_assignment *assignment);
    /* Returns the node that decides the coordinated writes of `key`. O(members). */
    uint64_t (*coordinator)(void *context, const char *key);
    /* Processes at most `steps_max` changes of the Services. Returns NULL if more remain. */
    const struct services *(*services)(void *context, size_t steps_max);
    void *context;
};

/* An object that a controller writes. */
struct control_write {
    const char *key;
    struct bytes body;            /* Canonical JSON; empty to delete the object. */
    uint8_t uid[16];              /* The UID to use if the object is new. */
    wall_ms_t reinstated_wall_ms; /* See `struct store_request`. */
    /* The object whose namespace a new object belongs to; NULL for its first owner. */
    const char *creator_key;
    bool by_name; /* For a deletion: also discard concurrent creations, as for a client. */
};

/* A write whose outcome a controller needs. It succeeds once it is on this node's disk and either
 * every live node has it or `spread_ms` has passed. */
enum control_verb {
    CONTROL_APPLY,
    CONTROL_DELETE,
    CONTROL_FETCH, /* Merges the coordinator's version into this node's store. */
};
struct control_request {
    enum control_verb verb;
    const char *key;
    struct bytes body;
    /* The key's coordinator decides, and fails the write with ERROR_CONFLICT unless its version is
     * `base_hlc`, where 0 means that there is no object. */
    bool is_coordinated;
    uint64_t base_hlc;
    /* For a status, the key and the version of its object, as in `struct core_request`. */
    const char *companion_key;
    uint64_t companion_hlc;
    uint32_t spread_ms;
    /* Called once, at the end of this or a later step, unless it is NULL. It must not submit
     * another request. */
    void (*reply)(void *user, struct instant now, enum error_code code, const char *message,
                  struct effects *effects);
    void *user;
};

/* Leases on names, granted by a majority of the voters (proto/registers.md 5). */
enum control_lease_verb {
    CONTROL_LEASE_ACQUIRE, /* Is granted no time if it finds a later `ballot` of the same holder. */
    CONTROL_LEASE_RENEW,
    CONTROL_LEASE_RELEASE,
    CONTROL_LEASE_EXTEND, /* Needs no disk write. Also for the register of a volume's binding. */
};
struct control_lease_request {
    uint64_t ticket; /* Request ID, returned in the response. */
    enum control_lease_verb verb;
    struct bytes name, holder;
    uint64_t token; /* The token of the lease to renew. */
    uint32_t duration_ms;
    struct wire_chosen_ballot ballot; /* From the last response that showed this holder. */
};
enum control_lease_outcome {
    CONTROL_LEASE_UNDECIDED, /* No majority responded, or its decision is unknown. */
    CONTROL_LEASE_GRANTED,
    CONTROL_LEASE_TAKEN, /* After an extension, this means only that the ballot is outdated. */
};
struct control_lease_response {
    uint64_t ticket;
    enum control_lease_outcome outcome;
    uint64_t token;          /* The lease's token, if it was granted. */
    uint32_t duration_ms;    /* As the voters have recorded it; 0 for an extension. */
    boot_ms_t until_boot_ms; /* If granted, when the holder must consider the lease expired. */
    struct bytes holder;     /* For CONTROL_LEASE_TAKEN, the name of the holder's node. */
    struct wire_chosen_ballot ballot; /* Zeroed if the lease cannot be extended. */
};

/* A compare-and-set on a strong register. See `struct register_request`. */
struct control_register_write {
    uint64_t number; /* Request ID, returned in the response. */
    const char *name;
    struct bytes value;
    uint64_t sequence; /* The sequence number of the expected value, or 0 for none. */
    uint64_t age_ms_min;
    bool preserves_lease;
};

/* Callbacks into the core, which stores records and sends them to peers. The core fills in `seq`,
 * `node` and `node_generation`. */
struct control_output {
    void *context;
    struct effects *effects;
    /* Publishes an assignment. Returns the disk sequence number at which it is durable. */
    uint64_t (*publish_assignment)(void *context, struct wire_assignment *assignment,
                                   const uint64_t *notify_first, size_t notify_first_count);
    /* Persists the version that the slot last ran here, for `control_restore_history`. NULL deletes
     * the record. */
    void (*persist_history)(void *context, const struct wire_slot *slot,
                            const struct wire_assignment *history);
    /* Writes an object. Returns false, and traces the reason, if that is not possible now. */
    bool (*write_object)(void *context, const struct control_write *write);
    void (*submit)(void *context, const struct control_request *request);
    /* Requests the object with this UID, or its tombstone, from `node` and a few other peers. */
    void (*fetch_object)(void *context, const char *key, const uint8_t uid[static 16],
                         uint64_t node);
    /* The response arrives in `control_on_register_response`. */
    void (*write_register)(void *context, const struct control_register_write *write);
    /* The response arrives in `control_on_lease_response`, possibly before this call returns. */
    void (*request_lease)(void *context, const struct control_lease_request *request);
    /* Removes a terminating local pod from the endpoints on all nodes. Completion is reported later
     * through `control_withdrawn`, and is not needed after `until_boot_ms`. */
    void (*withdraw)(void *context, const uint8_t pod_uid[static 16], boot_ms_t until_boot_ms);
    /* Calls `store_await_assignment` and notifies readers. */
    void (*await_assignment)(void *context, uint64_t node, const uint8_t pod_uid[static 16],
                             bool awaited);
    /* Calls `store_presume` and notifies Services. */
    void (*presume)(void *context, const uint8_t workload_uid[static 16],
                    const struct store_assignment_brief *pod, enum store_presumption presumption);
    void (*publish_decline)(void *context, struct wire_decline *decline);
    void (*publish_status)(void *context); /* `control_allocator` has changed. */
    /* Sends usage to a node. It must fit in one message (see `struct wire_usage`). */
    void (*send_usage)(void *context, uint64_t node, const struct wire_usage *usage);
    void (*send_offers)(void *context, uint64_t node, const char *workload_key,
                        const struct wire_offer *offers, size_t offers_count, bool again);
};

struct control *control_new(const struct control_config *config);
struct object_controller;
/* Adds the object controllers of a feature, before the first change. `added` is NULL-terminated. */
void control_add_controllers(struct control *control, const struct object_controller *const *added);
void control_free(struct control *control);

/* Reports the usage of all local pods and the proxy's request rates. Called every 15 s. Forwards
 * the data to the coordinators of the autoscalers that need it. O(autoscalers * (pods + rates)). */
void control_report_usage(struct control *control, const struct control_view *view,
                          const struct wire_usage *usage, const struct control_output *output);
/* See shoal/autoscaling.h. */
bool control_coordinates_autoscaler(const struct control *control, const struct control_view *view,
                                    const char *key);
void control_report_metric(struct control *control, const struct store *store, const json_t *report,
                           boot_ms_t now_boot_ms);
void control_usage_received(struct control *control, uint64_t node, const struct wire_usage *usage,
                            boot_ms_t now_boot_ms);
/* Implements `core_each_on_demand`. */
void control_each_on_demand(const struct store *store, const char *namespace_name,
                            void (*visit)(void *context, const char *key, const char *target_key),
                            void *context);
/* Implements `core_each_scrape`. */
void control_each_scrape(const struct control *control, const struct store *store,
                         void (*visit)(void *context, const uint8_t pod_uid[static 16],
                                       const struct kube_metric_identifier *identifier,
                                       uint64_t hash),
                         void *context);
/* Reports that this node accepts pods again, so pending slots are retried. O(workloads). */
void control_capacity_freed(struct control *control, boot_ms_t now_boot_ms);
/* Marks a workload as changed. This is cheap; the next `control_run` does the work. */
void control_object_changed(struct control *control, const uint8_t workload_uid[static 16],
                            const char *key, boot_ms_t now_boot_ms);
/* Queues a changed object for the object controllers (reconcile/object_controller.h). If `here`, a
 * client wrote it through this node, which then acts immediately. O(dependents), or O(contents) for
 * a deleted namespace. */
void control_object_written(struct control *control, const struct store *store, const char *key,
                            bool here, struct instant now);
/* Returns true if any object names this one as its owner. O(log objects). */
bool control_owns(const struct control *control, const char *key);
/* Orphans the object's dependents, so that they outlive it. O(dependents). */
void control_disown(struct control *control, const struct control_view *view, const char *owner_key,
                    const uint8_t owner_uid[static 16], const struct control_output *output);
/* Reports that all writes up to `sequence` are durable, so pods that waited for them may start.
 * O(log workloads) per pod, and O(workloads) once after the disk was stuck. */
void control_persisted(struct control *control, uint64_t sequence, boot_ms_t now_boot_ms);
/* Reconciles all workloads that have had this key, because a different one may now own it.
 * O(workloads). */
void control_name_changed(struct control *control, const char *key, boot_ms_t now_boot_ms);
void control_assignments_changed(struct control *control, const uint8_t workload_uid[static 16],
                                 boot_ms_t now_boot_ms);
/* Marks the workload of a peer's assignment as changed, and starts tracking it if it is new. A
 * deleted workload is tracked until none of its pods is left on any node. */
void control_assignment_received(struct control *control, const struct wire_assignment *assignment,
                                 boot_ms_t now_boot_ms);
/* Reports that the node's assignments became stale or valid again, or are about to be dropped.
 * O(assignments of the node). */
void control_node_changed(struct control *control, const struct store *store, uint64_t node,
                          boot_ms_t now_boot_ms);
/* Reports that `node` became unreachable. Decides at once which of its pods keep their slots, so
 * that those pods never disappear from the API. O(assignments of the node). */
void control_node_became_stale(struct control *control, const struct control_view *view,
                               uint64_t node, const struct control_output *output);
/* Deletes a pod on an unreachable node, which removes it if it returns. An unfinished pod is
 * replaced now. Returns false if the deletion could not be recorded. */
bool control_evict_unreachable(struct control *control, const struct control_view *view,
                               uint64_t node, const uint8_t pod_uid[static 16],
                               const struct control_output *output);
/* Returns the key of an active CronJob whose runs need a majority, valid until the store changes;
 * NULL if there is none. O(CronJobs). */
const char *control_leased_cronjob(const struct store *store);
/* Reports a change of membership or of `may_heal`. Schedules the unsettled workloads after a delay
 * of 1 ms per 20 slots, limited to between 50 ms and 5 s. O(workloads). */
void control_members_changed(struct control *control, boot_ms_t now_boot_ms);
/* Reports that this node was asleep or frozen for that long. O(pods). */
void control_note_sleep(struct control *control, uint64_t sleep_ms);
/* Reports a new status of any node. O(log members). */
void control_status_changed(struct control *control, uint64_t node, boot_ms_t now_boot_ms);
/* The result of `write_register`. */
enum control_register_result {
    CONTROL_REGISTER_UNDECIDED, /* No majority responded; the write may or may not have happened. */
    CONTROL_REGISTER_WRITTEN,   /* `value` is the register's new value. */
    CONTROL_REGISTER_CONFLICT,  /* The register already held `value`. */
};
struct control_register_response {
    uint64_t number;
    enum control_register_result kind;
    struct bytes value;
    uint64_t sequence;
    uint64_t age_ms; /* After a conflict: `value` was neither written nor extended for this long. */
    struct wire_chosen_ballot ballot; /* Zeroed if a lease in `value` cannot be extended. */
    enum error_code code; /* For CONTROL_REGISTER_UNDECIDED: the error that a client gets. */
    const char *message;
};
void control_on_register_response(struct control *control,
                                  const struct control_register_response *response,
                                  boot_ms_t now_boot_ms);

/* Reports that a client wrote the workload through this node, which must therefore offer its
 * slots. */
void control_submitted(struct control *control, const uint8_t workload_uid[static 16],
                       boot_ms_t now_boot_ms);

/* Handles a peer's offer of a slot by accepting or declining it immediately. */
void control_offered(struct control *control, const struct control_view *view,
                     const struct wire_offer *offer, const struct control_output *output);
/* Stops a local pod, which leaves its slot vacant. A `grace_ms` of 0 selects the pod's own grace
 * period. The grace period of a terminating pod can only be shortened. Returns false if there is no
 * such pod. */
bool control_evict(struct control *control, const struct control_view *view,
                   const struct wire_evict *evict, const struct control_output *output);

/* The longest a terminating pod waits for all nodes to remove it from their endpoints. An agent
 * that restarts under a steady stream of writes needs 7 s to catch up. */
#define CONTROL_DRAIN_MS_MAX 10000
/* Reports that all nodes have removed a local pod from their endpoints. Ignores unknown pods. */
void control_withdrawn(struct control *control, const uint8_t pod_uid[static 16],
                       boot_ms_t now_boot_ms);

/* Adopts a pod that was found running at startup. `assignment` is the one stored with the pod, and
 * `status` comes from the runtime. `last` is the persisted assignment, or NULL; it shows how long
 * the pod has been Ready and whether it was terminating. */
void control_adopt(struct control *control, const struct control_view *view,
                   const struct wire_assignment *assignment, const struct wire_assignment *last,
                   const struct wire_assignment *status, const struct control_output *output);
/* Resumes a persisted assignment whose pod is not running. The pod restarts after `wait_ms`, unless
 * a peer has taken the slot by then. A finished pod is not restarted; its assignment is only
 * published again. */
void control_resume(struct control *control, const struct control_view *view,
                    const struct wire_assignment *assignment, uint64_t wait_ms,
                    const struct control_output *output);
/* Restores what `persist_history` wrote before this node restarted. */
void control_restore_history(struct control *control, const struct control_view *view,
                             const struct wire_assignment *history,
                             const struct control_output *output);
/* Applies a status report from the runtime, using the state, ready, ip, reason, message and
 * containers fields of `status`. `rejected` means that the pod can never start here, so the slot
 * goes to the next node. */
void control_pod_status(struct control *control, const struct control_view *view,
                        const struct wire_assignment *status, bool rejected,
                        const struct control_output *output);

/* Records a lease response for the next `control_run`. O(leases). */
void control_on_lease_response(struct control *control,
                               const struct control_lease_response *response,
                               boot_ms_t now_boot_ms);

/* Takes the result of an EFFECT_ADMIT. Ignores unknown tickets. */
void control_on_admit_response(struct control *control, const struct control_view *view,
                               const struct admit_response *response,
                               const struct control_output *output);

/* Reconciles everything that is marked as changed or is due. */
void control_run(struct control *control, const struct control_view *view,
                 const struct control_output *output);
/* Returns true if `control_run` would do anything. Cheap. */
bool control_has_work(const struct control *control, boot_ms_t now_boot_ms);
boot_ms_t control_deadline(const struct control *control);

void control_set_devices(struct control *control, const struct wire_resources *capacity);
/* Returns `reserved_for` of this node's status. */
struct bytes control_reserved_for(const struct control *control);
const struct place_allocator *control_allocator(const struct control *control);
/* Measures LIMIT_REPLICAS and LIMIT_AUTOSCALER_SAMPLES. O(unfinished workloads). */
void control_measure_limits(const struct control *control, struct limits *limits);
uint64_t control_reconciles_count(const struct control *control);
/* `control_pods_count` counts local pods. `control_running` counts unfinished local pods plus the
 * start permits that this node has yet to hand over. O(pods + workloads). */
size_t control_pods_count(const struct control *control);
size_t control_running(const struct control *control);
struct control_stopping {
    size_t pods_count;
    uint64_t grace_ms_max;
};
/* Stops the unfinished pods, when the host shuts down, and describes those that are not gone yet.
 * Finished pods keep their status and logs. May be repeated. O(pods). */
struct control_stopping control_stop_unfinished(struct control *control,
                                                const struct control_view *view,
                                                const struct control_output *output);
/* Stops all pods, when the node leaves the cluster, with grace periods of at most ten minutes.
 * Returns how long the slowest one may take once it has left the endpoints, in milliseconds. */
uint64_t control_stop_all(struct control *control, const struct control_view *view,
                          const struct control_output *output);

/* Writes why the slot has no Ready pod, or "" if it has one. Returns `text`. */
const char *control_why(const struct control *control, const struct control_view *view,
                        const uint8_t workload_uid[static 16], uint32_t ordinal, char *text,
                        size_t text_bytes_max);
/* The same, but returns the cause of the text. */
enum cause control_why_cause(const struct control *control, const struct control_view *view,
                             const uint8_t workload_uid[static 16], uint32_t ordinal, char *text,
                             size_t text_bytes_max);

/* Returns the data for `shoal why`: an array with one {slot, ready, reason, pod, node} per slot.
 * The first entry also has each node's verdict, {nodes: [{name, fits, verdict}]}, and the next
 * step, {next}. If `pod` is not NULL, that pod's entry has them instead. The caller owns the
 * result. O(slots * members). */
json_t *control_explain(struct control *control, const struct control_view *view,
                        const uint8_t workload_uid[static 16], const struct wire_assignment *pod);

/* Returns what writing the canonical `body` under `key` would do to pods, as an array of {slot,
 * action, node, reason}. The actions are "starts", "stays", "is replaced", "stops" and "waits".
 * Changes nothing. The caller owns the result. O(slots * members). */
json_t *control_plan(struct control *control, const struct control_view *view, const char *key,
                     struct bytes body);

/* Returns the workload's `status` as JSON, or {} if the workload is unknown. The caller owns the
 * result. O(assignments of the workload). */
json_t *control_status(const struct control *control, const struct control_view *view,
                       const uint8_t workload_uid[static 16]);

/* Returns the workload version that the pod runs, as canonical JSON; empty if that version is no
 * longer stored. Valid until the store changes. */
struct bytes control_assignment_body(const struct control *control, const struct control_view *view,
                                     const struct wire_assignment *assignment);

void control_validate(const struct control *control, const struct control_view *view);

#endif
