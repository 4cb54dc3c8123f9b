#include "worker.h"

#include <stddef.h>

#include <sys/resource.h>

#include "base/assert.h"
#include "base/memory.h"

static void work(void *user)
{
    struct worker *worker = user;
    /* On Linux this affects only the calling thread (setpriority(2), "C library/kernel
     * differences"). */
    if (worker->niceness != 0)
        (void)setpriority(PRIO_PROCESS, 0, worker->niceness);
    uv_mutex_lock(&worker->mutex);
    for (;;) {
        struct worker_job *job = STAILQ_FIRST(&worker->waiting);
        if (job == NULL && worker->stop && STAILQ_EMPTY(&worker->writing))
            break;
        if (job == NULL) {
            uv_cond_wait(&worker->wake, &worker->mutex);
            continue;
        }
        STAILQ_REMOVE_HEAD(&worker->waiting, next);
        uv_mutex_unlock(&worker->mutex);
        if (job->run != NULL)
            job->run(job);
        uv_mutex_lock(&worker->mutex);
        STAILQ_INSERT_TAIL(&worker->finished, job, next);
        uv_async_send(&worker->finished_signal);
    }
    uv_mutex_unlock(&worker->mutex);
}

static void write_ahead(void *user)
{
    struct worker *worker = user;
    uv_mutex_lock(&worker->mutex);
    while (!worker->stop || !STAILQ_EMPTY(&worker->writing)) {
        struct worker_job *job = STAILQ_FIRST(&worker->writing);
        if (job == NULL) {
            uv_cond_wait(&worker->wake_writer, &worker->mutex);
            continue;
        }
        uv_mutex_unlock(&worker->mutex);
        if (job->write != NULL)
            job->write(job);
        uv_mutex_lock(&worker->mutex);
        STAILQ_REMOVE_HEAD(&worker->writing, next);
        STAILQ_INSERT_TAIL(&worker->waiting, job, next);
        uv_cond_signal(&worker->wake);
    }
    uv_mutex_unlock(&worker->mutex);
}

static void hand_back(struct worker *worker, bool closing)
{
    for (;;) {
        uv_mutex_lock(&worker->mutex);
        struct worker_job *job = STAILQ_FIRST(&worker->finished);
        if (job != NULL)
            STAILQ_REMOVE_HEAD(&worker->finished, next);
        uv_mutex_unlock(&worker->mutex);
        if (job == NULL)
            return;
        job->done(job, closing);
    }
}

static void on_finished(uv_async_t *handle)
{
    hand_back(handle->data, false);
}

void worker_init(struct worker *worker, uv_loop_t *loop, int niceness)
{
    STAILQ_INIT(&worker->writing);
    STAILQ_INIT(&worker->waiting);
    STAILQ_INIT(&worker->finished);
    worker->niceness = niceness;
    worker->stop = worker->has_writer = false;
    ASSERT(uv_mutex_init(&worker->mutex) == 0);
    ASSERT(uv_cond_init(&worker->wake) == 0);
    ASSERT(uv_cond_init(&worker->wake_writer) == 0);
    ASSERT(uv_async_init(loop, &worker->finished_signal, on_finished) == 0);
    worker->finished_signal.data = worker;
    ASSERT(uv_thread_create(&worker->thread, work, worker) == 0);
}

void worker_post(struct worker *worker, struct worker_job *job)
{
    uv_mutex_lock(&worker->mutex);
    ASSERT(!worker->stop);
    if (job->write != NULL && !worker->has_writer) {
        ASSERT(uv_thread_create(&worker->writer, write_ahead, worker) == 0);
        worker->has_writer = true;
    }
    if (job->write != NULL || !STAILQ_EMPTY(&worker->writing)) {
        STAILQ_INSERT_TAIL(&worker->writing, job, next);
        uv_cond_signal(&worker->wake_writer);
    } else {
        STAILQ_INSERT_TAIL(&worker->waiting, job, next);
        uv_cond_signal(&worker->wake);
    }
    uv_mutex_unlock(&worker->mutex);
}

/* Wraps a synchronous job. The event loop frees the wrapper later. */
struct sync_job {
    struct worker_job job;
    struct worker_job *inner;
    uv_sem_t finished;
};

static void run_sync_job(struct worker_job *job)
{
    struct sync_job *sync_job = WORKER_JOB_OWNER(job, struct sync_job);
    sync_job->inner->run(sync_job->inner);
    uv_sem_post(&sync_job->finished);
}

static void sync_job_done(struct worker_job *job, bool closing)
{
    struct sync_job *sync_job = WORKER_JOB_OWNER(job, struct sync_job);
    (void)closing;
    uv_sem_destroy(&sync_job->finished);
    mem_free(sync_job);
}

void worker_run_now(struct worker *worker, struct worker_job *job)
{
    struct sync_job *sync_job = MEM_NEW(struct sync_job);
    *sync_job =
        (struct sync_job){.job = {.run = run_sync_job, .done = sync_job_done}, .inner = job};
    ASSERT(uv_sem_init(&sync_job->finished, 0) == 0);
    worker_post(worker, &sync_job->job);
    uv_sem_wait(&sync_job->finished);
}

void worker_close(struct worker *worker, uv_close_cb on_closed, void *user)
{
    uv_mutex_lock(&worker->mutex);
    worker->stop = true;
    uv_cond_signal(&worker->wake_writer);
    uv_cond_signal(&worker->wake);
    uv_mutex_unlock(&worker->mutex);
    if (worker->has_writer)
        uv_thread_join(&worker->writer);
    uv_thread_join(&worker->thread);
    hand_back(worker, true);
    uv_cond_destroy(&worker->wake_writer);
    uv_cond_destroy(&worker->wake);
    uv_mutex_destroy(&worker->mutex);
    worker->finished_signal.data = user;
    uv_close((uv_handle_t *)&worker->finished_signal, on_closed);
}
