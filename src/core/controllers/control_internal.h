/* Types and functions shared by the files of this module. */
#ifndef SHOAL_CONTROLLERS_CONTROL_INTERNAL_H
#define SHOAL_CONTROLLERS_CONTROL_INTERNAL_H

#include <string.h>
#include <sys/queue.h>

#include "admission/admission.h"
#include "autoscaling/usage_cache.h"
#include "base/prng.h"
#include "base/tree.h"
#include "candidates/affinity.h"
#include "claims/constraints.h"
#include "controllers/control.h"
#include "kinds/controller.h"
#include "model/decode/workload.h"
#include "model/kube/shoal.h"
#include "model/pod/scheduling.h"
#include "placement/eligibility.h"
#include "placement/health.h"
#include "placement/preference_list.h"
#include "placement/queue.h"
#include "pods/mirrors.h"
#include "pods/run_once.h"
#include "pods/unreachable.h"
#include "state/attachments.h"
#include "state/pending_index.h"
#include "state/work_queue.h"
#include "store/assignments.h"
#include "store/loops.h"
#include "store/objects.h"
#include "store/quarantine.h"
#include "templates/profiles.h"
#include "workload/adopted.h"

static inline uint64_t stretched_ms(const struct control_view *view, uint64_t timeout_ms)
{
    return timeout_ms * (1 + view->congestion);
}

/* The successor of rank r takes over a vacant slot after r times this delay. */
#define SUCCESSOR_STEP_MS 300
/* Extra delay for a successor that runs more of the workload's replicas than the first successor.
 * It is longer than the 1 s in which all nodes learn of a death. */
#define SUCCESSOR_CROWDED_MS 1500
/* How long other nodes wait before filling a slot that was never assigned. This lets the node that
 * received the workload offer the slot first. */
#define FIRST_PLACEMENT_WAIT_MS 1000
/* How long the node of an old pod offers its replacement, before other nodes take it in turn. */
#define REPLACEMENT_SPAN_MS 3000
/* How long an old pod of a rollout is missing before it is replaced. The update that allowed it to
 * stop may arrive after the one that reports its end. */
#define RESTORE_DELAY_MS 2000
/* Time for a new assignment to reach competing nodes: a LAN round trip plus 20 ms of gossip
 * delay. */
#define INTENT_ROUND_MS 100
/* An unanswered offer goes to the next candidate after this time. */
#define OFFER_RETRY_MS 300
/* How long a node keeps offering the slots of a workload that a client wrote through it. */
#define OFFER_SPAN_MS 10000
/* Number of top-ranked candidates whose load is compared when placing a new slot. They are also
 * notified of an assignment first. */
#define TOP_CANDIDATES 4
/* How long a decline is valid. Afterward the node is a candidate again. */
#define DECLINE_HOLD_MS 15000
/* How long a decline due to inter-pod affinity or volumes is valid. It is short because the
 * conflicting pods may leave at any time, and an offer may overtake a new volume. */
#define SHORT_HOLD_MS 1000
/* How long a decline is valid if the node could not start the pod. */
#define REJECTED_HOLD_MS 600000
/* How long a decline is valid after the node evicted the pod. A pod that filled a disk would soon
 * fill it again. */
#define FAILED_HOLD_MS 60000
/* The hold of a *refusal*: a decline that only answers an offer for which the node has no room. */
#define REFUSAL_HOLD_MS 100
/* Delay that batches a workload's assignment changes. Reconciling after each change would be
 * quadratic. */
#define ASSIGNMENTS_COALESCE_MS 5
/* Maximum replicas per workload. `describe` reports a larger count as a problem, but the workload
 * still runs. */
#define SLOTS_MAX 10000
/* The number of settled workloads whose decoded specs (about 500 bytes each) stay cached. Unsettled
 * workloads always keep theirs, because decoding costs more than reconciling. */
#define SPECS_IDLE_MAX 256

/* Lease duration, and thus the delay before a dead node's pod can be replaced. A shorter lease
 * would stop pods during shorter partitions. */
#define LEASE_MS 15000
/* The clocks of the holder and of the voters may each drift by 1% (proto/registers.md 5.2). */
#define LEASE_DRIFT_MS (LEASE_MS / 100 + 2)
/* How often a lease is extended in the voters' memory, or else renewed on their disks. */
#define LEASE_EXTEND_MS 1000
#define LEASE_RENEW_MS  3000
/* A pod is asked to stop this long before its lease expires. */
#define LEASE_STOP_MS 6000

/* Per-slot state. Kept at 4 bytes, because there may be 100,000 slots. */
struct control_slot {
    uint16_t history; /* The slot's base; see `slot_history`. */
    bool was_assigned;
    bool history_persisted : 1; /* The history entry is persisted. */
    bool given_up : 1;          /* A scale-down removed this slot, and kept a higher one. */
};

/* A slot's base: the last template that served there, or else the first that it ran. */
struct slot_history {
    uint64_t generation;    /* The workload's generation; 0 if unknown. */
    uint64_t template_hash; /* 0 if the slot has no base. */
    uint64_t next_hash;     /* The template that is replacing it, which a pause keeps; or 0. */
    bool has_record;        /* The pod came from a PodAdmission, which this node may lack. */
    bool has_served;
    bool keeps_next;        /* The base has failed, so the slot wants `next_hash` as a repair. */
    uint8_t failures_count; /* How often it has failed since the slot last served; at most 2. */
};

/* How a rollout divided a Deployment's pods at the last reconciliation. */
struct proportion {
    uint32_t replicas, old_count, new_count;
    uint32_t old_max; /* The old templates' share after a scale-up. */
    boot_ms_t until_boot_ms;
};

/* A pod that a slot lacks. */
struct vacancy {
    uint64_t template_hash;
    boot_ms_t since_boot_ms; /* BOOT_MS_NEVER while the pod may not be created yet. */
    uint64_t previous_node;  /* The live node of the pod that it replaces as planned; or 0. */
    /* When it got a place after waiting in the queue; BOOT_MS_NEVER while it waits, and 0 if it
     * never has. */
    boot_ms_t room_boot_ms;
    uint32_t ordinal;
    uint8_t entry;    /* Its entry in the workload's `account`; 0 if it is not in the queue. */
    bool may_preempt; /* No pod of its shape is ahead of it. */
    bool is_base;
    bool is_optional; /* That pod may also stay, so only its node looks for another one. */
    bool is_proposed_here;
};

static inline bool vacancy_is_due(const struct vacancy *vacancy)
{
    return vacancy->since_boot_ms != BOOT_MS_NEVER && !vacancy->is_optional;
}

struct control_offer {
    /* When the slot was offered; BOOT_MS_NEVER if no offer is outstanding. */
    boot_ms_t offered_boot_ms;
    uint64_t node; /* Recipient of the last offer; 0 if none. */
    bool again;    /* The previous offer went to the same node. */
};

RB_HEAD(control_workload_pods, control_pod);

/* Nodes that died soon after starting a pod of the workload (workload/node_death_backoff.c). */
struct control_deaths {
    uint32_t count;
    uint32_t pause_ms_max;  /* The backoff is shorter for pods with volumes. */
    uint64_t template_hash; /* The template that `count` applies to. */
    boot_ms_t noted_boot_ms;
};

