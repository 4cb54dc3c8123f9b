/*
 * Replicated records about single pods (proto/placement.md 13). Both are JobProgress objects that
 * the workload owns, so they are deleted with it.
 *
 * permit   Of a run-once Pod: which node may start it, whether it has, and how the pod ended. Only
 *          the node that holds the permit writes it.
 * verdict  Of a slot: the cluster has given up a pod on an unreachable node. Any node writes it.
 */
#ifndef SHOAL_CONTROL_PERMITS_H
#define SHOAL_CONTROL_PERMITS_H

#include "control/control.h"

struct scene;
struct control_workload;

struct permit {
    bool is_recorded; /* else the holder is the node that created the Pod */
    bool is_stale;    /* a late write of an earlier step hides this one */
    bool is_deleted;  /* the Pod's own tombstone is on its way */
    uint64_t step;    /* rises with each write */
    uint64_t holder;
    uint64_t next; /* the holder has promised the permit to this node; 0: to none */
    bool is_used;  /* `pod_uid` was started, or is about to be */
    uint8_t pod_uid[16];
    json_t *status; /* owned; the Pod's final status, or NULL while it has not ended */
};

/* Free the result with permit_fini. O(log objects). */
struct permit permit_read(const struct store *store, const struct control_workload *workload);
/* Writes the next step. Returns false, and leaves `step` as it was, if the store rejects it. */
bool permit_write(const struct scene *scene, const struct control_workload *workload,
                  struct permit *permit);
void permit_fini(struct permit *permit);

/* Returns a new reference, or NULL if the slot has no verdict. */
json_t *verdict_read(const struct store *store, const struct control_workload *workload,
                     uint32_t ordinal);
/* Takes ownership of `fields`. The write may be rejected; verdict_read shows the result. */
void verdict_write(const struct scene *scene, const struct control_workload *workload,
                   uint32_t ordinal, json_t *fields);

#endif
