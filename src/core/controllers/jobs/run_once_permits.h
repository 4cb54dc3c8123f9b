/* Replicated records about single pods (proto/placement.md 13). Both kinds are JobProgress objects
 * that the workload owns, so they are deleted with it.
 *
 * - A permit records which node may start a run-once slot's pod, whether it has, and how the pod
 * finished. Only the permit's holder writes it.
 * - A verdict records that the cluster has given up on a slot's pod on an unreachable node. Any
 *   node may write it. For a Deployment, it can instead record that the slot's pod has exited for
 *   good, with the Deployment's generation as its `step` (workloads/exited_replicas.c). */
#ifndef SHOAL_CONTROLLERS_JOBS_RUN_ONCE_PERMITS_H
#define SHOAL_CONTROLLERS_JOBS_RUN_ONCE_PERMITS_H

#include "controllers/control.h"
#include "src/core/controllers/control_internal.h"
#include "src/core/controllers/state/progress_records.h"
#include "src/core/controllers/state/workloads.h"

struct reconcile_context;
struct control_workload;

/* Returning a used permit begins a new round: its step advances to the next multiple of this. */
#define PERMIT_ROUND_STEPS 4096

struct permit_handover {
    uint64_t from, to;
    uint64_t step;
};

struct permit {
    uint32_t ordinal;
    uint64_t creator; /* The first holder of all permits of the workload. */
    bool is_recorded; /* A permit object exists. If not, the Pod's creator holds the permit. */
    bool is_stale;    /* A delayed older write has overwritten the newest permit. */
    /* That older write names another creator, because two nodes created the workload
     * concurrently. */
    bool is_forked;
    bool is_deleted; /* The Pod was deleted, but its tombstone has not arrived. */
    uint64_t step;   /* Increases with each write. */
    uint64_t writer; /* The node that wrote this step: the holder, or the one before it. */
    uint64_t holder;
    /* If `is_stale`, the handover by the node that the older write names as the holder, or zero. */
    struct permit_handover hidden;
    uint64_t next; /* The node to which the holder has promised the permit; 0 if none. */
    bool is_used;  /* `pod_uid` was started, or is about to be. */
    uint8_t pod_uid[16];
    json_t *status; /* Owned. The Pod's final status, or NULL until it has finished. */
};

/* Free the result with permit_fini. O(log objects). */
struct permit permit_read(const struct store *store, const struct control_workload *workload,
                          uint32_t ordinal);
/* Increments `permit->step` and writes the permit. Returns false, with `step` unchanged, if the
 * store rejects the write. */
bool permit_write(const struct reconcile_context *ctx, const struct control_workload *workload,
                  struct permit *permit);
/* Returns the name of the slot's permit object. A standalone Pod has only one permit, which is
 * named like the progress object of a Job. */
struct progress_name permit_name(const struct control_workload *workload, uint32_t ordinal);
void permit_fini(struct permit *permit);
/* The type of a local permit that is freed when it goes out of scope. */
#define permit_auto_t __attribute__((cleanup(permit_fini))) struct permit

/* Returns the record that the slot's unreachable pod was abandoned. It may be unset. */
const struct kube_permit *verdict_read(const struct store *store,
                                       const struct control_workload *workload, uint32_t ordinal);
/* Takes ownership of `fields`. The write may be rejected; check with verdict_read. */
void verdict_write(const struct reconcile_context *ctx, const struct control_workload *workload,
                   uint32_t ordinal, json_t *fields);

#endif
