/* Creates threads. No other file may do so. */
#include "os/thread.h"

#include <signal.h>

#include "base/array.h"
#include "base/assert.h"

int thread_start(pthread_t *ret_thread, size_t stack_bytes, void *(*run)(void *context),
                 void *context, struct error *error)
{
    /* If one of these is blocked, a fault kills the process without calling its handler. */
    static const int faults[] = {SIGBUS, SIGFPE, SIGILL, SIGSEGV, SIGSYS, SIGTRAP};
    pthread_attr_t attributes;
    sigset_t blocked, before;
    sigfillset(&blocked);
    for (size_t i = 0; i < ARRAY_LENGTH(faults); i++)
        sigdelset(&blocked, faults[i]);
    ASSERT(pthread_attr_init(&attributes) == 0);
    ASSERT(stack_bytes == 0 || pthread_attr_setstacksize(&attributes, stack_bytes) == 0);
    pthread_sigmask(SIG_SETMASK, &blocked, &before); /* The new thread inherits the mask. */
    const int errnum = pthread_create(ret_thread, &attributes, run, context);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    pthread_attr_destroy(&attributes);
    return errnum == 0 ? 0 : error_set_errno(error, errnum, "cannot start a thread");
}
