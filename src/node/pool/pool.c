#include "pool/pool.h"

#include <linux/ioprio.h>
#include <sched.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <bsd/sys/queue.h>

#include "base/assert.h"
#include "base/memory.h"
#include "os/thread.h"

/* From 0 to 7. The default is 4. */
#define LOW_DISK_PRIORITY 6

/* POOL_NETWORK and POOL_DISK have a thread for each of their submitters, which have one task each.
 */
static const size_t threads_max[POOL_QUEUES_COUNT] = {
    [POOL_STORE] = 1,   [POOL_PODS] = 1,       [POOL_POD_WRITES] = 1, [POOL_BACKGROUND] = 1,
    [POOL_NETWORK] = 4, [POOL_NET_PROBES] = 4, [POOL_DISK] = 2,       [POOL_BACKUPS] = 1,
    [POOL_CRYPTO] = 4,  [POOL_AUDIT] = 1,      [POOL_HEALTH] = 1,     [POOL_METRICS] = 1,
    [POOL_EXECS] = 1,
};

struct pool_task {
    TAILQ_ENTRY(pool_task) link;
    pool_function run, done;
    void *context;
    struct queue *queue; /* NULL if the task has `thread` to itself. */
    pthread_t thread;
    struct port *port; /* NULL for a task of `pool_start`. */
    bool has_run;
};

TAILQ_HEAD(pool_tasks, pool_task);

struct queue {
    struct pool_tasks waiting;
    pthread_cond_t has_work;
    size_t threads_count;
    size_t tasks_count; /* Waiting or running. */
    uint64_t finished_count;
};

/* Returns tasks to an event loop. It exists while that loop has tasks. */
struct port {
    uv_async_t async;
    LIST_ENTRY(port) link;
    struct pool_tasks finished;
    size_t tasks_count;
};

/* Guards `pool`, and the queues, ports and tasks in it. */
static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static struct {
    bool is_started;
    pthread_cond_t task_has_run;
    struct queue queues[POOL_QUEUES_COUNT];
    LIST_HEAD(, port) ports;
} pool;

static void lock(void)
{
    ASSERT(pthread_mutex_lock(&mutex) == 0);
}

static void unlock(void)
{
    ASSERT(pthread_mutex_unlock(&mutex) == 0);
}

/* ---- Threads */

/* Both calls affect only the calling thread. Its CPU weight must stay that of the event loop, which
 * waits whenever this thread holds the lock of the address space or of the heap (docs/adr/0189). */
void pool_set_low_priority(bool is_low)
{
    (void)sched_setscheduler(0, is_low ? SCHED_BATCH : SCHED_OTHER, &(struct sched_param){0});
    (void)syscall(SYS_ioprio_set, IOPRIO_WHO_PROCESS, 0,
                  is_low ? IOPRIO_PRIO_VALUE(IOPRIO_CLASS_BE, LOW_DISK_PRIORITY) : 0);
}

static void hand_back(struct pool_task *task)
{
    task->has_run = true;
    pthread_cond_broadcast(&pool.task_has_run);
    if (task->port == NULL)
        return;
    TAILQ_INSERT_TAIL(&task->port->finished, task, link);
    uv_async_send(&task->port->async);
}

static void *serve_queue(void *context)
{
    struct queue *queue = context;
    if (queue == &pool.queues[POOL_BACKGROUND])
        pool_set_low_priority(true);
    lock();
    for (;;) {
        while (TAILQ_EMPTY(&queue->waiting))
            pthread_cond_wait(&queue->has_work, &mutex);
        struct pool_task *task = TAILQ_FIRST(&queue->waiting);
        TAILQ_REMOVE(&queue->waiting, task, link);
        unlock();
        task->run(task->context);
        lock();
        queue->tasks_count--;
        queue->finished_count++;
        hand_back(task);
    }
    return NULL;
}

static void *serve_task(void *context)
{
    struct pool_task *task = context;
    pool_set_low_priority(true);
    task->run(task->context);
    lock();
    hand_back(task);
    unlock();
    return NULL;
}

/* The thread lives as long as the process. */
static bool add_thread(struct queue *queue)
{
    pthread_t thread;
    if (thread_start(&thread, 0, serve_queue, queue, &ERROR_INIT) < 0)
        return false;
    pthread_detach(thread);
    queue->threads_count++;
    return true;
}

/* A child process has none of the threads. */
static void reset_after_fork(void)
{
    memset(&pool, 0, sizeof(pool));
    unlock();
}

static void handle_forks(void)
{
    ASSERT(pthread_atfork(lock, unlock, reset_after_fork) == 0);
}

/* Every queue gets its first thread at once, so that it still works if the host runs out of PIDs.
 */
