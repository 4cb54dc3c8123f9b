#include "src/node/runtime/common/worker.h"

#include "base/assert.h"

static void write_job(void *context)
{
    struct worker_job *job = context;
    job->write(job);
}

static void do_nothing(void *context)
{
}

/* Returns a task that has run once the earlier jobs of `other` have, or NULL if it has none. */
static struct pool_task *start_barrier(const struct worker *other)
{
    if (other == NULL || pool_progress(other->queue) == 0)
        return NULL;
    return pool_start(other->queue, do_nothing, NULL);
}

static void run_job(void *context)
{
    struct worker_job *job = context;
    if (job->barrier != NULL)
        pool_wait(job->barrier);
    if (job->writing != NULL)
        pool_wait(job->writing);
    if (job->run != NULL)
        job->run(job);
}

static void finish_job(void *context)
{
    struct worker_job *job = context;
    job->done(job, job->worker->is_closing);
}

void worker_post(struct worker *worker, struct worker_job *job)
{
    ASSERT(!worker->is_closing);
    job->worker = worker;
    job->writing = job->write != NULL ? pool_start(POOL_POD_WRITES, write_job, job) : NULL;
    job->barrier = start_barrier(worker->follows);
    pool_submit(worker->loop, worker->queue, run_job, finish_job, job);
}

void worker_run_now(struct worker *worker, struct worker_job *job)
{
    job->writing = NULL;
    job->barrier = start_barrier(worker->follows);
    pool_wait(pool_start(worker->queue, run_job, job));
}

void worker_close(struct worker *worker)
{
    worker->is_closing = true;
    pool_flush(worker->loop, worker->queue);
}
