/* The Pending pods that clients see for slots that fit on no node (docs/adr/0077).
 *
 * Such a pod is not stored or replicated. Every node derives the same name and UID for it. It
 * disappears when a node takes the slot, because the pod that then starts has its own UID. */
#ifndef SHOAL_CONTROLLERS_EXPLAIN_WAITING_PODS_H
#define SHOAL_CONTROLLERS_EXPLAIN_WAITING_PODS_H

#include "kinds/controller.h"

struct candidates;
struct control;
struct control_workload;
struct reconcile_context;

struct waiting_pod {
    uint32_t ordinal;
    uint8_t uid[16];
    uint64_t template_hash, generation;
    wall_ms_t created_wall_ms;
    char *key; /* Owned. */
};

struct waiting_pods {
    struct waiting_pod *items; /* Sorted by slot. */
    size_t count, capacity;
};

/* Updates the workload's waiting pods, and notifies readers of the differences. */
void waiting_reconcile(const struct reconcile_context *ctx, struct control_workload *workload,
                       struct candidates *candidates, const struct slot_assignments *slots);
/* Removes all waiting pods of the workload, and notifies readers. */
void waiting_clear(const struct reconcile_context *ctx, struct control_workload *workload);
/* Reconciles the workload, if any, that has a waiting pod with the key of this deleted Pod. */
void waiting_note_deletion(struct control *control, const char *key, boot_ms_t now_boot_ms);

#endif
