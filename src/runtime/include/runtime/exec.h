/*
 * Runs a program in a running container for somebody who talks to it, as `docker exec` does. It
 * has the container's user, environment, limits and seccomp profile. Callbacks come from the loop,
 * never from inside a call.
 */
#ifndef SHOAL_RUNTIME_EXEC_H
#define SHOAL_RUNTIME_EXEC_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/error.h"
#include "runtime/runtime.h"

struct runtime_exec;

/* Instead of a program: a file or a tree as a tar stream (tarball/tarball.h). The image needs no
 * tar. */
enum runtime_copy {
    RUNTIME_COPY_NONE = 0,
    RUNTIME_COPY_OUT, /* argv[0] comes as its output */
    RUNTIME_COPY_IN,  /* its input goes to argv[0] */
};

struct runtime_exec_options {
    enum runtime_copy copy;
    const char *container; /* NULL: the pod's only main container */
    const char *const *argv;
    size_t argv_count;
    bool terminal;          /* one pseudo-terminal instead of three pipes */
    uint16_t rows, columns; /* of it; 0: not known yet */
};

struct runtime_exec_callbacks {
    void *user;
    /* `is_error`: from its standard error, which a terminal does not tell apart. */
    void (*on_output)(void *user, bool is_error, struct bytes data);
    /* The program has taken what was written to it. */
    void (*on_writable)(void *user);
    /* The last one; the exec is gone. `error` NULL: the program ended with `exit_code`, 128 and the
     * signal if one killed it. */
    void (*on_ended)(void *user, int exit_code, const struct error *error);
};

/* Copies the options. ERROR_NOT_FOUND: no such pod or container; ERROR_INVALID: which container?
 * ERROR_CONFLICT: it does not run. */
int runtime_exec_start(struct runtime *runtime, const char *pod_id,
                       const struct runtime_exec_options *options,
                       const struct runtime_exec_callbacks *callbacks,
                       struct runtime_exec **ret_exec, struct error *error);
/* Attaches to the program of a container instead: what it writes from now on comes, and what it has
 * written before if nobody was attached to it yet. With `input`, and if the container takes any,
 * what is written reaches it. Ends with 0 when the container does; closing it leaves the container
 * as it is. Whoever does not take output for 10 s is detached. Errors as above. */
int runtime_exec_attach(struct runtime *runtime, const char *pod_id, const char *container,
                        bool input, const struct runtime_exec_callbacks *callbacks,
                        struct runtime_exec **ret_exec, struct error *error);
/* Copies; what the program does not read is dropped when it ends. */
void runtime_exec_write(struct runtime_exec *exec, struct bytes data);
/* Written, and not yet taken. */
size_t runtime_exec_queued_bytes(const struct runtime_exec *exec);
/* The program reads the end after what was written. Not for terminals, where it is a ^D. */
void runtime_exec_end_input(struct runtime_exec *exec);
/* No on_output while paused; the program waits when its pipe is full. */
void runtime_exec_pause(struct runtime_exec *exec, bool paused);
void runtime_exec_resize(struct runtime_exec *exec, uint16_t rows, uint16_t columns);
/* Hangs up: the program gets SIGHUP, and no callback comes any more. Before runtime_close. */
void runtime_exec_close(struct runtime_exec *exec);

#endif
