/* The workloads that this node knows, their indexes, and when each is due. */
#ifndef SHOAL_CONTROLLERS_STATE_WORKLOADS_H
#define SHOAL_CONTROLLERS_STATE_WORKLOADS_H

#include "base/array.h"
#include "base/text.h"
#include "src/core/controllers/control_internal.h"
#include "src/core/controllers/failover/silence.h"
#include "src/core/controllers/gpus/yielding.h"
#include "src/core/controllers/jobs/run_once.h"
#include "src/core/controllers/rollouts/plan.h"
#include "src/core/controllers/templates/profiles.h"
#include "src/core/controllers/workloads/adopted.h"
#include "store/objects.h"

/* Delay that batches a workload's assignment changes. Reconciling after each change would be
 * quadratic. */
#define ASSIGNMENTS_COALESCE_MS 5
/* Maximum replicas per workload. `describe` reports a larger count as a problem, but the workload
 * still runs. */
#define SLOTS_MAX 10000

/* Per-slot state. Kept at 4 bytes, because there may be 100,000 slots. */
struct control_slot {
    uint16_t history; /* See `slot_history`. */
    bool was_assigned : 1;
    bool is_empty_since_edit : 1; /* It has had no pod since the template changed. */
    bool history_persisted : 1;   /* The history entry is persisted. */
    bool scaled_down : 1;         /* A scale-down removed this slot, and kept a higher one. */
    /* How many of the slot's pods are on dead nodes and have since been replaced. */
    uint8_t replaced_count;
};

/* The last pod that a slot had. While a rollout gives it two, this is the older one. */
struct slot_history {
    uint64_t generation;    /* The workload's generation; 0 if unknown. */
    uint64_t template_hash; /* 0 if the slot has had no pod. */
    bool has_record;        /* The pod came from a PodAdmission, which this node may lack. */
    bool was_available;     /* A pod of this template has been available in the slot. */
};

struct control_offer {
    boot_ms_t offered_boot_ms;
    uint64_t node; /* Recipient of the last offer; 0 if none is outstanding. */
    bool again;    /* The previous offer went to the same node. */
};

RB_HEAD(control_workload_pods, control_pod);

/* Nodes that died soon after starting a pod of the workload (failover/node_death_backoff.c). */
struct control_deaths {
    uint32_t count;
    uint32_t pause_ms_max;  /* The backoff is shorter for pods with volumes. */
    uint64_t template_hash; /* The template that `count` applies to. */
    boot_ms_t noted_boot_ms;
};

/* See scheduling/spread_colocated_replicas.c. */
struct respread {
    boot_ms_t due_boot_ms; /* The next search for a better node; 0 if none is planned. */
    /* The offers made since the workload has had this generation and number of local pods. */
    uint64_t generation;
    uint32_t pods_count, attempts_count;
};

/* The most advanced plan that this node has read (rollouts/plan_slots.c). */
struct recorded_plan {
    struct replica_plan plan;
    struct wire_version written; /* The store version of the object that the plan was read from. */
};

/* How long the plan has stayed at `step`, although the next step is due (rollouts/planner.c). */
struct overdue_step {
    uint64_t step;
    boot_ms_t since_boot_ms; /* 0 if the plan is up to date. */
};

struct pod_size {
    bool is_known;
    uint64_t cpu_milli, memory_bytes, extended_count;
    uint64_t extended_hash; /* A hash of the names of the extended resources. */
};

/* The distinct histories of a workload's slots (state/slot_history.c). */
struct slot_histories {
    struct slot_history *items;
    uint32_t count, capacity;
};

/* See workloads/adopted.h. */
struct adoption {
    bool has_no_children; /* It had adopted no objects when they were last counted. */
    bool has_parent;
    uint8_t parent_uid[16]; /* The workload that adopted this one, or that runs a mirror's pod. */
    struct adoptee adoptee; /* Valid if `spec_valid` is set. */
};

/* What this node knows of one workload. Any part may read a member, but only the directory that its
 * section names writes it. scripts/checks/owners enforces that. */