/* See scheduling/respread.c. */
struct respread {
    boot_ms_t due_boot_ms; /* The next search for a better node; 0 if none is planned. */
    /* The offers made since the workload has had this generation and number of local pods. */
    uint64_t generation;
    uint32_t pods_count, attempts_count;
};

/* See workload/kept_slots.h. */
struct scaling {
    uint32_t count, kept_count; /* How many slots the workload should have, and has. */
    uint64_t hlc;               /* The version that `count` comes from. */
    uint64_t chooser;           /* The node that wrote that version; 0 if it must not choose. */
    bool needs_choice;          /* The recorded slots are missing or outdated. */
    bool waits;                 /* No pod may stop or be replaced until they are recorded. */
    boot_ms_t since_boot_ms;    /* When this node began to wait. */
};

struct pod_size {
    bool is_known;
    uint64_t cpu_milli, memory_bytes, extended_count;
};

/* A *model* requests devices, and an autoscaler scales it to zero and back on requests. Its pods
 * yield their devices (proto/placement.md 10.1). */
struct yielding {
    bool is_model;
    bool hands_over;             /* It is a model, or has devices and the strategy Recreate. */
    bool has_yielded;            /* A local pod has, and the count is not lowered yet. */
    uint32_t spare_count;        /* The pods whose devices a Job may take. */
    wall_ms_t requested_wall_ms; /* Since when requests have waited for its first pod; or 0. */
    bool has_pod;                /* A pod has a node, but may still wait for its victims. */
    /* Until then, later requests leave this node's victims to it, if `can_run_here` is set. */
    boot_ms_t precedes_until_boot_ms;
    bool can_run_here;
};

struct control_workload {
    /* The cost of one attempt to place a pod on this node; see RUN_BYTES_MAX. */
    uint32_t attempt_bytes;
    /* The vacancies at which interrupted offering and healing passes resume. */
    uint16_t next_offered, next_healed;
    uint8_t uid[16]; /* Each key precedes its tree's links, so that they share a cache line. */
    RB_ENTRY(control_workload) by_uid;
    char *key;
    RB_ENTRY(control_workload) by_key;
    RB_ENTRY(control_workload) by_due;
    RB_ENTRY(control_workload) unfinished_by_key;
    RB_ENTRY(control_workload) placed_by_uid;
    bool is_placed;                      /* See `placed_from`. */
    bool is_finished;                    /* See `workload_set_finished`. */
    const struct controller *controller; /* The controller for the workload's kind. */
    bool has_leased_name; /* A StatefulSet, or a Pod that belongs or belonged to one. */
    bool leased; /* New pods need a lease on their names. False if a volume pins them to a node. */
    struct control_workload_pods pods; /* Local pods, by UID. */
    uint64_t hlc, writer;      /* The version that `spec` was decoded from; 0 if not decoded yet. */
    wall_ms_t written_wall_ms; /* When the decoded version was written. */
    uint64_t generation;
    bool deleted; /* The object no longer exists, so local pods are stopped. */
    bool spec_valid;
    bool frozen;        /* Quarantined: existing pods keep running and no new pod starts. */
    bool rescaled;      /* An autoscaler's decision for this workload has changed. */
    uint64_t warm_node; /* First in the preference list of slot 0; see `model_decided_node`. */
    /* Each slot has one pod of the current template, so nothing is reconciled until assignments
     * change. */
    bool settled;
    /* At the last reconciliation, all pods ran the current template and were available. */
    bool complete;
    uint64_t template_hash;
    struct model_pairs labels; /* The pod labels from the spec, in one allocation. */
    uint64_t occupancy;        /* `workload_view.occupancy` at the last reconciliation. */
    bool preempts;             /* May preempt pods of lower priority. */
    int32_t priority;          /* Of the current template. */
    bool has_rules;            /* The spec or a pod has required inter-pod rules. */
    TAILQ_ENTRY(control_workload) with_rules;
    struct profiles profiles;
    /* NULL if invalid or evicted from the cache (see `workload_release_spec`). */
    struct model_workload *spec;
    TAILQ_ENTRY(control_workload) idle; /* Links `control.idle` while `is_idle` is set. */
    bool is_idle;
    struct control_run *run; /* NULL except for run-to-completion workloads. */
    struct control_slot *slots;
    uint32_t slots_count; /* Includes the slots that were given up; see `workload_has_slot`. */
    struct scaling scaling;
    /* For a per-node workload, the number of nodes at the last reconciliation. */
    uint32_t nodes_count;
    uint32_t slots_allocated_count; /* Allocated slots; never shrinks. */
    struct vacancy *vacancies;      /* As of the last reconciliation, by ordinal. */
    uint32_t vacancies_count;
    bool was_edited;            /* This agent has seen it with another template. */
    bool is_rolling;            /* A slot has had an old base since `stable` was set. */
    bool was_empty;             /* It had no replicas at the last reconciliation. */
    struct slot_history stable; /* The last template whose rollout finished; zeroed if unknown. */
    struct slot_history *histories;
    uint32_t histories_count, histories_capacity;
    struct control_offer *offers; /* One per slot; NULL if no offer is outstanding. */
    boot_ms_t due_boot_ms;
    /* If a client wrote the workload through this node, it offers the slots until this time.
     * Otherwise 0. */
    boot_ms_t submitted_until_boot_ms;
    /* When `may_heal` became true. Successor delays count from this time. */
    boot_ms_t heal_since_boot_ms;
    struct pod_size settled_size;          /* Of the last template that filled all slots. */
    struct place_account *account;         /* NULL unless it runs pods or has some in the queue. */
    LIST_ENTRY(control_workload) awaiting; /* Links `control.awaiting` while `is_awaiting`. */
    boot_ms_t base_lost_boot_ms; /* When the latest vacancy of a working old pod opened, or 0. */
    struct proportion proportion;
    struct old_template *old_templates; /* A list; see templates/retention.h. */
    boot_ms_t stable_save_boot_ms;      /* When this node writes the record of `stable`, or 0. */
    struct control_deaths deaths;
    struct respread respread;
    struct yielding yielding;
    bool has_devices;
    bool resumes;           /* It is a Job that counts no failure for a preempted pod. */
    uint32_t toleration_s;  /* How long pods wait for an unreachable node (pods/unreachable.h). */
    struct once_state once; /* Only for run-once workloads. */
    /* The lease name, if this Job's CronJob forbids concurrent runs; else NULL. */
    char *cron_lease;
    bool is_gang;
    bool has_own_data; /* Each slot has volumes, which a new template may convert when it starts. */
    bool runs_parallel;       /* The Job's pods share `cron_lease`. */
    bool is_mirror;           /* The object is a Pod that mirrors a pod of another workload. */
    enum model_pod_hold hold; /* What a Pod waits for before it may be scheduled. */
    bool terminating;         /* As in `spec`, which may have left the cache. */
    bool orphans;   /* The workload is being deleted, and its pods become standalone Pods. */
    bool has_ended; /* The Pod has a final phase, and never runs again. */
    /* It is reconciled when this node frees resources, for example for a deferred resize. */
    bool awaits_capacity, is_awaiting;
    bool has_rivals;  /* An event may have let it into the queue, together with other workloads. */
    bool adopts_none; /* It had no adopted objects when they were last counted. */
    struct pending_pod *pending;          /* NULL unless the object is a mirror without a node. */
    struct workload_admission *admission; /* NULL unless webhooks or policies concern it. */
    uint64_t hooks_epoch; /* One more than that of the hooks that it was matched against, or 0. */
    bool has_parent;
    uint8_t parent_uid[16]; /* The workload that adopted this one, or that runs a mirror's pod. */
    struct adoptee adoptee; /* Valid if `spec_valid` is set. */
};

