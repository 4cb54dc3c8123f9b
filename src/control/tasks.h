/* The engine of object controllers (objects.h): which objects are to be looked at, and when. */
#ifndef SHOAL_CONTROL_TASKS_H
#define SHOAL_CONTROL_TASKS_H

#include <sys/queue.h>

#include "base/tree.h"
#include "objects.h"

struct object_task;
struct object_owned;
RB_HEAD(tasks_by_key, object_task);
RB_HEAD(tasks_by_due, object_task);
RB_HEAD(owned_by_owner, object_owned);
RB_HEAD(owned_by_child, object_owned);

/* Zeroed: empty. */
struct object_tasks {
    struct tasks_by_key by_key;
    struct tasks_by_due by_due;
    /* Objects with owners, so that a deletion finds what it leaves behind. */
    struct owned_by_owner by_owner;
    struct owned_by_child by_child;
};

void tasks_fini(struct object_tasks *tasks);
/* The first live node of the object's chain: its controllers run there. O(members). */
uint64_t task_first_node(const struct control_view *view, const struct store_object *object);
boot_ms_t tasks_deadline(const struct object_tasks *tasks);

#endif
