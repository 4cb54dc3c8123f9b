/* Runs the jobs that use a volume's retained snapshots: one at a time for each volume, and a few at
 * a time in all. */
#ifndef SHOAL_AGENT_SNAPSHOTS_SNAPSHOT_TASKS_H
#define SHOAL_AGENT_SNAPSHOTS_SNAPSHOT_TASKS_H

#include <bsd/sys/queue.h>

#include "model/kind.h"
#include "src/agent/snapshots/snapshot_store.h"

struct agent;

/* The caller sets the fields up to `context`, and keeps the struct until `ended`. */
struct snapshot_task {
    const char *claim_key; /* The PVC for which the task runs. */
    char volume[MODEL_NAME_CHARS_MAX + 1];
    /* Runs on a job's thread. */
    int (*run)(void *context, const struct snapshot_store *store, struct error *error);
    /* Runs on the event loop, also if `run` could not. `error` has the code ERROR_NONE on success.
     */
    void (*ended)(void *context, const struct error *error);
    void *context;

    TAILQ_ENTRY(snapshot_task) in_snapshots;
    struct agent *agent;
    bool is_running;
    struct error error;
};

/* Never calls `ended` before it returns. */
void snapshot_task_submit(struct agent *agent, struct snapshot_task *task);
/* Starts the tasks that may run, or fails them if the agent is stopping. */
void snapshot_tasks_advance(struct agent *agent);

#endif
