/* The interface of workload controllers. A workload has slots, each of which holds one pod. A
 * controller decides how many slots there are, what each should run now, and what status users see.
 * Each controller is a file of pure functions, listed in controller.c.
 *
 * Everything else is shared and independent of the kind: placement, failover, capacity, surplus
 * assignments, restarts and the pod lifecycle. That engine runs on every node and acts only on
 * local pods. A controller therefore never chooses which node acts: all nodes evaluate the same
 * functions on the same assignments. */
#ifndef SHOAL_CONTROLLERS_WORKLOADS_CONTROLLER_H
#define SHOAL_CONTROLLERS_WORKLOADS_CONTROLLER_H

#include <jansson.h>

#include "base/buf.h"
#include "base/time.h"
#include "model/decode/workload.h"
#include "model/object/revision.h"
#include "wire/wire.h"

/* ---- Actual state */

/* The results of a slot's pods so far, for run-to-completion workloads. */
struct slot_outcome {
    bool succeeded;
    bool failed_by_policy; /* A podFailurePolicy rule has ended the slot's retries. */
    uint32_t failures;
    uint32_t ignored;         /* Failures seen by this node that podFailurePolicy ignores. */
    wall_ms_t failed_wall_ms; /* When the last failed pod was created. */
    boot_ms_t failed_boot_ms; /* When this node learned of the last failure. */
};

static inline bool state_is_finished(enum wire_assignment_state state)
{
    return state == WIRE_ASSIGNMENT_STATE_SUCCEEDED || state == WIRE_ASSIGNMENT_STATE_FAILED;
}

/* Returns true if a pod in this state is neither finished nor stopping. */
static inline bool state_is_active(enum wire_assignment_state state)
{
    return state != WIRE_ASSIGNMENT_STATE_STOPPING && !state_is_finished(state);
}

/* The parts of an assignment that controllers use. */
struct pod_info {
    bool present;
    bool ready;
    bool available;  /* Has been Ready for spec.minReadySeconds. */
    bool moves;      /* The slot wants a replacement on another node. */
    bool must_leave; /* The reason for that is a NoExecute taint. */
    bool awaited;    /* The node is unreachable, and the slot waits for it
                        (failover/unreachable_nodes.h). */
    bool has_record; /* The assignment names a PodAdmission. */
    enum wire_assignment_state state;
    uint8_t pod_uid[16];
    uint64_t node;
    uint64_t template_hash;
    uint64_t object_generation;
    wall_ms_t created_wall_ms;
    wall_ms_t ready_wall_ms, running_wall_ms;
    uint32_t rank;
    uint32_t attempt;            /* The attempt of its gang that the pod has joined, or 0. */
    const struct pod_info *next; /* Only in `slot_assignments.pods`. */
};

/* How a replica that is not started again has ended (workloads/exited_replicas.c). */
enum slot_exit { SLOT_EXIT_NONE, SLOT_EXIT_SUCCEEDED, SLOT_EXIT_FAILED };

/* A summary of one slot's valid assignments. Here, a pod also counts as available if it has
 * finished and keeps its slot. */
struct slot_assignments {
    struct pod_info best;        /* The pod that keeps the slot if there are several. */
    struct pod_info newest;      /* The pod with the newest version. */
    struct pod_info own;         /* The best local pod that is not terminating. */
    const struct pod_info *pods; /* A list of all of them, which the view owns. */
    /* The best available pod, or else the best that is not terminating; or NULL. */
    const struct pod_info *kept;
    /* Only a reconciliation sets these two (templates/slot_templates.c). 0 stands for none. */
    uint64_t pending_template; /* The template of the slot's Pending pod, if that pod may stay. */
    uint64_t stable_template;  /* What a new pod below a StatefulSet's partition runs. */
    uint32_t count;   /* Assignments on all nodes, even if terminating; 0 if the slot is vacant. */
    uint32_t running; /* Assignments that are not terminating. */
    bool old;         /* Some pod has an old template. */
    bool current;     /* Some pod has the current template and is not terminating. */
    bool started;     /* Some pod, of any template, has started and is not terminating. */
    bool available;   /* Some pod, of any template, is available. */
    bool updated;     /* A pod of the current template is available. */
    bool scaled_down; /* The plan does not use the slot. It appears vacant, and is never filled. */
    enum slot_exit exit; /* Set only if the slot has no pod of the current template. */
    struct slot_outcome outcome;
};

/* Pod counts over all slots. Terminating and failed pods are excluded. */
struct pod_counts {
    uint32_t active;    /* Pods that have not finished. */
    uint32_t ready;     /* Active pods that are Ready. */
    uint32_t available; /* Active pods that are available. */
    uint32_t updated;   /* Active pods that run the current template. */
    /* Succeeded pods of the current template, unless the workload runs to completion. */
    uint32_t completed;
    uint32_t failed; /* Slots with SLOT_EXIT_FAILED. */
    /* Container restarts in active pods; only for run-to-completion workloads. */
    uint32_t restarts;
};

