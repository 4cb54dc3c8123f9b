/* Runs jobs one at a time and in order on a queue of the thread pool, and returns them to the event
 * loop. Each job owns its data. */
#ifndef SHOAL_RUNTIME_COMMON_WORKER_H
#define SHOAL_RUNTIME_COMMON_WORKER_H

#include <stddef.h>

#include "pool/pool.h"

struct worker {
    uv_loop_t *loop;
    enum pool_queue queue; /* Must have one thread. */
    /* Optional. A job runs, and is done, only after the jobs that this other worker had when it was
     * posted. The other worker's jobs never wait for those of this one. */
    const struct worker *follows;
    bool is_closing;
};

struct worker_job {
    /* Optional. Runs before `run`, on a second thread, so that the worker is not idle while the
     * disk flushes. These calls keep their order, but may overtake the `run` of earlier jobs. */
    void (*write)(struct worker_job *job);
    void (*run)(struct worker_job *job); /* Runs on the worker thread. May be NULL. */
    /* Runs on the event loop thread and frees the job. If `closing` is set, it must do nothing
     * else. */
    void (*done)(struct worker_job *job, bool closing);
    /* Set by `worker_post`. */
    const struct worker *worker;
    struct pool_task *writing, *barrier;
};

/* Returns the struct that embeds `pointer` as its `job` field. */
#define WORKER_JOB_OWNER(pointer, type) ((type *)(void *)((char *)(pointer) - offsetof(type, job)))

void worker_post(struct worker *worker, struct worker_job *job);
/* Runs a job synchronously on the worker. Does not call `done`. */
void worker_run_now(struct worker *worker, struct worker_job *job);
/* Waits for the remaining jobs, and calls their `done` with `closing` set. */
void worker_close(struct worker *worker);

#endif
