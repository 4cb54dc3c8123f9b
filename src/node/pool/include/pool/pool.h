/* The process's thread pool, for blocking work of an event loop (docs/adr/0178). Each queue has
 * threads of its own, so that slow work in one queue never delays another. A queue with one thread
 * runs and completes its tasks in order. The submitters bound the length of a queue.
 *
 * Call these functions on the thread of the event loop. A task must leave its thread as it found
 * it: in the same namespaces, and with the same priority and signal mask. */
#ifndef SHOAL_POOL_POOL_H
#define SHOAL_POOL_POOL_H

#include <uv.h>

enum pool_queue {
    POOL_STORE,      /* Commits of the cluster state. One thread. */
    POOL_PODS,       /* Prepares and removes pods and containers. One thread. */
    POOL_POD_WRITES, /* Flushes the pod store ahead of POOL_PODS. One thread. */
    POOL_EXECS,      /* Prepares probes, hooks and exec sessions. One thread. */
    POOL_BACKGROUND, /* Disk work of the runtime that no pod waits for. One low-priority thread. */
    POOL_NETWORK,    /* Reads and changes the kernel's network configuration. */
    POOL_NET_PROBES, /* Waits for replies from the network. */
    POOL_DISK,       /* Measures and cleans the agent's directories. */
    POOL_BACKUPS,    /* Copies the cluster state for a backup. One thread. */
    POOL_CRYPTO,     /* Encrypts and decrypts bulk transfers. */
    POOL_AUDIT,      /* Appends to the audit log. One thread. */
    POOL_HEALTH,     /* Checks that the disk works. One thread. */
    POOL_METRICS,    /* Reads the counters of cgroups and interfaces. One thread. */
    POOL_QUEUES_COUNT,
};

typedef void (*pool_function)(void *context);

/* Calls `run` on a thread of the queue, and then `done` on `loop`, which stays alive until then. */
void pool_submit(uv_loop_t *loop, enum pool_queue queue, pool_function run, pool_function done,
                 void *context);
/* Like `pool_submit`, for work that may take hours or wait for other such work. `run` gets a new
 * low-priority thread, which ends with it. Returns false if the thread cannot be created. */
bool pool_spawn(uv_loop_t *loop, pool_function run, pool_function done, void *context);
/* Changes the priority of the calling thread, for a task of `pool_spawn` that others wait for. A
 * low-priority thread yields the disk and preempts no other, but gets its full share of the CPU. */
void pool_set_low_priority(bool is_low);
/* Blocks until the queue is idle, and calls the outstanding `done` functions of its tasks. */
void pool_flush(uv_loop_t *loop, enum pool_queue queue);
/* Returns 0 if the queue is idle, or else a number that changes whenever one of its tasks has run.
 */
uint64_t pool_progress(enum pool_queue queue);

struct pool_task;

/* Queues a task that reports to no event loop. Pass the result to `pool_wait`. */
struct pool_task *pool_start(enum pool_queue queue, pool_function run, void *context);
/* Blocks until the task has run, and frees it. A task of another queue may call this. */
void pool_wait(struct pool_task *task);

#endif
