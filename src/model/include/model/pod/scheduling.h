/* What a standalone Pod waits for before it is scheduled, and which updates leave its containers
 * running. All bodies are canonical. */
#ifndef SHOAL_MODEL_POD_SCHEDULING_H
#define SHOAL_MODEL_POD_SCHEDULING_H

#include "base/buf.h"

#define MODEL_SCHEDULER_DEFAULT "default-scheduler"

enum model_pod_hold {
    MODEL_HOLD_NONE,
    MODEL_HOLD_GATES,     /* The Pod has scheduling gates. */
    MODEL_HOLD_SCHEDULER, /* Another scheduler has yet to bind the Pod to a node. */
};

/* Returns why a pod with this hold, which is not MODEL_HOLD_NONE, is on no node. */
static inline const char *model_pod_hold_text(enum model_pod_hold hold)
{
    return hold == MODEL_HOLD_GATES ? "waiting for the pod's schedulingGates to be removed"
                                    : "waiting for the scheduler in schedulerName to bind the pod";
}
enum model_pod_hold model_pod_hold_of(struct bytes pod);
/* Returns true if two versions of a Pod differ only in fields that a running pod can take over. */
bool model_pod_same_containers(struct bytes before, struct bytes after);

#endif
