/* The objects whose controllers are due (reconcile/object_controller.h). */
#ifndef SHOAL_CONTROLLERS_STATE_WORK_QUEUE_H
#define SHOAL_CONTROLLERS_STATE_WORK_QUEUE_H

#include <sys/queue.h>

#include "base/tree.h"
#include "src/core/controllers/reconcile/object_controller.h"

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
boot_ms_t tasks_deadline(const struct object_tasks *tasks);
/* Queues an object. With `at_once`, this node does not wait for its turn. */
void task_due(struct object_tasks *tasks, const char *key, boot_ms_t due_boot_ms, bool at_once);

struct reconcile_context;

/* Schedules the object's controllers no later than `boot_ms`. */
void tasks_schedule(struct control *control, const char *key, boot_ms_t boot_ms);
/* Removes the first task, which must be due. Returns false if its object is gone, or if the task
 * was postponed because it is not this node's turn. */
bool tasks_take(const struct reconcile_context *ctx, char ret_key[static MODEL_KEY_TEXT_BYTES_MAX]);

#endif
