/* Runs an interactive command in a running container, like `docker exec`. The command has the
 * container's user, environment, limits and seccomp profile. Callbacks run from the event loop,
 * never from inside a call. */
#ifndef SHOAL_RUNTIME_EXEC_H
#define SHOAL_RUNTIME_EXEC_H

#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/error.h"
#include "runtime/runtime.h"

struct runtime_exec;

/* Copies a file or directory as a tar stream (tar/tarball.h) instead of running a command. The
 * image does not need tar. */
enum runtime_copy {
    RUNTIME_COPY_NONE = 0,
    RUNTIME_COPY_OUT, /* Writes the path in argv[0] to stdout as a tar archive. */
    RUNTIME_COPY_IN,  /* Extracts a tar archive from stdin to the path in argv[0]. */
};

struct runtime_exec_options {
    enum runtime_copy copy;
    const char *container; /* NULL selects the pod's only main container. */
    const char *const *argv;
    size_t argv_count;
    const char *user;       /* As in `runtime_container`; NULL for the container's. */
    const char *cwd;        /* An existing directory; NULL for the container's. */
    const char *const *env; /* "NAME=VALUE" items, which take precedence over the container's. */
    size_t env_count;
    bool terminal;          /* Use a pseudo-terminal instead of three pipes. */
    uint16_t rows, columns; /* Terminal size; 0 if not yet known. */
};

struct runtime_exec_callbacks {
    void *user;
    /* `is_error` is true for stderr, which a terminal does not separate from stdout. */
    void (*on_output)(void *user, bool is_error, struct bytes data);
    /* The command has read all queued input. */
    void (*on_writable)(void *user);
    /* The last callback; the exec is freed. If `error` is NULL, the command exited with `exit_code`
     * (128 + the signal number if it was killed). */
    void (*on_ended)(void *user, int exit_code, const struct error *error);
};

/* Starts the command. Copies `options`. Fails with ERROR_NOT_FOUND (no such pod or container),
 * ERROR_INVALID (ambiguous container) or ERROR_CONFLICT (container not running). */
int runtime_exec_start(struct runtime *runtime, const char *pod_id,
                       const struct runtime_exec_options *options,
                       const struct runtime_exec_callbacks *callbacks,
                       struct runtime_exec **ret_exec, struct error *error);
/* Attaches to a container's main process. The first client to attach also receives earlier output.
 * Writes reach the process if `input` is set and the container has stdin open. The session ends
 * with code 0 when the container exits; closing it does not affect the container. A client that
 * reads no output for 10 s is detached. Fails like runtime_exec_start(). */
int runtime_exec_attach(struct runtime *runtime, const char *pod_id, const char *container,
                        bool input, const struct runtime_exec_callbacks *callbacks,
                        struct runtime_exec **ret_exec, struct error *error);
/* Queues a copy of `data`. Unread input is dropped when the command exits. */
void runtime_exec_write(struct runtime_exec *exec, struct bytes data);
/* Returns the number of input bytes that the command has not read yet. */
size_t runtime_exec_queued_bytes(const struct runtime_exec *exec);
/* Sends EOF after the queued input. With a terminal, write ^D instead. */
void runtime_exec_close_input(struct runtime_exec *exec);
/* Suspends `on_output`. The command blocks once its pipe is full. */
void runtime_exec_pause(struct runtime_exec *exec, bool paused);
void runtime_exec_resize(struct runtime_exec *exec, uint16_t rows, uint16_t columns);
/* Sends SIGHUP to the command and stops all callbacks. Call before runtime_close(). */
void runtime_exec_close(struct runtime_exec *exec);

#endif