/* What a workload has adopted: Pods for a ReplicaSet, and ReplicaSets for a Deployment. The Pods
 * that a StatefulSet or DaemonSet has adopted are in its slots instead. */
struct adopted {
    bool any;
    struct pod_counts pods;
    uint32_t current; /* Replicas that replace the workload's own. */
    long revision;    /* The number of an adopted ReplicaSet of the current template, or 0. */
    /* Replicas of other templates, which a rollout replaces, and how many are available. */
    uint32_t old, old_available;
    boot_ms_t changes_boot_ms; /* When the next pod reaches minReadySeconds, or BOOT_MS_NEVER. */
};

/* What this node knows of a gang's attempts, which are numbered from 1 (jobs/gang_attempts.c). */
struct gang_attempts {
    bool applies; /* The workload is a gang. */
    /* The last attempt in which a rank started, the last that a node has ended, and the last whose
     * end is counted in `outcome`. They never decrease. */
    uint32_t begun, ended, counted;
    struct slot_outcome outcome; /* The failures of the gang as a whole. */
    /* When `begun` is over for lack of a rank; BOOT_MS_NEVER while it has all of them. */
    boot_ms_t over_boot_ms;
    /* Until this time, the gang keeps its reservations even if some ranks have no node. */
    boot_ms_t keep_until_boot_ms;
    boot_ms_t round_end_boot_ms; /* See jobs/gang.c. */
    bool has_failed;             /* A rank of `begun` has failed. */
    bool is_placed;              /* Each slot has a pod that has not started, and no rank runs. */
    bool is_joined;              /* These pods have all joined the attempt after `begun`. */
};

#define RUN_RESULT_BYTES 32

/* The progress of a run-to-completion workload, as recorded by jobs/job_progress_and_ttl.c. */
struct run_progress {
    bool failed_by_policy;     /* A podFailurePolicy rule has failed the whole Job. */
    wall_ms_t started_wall_ms; /* When the workload started; 0 if it has not, or is suspended. */
    wall_ms_t ended_wall_ms;   /* When the workload finished; 0 if it has not. */
    char result[RUN_RESULT_BYTES]; /* "Complete", the failure reason, or "" if not finished. */
    /* When the successPolicy was met, or 0, and the index of the rule that matched. */
    wall_ms_t met_wall_ms;
    uint32_t met_rule;
    struct gang_attempts gang;
};

struct workload_view {
    const struct model_workload *spec;
    uint64_t generation; /* metadata.generation. */
    /* When the workload was created and last written. They are the same on all nodes. */
    wall_ms_t created_wall_ms, written_wall_ms;
    uint32_t slots_count;
    struct slot_assignments *slots;
    struct listed_pod *slot_pods; /* The array that holds the pod lists of all `slots`. */
    /* For per-node workloads only. `nodes` has each slot's node in ascending order; it is NULL for
     * other workloads. `misplaced_count` counts pods on nodes that should have none. */
    uint64_t *nodes;
    uint32_t misplaced_count;
    uint32_t misplaced_unavailable_count; /* New pods on such nodes, including Pending ones. */
    const struct replica_plan *plan;      /* NULL outside of a reconciliation. */
    bool has_old_without_slot; /* A pod of an old template was scaled down, and has not exited. */
    /* The first slot that this node manages, normally 0. For a per-node workload, this node's slot,
     * or `slots_count` if it should have no pod. */
    uint32_t first;
    struct pod_counts pods; /* Includes the adopted pods. */
    struct adopted adopted;
    struct run_progress progress;
    /* What the current revision records. Set only for a controller's `status`. */
    struct {
        bool is_recorded, is_complete;
        long revision;
        const char *failure; /* NULL unless it has failed or was rolled back. */
        /* When the revision was last written, which a failure and a rollback both do. */
        wall_ms_t wall_ms;
    } rollout;
    struct instant now;
    uint64_t occupancy; /* Changes when a pod is assigned, starts terminating, or disappears. */
    /* When the next pod reaches minReadySeconds, or BOOT_MS_NEVER. */
    boot_ms_t changes_boot_ms;
};

/* ---- Desired state */

/* The pods that a slot should have. Those of other templates stop. */
struct slot_action {
    /* The template that the slot is to run, normally the current one; 0 if it is not its turn. */
    uint64_t new_template;
    uint64_t old_template; /* Another template whose pod may stay; or 0. */
    bool recreates_old;    /* A lost pod of `old_template` is replaced by another one. */
    bool surges;           /* Pods of both templates may run at once. */
    bool keeps_pods;       /* For now, no pod stops because of its template. */
    bool waits;            /* For now, no pod is created. */
    bool awaits_record;    /* That applies only to `new_template`, which is not admitted yet. */
    const char *idle;      /* Why a vacant slot needs no pod now; NULL if it needs one. */
    const char *stop;      /* Why the pod must stop without a replacement; NULL if it need not. */
};

