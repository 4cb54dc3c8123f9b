/*
 * The contract of workload controllers. A workload has slots, each of which holds one pod. A
 * controller says how many slots there are, what each of them should run now, and what users see of
 * the workload. It is a file of pure functions in controllers/, named in controller.c.
 *
 * Everything else is shared by all of them and knows no kinds: which node takes a slot (chains,
 * offers), heirs of dead nodes, room, disk, surplus claims, restarts, the life of pods. That engine
 * runs on every node and acts for the node's own pods alone, so a controller never says who is to
 * do something: all nodes ask the same question of the same claims.
 */
#ifndef SHOAL_CONTROL_CONTROLLER_H
#define SHOAL_CONTROL_CONTROLLER_H

#include <jansson.h>

#include "base/buf.h"
#include "base/time.h"
#include "spec/revision.h"
#include "spec/workload.h"
#include "wire/wire.h"

/* ---- what is held */

/* What became of the pods that a slot had so far, of workloads that run to an end. */
struct slot_outcome {
    bool succeeded;
    bool given_up; /* a rule of the Job's podFailurePolicy says so */
    uint32_t failures;
    uint32_t ignored; /* further failures, which a rule does not count; as this node saw them */
    wall_ms_t failed_wall_ms; /* when the last pod that failed had been made */
    boot_ms_t failed_boot_ms; /* when this node heard of its end */
};

/* What matters of a claim. */
struct held {
    bool present;
    bool ready;
    bool available; /* Ready for spec.minReadySeconds */
    bool instead;   /* the pod that it follows on its node was stopped for it */
    bool moves;     /* its node wants it to go: another one takes the slot first */
    bool awaited;   /* its node is unreachable, and the slot waits for it (absences.h) */
    enum wire_claim_state state;
    uint8_t pod_uid[16];
    uint64_t node;
    uint64_t template_hash;
    uint64_t object_generation;
    wall_ms_t created_wall_ms;
    wall_ms_t ready_wall_ms;
    uint32_t rank;
};

/* In the place of a node's id: several nodes. */
#define NODES_DIFFER UINT64_MAX

/* All claims of one slot that count. A pod serves if it is available, or has finished and keeps its
 * slot: nothing is missing there. */
struct slot_claims {
    struct held best;       /* the one that keeps the slot if there are several */
    struct held newest;     /* by version */
    struct held own;        /* this node's best that is not stopping */
    struct held own_other;  /* a second one of this node (old beside new) */
    uint64_t own_newest;    /* generation of this node's newest claim, stopping ones included */
    uint64_t past_template; /* hash of the template that the slot ran last; 0: not known */
    uint32_t count;         /* claims of all nodes, stopping ones included; 0: the slot is vacant */
    uint32_t running;       /* those that are not stopping */
    uint64_t old_node;      /* of the serving pod of another template; 0: none */
    /* Among pods of other templates that neither serve nor stop: how many there are, and the least
     * and greatest generation. */
    uint32_t idle_count;
    uint64_t idle_first, idle_last;
    uint64_t current_node; /* of the pod of the current template that is not stopping; 0: none */
    bool instead;          /* that one's old pod was stopped first */
    bool old;              /* some claim has another than the current template */
    bool current;          /* some claim has the current template and is not stopping */
    bool started;          /* some pod has started and is not stopping, of any template */
    bool serves;           /* some pod serves, of any template */
    bool done;             /* a pod of the current template serves */
    struct slot_outcome outcome;
};

/* Pods of all slots. Those that stop or have failed count nowhere. */
struct pod_counts {
    uint32_t active;    /* not finished */
    uint32_t ready;     /* of these */
    uint32_t available; /* of these */
    uint32_t updated;   /* of these: run the current template */
    uint32_t succeeded;
    uint32_t restarts; /* of containers in active pods; of workloads that run to an end */
};

#define RUN_RESULT_BYTES 32

/* Of a workload that runs to an end, as its controller wrote it down (controllers/job.c). */
struct run_progress {
    bool given_up;                 /* a rule of the Job's podFailurePolicy says so */
    wall_ms_t started_wall_ms;     /* 0: it has not, or is suspended */
    wall_ms_t ended_wall_ms;       /* 0: it has not */
    char result[RUN_RESULT_BYTES]; /* "Complete", or why it failed; "": it has not ended */
};

struct workload_view {
    const struct spec_workload *spec;
    uint64_t generation; /* metadata.generation */
    uint32_t slots_count;
    struct slot_claims *slots;
    /* Of workloads that run everywhere: the node of each slot, ascending, and how many pods are on
     * nodes that should have none. NULL for others. */
    uint64_t *nodes;
    uint32_t misplaced_count;
    /* The first of the slots that this node looks after: 0, or its own one of a workload that runs
     * everywhere. That is slots_count, one behind the others, if this node should have no pod. */
    uint32_t first;
    struct pod_counts pods;
    struct run_progress progress;
    struct instant now;
    uint64_t occupancy;        /* changes when a pod comes to a node, begins to stop, or is gone */
    boot_ms_t changes_boot_ms; /* when time alone makes another pod available; or BOOT_MS_NEVER */
};