static void lock_started(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    (void)pthread_once(&once, handle_forks);
    lock();
    if (pool.is_started)
        return;
    pool.is_started = true;
    ASSERT(pthread_cond_init(&pool.task_has_run, NULL) == 0);
    for (struct queue *queue = pool.queues; queue < pool.queues + POOL_QUEUES_COUNT; queue++) {
        TAILQ_INIT(&queue->waiting);
        ASSERT(pthread_cond_init(&queue->has_work, NULL) == 0 && add_thread(queue));
    }
}

/* ---- Returning tasks to their event loop */

static void on_port_closed(uv_handle_t *handle)
{
    mem_free(handle->data);
}

static struct port *find_port(const uv_loop_t *loop)
{
    struct port *port = LIST_FIRST(&pool.ports);
    while (port != NULL && port->async.loop != loop)
        port = LIST_NEXT(port, link);
    return port;
}

/* Completes the oldest finished task of `queue`, or of any queue if that is NULL. Returns false if
 * there is none. */
static bool complete_one(const uv_loop_t *loop, const struct queue *queue)
{
    lock();
    struct port *port = find_port(loop);
    struct pool_task *task = port != NULL ? TAILQ_FIRST(&port->finished) : NULL;
    while (task != NULL && queue != NULL && task->queue != queue)
        task = TAILQ_NEXT(task, link);
    if (task != NULL)
        TAILQ_REMOVE(&port->finished, task, link);
    if (task != NULL && --port->tasks_count == 0) {
        LIST_REMOVE(port, link);
        uv_close((uv_handle_t *)&port->async, on_port_closed);
    }
    unlock();
    if (task == NULL)
        return false;
    if (task->queue == NULL)
        ASSERT(pthread_join(task->thread, NULL) == 0);
    task->done(task->context);
    mem_free(task);
    return true;
}

/* Tasks that these callbacks submit wait for the next iteration, so that the loop is not starved.
 */
static void on_finished(uv_async_t *async)
{
    const struct port *port = async->data;
    size_t left_count = port->tasks_count;
    while (left_count > 0 && complete_one(async->loop, NULL))
        left_count--;
}

static void attach(struct pool_task *task, uv_loop_t *loop)
{
    task->port = find_port(loop);
    if (task->port == NULL) {
        task->port = MEM_NEW(struct port);
        TAILQ_INIT(&task->port->finished);
        ASSERT(uv_async_init(loop, &task->port->async, on_finished) == 0);
        task->port->async.data = task->port;
        LIST_INSERT_HEAD(&pool.ports, task->port, link);
    }
    task->port->tasks_count++;
}

/* ---- Submitting */

static struct pool_task *task_new(pool_function run, pool_function done, void *context)
{
    struct pool_task *task = MEM_NEW(struct pool_task);
    *task = (struct pool_task){.run = run, .done = done, .context = context};
    return task;
}

static struct pool_task *enqueue(struct pool_task *task, enum pool_queue index, uv_loop_t *loop)
{
    struct queue *queue = task->queue = &pool.queues[index];
    lock_started();
    if (loop != NULL)
        attach(task, loop);
    TAILQ_INSERT_TAIL(&queue->waiting, task, link);
    if (++queue->tasks_count > queue->threads_count && queue->threads_count < threads_max[index])
        (void)add_thread(queue); /* If this fails, the task waits for an existing thread. */
    pthread_cond_signal(&queue->has_work);
    unlock();
    return task;
}

void pool_submit(uv_loop_t *loop, enum pool_queue queue, pool_function run, pool_function done,
                 void *context)
{
    (void)enqueue(task_new(run, done, context), queue, loop);
}

struct pool_task *pool_start(enum pool_queue queue, pool_function run, void *context)
{
    return enqueue(task_new(run, NULL, context), queue, NULL);
}

bool pool_spawn(uv_loop_t *loop, pool_function run, pool_function done, void *context)
{
    struct pool_task *task = task_new(run, done, context);
    lock_started();
    const bool has_started = thread_start(&task->thread, 0, serve_task, task, &ERROR_INIT) == 0;
    if (has_started)
        attach(task, loop);
    else
        mem_free(task);
    unlock();
    return has_started;
}

/* ---- Waiting */

void pool_wait(struct pool_task *task)
{
    lock();
    while (!task->has_run)
        pthread_cond_wait(&pool.task_has_run, &mutex);
    unlock();
    mem_free(task);
}

void pool_flush(uv_loop_t *loop, enum pool_queue queue)
{
    lock();
    while (pool.queues[queue].tasks_count > 0)
        pthread_cond_wait(&pool.task_has_run, &mutex);
    unlock();
    while (complete_one(loop, &pool.queues[queue]))
        continue;
}

uint64_t pool_progress(enum pool_queue queue)
{
    lock();
    const struct queue *state = &pool.queues[queue];
    const uint64_t progress = state->tasks_count > 0 ? state->finished_count + 1 : 0;
    unlock();
    return progress;
}
