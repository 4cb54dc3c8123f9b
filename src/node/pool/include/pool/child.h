/* Runs a function in a child process, for work on a path that a user supplies. A thread would not
 * do: one that waits for a file server cannot be killed, and keeps the whole agent from exiting. */
#ifndef SHOAL_POOL_CHILD_H
#define SHOAL_POOL_CHILD_H

#include <stdatomic.h>
#include <uv.h>

struct pool_child;

/* Calls `run` on a copy of the caller's memory, with no open files. Then calls `done` on `loop`
 * with its result (0 to 255), or EINTR if it was killed. Returns NULL with errno if it cannot
 * start. */
struct pool_child *pool_child_start(uv_loop_t *loop, int (*run)(void *context),
                                    void (*done)(void *context, int result), void *context);
/* Like `pool_child_start`, but the child executes this program with the argument `role`, and
 * `input_fd` as its standard input, instead of calling a function. Use it for long work: a child
 * that is only forked keeps a copy of each page that the caller changes meanwhile. */
struct pool_child *pool_child_execute(uv_loop_t *loop, const char *role, int input_fd,
                                      void (*done)(void *context, int result), void *context);
/* Kills the process without waiting for it. `done` is not called. */
void pool_child_cancel(struct pool_child *child);
/* Cancels the children that were started with `run`, and closes their handles. */
void pool_children_close(const uv_loop_t *loop, int (*run)(void *context));
/* For a thread that is about to use a path that a user supplied. Waits until its file system
 * responds, if only with an error. Returns false after `ms_max`, or once `cancelled` is set, which
 * may be NULL. A thread that is blocked in the file system itself cannot be interrupted. */
bool pool_await_path(const char *path, uint64_t ms_max, const atomic_bool *cancelled);

#endif