static inline bool workload_has_slot(const struct control_workload *workload, uint64_t ordinal)
{
    return ordinal < workload->slots_count && !workload->slots[ordinal].given_up;
}

/* Returns true if the workload's fields were decoded from this version of its object. */
static inline bool workload_has_loaded(const struct control_workload *workload,
                                       const struct store_object *object)
{
    return workload->spec_valid && object->version.hlc == workload->hlc &&
           object->version.node == workload->writer;
}

/* The transitions are in state/pods.c. A pod can be removed in any state. */
enum control_pod_state {
    POD_ASSIGNED, /* The slot is taken, but the runtime has not been asked to start the pod. */
    POD_STARTED,
    POD_FINISHED, /* Succeeded or failed permanently; holds no resources. */
    POD_STOPPING, /* Draining, and then being stopped. */
    POD_REMOVING, /* Both finished and stopping. */
};

/* See pods/use.c. Each time is 0 until it is known. */
struct pod_turn {
    boot_ms_t started_boot_ms, running_boot_ms, began_boot_ms, used_boot_ms;
    bool has_yielded;
    bool drains_briefly; /* It was idle when it yielded, and all nodes confirm its removal. */
    bool is_drained;     /* It is terminating, and had no open request at the last report. */
    boot_ms_t finish_until_boot_ms;
};

/* The template that must be fetched before the pod stops for it. Its message says so meanwhile. */
#define UPDATE_MESSAGE "the update waits for its data: "
struct pod_update {
    uint64_t wanted_hash, fetched_hash;
    boot_ms_t shown_boot_ms;
};

struct control_pod {
    RB_ENTRY(control_pod) by_uid;
    RB_ENTRY(control_pod) of_workload;
    struct control_workload *workload; /* A workload is not freed while it has pods. */
    uint8_t uid[16];
    uint32_t ordinal;
    uint64_t grace_ms;
    enum control_pod_state state;
    bool is_retired;                /* See `pod_note_retired`. */
    boot_ms_t intent_until_boot_ms; /* In POD_ASSIGNED, the earliest start. */
    /* The pod starts once this disk write is durable, and with it the pod's assignment and workload
     * version. 0 if there is nothing to wait for. */
    uint64_t sequence;
    /* Links the pod into `control.waiting` while `sequence` is not 0. */
    TAILQ_ENTRY(control_pod) waiting;
    bool disrupted; /* Stopped by `pod_disrupt`. */
    /* When the drain ends and the pod is stopped; BOOT_MS_NEVER if not draining. */
    boot_ms_t drained_boot_ms;
    boot_ms_t rejected_boot_ms; /* When the runtime rejected the pod; 0 if it has not. */
    boot_ms_t finished_boot_ms;
    /* When the slot was offered to another node (scheduling/rebalance.c); 0 if it was not. */
    boot_ms_t offered_boot_ms;
    /* Earliest time to move the pod; 0 if it need not move (scheduling/affinity_violations.c). */
    boot_ms_t moves_after_boot_ms;
    bool preempts; /* The pod starts once its preemption victims are gone (scheduling/preemption.c).
                    */
    bool has_victims; /* They have been told to stop. */
    /* When the preempted pods must have exited; 0 until the pod is due to start. */
    boot_ms_t preempts_until_boot_ms;
    bool is_new;                     /* It has never started, so the node must still be eligible. */
    struct control_lease *lease;     /* The lease on the pod's name; NULL if none was requested. */
    struct control_lease *run_lease; /* The lease shared by the pods of a parallel Job, or NULL. */
    /* When its leases end, as last sent to the shim; 0 if only the shim knows. */
    boot_ms_t limit_boot_ms;
    /* The NUL-terminated keys of its PVCs, if `knows_claims` is set (volumes/fencing.c). */
    struct buf claim_keys;
    bool knows_claims;
    struct external_claim *externals; /* Owned. */
    size_t externals_count;
    /* The PVC for which the pod has selected this node, and the version that it changed. */
    uint8_t selected_uid[16];
    uint64_t selected_hlc;
    struct once_pod once;
    struct pod_turn turn;
    struct pod_update update;
    /* When the pod first ran under a taint that it tolerates only for a while; 0 if there is no
     * such taint. */
    boot_ms_t tainted_boot_ms;
    boot_ms_t repelled_boot_ms; /* The same for a taint that it does not tolerate. */
    boot_ms_t unwanted_boot_ms; /* Since when its slot has not wanted its template; or 0. */
    bool containers_ready;      /* As the runtime last reported. */
    bool needs_object;   /* A webhook gave it finalizers, and its mirror is not stored yet. */
    bool changes_images; /* Its containers are stopping, and will start with other images. */
    /* When this node next tries to bind the pod's mirror; 0 until that is found necessary. */
    boot_ms_t bind_boot_ms;
    uint64_t followed_hlc; /* The version of its Pod object that `resize_follow` last saw, or 0. */
    /* The cached state of the readiness gates (pods/readiness.c). */
    enum { GATES_UNKNOWN, GATES_OPEN, GATES_CLOSED } gates;
};

static inline bool pod_is_finished(const struct control_pod *pod)
{
    return pod->state == POD_FINISHED || pod->state == POD_REMOVING;
}

static inline bool pod_is_stopping(const struct control_pod *pod)
{
    return pod->state == POD_STOPPING || pod->state == POD_REMOVING;
}

/* Returns true if the pod is neither finished nor stopping. */
static inline bool pod_is_active(const struct control_pod *pod)
{
    return pod->state == POD_ASSIGNED || pod->state == POD_STARTED;
}

/* Returns how long a terminating pod may wait for its open requests before its grace period. */
static inline uint64_t pod_finish_ms_max(const struct control_pod *pod)
{
    return !pod->workload->yielding.hands_over ? 0 : pod->grace_ms > 30000 ? pod->grace_ms : 30000;
}

