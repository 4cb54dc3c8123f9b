/* Workload pods that have a Pod object (docs/adr/0077, model/pod/mirror.h).
 *
 * The pod's node keeps the pod and its object in step. It stops the pod when the object is deleted,
 * and deletes the mirror when the pod is gone. When the object is released, the node moves the
 * running pod from its workload's slot to the standalone Pod. Every rule depends only on the
 * current state, so a restart between two steps loses nothing.
 *
 * Two nodes can take one Pending pod before they hear of each other. The worse of the two pods then
 * gets a name and a UID of its own, and stops (docs/adr/0181). */
#ifndef SHOAL_CONTROLLERS_PODS_MIRROR_OBJECTS_H
#define SHOAL_CONTROLLERS_PODS_MIRROR_OBJECTS_H

#include "controllers/control.h"
#include "model/decode/workload.h"

struct reconcile_context;
struct control_pod;
struct control_workload;

/* Applies the rules above to the workload's local pods, and to the workload if it is a Pod. Call
 * this before stopping unwanted pods. */
void mirrors_reconcile(const struct reconcile_context *ctx, struct control_workload *workload);
/* Lets a pod start again whose containers have stopped because `changes_images` is set. */
void mirrors_restart(const struct reconcile_context *ctx, struct control_pod *pod);

#endif
