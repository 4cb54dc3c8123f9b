/* In-place resize (docs/adr/0239). A pod has three sizes: the one in its Pod object, the one that
 * its node has allocated, and the one that its containers run with. The node alone decides when the
 * second follows the first, and its runtime when the third follows the second. The reservation
 * covers both the second and the third. */
#ifndef SHOAL_CONTROLLERS_PODS_RESIZE_H
#define SHOAL_CONTROLLERS_PODS_RESIZE_H

#include "controllers/control.h"

struct reconcile_context;
struct control_pod;

/* Takes the next step of the pod's resize, if any, and publishes the generation of `object`, its
 * Pod. Call this before the pod takes over another version, whose sizes it may not have. */
void resize_follow(const struct reconcile_context *ctx, struct control_pod *pod,
                   const struct store_object *object);
/* Returns `body`, a Pod or a workload, with the sizes that are allocated to the pod. `resized`
 * holds the result if the pod was resized. */
struct bytes resize_apply(const struct wire_assignment *assignment, struct bytes body,
                          struct buf *resized);

#endif
