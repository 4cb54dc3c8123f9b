/* The only way to create a thread. Work for an event loop belongs in node/pool; its README lists
 * the reasons for a thread outside the pool. */
#ifndef SHOAL_OS_THREAD_H
#define SHOAL_OS_THREAD_H

#include <pthread.h>
#include <stddef.h>

#include "base/error.h"

/* Starts a thread, which the caller must join or detach. It inherits the caller's priority and
 * namespaces, and blocks every signal except those of its own faults. `stack_bytes` is 0 for the
 * default size. Fails with the errno of pthread_create(3). */
int thread_start(pthread_t *ret_thread, size_t stack_bytes, void *(*run)(void *context),
                 void *context, struct error *error);

#endif