/* See lifecycle/leases.c. */
struct control_lease {
    TAILQ_ENTRY(control_lease) link;
    struct control_pod *pod; /* NULL if the pod is gone and the lease is to be released. */
    uint8_t pod_uid[16];
    char *name;
    uint64_t ticket; /* Identifies the outstanding request; 0 if there is none. */
    enum control_lease_outcome outcome;
    uint64_t token;                   /* Token of the last lease grant; 0 if never granted. */
    struct wire_chosen_ballot ballot; /* Of the last grant; zeroed if it cannot be extended. */
    bool is_extending;                /* The last request was an extension. */
    bool is_assumed;         /* The pod was adopted, and only the shim knows when its lease ends. */
    boot_ms_t until_boot_ms; /* The pod may run until this time; 0 if it may not run. */
    boot_ms_t next_request_boot_ms; /* When to send the next lease request. */
    boot_ms_t start_boot_ms;        /* The pod does not start before this time. */
    bool shared;                    /* The holder is the Job, not the pod. */
    uint64_t again_ms;              /* The retry delay; 0 unless the last request failed. */
    char holder[64]; /* The node that holds the lease if it is taken; may be truncated. */
};

/* See lifecycle/lease_stops.c. Further slots overwrite the oldest. */
#define LEASE_STOPS_MAX 128
struct lease_stops {
    struct stopped_slot {
        uint8_t workload_uid[16];
        uint32_t ordinal, count;
    } slots[LEASE_STOPS_MAX]; /* Those whose last pod was stopped for its lease, on any node. */
    size_t noted_count;
    uint32_t reported_count; /* The pods of this node. */
    boot_ms_t reported_until_boot_ms;
    char problem[WIRE_PROBLEM_MESSAGE_BYTES_MAX + 1];
};

/* The number of recently joined nodes that are tracked for rebalancing (scheduling/rebalance.c). */
#define NEWCOMERS_MAX 16
struct newcomer {
    uint64_t node;
    boot_ms_t until_boot_ms;
};
/* A member's state, which changes with each restart, cordon and uncordon. */
struct member_state {
    uint64_t node, generation;
    bool cordoned;
};
struct balance {
    boot_ms_t due_boot_ms;      /* When this node next checks whether it has too many pods. */
    uint8_t last_uid[16];       /* The last pod that was examined. */
    struct member_state *known; /* The known members, sorted by ID. */
    size_t known_count;
    bool members_changed; /* Members changed since `known` was built. */
    bool has_begun;       /* This node's startup period is over. */
    struct newcomer newcomers[NEWCOMERS_MAX];
    size_t newcomers_count; /* Number of entries ever added to the ring buffer `newcomers`. */
};

RB_HEAD(control_workloads, control_workload);
RB_HEAD(control_names, control_workload);
RB_HEAD(control_unfinished, control_workload);
RB_HEAD(control_placed, control_workload);
RB_HEAD(control_due, control_workload);
TAILQ_HEAD(control_idle, control_workload);
TAILQ_HEAD(control_with_rules, control_workload);
TAILQ_HEAD(control_waiting, control_pod);
struct control_query;
TAILQ_HEAD(control_queries, control_query);
TAILQ_HEAD(control_leases, control_lease);
RB_HEAD(control_pods, control_pod);

/* Bytes of objects that one `control_run` may decode and write before it defers the rest
 * (docs/adr/0059). Other work is charged as the number of bytes that would take as long. Each run
 * handles at least one task and one workload, however large. */
#define RUN_BYTES_MAX ((size_t)256 << 10)
/* Delay before resuming a workload that used up RUN_BYTES_MAX while filling vacant slots. */
#define SLOTS_PAUSE_MS 100

struct control {
    /* Work done in the current `control_run`, or since the last one ended; see RUN_BYTES_MAX. */
    size_t run_bytes;
    struct control_config config;
    struct prng prng;
    struct place_allocator allocator;
    struct control_workloads workloads;
    struct control_names names;           /* `workloads`, by key and UID. */
    struct control_unfinished unfinished; /* In the same order. */
    struct control_placed placed;
    size_t finished_count;
    struct control_due due;
    /* Settled workloads with a cached spec, least recently reconciled first. */
    struct control_idle idle;
    size_t idle_count;
    struct control_with_rules
        with_rules; /* Workloads with required inter-pod rules (candidates/affinity.h). */
    struct control_pods pods, retired_pods; /* Each pod is in one of them. */
    size_t pods_count;
    struct pending_index pending;
    uint64_t pods_created_count;
    uint64_t reconciles_count;
    bool allocator_changed;
    /* Freed capacity voids this node's declines. It then places nothing until `requeued_boot_ms`,
     * when all of those pods are back in the queue. */
    bool has_declined;
    boot_ms_t requeued_boot_ms;
    bool is_reserved; /* The node's status has `reserved_for`. */
    uint8_t reserved_for[16];
    struct balance balance;
    bool may_await; /* Some workload's pods wait, or used to wait, for unreachable nodes. */
    int32_t lowest_priority; /* Of all pods that this agent has seen; at most 0. */
    bool has_models;         /* This agent has seen one; see `struct yielding`. */
    struct place_queue *queue;
    boot_ms_t queue_due_boot_ms;
    size_t members_count; /* As of the last run. */
    LIST_HEAD(, control_workload) awaiting;
    struct control_waiting waiting; /* Pods whose assignments are being persisted, in order. */
    bool disk_missed;               /* Work was skipped because the disk is stuck. */
    bool capacity_freed;            /* Resources were freed, so pending slots should be retried. */
    /* When resources were last freed. Earlier declines by this node no longer apply. */
    boot_ms_t capacity_freed_boot_ms;
    struct control_queries queries; /* Requests to strong registers (volumes/binding.c). */
    size_t queries_count;
    uint64_t queries_sent_count;
    struct replication *replication; /* Replicated volumes (volumes/replication.h). */
    struct attachments attachments;
    struct control_leases leases;
    struct lease_stops lease_stops;
    bool has_orphaned_leases; /* Some lease may have lost its pod. */
    uint64_t tickets_count;
    struct object_tasks tasks;
    /* These two queues are empty between steps (controllers/changes.h). */
    struct queued_change *changes;
    size_t changes_count, changes_capacity;
    struct old_template *displaced;
    bool is_reconciling;
    size_t copies_bytes; /* Of all old templates. */
    struct autoscalers autoscalers;
    struct hooks hooks;
    struct reviews reviews;
};

struct candidates;

/* The inputs and outputs of one reconciliation. */
struct reconcile_context {
    struct control *control;
    const struct control_view *view;
    const struct control_output *output;
};

/* A version of a workload, from which pods are created. */
struct version {
    uint64_t generation;
    const struct model_workload *spec; /* Points to the workload's spec or to `decoded`. */
    struct bytes body;                 /* Canonical JSON; valid until the store changes. */
    struct model_workload decoded;     /* Owned. */
};

/* The `ended_attempt` and `ended_by_failure` of an assignment. */
struct rank_end {
    uint32_t attempt;
    bool is_failure;
};

/* Options for assigning a slot to this node. */
struct assign_options {
    uint32_t rank; /* This node's position in the slot's preference list. */
    /* Announce the assignment and wait INTENT_ROUND_MS for competing nodes before starting. */
    bool round;
    /* The pod must have room in the queue's plan, and is declined if anything else prevents it. */
    bool is_queued;
    bool is_offered; /* A peer waits for the response. */
    bool preempts;   /* The pod does not fit until pods of lower priority have stopped. */
    struct rank_end ended;
    const uint64_t *notify_first; /* Nodes that are notified before all others. */
    size_t notify_first_count;
};

