/* What a pod waits for between its assignment and its start (proto/placement.md 2.1). */
#ifndef SHOAL_CONTROLLERS_PODS_START_CONDITIONS_H
#define SHOAL_CONTROLLERS_PODS_START_CONDITIONS_H

#include "src/core/controllers/control_internal.h"

/* A pod starts when all of these hold. They are examined in this order. */
enum start_condition {
    START_GANG_PLACED, /* Every pod of its gang has a node, and the gang is not backing off. */
    START_ROUND,       /* The assignments of competing nodes have had time to arrive. */
    START_DISK,        /* Its assignment is durable. */
    START_FILES,       /* If it has devices, the node has its images and sources. */
    START_QUOTA,       /* Jobs that compete for its quota have had time to arrive. */
    START_VICTIMS,     /* The pods that it preempts are gone. */
    START_LEASE,       /* It holds the leases that its workload needs. */
    START_GANG_JOINED, /* Every pod of its gang has come this far. */
    START_TEMPLATE,    /* The node has its workload. */
    START_VOLUMES,     /* Its PVCs are bound and usable here. */
    START_LATE_LEASE,  /* It holds a lease that it needs because of how those were bound. */
    START_PERMIT,      /* If it runs at most once, its use of the permit is durable. */
    START_CONDITIONS_COUNT,
};

/* Returns what a pod of the view waits for, as a clause that can follow "the pod starts when".
 * That is its first condition that does not hold. Returns NULL if all hold, or if it is not a local
 * pod that has yet to start. Changes nothing. */
const char *start_awaited(const struct reconcile_context *ctx,
                          const struct control_workload *workload, const struct workload_view *view,
                          const struct pod_info *info);
/* Works toward the conditions of the workload's local pods, and starts the pods that meet them. A
 * pod that cannot meet one gives up its slot. */
void pods_start_due(const struct reconcile_context *ctx, struct control_workload *workload,
                    const struct workload_view *view);

#endif
