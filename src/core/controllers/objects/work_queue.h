/* Schedules and runs the object controllers (object_controller.h). */
#ifndef SHOAL_CONTROLLERS_OBJECTS_WORK_QUEUE_H
#define SHOAL_CONTROLLERS_OBJECTS_WORK_QUEUE_H

#include <sys/queue.h>

#include "base/tree.h"
#include "object_controller.h"

struct object_task;
struct object_owned;
RB_HEAD(tasks_by_key, object_task);
RB_HEAD(tasks_by_due, object_task);
RB_HEAD(owned_by_owner, object_owned);
RB_HEAD(owned_by_child, object_owned);

/* A zeroed struct is empty. */
struct object_tasks {
    struct tasks_by_key by_key;
    struct tasks_by_due by_due;
    /* The ownership index, through which a deletion finds its dependents. */
    struct owned_by_owner by_owner;
    struct owned_by_child by_child;
};

void tasks_fini(struct object_tasks *tasks);
/* Returns the object's coordinator, the node that runs its controllers first. O(members). */
uint64_t object_coordinator(const struct control_view *view, const struct store_object *object);
boot_ms_t tasks_deadline(const struct object_tasks *tasks);

#endif