/* ---- state/assignment_order.c */
struct pod_info pod_info_of(const struct store_assignment_brief *assignment);
/* Returns the slot's pods, followed by an entry that is not `present`. Free it with `mem_free`. */
struct pod_info *slot_pods(const struct store *store, struct wire_slot slot);
/* Returns true if `a` should keep the slot rather than `b`. The criteria are, in order: current
 * template, a gang's latest attempt, Ready, earliest start, rank. */
bool pod_info_is_better(const struct pod_info *a, const struct pod_info *b, uint64_t template_hash);
bool pod_info_is_finished(const struct pod_info *pod_info);
/* Returns true for a replica that has exited with 0 (MODEL_ANNOTATION_MAY_COMPLETE). Unlike the pod
 * of a Job, it is replaced when the template changes. */
bool pod_has_completed(const struct control_workload *workload, const struct pod_info *pod_info);
/* Returns a node with an unfinished pod of the workload, or 0. */
uint64_t unfinished_pod_node(const struct store *store, const uint8_t workload_uid[static 16]);
/* Returns true if the pod has been Ready for `min_ready_seconds`. Otherwise sets `ret_in_ms` to the
 * remaining time, or to UINT64_MAX if waiting will not help. */
bool pod_info_is_available(const struct pod_info *pod_info, uint32_t min_ready_seconds,
                           wall_ms_t now_wall_ms, uint64_t *ret_in_ms);

/* ---- state/custom_resources.c */
/* Returns the number of objects of the definition `name` in a namespace, including `added_key` if
 * that is one of them. `added_key` may be NULL. */
size_t custom_objects_count(const struct store *store, const char *name, const char *namespace_name,
                            const char *added_key);
/* Formats the key prefix of a definition's objects, in all namespaces if `namespace_name` is NULL.
 * Returns false if the definition is missing or malformed. */
bool custom_objects_prefix(const struct store_object *definition, const char *namespace_name,
                           char ret_text[static MODEL_KEY_TEXT_BYTES_MAX]);

/* ---- state/disk_wait.c: waiting for this node's disk */
#define DISK_STUCK_REASON "the disk is full or slow"

void pod_await_disk(struct control *control, struct control_pod *pod, uint64_t sequence);
void pod_forget_disk(struct control *control, struct control_pod *pod);
/* Returns true if disk writes are stalled. Waiting workloads are reconciled when writes resume. */
bool disk_is_stuck(const struct reconcile_context *ctx);

/* ---- state/members.c */
const struct control_member *member_of(const struct control_view *view, uint64_t node);
struct control_node node_find(const struct control_view *view, uint64_t node);
/* A node that is down has no fault. */
struct place_health node_health(const struct control_view *view, uint64_t node);
void why_name_node(const struct control_view *view, uint64_t node, struct buf *text);
/* Returns a nonzero hash of the node's labels. */
uint32_t node_labels_hash(const struct wire_member *member);
/* Returns this node's position in the object's preference list, at most 10. O(members). */
uint32_t object_rank(const struct reconcile_context *ctx, const struct store_object *object);
/* Returns when a pod stops waiting for the node; BOOT_MS_NEVER if it waits forever. */
boot_ms_t unreachable_deadline(uint32_t toleration_s, const struct control_node *node);
/* Returns the object's coordinator, the node that runs its controllers first. O(members). */
uint64_t object_coordinator(const struct control_view *view, const struct store_object *object);
/* Returns true if the object `uid` is stored, and this node is its coordinator. */
bool coordinates(const struct reconcile_context *ctx, const uint8_t uid[static 16]);

/* ---- state/owner_index.c */
/* Returns the Namespace if it is terminating, and otherwise NULL. */
const struct store_object *namespaces_find_terminating(const struct store *store, const char *name);

/* ---- state/pods.c */
struct control_pod *pod_find(const struct control *control, const uint8_t uid[static 16]);
/* Iterate over the local pods that are not retired, in UID order. The caller may free a pod while
 * iterating. */
struct control_pod *pods_first(const struct control *control);
struct control_pod *pods_after(const struct control *control, const uint8_t uid[static 16]);
/* Retires a finished pod of a Job, or a finished Pod, once `assignment` shows no running sidecar.
 * Such pods accumulate, so they are reached only by their UID or their workload. */
void pod_note_retired(struct control *control, struct control_pod *pod,
                      const struct wire_assignment *assignment);
/* Iterate over the local pods of one workload in UID order. */
struct control_pod *workload_pods_first(const struct control_workload *workload);
struct control_pod *workload_pods_after(const struct control_workload *workload,
                                        const uint8_t uid[static 16]);