/* ---- what should be */

enum slot_fill {
    SLOT_FILL,      /* with the current template */
    SLOT_FILL_PAST, /* with the template that it ran last: its turn in the rollout has not come */
    SLOT_FILL_WAIT, /* not yet */
};

/* Zeroed: a vacant slot is filled, and any other stays as it is. */
struct slot_wish {
    enum slot_fill fill; /* of a vacant slot */
    const char *idle;    /* why a vacant slot needs no node now; NULL: it does */
    /* Of a slot whose pods all have other templates; in this order, as far as there is room: */
    bool beside;  /* the new pod starts beside the old one, on the same node or else on another */
    bool instead; /* the old pod stops, and the new one takes its place */
    /* Of two old pods, those that never served stop; nothing else happens in the slot before. */
    bool tidy;
    const char *stop; /* why the slot's pod stops, and is not replaced; NULL: it does not */
};

struct controller {
    enum spec_kind kind;
    /* Pods have the same names each time, so that a new one waits until nothing is left of one that
     * was deleted under its name. */
    bool names_fixed;
    /* No two pods of one name run at once, also when members do not hear each other: a pod runs
     * only while its node has a lease on the name (leases.c). */
    bool leased;
    /* A pod that failed for good keeps its slot. Else another pod takes the slot, and the failed
     * one stays to be seen for a while. One that succeeded always keeps it. */
    bool failed_holds;
    /* One pod on each node that it fits. Each node looks after one slot, its own, which is number 0
     * in claims; for `decide` and `status` the slots are all these nodes (everywhere.c). */
    bool everywhere;
    /* Its pods run to an end: what finished in a slot is remembered, and never runs again. */
    bool ends;
    /* With restartPolicy Never, its pod is started at most once (once.h). */
    bool runs_once;

    uint32_t (*slots)(const struct spec_workload *spec);
    /* Whether the slot should have a pod. One that should not is there as long as it has pods, and
     * `decide` says when these stop. NULL: all slots should, and the pods of others stop at once.
     */
    bool (*wants)(const struct spec_workload *spec, uint32_t ordinal);
    /* `wishes` are zeroed, one for each slot. Returns when time alone will change them;
     * BOOT_MS_NEVER: it will not. */
    boot_ms_t (*decide)(const struct workload_view *workload, struct slot_wish *wishes);
    /* Of one whose pods run to an end: whether it has ended, which others may wait for. NULL: it
     * never does. */
    bool (*is_over)(const struct workload_view *workload);
    /* Whether pods that have a place may start now. NULL: they may. */
    bool (*may_start)(const struct workload_view *workload);
    /* Appends the name of the pod with that uid. */
    void (*name_pod)(const struct spec_workload *spec, uint32_t ordinal,
                     const uint8_t uid[static 16], struct buf *name);
    /* Sets the members of the object's `status`. NULL: it is made from the claim (a Pod's). */
    void (*status)(const struct workload_view *workload, json_t *status);
    /* Numbers that clients rely on to be there, also before the workload was looked at; ends with
     * NULL. May be NULL. */
    const char *const *status_numbers;
};

extern const struct controller controller_pod, controller_deployment, controller_statefulset,
    controller_daemonset, controller_replicaset, controller_replicationcontroller, controller_job;

/* By the key of the workload's object. Never NULL: pods of a kind that only newer members know are
 * kept in order as those of a Deployment. */
const struct controller *controller_of(const char *key);
/* The slot should have a pod. */
bool controller_wants(const struct controller *controller, const struct spec_workload *spec,
                      uint32_t ordinal);
/* Returns what it wishes of each slot, for whoever explains that to users. Freed with mem_free. */
struct slot_wish *controller_wishes(const struct controller *controller,
                                    const struct workload_view *view);

/* ---- for several controllers */

/* Rolling update, or Recreate, by spec.strategy and spec.paused (rolling.c). */
boot_ms_t rolling_decide(const struct workload_view *workload, struct slot_wish *wishes);
/* All pods run the current template and are available, and there are no others. */
bool rollout_complete(const struct workload_view *workload);
/* Of the slot's old pods, one was to replace another and was never available. */
bool slot_has_failed(const struct slot_claims *slot);
/* web-7d4b9c6f5-x8k2p: from the workload's name, its template and the pod. */
void name_from_template(const struct spec_workload *spec, uint32_t ordinal,
                        const uint8_t uid[static 16], struct buf *name);
/* web-x8k2p: from the workload's name and the pod. */
void name_from_workload(const struct spec_workload *spec, uint32_t ordinal,
                        const uint8_t uid[static 16], struct buf *name);
/* Appends "-" and five letters that follow from the uid. */
#define NAME_SUFFIX_CHARS SPEC_REVISION_POD_CHARS
void name_suffix(const uint8_t uid[static 16], struct buf *name);
/* Appends the workload's name, cut so that a pod's name with `more_chars` after it is a host name.
 */
void name_prefix(const struct spec_workload *spec, size_t more_chars, struct buf *name);
/* Appends to status.conditions. */
void status_condition(json_t *status, const char *type, bool is_true, const char *reason,
                      const char *message);

#endif
