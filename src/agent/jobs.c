/* Starts a thread for each job. Most of the agent's state belongs to the event loop, so a job that
 * needs it blocks in `jobs_call` while the event loop runs a function for it. */
#include "src/agent/jobs.h"

#include "base/assert.h"
#include "base/memory.h"
#include "pool/pool.h"
#include "src/agent/state/crashes.h"

/* A call to the event loop, stored on the calling thread's stack. */
struct call {
    struct call *next;
    void (*function)(void *owner, void *argument);
    void *argument;
    uv_sem_t done;
};

struct jobs {
    uv_loop_t *loop;
    void *owner;
    size_t running_count;
    atomic_bool closing;
    uv_async_t wakeup;
    uv_mutex_t lock;
    struct call *calls; /* Guarded by `lock`. */
};

struct job {
    struct jobs *jobs;
    void (*run)(void *context);
    void (*ended)(void *context);
    void *context;
    struct trail_subject subject;
};

static void in_thread(void *context)
{
    struct job *job = context;
    crashes_run(&job->subject, job->run, job->context);
}

static void on_ended(void *context)
{
    struct job *job = context;
    job->jobs->running_count--;
    job->ended(job->context);
    mem_free(job);
}

bool jobs_start(struct jobs *jobs, void (*run)(void *context), void (*ended)(void *context),
                void *context)
{
    struct job *job = MEM_NEW(struct job);
    *job = (struct job){.jobs = jobs, .run = run, .ended = ended, .context = context};
    crashes_capture(&job->subject);
    if (!pool_spawn(jobs->loop, in_thread, on_ended, job)) {
        mem_free(job);
        return false;
    }
    jobs->running_count++;
    return true;
}

static void on_wakeup(uv_async_t *async)
{
    struct jobs *jobs = async->data;
    uv_mutex_lock(&jobs->lock);
    struct call *call = jobs->calls;
    jobs->calls = NULL;
    uv_mutex_unlock(&jobs->lock);
    while (call != NULL) {
        /* Read `next` first, because `call` becomes invalid once its thread resumes. */
        struct call *next = call->next;
        call->function(jobs->owner, call->argument);
        uv_sem_post(&call->done);
        call = next;
    }
}

void jobs_call(struct jobs *jobs, void (*function)(void *owner, void *argument), void *argument)
{
    struct call call = {.function = function, .argument = argument};
    ASSERT(uv_sem_init(&call.done, 0) == 0);
    uv_mutex_lock(&jobs->lock);
    call.next = jobs->calls;
    /* This thread waits below until the event loop is done with `call`. */
    /* cppcheck-suppress autoVariables */
    jobs->calls = &call;
    uv_mutex_unlock(&jobs->lock);
    uv_async_send(&jobs->wakeup);
    uv_sem_wait(&call.done);
    uv_sem_destroy(&call.done);
}

struct jobs *jobs_new(uv_loop_t *loop, void *owner)
{
    struct jobs *jobs = MEM_NEW(struct jobs);
    jobs->loop = loop;
    jobs->owner = owner;
    ASSERT(uv_mutex_init(&jobs->lock) == 0);
    ASSERT(uv_async_init(loop, &jobs->wakeup, on_wakeup) == 0);
    jobs->wakeup.data = jobs;
    return jobs;
}

const atomic_bool *jobs_closing(const struct jobs *jobs)
{
    return &jobs->closing;
}

static void on_jobs_closed(uv_handle_t *handle)
{
    struct jobs *jobs = handle->data;
    uv_mutex_destroy(&jobs->lock);
    mem_free(jobs);
}

void jobs_close(struct jobs *jobs)
{
    if (jobs == NULL)
        return;
    atomic_store(&jobs->closing, true);
    while (jobs->running_count > 0)
        uv_run(jobs->loop, UV_RUN_ONCE);
    uv_close((uv_handle_t *)&jobs->wakeup, on_jobs_closed);
}