struct controller {
    enum model_kind kind;
    bool standalone; /* The workload is a Pod. */
    /* Pod names are stable, so a new pod waits until a deleted pod of the same name is gone. */
    bool has_stable_names;
    /* Two pods of one name never run at once, even during a partition. A pod runs only while its
     * node holds a lease on the name (leases/renewal_and_expiry.c). */
    bool leased;
    /* A permanently failed pod keeps its slot. Otherwise it is replaced and stays visible for a
     * while. A succeeded pod always keeps its slot. */
    bool failed_keeps_slot;
    /* Runs one pod on each eligible node. Each node manages only its own slot, which is number 0 in
     * assignments. `decide` and `status` see one slot per eligible node. */
    bool per_node;
    /* Pods run to completion. A finished slot is remembered and never runs again. */
    bool runs_to_completion;
    /* Replicas are interchangeable, as in a Deployment or ReplicaSet, so a scale-down chooses among
     * them (rollouts/scale_down_order.c). */
    bool chooses_slots;
    /* Its plan names templates, from which pods are created even after an edit (rollouts/plan.h).
     * This applies to Deployments and StatefulSets. */
    bool keeps_templates;
    bool has_no_rollouts; /* As in a ReplicaSet, a new template applies only to later pods. */

    uint32_t (*slots)(const struct model_workload *spec);
    /* Returns true if each slot is started at most once (jobs/run_once.h). May be NULL. */
    bool (*runs_once)(const struct model_workload *spec);
    /* Returns true if the slot should have a pod. `decide` chooses when the pods of an unwanted
     * slot stop. If this callback is NULL, all slots are wanted and surplus pods stop
     * immediately. */
    bool (*wants)(const struct model_workload *spec, uint32_t ordinal);
    /* Edits `actions`, in which each slot keeps its pod, or else gets one of the current template.
     * Returns when the passage of time will change them, or BOOT_MS_NEVER. May be NULL. */
    boot_ms_t (*decide)(const struct workload_view *workload, struct slot_action *actions);
    /* Returns true if a run-to-completion workload has finished. NULL if the kind never
     * finishes. */
    bool (*is_finished)(const struct workload_view *workload);
    /* Returns true if assigned pods may start now. NULL if they always may. */
    bool (*may_start)(const struct workload_view *workload);
    void (*name_pod)(const struct model_workload *spec, uint32_t ordinal,
                     const uint8_t uid[static 16], struct buf *name);
    /* Fills in the object's `status`. NULL for Pods, whose status comes from the assignment. */
    void (*status)(const struct workload_view *workload, json_t *status);
};

extern const struct controller controller_pod, controller_deployment, controller_statefulset,
    controller_daemonset, controller_replicaset, controller_replicationcontroller, controller_job;

/* Returns the controller for a workload key; never NULL. Kinds that only newer nodes know are
 * treated as Deployments. */
const struct controller *controller_of(const char *key);
/* Returns true if the slot should have a pod. */
bool controller_wants(const struct controller *controller, const struct model_workload *spec,
                      uint32_t ordinal);
/* Returns the desired action for each slot. Free the array with `mem_free`. Sets `ret_boot_ms`,
 * unless it is NULL, to the result of `decide`. */
struct slot_action *controller_actions(const struct controller *controller,
                                       const struct workload_view *view, boot_ms_t *ret_boot_ms);

/* ---- Helpers for controllers */

/* Returns the number of replicas that should be running, which excludes the completed ones. */
uint32_t replicas_to_run(const struct workload_view *workload);
/* Returns true if all pods run the current template and are available, and none is surplus. */
bool rollout_complete(const struct workload_view *workload);
/* Returns how many pods of the template the slot has, without the terminating ones. */
uint32_t slot_count_pods(const struct slot_assignments *slot, uint64_t template_hash);
/* Returns true if the template is not 0, and the slot has no pod of it that will stay. */
bool slot_lacks_pod(const struct slot_assignments *slot, uint64_t template_hash);
/* Appends a name like web-7d4b9c6f5-x8k2p, from the workload name, template hash and pod UID. */
void name_from_template(const struct model_workload *spec, uint32_t ordinal,
                        const uint8_t uid[static 16], struct buf *name);
/* Appends a name like web-x8k2p, from the workload name and pod UID. */
void name_from_workload(const struct model_workload *spec, uint32_t ordinal,
                        const uint8_t uid[static 16], struct buf *name);
/* `name_suffix` appends "-" and five characters derived from the UID. */
#define NAME_SUFFIX_CHARS MODEL_REVISION_POD_CHARS
void name_suffix(const uint8_t uid[static 16], struct buf *name);
/* Appends the workload's name, truncated so that it is a valid hostname with `more_chars` added. */
void name_prefix(const struct model_workload *spec, size_t more_chars, struct buf *name);
/* Appends to status.conditions, and returns the condition as a borrowed reference. */
json_t *status_condition(json_t *status, const char *type, bool is_true, const char *reason,
                         const char *message, wall_ms_t since_wall_ms);

#endif
