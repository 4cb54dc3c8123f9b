/* A worker thread that runs jobs one at a time, in order, and returns them to the event loop. Each
 * job owns its data. */
#ifndef SHOAL_RUNTIME_COMMON_WORKER_H
#define SHOAL_RUNTIME_COMMON_WORKER_H

#include <stdbool.h>
#include <stddef.h>

#include <bsd/sys/queue.h>
#include <uv.h>

struct worker_job {
    STAILQ_ENTRY(worker_job) next;
    /* Optional. Runs before `run`, on a second thread, so that the worker is not idle while the
     * disk flushes. These calls keep their order, but may overtake the `run` of earlier jobs. */
    void (*write)(struct worker_job *job);
    void (*run)(struct worker_job *job); /* Runs on the worker thread. May be NULL. */
    /* Runs on the event loop thread and frees the job. If `closing` is set, it must do nothing
     * else. */
    void (*done)(struct worker_job *job, bool closing);
};

/* Returns the struct that embeds `pointer` as its `job` field. */
#define WORKER_JOB_OWNER(pointer, type) ((type *)(void *)((char *)(pointer)-offsetof(type, job)))

STAILQ_HEAD(worker_jobs, worker_job);

struct worker {
    uv_thread_t thread;
    uv_mutex_t mutex;
    uv_cond_t wake;
    uv_async_t finished_signal;
    uv_thread_t writer; /* Started for the first job with `write`. */
    uv_cond_t wake_writer;
    bool has_writer;
    struct worker_jobs writing; /* Jobs that wait for a `write`, their own or an earlier one. */
    struct worker_jobs waiting;
    struct worker_jobs finished;
    int niceness;
    bool stop;
};

/* Initializes a worker. `niceness` (nice(2)) affects both CPU and disk priority. */
void worker_init(struct worker *worker, uv_loop_t *loop, int niceness);
void worker_post(struct worker *worker, struct worker_job *job);
/* Runs a job synchronously on the worker. Does not call `done`. */
void worker_run_now(struct worker *worker, struct worker_job *job);
/* Runs the remaining jobs, joins the thread and closes the handle. The event loop then calls
 * `on_closed`, with `user` as the `data` of the handle. */
void worker_close(struct worker *worker, uv_close_cb on_closed, void *user);

#endif
