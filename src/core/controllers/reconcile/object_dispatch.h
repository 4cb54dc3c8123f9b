/* Runs the object controllers (reconcile/object_controller.h) on the objects that have changed. */
#ifndef SHOAL_CONTROLLERS_RECONCILE_OBJECT_DISPATCH_H
#define SHOAL_CONTROLLERS_RECONCILE_OBJECT_DISPATCH_H

#include "src/core/controllers/control_internal.h"
#include "src/core/controllers/reconcile/object_controller.h"

/* Returns the controllers in the order in which they run, and then NULL. */
const struct object_controller *objects_controller(const struct control *control, size_t index);
bool objects_concerns(const struct object_controller *controller, const struct object_view *view);
/* Queues the contents of a terminating namespace. */
void objects_queue_namespace(const struct reconcile_context *ctx, const char *name);

#endif
