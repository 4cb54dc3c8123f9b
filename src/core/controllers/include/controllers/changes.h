/* Changes of objects, on their way to the controllers (docs/adr/0255). Reporting a change only
 * queues it, so a controller's write never runs the handlers while that controller is active. */
#ifndef SHOAL_CONTROLLERS_CHANGES_H
#define SHOAL_CONTROLLERS_CHANGES_H

#include "controllers/control.h"
#include "store/objects.h"

enum control_change_source {
    CONTROL_CHANGE_OTHER,
    CONTROL_CHANGE_CLIENT,     /* A client wrote the object through this node. */
    CONTROL_CHANGE_CONTROLLER, /* A controller of this node wrote it. */
};

void control_queue_change(struct control *control, const char *key,
                          enum control_change_source source);
/* Reports a version that was replaced or deleted, before its change. Pods may still need it. */
void control_queue_displaced(struct control *control, const struct store *store,
                             const struct store_object *before,
                             const struct control_output *output);
/* Handles the queued changes. Does nothing during a reconciliation, because `control_run` calls it
 * after each one. */
void control_deliver_changes(struct control *control, const struct store *store,
                             struct instant now);

/* Returns true if `key` is that of a record with a pod template, and then sets its workload. */
bool control_template_owner(const char *key, uint8_t ret_uid[static 16]);

#endif
