#include "src/ingress/http/password_worker.h"

#include <string.h>
#include <sys/resource.h>

#include "base/assert.h"
#include "base/memory.h"
#include "os/thread.h"

/* The event loop gets three quarters of a CPU that both need. */
#define NICE        5
#define STACK_BYTES ((size_t)256 << 10)

/* The thread owns `attempt` and `matches` between a post of `has_work` and one of `is_idle`. */
struct password_worker {
    pthread_t thread;
    uv_sem_t has_work, is_idle;
    uv_async_t result;
    struct password_attempt attempt;
    bool matches;
    void (*done)(void *context, bool matches);
    void *context;
};

static void *run(void *context)
{
    struct password_worker *worker = context;
    (void)setpriority(PRIO_PROCESS, 0, NICE); /* On Linux, affects only this thread. */
    uv_sem_post(&worker->is_idle);
    for (;;) {
        uv_sem_wait(&worker->has_work);
        worker->matches = htpasswd_verify(worker->attempt.hash, worker->attempt.password);
        explicit_bzero(&worker->attempt, sizeof(worker->attempt));
        uv_sem_post(&worker->is_idle);
        uv_async_send(&worker->result);
    }
    return NULL;
}

struct password_worker *password_worker_new(struct error *error)
{
    struct password_worker *worker = MEM_NEW(struct password_worker);
    ASSERT(uv_sem_init(&worker->has_work, 0) == 0 && uv_sem_init(&worker->is_idle, 0) == 0);
    if (thread_start(&worker->thread, STACK_BYTES, run, worker, error) < 0) {
        error_prefix(error, "cannot verify passwords");
        mem_free(worker);
        return NULL;
    }
    /* A starting thread makes system calls that the sandbox forbids. */
    uv_sem_wait(&worker->is_idle);
    return worker;
}

static void on_result(uv_async_t *async)
{
    struct password_worker *worker = async->data;
    uv_sem_wait(&worker->is_idle);
    worker->done(worker->context, worker->matches);
}

void password_worker_attach(struct password_worker *worker, uv_loop_t *loop,
                            void (*done)(void *context, bool matches), void *context)
{
    ASSERT(uv_async_init(loop, &worker->result, on_result) == 0);
    worker->result.data = worker;
    worker->done = done;
    worker->context = context;
}

void password_worker_verify(struct password_worker *worker, const struct password_attempt *attempt)
{
    worker->attempt = *attempt;
    uv_sem_post(&worker->has_work);
}
