/* Runs long jobs in dedicated low-priority threads, so that they block neither the event loop nor
 * a queue of the pool. A job can make short calls on the event loop. */
#ifndef SHOAL_AGENT_JOBS_H
#define SHOAL_AGENT_JOBS_H

#include <stdatomic.h>
#include <uv.h>

struct jobs;

struct jobs *jobs_new(uv_loop_t *loop, void *owner);
/* Waits for all running jobs. The memory is freed when the loop next runs. Accepts NULL. */
void jobs_close(struct jobs *jobs);
/* Returns a flag that `jobs_close` sets. Jobs without their own cancellation flag must stop when it
 * is set. */
const atomic_bool *jobs_closing(const struct jobs *jobs);

/* Calls `run` in a new thread, then `ended` on the event loop. `context` must stay valid until
 * then. Returns false if the thread cannot be created. */
bool jobs_start(struct jobs *jobs, void (*run)(void *context), void (*ended)(void *context),
                void *context);
/* Runs `function` on the event loop and waits for it to return. Call it from a job's thread.
 * `function` must be quick. */
void jobs_call(struct jobs *jobs, void (*function)(void *owner, void *argument), void *argument);

#endif
