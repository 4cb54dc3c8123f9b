/* The `--queue` mode: Jobs wait in a full cluster (invariants 263 to 267, and 319). They compete
 * for one resource, which is counted in *units*: GPUs, or whole CPUs in a quarter of the seeds. */
#ifndef SHOAL_SIM_QUEUE_H
#define SHOAL_SIM_QUEUE_H

#include "tests/sim/src/sim_internal.h"

#define QUEUE_NODES_MAX     8
#define QUEUE_WORKLOADS_MAX 1024
#define QUEUE_SLOTS_MAX     8
#define QUEUE_GPU           "nvidia.com/gpu"

/* A Job or Deployment. Its name is "q" and its index. Users never edit it. */
struct queued {
    char key[48];
    uint64_t run_ms;
    bool is_filler; /* One of the stream of small Jobs. */
    bool is_calm;   /* No fault has happened since it was created. */

    /* From the stored object. `units` is 0 until a node has had it. */
    uint8_t uid[16];
    char namespace_name[8];
    uint32_t units, slots_count, parallelism;
    int64_t priority;
    wall_ms_t created_wall_ms;
    uint64_t hlc;
    char zone; /* The one that it selects, or 0. */
    bool is_job, is_gang, has_retries;

    uint32_t assigned_slots;               /* A bit for each slot that any node has ever taken. */
    uint32_t seen_slots[QUEUE_NODES_MAX];  /* Those of which each node has seen a pod. */
    uint32_t finished_nodes;               /* A bit for each agent that saw it and its pods end. */
    uint8_t rank_nodes[QUEUE_SLOTS_MAX];   /* A bit for each node that has run a rank. */
    int32_t starts_count[QUEUE_SLOTS_MAX]; /* Less the preemptions. */
    uint64_t changed_ms[QUEUE_NODES_MAX];  /* When each node last had an update of it. */
    /* The latest expiry of any of its declines that a view of each node has had; or 0. */
    boot_ms_t decline_end_boot_ms[QUEUE_NODES_MAX];
};

struct sim_queue {
    struct prng prng;
    bool uses_cpus, is_calm;
    uint32_t namespaces_count, jitter_ms;
    struct wire_device_count capacities[QUEUE_NODES_MAX];
    uint32_t idle_s[QUEUE_NODES_MAX]; /* How long each node has had idle units without a reason. */
    uint64_t changed_ms;              /* When a pod was last assigned, started, stopped or ended. */
    uint64_t progress_ms;             /* When a pod up to `last_work` last started. */
    uint64_t regrouped_ms;            /* When a gang that has run last took a slot again, or 0. */
    json_t *assigned;                 /* Its keys are the UIDs of the pods that had a node. */
    /* When each agent last had an effect, and when it last had a reason to feel cut off. */
    uint64_t active_ms[QUEUE_NODES_MAX], isolated_ms[QUEUE_NODES_MAX];
    uint32_t count;
    uint32_t last_work; /* The index of the last workload that is not a filler. */
    struct queued all[QUEUE_WORKLOADS_MAX];
};

/* What one node's store says. The core's queue contributes only `has_ticket`. */
struct queue_view {
    uint32_t node_index;
    struct view_node {
        char zone;        /* 0 unless the node is live. */
        int32_t reported; /* Free units according to its status. */
        int32_t unused;   /* The same according to its assignments. */
        int32_t eventual; /* Free units without the pods of Jobs. */
    } nodes[QUEUE_NODES_MAX];
    /* Units that count toward a share, but belong to no active pod: those of terminating pods, of
     * ranks that have succeeded, and of slots that a node has declined. */
    uint32_t inactive_units;
    uint32_t count;
    struct view_entry {
        const struct queued *workload;
        uint32_t active_count, missing_count;
        uint32_t kept_counts[QUEUE_NODES_MAX]; /* A gang's pods that wait for the missing ones. */
        bool is_recent;  /* The node may not have reconciled its last update. */
        bool waits;      /* It has missing pods, and they wait for nothing but capacity. */
        bool has_ticket; /* Set only by `view_read_tickets`. */
    } entries[QUEUE_WORKLOADS_MAX]; /* The workloads that have not finished. */
};
#define VIEW_FOREACH(entry, view)                                                                  \
    for (const struct view_entry *entry = (view)->entries;                                         \
         entry < (view)->entries + (view)->count; entry++)

/* ---- queue_view.c */
/* Returns NULL if no node has had the workload. */
struct queued *queued_find(struct sim_queue *queue, const uint8_t uid[static 16]);
void queued_note_object(struct sim *sim, const struct sim_node *node, struct bytes key);
/* Call for each effect of the node. */
void view_note_isolation(struct sim *sim, const struct sim_node *node);
/* The caller frees the result with `mem_free`. */
struct queue_view *view_read(struct sim *sim, const struct sim_node *node);
/* Marks the workloads whose reservations have tickets, which only the node's queue knows.
 * This makes the node plan, and so can change the rest of the run. */
void view_read_tickets(struct queue_view *view, const struct sim_node *node);
/* Returns true if `node` knows of a valid decline of the slot. */
bool view_has_decline(const struct sim *sim, const struct sim_node *node,
                      const uint8_t uid[static 16], uint32_t ordinal);
/* The slots that have pods of the latest attempt of a gang. It begins zeroed. */
struct view_attempt {
    uint32_t number, slots;
};
void view_attempt_add(struct view_attempt *attempt, const struct wire_assignment *pod);
/* Returns true if each slot has a rank of the attempt that runs or has succeeded. */
bool view_attempt_is_whole(const struct view_attempt *attempt, uint32_t slots_count);
bool view_allows(const struct view_node *node, const struct queued *workload);
enum view_capacity { VIEW_REPORTED, VIEW_UNUSED, VIEW_EVENTUAL };
uint32_t view_places(const struct queue_view *view, const struct queued *workload,
                     enum view_capacity capacity);
/* Returns true if one missing pod fits, or all missing pods of a gang. */
bool view_fits(const struct queue_view *view, const struct view_entry *entry,
               enum view_capacity capacity);
/* Prints every node's view with `--trace`. */
void views_trace(struct sim *sim);

/* ---- queue_checks.c */
/* Sets the capacity of a starting agent. Does nothing in other modes. */
void queue_configure(struct sim *sim, const struct sim_node *node, struct wire_member *self);
/* Returns a workload that was due for the place that `taker` got on `here`, or NULL. Further ranks
 * of `taker` took `later_units` there in the same step. Modifies `here` meanwhile. */
const struct queued *queue_find_displaced(struct queue_view *view, struct view_node *here,
                                          const struct queued *taker, int32_t later_units);
/* Call after each effect of a core. Does nothing in other modes. */
void queue_check_effect(struct sim *sim, struct sim_node *node, const struct effect *effect);
/* Call once per second. If the cluster `is_settled`, no pod can be on its way to a node. */
void queue_check_idle(struct sim *sim, const struct sim_node *observer, bool is_settled);
/* Lets time pass, in which nothing must happen. */
void queue_check_silence(struct sim *sim);

/* ---- queue_hostile.c */
/* Plays a tenant that tries to get ahead of its neighbor. All other Jobs must have ended, and have
 * left `free_count` units. */
void queue_check_hostile(struct sim *sim, uint32_t free_count);

/* ---- queue_run.c */
void queue_mode_run(struct sim *sim);

#endif