struct control_workload {
    /* ---- Written by state/: the indexes, and when the workload is due */
    uint8_t uid[16]; /* Each key precedes its tree's links, so that they share a cache line. */
    RB_ENTRY(control_workload) by_uid;
    char *key;
    RB_ENTRY(control_workload) by_key;
    boot_ms_t due_boot_ms;
    RB_ENTRY(control_workload) by_due;
    RB_ENTRY(control_workload) unfinished_by_key;
    RB_ENTRY(control_workload) placed_by_uid;
    LIST_ENTRY(control_workload) awaiting; /* Links `control.awaiting` while `is_awaiting`. */
    TAILQ_ENTRY(control_workload) reconciled;
    uint64_t reconciled_position; /* `control.reconciles_count` after its last one, or 0. */
    bool is_finished;             /* See `workload_set_finished`. */
    bool is_placed;               /* See `placed_from`. */
    bool is_awaiting;
    bool settled;      /* See `workload_set_settled`. */
    bool is_contended; /* See `workload_set_contended`. */
    bool is_steady;    /* See `workload_set_steady`. */
    uint32_t ready_count;
    struct control_workload_pods pods; /* Local pods, by UID. */
    struct pending_pod *pending;       /* NULL unless the object is a mirror without a node. */
    struct control_slot *slots;
    uint32_t slots_allocated_count; /* Never shrinks. */
    struct slot_histories histories;
    struct control_offer *offers; /* One per slot; NULL if no offer is outstanding. */

    /* ---- Written by workloads/: the object's current version, and what follows from it */
    const struct controller *controller;
    /* NULL if invalid or evicted from the cache (see `workload_release_spec`). */
    struct model_workload *spec;
    TAILQ_ENTRY(control_workload) idle; /* Links `control.idle` while `is_idle` is set. */
    bool is_idle;
    bool spec_valid;
    bool is_outdated;     /* See `workload_decode_again`. */
    bool deleted;         /* The object no longer exists, so local pods are stopped. */
    bool frozen;          /* Quarantined: existing pods keep running and no new pod starts. */
    bool terminating;     /* As in `spec`, which may have left the cache. */
    bool orphans;         /* The workload is being deleted, and its pods become standalone Pods. */
    bool is_mirror;       /* The object is a Pod that mirrors a pod of another workload. */
    uint64_t hlc, writer; /* The version that `spec` was decoded from; 0 if not decoded yet. */
    wall_ms_t written_wall_ms; /* When that version was written. */
    uint64_t generation;       /* The HLC of that version, not metadata.generation. */
    uint64_t template_hash;
    uint64_t warm_node; /* First in the preference list of slot 0; see `model_decided_node`. */
    /* The cost of one attempt to place a pod on this node; see RUN_BYTES_MAX. */
    uint32_t attempt_bytes;
    int32_t priority;                   /* Of the current template. */
    uint32_t toleration_s;              /* Of the current template. */
    enum model_pod_hold hold;           /* What a Pod waits for before it may be scheduled. */
    enum silence_action on_silence : 8; /* What ends a pod's wait for a silent node. */
    bool preempts;                      /* May preempt pods of lower priority. */
    bool has_devices;
    bool is_gang;
    bool runs_once;       /* Each slot starts at most once (jobs/run_once.h). */
    bool resumes;         /* It is a Job that counts no failure for a preempted pod. */
    bool has_leased_name; /* A StatefulSet, or a Pod that belongs or belonged to one. */
    bool leased; /* New pods need a lease on their names. False if a volume pins them to a node. */
    bool runs_parallel; /* The Job's pods share `cron_lease`. */
    /* The lease name, if this Job's CronJob forbids concurrent runs; else NULL. */
    char *cron_lease;
    struct adoption adoption;

    /* ---- Written by templates/ */
    struct model_pairs labels; /* The pod labels from the spec, in one allocation. */
    struct profiles profiles;
    struct old_template *old_templates; /* A list; see templates/template_retention.h. */
    TAILQ_ENTRY(control_workload) with_rules;
    bool has_rules; /* The spec or a pod has required inter-pod rules. */