/* The body may free or add pods, because the loop continues from a copy of the UID. */
#define WORKLOAD_PODS_FOREACH(pod, workload)                                                       \
    for (struct control_pod *pod = workload_pods_first(workload), pod##_last;                      \
         pod != NULL && memcpy(pod##_last.uid, pod->uid, sizeof(pod->uid)) != NULL;                \
         pod = workload_pods_after(workload, pod##_last.uid))
/* Returns the pod's published assignment, or NULL. It is valid until the store changes. */
const struct wire_assignment *pod_assignment(const struct reconcile_context *ctx,
                                             const struct control_pod *pod);
/* Returns the longest grace period of the stopping pods that hold resources, or 0. O(pods). */
uint64_t pods_stopping_grace_ms(const struct reconcile_context *ctx);
void pod_generate_uid(struct control *control, uint8_t ret_uid[static 16]);
struct control_pod *pod_new(struct control *control, struct control_workload *workload,
                            const struct wire_assignment *assignment);
/* Publishes the assignment. Returns the disk sequence number at which it is durable. */
uint64_t pod_publish(const struct reconcile_context *ctx, struct wire_assignment *assignment,
                     const uint64_t *notify_first, size_t notify_first_count);
void pods_status_flush(const struct reconcile_context *ctx);
void pods_validate(const struct control *control, const struct control_view *view);
/* Frees a pod that has no lease and does not wait for the disk. */
void pod_remove(struct control *control, struct control_pod *pod);
void pod_set_workload(struct control_pod *pod, struct control_workload *workload);
void once_note_gone(const struct control_pod *pod);
/* Returns false only if it is certain that no container of the pod has started. */
bool once_may_have_run(const struct control_pod *pod);
void pod_set_state(struct control_pod *pod, enum control_pod_state state);

/* ---- state/slot_history.c */
struct slot_history slot_history(const struct control_workload *workload, uint32_t ordinal);
void slot_set_history(struct control_workload *workload, uint32_t ordinal,
                      struct slot_history history);
/* Returns true if the template is the current one, or one that the slot keeps. */
bool slot_uses_template(const struct control_workload *workload, uint32_t ordinal,
                        uint64_t template_hash);
/* Takes the version of a stored assignment as its slot's base, unless the slot has a better one.
 * The slot may have been scaled away. */
void history_note(struct control_workload *workload, const struct wire_assignment *assignment);
/* Persists the slot's base. Call this before releasing the local assignment. */
void history_persist(const struct reconcile_context *ctx, struct control_workload *workload,
                     const struct wire_assignment *assignment);
/* Deletes the slot history of a deleted workload. */
void history_delete(const struct reconcile_context *ctx, const struct control_workload *workload);
void workload_allocate_slots(struct control_workload *workload, uint32_t count);

/* ---- state/tracked_volumes.c */
bool keys_share_namespace(const char *a, const char *b);

/* ---- state/vacancies.c */
/* Returns NULL if the slot lacks no pod of the template. O(log vacancies). */
const struct vacancy *vacancy_find(const struct control_workload *workload, uint32_t ordinal,
                                   uint64_t template_hash);
/* Returns the slot that declines of such a pod name. A slot's two pods are declined separately. */
struct wire_slot vacancy_decline_key(const struct control_workload *workload, uint32_t ordinal,
                                     uint64_t template_hash);

/* ---- state/work_queue.c */
/* Schedules the object's controllers no later than `boot_ms`. */
void tasks_schedule(struct control *control, const char *key, boot_ms_t boot_ms);
/* Removes the first task, which must be due. Returns false if its object is gone, or if the task
 * was postponed because it is not this node's turn. */
bool tasks_take(const struct reconcile_context *ctx, char ret_key[static MODEL_KEY_TEXT_BYTES_MAX]);

/* ---- state/workloads.c */
struct control_workload *workload_find(const struct control *control, const uint8_t uid[static 16]);
/* Returns the cost of parsing or writing a JSON document; see RUN_BYTES_MAX. That is its size,
 * unless it consists of very short values, each of which needs an allocation. */
size_t parse_cost_bytes(struct bytes body);
/* Returns true, and reschedules the workload, if its slots have exceeded the work budget.
 * `run_bytes_before` is `control.run_bytes` at the start of the pass. */
bool workload_must_pause(const struct reconcile_context *ctx, struct control_workload *workload,
                         size_t run_bytes_before);
/* Returns a node that runs a pod of the workload or has not yet removed one; 0 if there is none. */
uint64_t workload_holder(const struct control_view *view, const struct control_workload *workload);
/* Like `workload_holder`, but for deleted workloads that had the same name. */
uint64_t workload_predecessor_holder(const struct control *control, const struct control_view *view,
                                     const struct control_workload *workload);
/* Schedules a reconciliation no later than `boot_ms`. */
void workload_schedule(struct control *control, struct control_workload *workload,
                       boot_ms_t boot_ms);
/* Returns true if the time has come. Otherwise schedules a reconciliation for it. */
bool workload_has_reached(const struct reconcile_context *ctx, struct control_workload *workload,
                          boot_ms_t boot_ms);
/* Cancels the scheduled reconciliation. */
void workload_unschedule(struct control *control, struct control_workload *workload);
struct control_workload *workloads_next_due(const struct control *control);
/* Iterate over all workloads in key order. */
struct control_workload *workloads_first(const struct control *control);
/* Returns the first workload whose key is not less than `key`. */
struct control_workload *workloads_from(const struct control *control, const char *key);
struct control_workload *workloads_after(const struct control_workload *workload);
/* A finished Job, or the mirror of a finished pod, depends on neither capacity nor other workloads.
 * These accumulate, so only `workload_find` and the three functions above return them. */
void workload_set_finished(struct control *control, struct control_workload *workload,
                           bool is_finished);
/* Iterate over the other workloads in key order. */
struct control_workload *unfinished_from(const struct control *control, const char *key);
struct control_workload *unfinished_after(const struct control_workload *workload);
/* Iterate over those of them that may have pods, in UID order. That leaves out a queue of Jobs. */
struct control_workload *placed_from(const struct control *control, const uint8_t uid[static 16]);
struct control_workload *placed_after(const struct control_workload *workload);
/* Returns the total slots of the workloads that depend on membership. O(workloads). */
uint64_t workloads_unsettled_slots(const struct control *control);
/* Schedules the workloads that depend on membership: unsettled ones and those with inter-pod
 * rules. */
void workloads_schedule_unsettled(struct control *control, boot_ms_t boot_ms);
void workloads_schedule_by_key(struct control *control, const char *key, boot_ms_t boot_ms);
/* Has `queue_run` look for the workloads whose turn has come. */
void queue_schedule(struct control *control, boot_ms_t now_boot_ms);
/* Applies `awaits_capacity`, and schedules the workloads that have it. */
void workload_note_awaiting(struct control *control, struct control_workload *workload);
void workloads_capacity_freed(struct control *control, boot_ms_t boot_ms);
/* Returns true if an assignment in `state` no longer occupies its slot. */
bool slot_is_released(const struct control_workload *workload, enum wire_assignment_state state);
void offers_forget(struct control_workload *workload);
void workload_insert(struct control *control, struct control_workload *workload);
void workload_remove(struct control *control, struct control_workload *workload);
/* Reports that an autoscaler's decision for the workload with this key has changed. */
void workloads_rescaled(struct control *control, const char *key, boot_ms_t boot_ms);
bool workload_has_pods(const struct control_workload *workload);
struct wire_slot workload_slot(const struct control_workload *workload, uint32_t ordinal);

/* ---- templates/owners.c */
/* Returns true if the workload with `uid` owns the revision. An earlier workload of the same name
 * may have left revisions behind. */
bool revision_is_of(const uint8_t uid[static 16], const struct store_object *object);
/* Returns true if the Pod with this key and UID is terminating or gone. */
bool mirrors_is_deleted(const struct store *store, const char *key, const uint8_t uid[static 16]);
/* Returns true if no pod may be assigned to the slot now. */
bool mirrors_block_slot(const struct reconcile_context *ctx,
                        const struct control_workload *workload, uint32_t ordinal);
/* These describe a pod that no node has taken, from the template hash and the `pod_uid` of `record`
 * and, for the mirror, its `mutation` and `workload`. The first returns `text`. */
const char *records_pod_key(const struct control_workload *workload,
                            const struct admission_record *record, uint32_t ordinal,
                            char text[static MODEL_KEY_TEXT_BYTES_MAX]);
bool records_pod_mirror(const struct reconcile_context *ctx,
                        const struct control_workload *workload,
                        const struct admission_record *record, uint32_t ordinal,
                        struct buf *ret_body);
/* Returns the request to create that pod as a new reference, or NULL. */
json_t *records_pod_request(const struct reconcile_context *ctx,
                            const struct control_workload *workload,
                            const struct admission_record *record, uint32_t ordinal);

/* ---- templates/versions.c */
/* Returns false if there is no valid current version. Free the result with `version_fini`. */
bool version_current(const struct control_view *view, const struct control_workload *workload,
                     struct version *ret_version);
/* Finds the version that a pod runs, as webhooks mutated it. Returns false if it is not stored on
 * this node. */
bool version_of(const struct control_view *view, const struct control_workload *workload,
                const struct wire_assignment *assignment, struct version *ret_version);
bool version_decode(struct bytes body, uint64_t generation, struct version *ret_version);
/* Returns true if a pod can be created from a slot's previous template. */
bool version_is_stored(const struct control_view *view, const struct control_workload *workload,
                       struct slot_history history);
/* Finds the newest version with this template and at least this generation, for creating a pod of
 * an old template. It must be the newest, because the slot may already have run that version on
 * this node. */
bool version_newest_of(const struct control_view *view, const struct control_workload *workload,
                       uint64_t generation, uint64_t template_hash, struct version *ret_version);
/* Finds the version from which a new pod of the template is created. */
bool version_of_template(const struct control_view *view, const struct control_workload *workload,
                         uint64_t template_hash, struct version *ret_version);
void version_fini(struct version *version);
/* The type of a local version that is freed when it goes out of scope. */
#define version_auto_t __attribute__((cleanup(version_fini))) struct version
/* Overrides the replica count in `spec` with an autoscaler's decision, if there is one. */
void workload_apply_autoscaling(const struct store *store, const char *key,
                                struct model_workload *spec);
/* Returns the workload's ScaleDecision; unset if it has none. */
const struct kube_scale_decision *workload_decision(const struct store *store, const char *key);

/* ---- workload/assignments.c */
/* Builds a view of the workload's assignments. `spec` must outlive the view. O(assignments of the
 * workload). */
void workload_view_init(const struct control *control, const struct control_view *view,
                        const struct control_workload *workload, const struct model_workload *spec,
                        struct workload_view *ret_view);
void workload_view_fini(struct workload_view *view);
/* Returns true if the pod, whose workload has this spec, must leave `node`. */
bool pod_must_leave_node(const struct control_view *view, const struct control_workload *workload,
                         const struct model_workload *spec, uint64_t node,
                         const uint8_t pod_uid[static 16]);

/* ---- workload/bases.c */
/* Updates the bases of the slots from their pods, and adds them to `view`. O(slots). */
void bases_update(const struct reconcile_context *ctx, struct control_workload *workload,
                  struct workload_view *view);
/* Remembers how far the rollout has come, and sets `workload->stable` if it has finished. */
void bases_note_actions(const struct reconcile_context *ctx, struct control_workload *workload,
                        const struct workload_view *view, const struct slot_action *actions);

/* ---- workload/node_death_backoff.c */
/* Returns how many nodes in a row died soon after starting a pod of the current template. */
uint32_t deaths_known(const struct control_workload *workload, boot_ms_t now_boot_ms);
/* Returns the time until which no replacement pod of the current template is started. */
boot_ms_t deaths_pause_end(const struct control_workload *workload, boot_ms_t now_boot_ms);
/* Checks whether a slot became vacant because its node died. O(assignments of the workload). */
void deaths_note(const struct reconcile_context *ctx, struct control_workload *workload);
/* Records that a pod assigned to this node did not survive the node's restart. Returns true if the
 * workload is paused. */
bool deaths_note_own(const struct reconcile_context *ctx, struct control_workload *workload,
                     const struct wire_assignment *assignment);

/* ---- workload/outcomes.c */
/* Updates the outcomes of a run-to-completion workload from its assignments and progress object.
 * Does nothing for other workloads. Call after `workload_refresh`. O(assignments of the
 * workload). */
void run_refresh(const struct control_view *view, struct control_workload *workload);
void run_show(const struct control_workload *workload, struct workload_view *view);
void run_free(struct control_workload *workload);
/* Returns a zeroed outcome for other workloads. */
struct slot_outcome run_outcome(const struct control_workload *workload, uint32_t ordinal);
/* Returns true if the workload's result is recorded. */
bool run_is_finished(const struct control_workload *workload);
/* Returns true if the pod has failed in a way that podFailurePolicy ignores. It may be NULL. */
bool run_ignores_failure(const struct control_workload *workload,
                         const struct wire_assignment *assignment);
/* Counts a disruption for a run-once slot whose pod is gone, unless the slot has failed already. */
void run_note_lost(struct control_workload *workload, uint32_t ordinal, struct instant now);
/* Returns true if the slot of a run-to-completion workload will get no more pods. */
bool run_has_ended(const struct control_workload *workload, uint32_t ordinal);
/* Returns true if the workload is a gang that has attempts, has not finished, and has begun no
 * attempt after this one. */
bool run_is_latest_attempt(const struct control_workload *workload, uint32_t attempt);

/* ---- workload/specs.c */
struct control_workload *workload_ensure(struct control *control, const uint8_t uid[static 16],
                                         const char *key);
void workload_free(struct control *control, struct control_workload *workload);
/* Sets the slots from the spec, which must be decoded. If the controller scales down in order,
 * slots that still have pods are included. O(assignments of the workload). */
void workload_update_slot_count(const struct reconcile_context *ctx,
                                struct control_workload *workload);
/* Loads the newest version of the workload's object. If the spec is valid, it stays decoded until
 * `workload_release_spec`. */
void workload_refresh(const struct reconcile_context *ctx, struct control_workload *workload);
/* Releases the spec loaded by `workload_refresh`. A settled workload's spec stays cached until
 * SPECS_IDLE_MAX other workloads have been reconciled. */
void workload_release_spec(struct control *control, struct control_workload *workload);
/* Asserts that the workloads in `control.idle` are settled, have a spec, and do not exceed
 * SPECS_IDLE_MAX. */
void workloads_validate(const struct control *control);

/* ---- status/pending_reason.c */
/* Writes why `node` has no Ready pod of a per-node workload. `pod_info` describes the node's pod,
 * if it has one. Returns `text`. */
const char *why_node(const struct control *control, const struct control_view *view,
                     const struct control_workload *workload, const struct pod_info *pod_info,
                     uint64_t node, char *text, size_t text_bytes_max);
/* Writes why the node has no pod for the slot. Returns false if the node would accept one. */
bool why_not(const struct control *control, const struct control_view *view,
             const struct control_workload *workload, const struct model_workload *spec,
             const struct affinity *affinity, const struct wire_slot *slot,
             const struct control_member *member, char ret_reason[static PLACE_REASON_BYTES]);
/* Returns why the node declined the slot at the current generation; empty if there is no valid
 * decline. */
struct bytes why_declined(const struct control_view *view, const struct control_workload *workload,
                          const struct wire_slot *slot, uint64_t node);

/* ---- writes/writer.c */
/* Writes an object owned by `owner`, as `object_write` (objects/object_controller.h) does inside a
 * controller. */
void object_create_owned(const struct reconcile_context *ctx, const struct store_object *owner,
                         json_t *document);

/* Writes `document` as the next version of `object`, unless that has changed meanwhile or this node
 * is on the minority's side. A `document` of NULL deletes it. Nothing reports the outcome. */
void object_submit_if_current(const struct reconcile_context *ctx,
                              const struct store_object *object, const json_t *document);

/* ---- lifecycle/assign.c */
/* Returns why the state of this node keeps it from accepting the pod, or NULL. */
const char *assign_obstacle(const struct reconcile_context *ctx, const struct model_workload *spec,
                            uint32_t ordinal);
/* Admits a new pod of the template to this node; nothing else creates assignments. It checks the
 * pod as webhooks mutated it: eligibility, anti-affinity, volumes and resources. The pod starts
 * when it is due and its assignment is durable. Returns false, after declining if requested, if a
 * check fails or the disk is stuck. */
bool pod_assign(const struct reconcile_context *ctx, struct control_workload *workload,
                uint32_t ordinal, uint64_t template_hash, const struct assign_options *options);
/* Reserves the slot for the next attempt of its gang, if this node may still run it. Call this in
 * the step that frees the resources of a rank of `attempt`. */
void pod_keep_rank(const struct reconcile_context *ctx, struct control_workload *workload,
                   uint32_t ordinal, uint32_t attempt, struct rank_end ended);

/* ---- lifecycle/drain.c */
/* Stops a terminating local pod once its clients have moved elsewhere. */
void pod_drain(const struct reconcile_context *ctx, struct control_pod *pod,
               struct wire_assignment *assignment);
/* Stops the workload's pods whose drain time has expired. */
void workload_end_drains(const struct reconcile_context *ctx, struct control_workload *workload);

/* ---- lifecycle/leases.c: leases that keep two pods of one name from running at once */
/* `pod_disrupt` stops a pod that is still wanted but was deleted, evicted or preempted. Its
 * assignment gets this reason, which a Job's podFailurePolicy can match. */
#define REASON_DISRUPTED "Disrupted"

/* Returns true if the pod's leases allow it to start or keep running. */
bool lease_allows(const struct reconcile_context *ctx, const struct control_pod *pod);
/* Returns how long the pod may run before it must be stopped, unless its lease is renewed;
 * UINT64_MAX if it has no lease. */
uint64_t lease_spare_ms(const struct reconcile_context *ctx, const struct control_pod *pod);
/* Has the shim kill a started pod shortly before the first of its leases expires, including those
 * of its volumes. Does nothing if that time is unchanged or unknown. */
void lease_limit_pod(const struct reconcile_context *ctx, struct control_pod *pod);
/* Stops the pod gracefully before the shim would kill it for a lease that ends at this time. */
void lease_stop_pod(const struct reconcile_context *ctx, struct control_pod *pod,
                    boot_ms_t until_boot_ms, const char *reason);
/* Restores the lease of a pod that was running when the agent started. Until the next renewal, only
 * the shim knows when the lease expires. */
void lease_adopt(const struct reconcile_context *ctx, struct control_pod *pod,
                 const struct wire_assignment *assignment);
/* Detaches the leases of a pod that is no longer running. */
void lease_detach(struct control *control, struct control_pod *pod);
/* Acquires and renews leases for the workload's local pods, and stops pods whose leases are about
 * to expire. */
void leases_reconcile(const struct reconcile_context *ctx, struct control_workload *workload);
/* Releases the leases of pods that are gone. O(leases). */
void leases_release_orphaned(const struct reconcile_context *ctx);
void leases_free(struct control *control);

/* ---- lifecycle/stop.c */
/* Releases the slot and resources of a pod that has been removed. `status` is the runtime's last
 * report, or NULL. */
void pod_gone(const struct reconcile_context *ctx, struct control_pod *pod,
              const struct wire_assignment *status);
void pod_stop(const struct reconcile_context *ctx, struct control_pod *pod, const char *reason);
void pod_disrupt(const struct reconcile_context *ctx, struct control_pod *pod, const char *reason);
/* Like `pod_disrupt`, but an unfinished pod also gets a DisruptionTarget condition with the reason
 * `cause` (lifecycle/phase.h). */
void pod_evict(const struct reconcile_context *ctx, struct control_pod *pod, const char *cause,
               const char *reason);
/* Like `pod_evict`, but also deletes a standalone Pod, as Kubernetes does. A run-once Pod fails
 * instead. */
void pod_expel(const struct reconcile_context *ctx, struct control_pod *pod, const char *cause,
               const char *reason);
/* Returns true for a rank that has succeeded, and keeps its resources for its gang. */
bool assignment_keeps_resources(const struct wire_assignment *assignment);
/* Releases the resources of a pod that succeeded or failed permanently, unless it keeps them. */
void pod_finish(const struct reconcile_context *ctx, struct control_pod *pod,
                const struct wire_assignment *assignment);
/* Releases the resources that a finished pod has kept, if any. */
void pod_release_kept(const struct reconcile_context *ctx, const struct control_pod *pod);
void pods_free(struct control *control);

/* ---- pods/failed.c: failed pods that give up their slots */
/* Removes failed local pods. The last one of each slot stays visible for a while. */
void failed_pods_clean_up(const struct reconcile_context *ctx, struct control_workload *workload);

/* ---- pods/ranks.c: the local pods of a gang */
/* Stops the ranks of attempts that are over. Returns true if that made `view` outdated. */
bool ranks_stop_ended(const struct reconcile_context *ctx, struct control_workload *workload,
                      const struct workload_view *view);
/* Has a pod that could start now join its gang's next attempt. Returns true once all ranks have, or
 * if the workload has no attempts. */
bool ranks_allow_start(const struct reconcile_context *ctx, const struct workload_view *view,
                       struct control_pod *pod);

/* ---- pods/readiness.c */
/* Sets the assignment's readiness from that of the pod's containers and readiness gates. */
void readiness_apply(const struct reconcile_context *ctx, struct control_pod *pod,
                     struct wire_assignment *assignment);
/* Reports a changed key, which may hold the conditions of a local pod's readiness gates. */
void readiness_key_changed(struct control *control, const char *key, boot_ms_t now_boot_ms);
/* Publishes the readiness of the local pods whose gates have changed. */
void readiness_reconcile(const struct reconcile_context *ctx, struct control_workload *workload);

/* ---- pods/start.c */
void pod_start(const struct reconcile_context *ctx, struct control_workload *workload,
               struct control_pod *pod);
/* Publishes a local pod's assignment as that of slot 0 and the current version of `workload`, a
 * standalone Pod. The containers keep running. */
void pod_rebind(const struct reconcile_context *ctx, struct control_pod *pod,
                struct control_workload *workload);
/* Copies the runtime's status report into the assignment. */
void pod_apply_status(const struct reconcile_context *ctx, struct control_pod *pod,
                      struct wire_assignment *assignment, const struct wire_assignment *status);

/* ---- reconcile/evictions.c */
void evictions_reconcile(const struct reconcile_context *ctx, struct control_workload *workload,
                         const struct slot_assignments *slots, const struct slot_action *actions);

/* ---- reconcile/changes.c */
/* These enclose a reconciliation. The changes that it causes are delivered by the second. */
void changes_hold(const struct reconcile_context *ctx);
void changes_release(const struct reconcile_context *ctx);
void changes_clear(struct control *control);

/* ---- reconcile/tasks.c */
/* Runs the object controllers that are due, for at most OBJECTS_PER_RUN objects. */
void tasks_run(const struct reconcile_context *ctx);

/* ---- reconcile/reconcile.c */
/* Returns true if a recreated Pod must wait until the old pod is gone or its node is dead, so that
 * the two never run at once. */
bool workload_awaits_predecessor(const struct reconcile_context *ctx,
                                 const struct control_workload *workload);
void workload_reconcile(const struct reconcile_context *ctx, struct control_workload *workload);

/* ---- reconcile/surplus.c */
void surplus_stop(const struct reconcile_context *ctx, struct control_workload *workload,
                  const struct slot_assignments *slots, const struct slot_action *actions);

#endif
