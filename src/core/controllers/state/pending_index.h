/* An index of the mirrors that have no node: the Pending pods of workloads (docs/adr/0181). It is
 * updated before each reconciliation, so a node never takes a slot without seeing its pod. */
#ifndef SHOAL_CONTROLLERS_STATE_PENDING_INDEX_H
#define SHOAL_CONTROLLERS_STATE_PENDING_INDEX_H

#include "base/tree.h"
#include "controllers/control.h"
#include "model/pod/mirror.h"

struct control_workload;

/* Owned by the `control_workload` of its mirror. */
struct pending_pod {
    RB_ENTRY(pending_pod) link;
    struct model_mirror mirror;
    const char *key; /* Borrowed from the owner. */
    size_t size_bytes;
    /* The node that has started the pod, or 0. It stays set when the assignment is gone, because
     * that update can arrive before the mirror's binding or deletion. */
    uint64_t started_node;
};

RB_HEAD(pending_pods, pending_pod);
struct pending_index {
    struct pending_pods pods; /* By workload, slot and UID. */
    size_t size_bytes;        /* Of all mirrors. */
};

/* Reports a change of the Pod with this key. */
void pending_key_changed(struct control *control, const struct store *store, const char *key,
                         boot_ms_t now_boot_ms);
void pending_forget(struct control *control, struct control_workload *mirror);
/* Returns the first pod of the workload whose slot is not below `slot`, or NULL. */
struct pending_pod *pending_from(const struct control *control,
                                 const uint8_t workload_uid[static 16], uint64_t slot);
/* Returns a pod of the slot that no node has taken, or NULL. */
const struct pending_pod *pending_in_slot(const struct control *control, const struct store *store,
                                          const struct control_workload *workload, uint64_t slot);
/* Returns the next pod of the same workload, or NULL. */
struct pending_pod *pending_after(struct pending_pod *pod);

#endif