    /* ---- Written by admission/ */
    struct workload_admission *admission; /* NULL unless webhooks or policies concern it. */
    /* `control.hooks.epoch` plus 1 when the workload was last matched against the admission
     * webhooks and policies. 0 if it must be matched again. */
    uint64_t hooks_epoch;

    /* ---- Written by jobs/ */
    struct control_run *run; /* NULL except for run-to-completion workloads. */
    struct once_state once;  /* Only if `runs_once` is set. */

    /* ---- Written by failover/ */
    struct control_deaths deaths;
    bool awaits_node; /* A pod keeps its slot on a silent node (failover/unreachable_nodes.h). */

    /* ---- Written by pods/ */
    bool has_ended; /* The Pod has a final phase, and never runs again. */

    /* ---- Written by queue/: the missing pods */
    struct vacancy *vacancies; /* As of the last reconciliation; see queue/vacancies.h. */
    uint32_t vacancies_count;
    bool old_pods_first; /* Its vacancies of old templates precede its others in the queue. */
    bool exceeds_quota;  /* The Job cannot start unless a ResourceQuota is raised. */
    struct pod_size settled_size;  /* Of the last template that filled all slots. */
    struct place_account *account; /* NULL unless it runs pods or has some in the queue. */

    /* ---- Written by scheduling/: the search for nodes */
    /* The vacancies at which interrupted offering and healing passes resume. */
    uint16_t next_offered, next_healed;
    struct respread respread;

    /* ---- Written by rollouts/ */
    struct recorded_plan *recorded; /* NULL if the workload has never needed a plan. */
    uint32_t slots_count; /* Includes the slots that were given up; see `workload_has_slot`. */
    struct overdue_step overdue;

    /* ---- Written by reconcile/: what the last reconciliation found */
    bool complete;                 /* All pods ran the current template and were available. */
    uint64_t completed_generation; /* The last `generation` for which it was `complete`, or 0. */
    uint64_t completed_template;   /* The template of that generation. */
    uint32_t nodes_count;          /* For a per-node workload, the number of its nodes. */
    uint64_t occupancy;            /* See `struct workload_view`. */
    /* If a client wrote the workload through this node, it offers the slots until this time.
     * Otherwise 0. */
    boot_ms_t submitted_until_boot_ms;
    /* When `may_heal` became true. Successor delays count from this time. */
    boot_ms_t heal_since_boot_ms;

    /* ---- Shared */
    /* Any step of a reconciliation may set this, to have the workload reconciled again when this
     * node frees resources. The next reconciliation clears it. */
    bool awaits_capacity;
    struct yielding yielding; /* By the parts that scale a model and give it turns. */
};

static inline bool workload_has_slot(const struct control_workload *workload, uint64_t ordinal)
{
    return ordinal < workload->slots_count && !workload->slots[ordinal].scaled_down;
}

/* Returns true if the rollout of the current template has begun, and has not finished. */
static inline bool workload_is_rolling(const struct control_workload *workload)
{
    return workload->recorded != NULL && workload->controller->keeps_templates &&
           workload->recorded->plan.stable_template != workload->template_hash;
}

/* Returns true if the recorded plan gives the slot a pod of this template. */
static inline bool workload_plans_pod(const struct control_workload *workload, uint32_t ordinal,
                                      uint64_t template_hash)
{
    const struct recorded_plan *recorded = workload->recorded;
    return recorded != NULL &&
           plan_has(&recorded->plan, plan_find(&recorded->plan, template_hash), ordinal);
}

/* Returns true if the workload's fields were decoded from this version of its object. */
static inline bool workload_has_loaded(const struct control_workload *workload,
                                       const struct store_object *object)
{
    return workload->spec_valid && object->version.hlc == workload->hlc &&
           object->version.node == workload->writer;
}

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
bool workload_reached_or_schedule(const struct reconcile_context *ctx,
                                  struct control_workload *workload, boot_ms_t boot_ms);
