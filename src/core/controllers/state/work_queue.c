#include "src/core/controllers/state/work_queue.h"

#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/memory.h"
#include "src/core/controllers/state/members.h"
#include "src/core/controllers/state/owner_index.h"

/* How much longer each successive node in an object's preference list waits. It therefore acts only
 * if the nodes before it are dead. */
#define RANK_MS 1000

struct object_task {
    RB_ENTRY(object_task) by_key;
    RB_ENTRY(object_task) by_due;
    const char *key;
    boot_ms_t due_boot_ms;
    bool waited;  /* This node has waited its turn in the preference list. */
    bool at_once; /* Run without waiting for earlier nodes in the preference list. */
    char text[];
};

static int compare_keys(const struct object_task *a, const struct object_task *b)
{
    return strcmp(a->key, b->key);
}

static int compare_due(const struct object_task *a, const struct object_task *b)
{
    if (a->due_boot_ms != b->due_boot_ms)
        return a->due_boot_ms < b->due_boot_ms ? -1 : 1;
    return compare_keys(a, b);
}

TREE_GENERATE(tasks_by_key, object_task, by_key, compare_keys)
TREE_GENERATE(tasks_by_due, object_task, by_due, compare_due)

static void plan(struct object_tasks *tasks, struct object_task *task, boot_ms_t due_boot_ms,
                 bool waited)
{
    RB_REMOVE(tasks_by_due, &tasks->by_due, task);
    task->due_boot_ms = due_boot_ms;
    task->waited = waited;
    RB_INSERT(tasks_by_due, &tasks->by_due, task);
}

void task_due(struct object_tasks *tasks, const char *key, boot_ms_t due_boot_ms, bool at_once)
{
    struct object_task probe = {.key = key};
    struct object_task *task = RB_FIND(tasks_by_key, &tasks->by_key, &probe);
    if (task != NULL) {
        task->at_once = task->at_once || at_once;
        plan(tasks, task, due_boot_ms < task->due_boot_ms ? due_boot_ms : task->due_boot_ms,
             task->at_once || (task->waited && due_boot_ms >= task->due_boot_ms));
        return;
    }
    size_t key_bytes = strlen(key) + 1;
    task = mem_alloc(1, sizeof(*task) + key_bytes);
    memcpy(task->text, key, key_bytes);
    task->key = task->text;
    task->due_boot_ms = due_boot_ms;
    task->waited = task->at_once = at_once;
    RB_INSERT(tasks_by_key, &tasks->by_key, task);
    RB_INSERT(tasks_by_due, &tasks->by_due, task);
}

static void task_free(struct object_tasks *tasks, struct object_task *task)
{
    RB_REMOVE(tasks_by_key, &tasks->by_key, task);
    RB_REMOVE(tasks_by_due, &tasks->by_due, task);
    mem_free(task);
}

void tasks_fini(struct object_tasks *tasks)
{
    struct object_task *task = NULL;
    while ((task = RB_ROOT(&tasks->by_key)) != NULL)
        task_free(tasks, task);
    owned_free(tasks);
}

boot_ms_t tasks_deadline(const struct object_tasks *tasks)
{
    struct tasks_by_due by_due = tasks->by_due;
    const struct object_task *task = RB_MIN(tasks_by_due, &by_due);
    return task == NULL ? BOOT_MS_NEVER : task->due_boot_ms;
}

/* ---- Running controllers */

void tasks_schedule(struct control *control, const char *key, boot_ms_t boot_ms)
{
    task_due(&control->tasks, key, boot_ms, false);
}

bool tasks_take(const struct reconcile_context *ctx, char ret_key[static MODEL_KEY_TEXT_BYTES_MAX])
{
    struct object_tasks *tasks = &ctx->control->tasks;
    const boot_ms_t now_boot_ms = ctx->view->now.boot_ms;
    struct object_task *task = RB_MIN(tasks_by_due, &tasks->by_due);
    ASSERT(task != NULL && task->due_boot_ms <= now_boot_ms);
    const struct store_object *object = store_object(ctx->view->store, task->key);
    uint32_t rank = object != NULL && !task->waited ? object_rank(ctx, object) : 0;
    /* Leave the object to the nodes before this one in its preference list for a while. Also wait
     * if `may_heal` is false, because this node's store may not be fully synchronized yet. */
    if (object != NULL && (rank > 0 || !ctx->view->may_heal)) {
        plan(tasks, task, now_boot_ms + (boot_ms_t)(rank > 0 ? rank : 1) * RANK_MS, true);
        return false;
    }
    snprintf(ret_key, MODEL_KEY_TEXT_BYTES_MAX, "%s", task->key);
    task_free(tasks, task); /* The controller's writes may queue the object again. */
    return object != NULL;
}