/* Counts a reconciliation, after which readers render the workload again (shoal/statuses.h). */
void workload_note_reconciled(struct control *control, struct control_workload *workload);
/* Cancels the scheduled reconciliation. */
void workload_unschedule(struct control *control, struct control_workload *workload);
/* Returns the first of the workloads that are due at `boot_ms` or later. */
struct control_workload *workloads_due_from(const struct control *control, boot_ms_t boot_ms);
/* Returns the first workload whose key is not less than `key`. */
struct control_workload *workloads_from(const struct control *control, const char *key);
struct control_workload *workloads_after(const struct control_workload *workload);
/* The workloads whose keys start with a prefix, in key order. */
#define WORKLOADS_FOREACH(workload, control, prefix)                                               \
    WORKLOADS_LOOP(workload, control, prefix, workloads_from, workloads_after, string_has_prefix)
/* Iterates over the workloads that have this key. There can be several, because a deleted workload
 * can coexist with a new one of the same name. */
#define NAMESAKES_FOREACH(workload, control, key)                                                  \
    WORKLOADS_LOOP(workload, control, key, workloads_from, workloads_after, string_equal)
#define WORKLOADS_LOOP(workload, control, text, from, after, matches)                              \
    for (const char *workload##_text = (text); workload##_text != NULL; workload##_text = NULL)    \
        for (struct control_workload *workload = from(control, workload##_text);                   \
             workload != NULL && matches(workload->key, workload##_text);                          \
             workload = after(workload))
/* Returns true if the namespace of the object `key` has a workload of this kind. */
bool namespace_has_workloads(const struct control *control, const struct model_kind_info *kind,
                             const char *key);
/* A finished Job, or the mirror of a finished pod, depends on neither capacity nor other workloads.
 * These accumulate, so only `workload_find` and the functions and loops above return them. */
void workload_set_finished(struct control *control, struct control_workload *workload,
                           bool is_finished);
/* Iterate, in key order, over the workloads that are not finished. */
struct control_workload *unfinished_from(const struct control *control, const char *key);
struct control_workload *unfinished_after(const struct control_workload *workload);
#define UNFINISHED_FOREACH(workload, control, prefix)                                              \
    WORKLOADS_LOOP(workload, control, prefix, unfinished_from, unfinished_after, string_has_prefix)
/* Iterate, in UID order, over the unfinished workloads that may have pods. This skips the Jobs that
 * wait in the queue, of which there can be many. */
struct control_workload *placed_from(const struct control *control, const uint8_t uid[static 16]);
struct control_workload *placed_after(const struct control_workload *workload);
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
void workload_set_offer(struct control_workload *workload, uint32_t ordinal,
                        struct control_offer offer);
void offers_forget(struct control_workload *workload);
/* A workload is settled if each slot has one pod of the current template. A change of the members
 * then concerns it only if that changes its assignments. */
void workload_set_settled(struct control_workload *workload, bool settled);
/* Notes that one event may have let this workload and others into the queue. It then places no pod
 * until those have entered too, so that the queue's order applies. */
void workload_set_contended(struct control_workload *workload, bool is_contended);
/* Notes that the workload has its desired number of Ready pods, and that nothing has failed.
 * `workload_schedule` and `workload_unschedule` clear that. */
void workload_set_steady(struct control_workload *workload, uint32_t ready_count);
/* Adds a zeroed workload to the indexes, and gives it a copy of `key`. */
void workload_insert(struct control *control, struct control_workload *workload,
                     const uint8_t uid[static 16], const char *key);
void workload_remove(struct control *control, struct control_workload *workload);
bool workload_has_pods(const struct control_workload *workload);
struct wire_slot workload_slot(const struct control_workload *workload, uint32_t ordinal);

/* Returns the workload's current version, or NULL if it is unknown, deleted or quarantined.
 *
 * The store merges whatever peers send, so two keys can have the same UID. A lookup by UID alone
 * could then return an object of another kind or namespace, which the workload's controller would
 * take for its own. The key and the UID must therefore both match. */
static inline const struct store_object *workload_object(const struct store *store,
                                                         const struct control_workload *workload)
{
    const struct store_object *object = store_object(store, workload->key);
    return object != NULL && ARRAY_EQUAL(object->uid, workload->uid) ? object : NULL;
}

#endif
