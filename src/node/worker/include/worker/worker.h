/* Workers: sandboxed processes that parse untrusted input (docs/adr/0219). A worker is a new
 * execution of this program, so it has none of its parent's memory. It gets a request, at most one
 * input and one directory, and a channel to its parent.
 *
 * The input may take control of the worker. The parent must check every message that it receives.
 * All calls block. */
#ifndef SHOAL_WORKER_H
#define SHOAL_WORKER_H

#include <stdatomic.h>
#include <stdint.h>
#include <sys/types.h>

#include "base/buf.h"
#include "base/error.h"

/* ---- Messages */

/* The type of the message that ends an exchange successfully. Each kind of worker numbers its own
 * types from 1. */
#define WORKER_DONE 0

/* One end of a stream socket. One thread at a time may use it. */
struct worker_channel {
    int fd;
    /* Makes a waiting call fail within 100 ms, with ERROR_DENIED. May be NULL. */
    const atomic_bool *cancelled;
    int log_fd;        /* The worker's stderr, which explains a crash, or -1. Not owned. */
    bool is_abandoned; /* worker_send() has found the other end closed. */
    uint8_t *data;     /* The last message. */
    size_t capacity_bytes;
};

void worker_channel_close(struct worker_channel *channel);
/* Succeeds if the other end is closed, because worker_receive() then reports the reason. */
int worker_send(struct worker_channel *channel, int type, const void *data, size_t size_bytes,
                struct error *error);
/* Ends an exchange: sends WORKER_DONE if `result` is 0, and otherwise `failure`. */
void worker_finish(struct worker_channel *channel, int result, const struct error *failure);
/* Waits for a message and returns its type. The body is followed by a NUL, is aligned for any type,
 * and is valid until the next call. Fails with the error that the other end sent, with
 * ERROR_INTERNAL if that end is closed, or like worker_reject() above `size_bytes_max`. */
int worker_receive(struct worker_channel *channel, size_t size_bytes_max, struct bytes *ret_body,
                   struct error *error);
struct pollfd;
/* Like poll(), but fails if the channel is canceled. May return before a descriptor is ready. */
int worker_poll(const struct worker_channel *channel, struct pollfd *polled, size_t count,
                struct error *error);
/* Fails with ERROR_INTERNAL, for a message that a correct worker does not send. */
int worker_reject(struct error *error);

/* Appends a string, which may be NULL, to a message from the parent. */
void worker_put_string(struct buf *body, const char *string);
/* These remove the next field from such a message, and return a pointer into it or a copy. They
 * assert that the field is there, so the parent must not use them. */
const char *worker_take_string(struct bytes *body);
void worker_take(struct bytes *body, void *ret_value, size_t size_bytes);

/* ---- In the worker */

/* What a worker can reach besides its descriptors. */
enum worker_access {
    WORKER_ACCESS_NONE,
    /* One directory, which is its root. It can give the files any owner, mode and capabilities. */
    WORKER_ACCESS_DIRECTORY,
    /* TCP and UDP, the resolver's configuration and the proxy variables. */
    WORKER_ACCESS_NETWORK,
};

/* Installs only the seccomp filter and no_new_privs, in a process with one thread that has a
 * sandbox of its own. It must end with _exit(), because LeakSanitizer cannot run under the filter.
 */
int worker_filter_calls(enum worker_access access, struct error *error);

struct worker_task {
    struct worker_channel channel;
    struct bytes request;       /* Like the body of a message, but valid until `run` returns. */
    int input_fd, directory_fd; /* -1 if there is none. */
    void *state;                /* For `prepare` to pass to `run`. */
};

struct worker_kind {
    const char *name;
    enum worker_access access;
    /* Runs before the sandbox is entered, to load files such as CA certificates. It must not read
     * untrusted input or start a thread. May be NULL. */
    int (*prepare)(struct worker_task *task, struct error *error);
    /* The result is sent with worker_finish(), and the process exits. */
    int (*run)(struct worker_task *task, struct error *error);
};

/* Makes every program that links `kind` able to run it, whatever its main() is. glibc passes the
 * program's arguments to constructors. */
#define WORKER_REGISTER(kind)                                                                      \
    __attribute__((constructor)) static void kind##_register(int argc, char **argv)                \
    {                                                                                              \
        worker_run_if_wanted(&(kind), argc, argv);                                                 \
    }
/* Does not return if this process was started as a worker of this kind. */
void worker_run_if_wanted(const struct worker_kind *kind, int argc, char **argv);

/* Calls `serve` in a new thread for each worker_connect(), and passes its result to
 * worker_finish(). Returns only on failure. */
int worker_serve(struct worker_task *task,
                 int (*serve)(void *state, struct worker_channel *channel, struct error *error),
                 struct error *error);

/* ---- In the parent */

struct worker_options {
    const struct worker_kind *kind;
    struct bytes request;
    /* Borrowed, or 0 for none. With WORKER_ACCESS_DIRECTORY the input must be a socket, because the
     * worker could change the owner and mode of a file. */
    int input_fd, directory_fd;
    const atomic_bool *cancelled; /* For the channel. */
};

/* For a request that is a struct without pointers. */
#define WORKER_BYTES_OF(value) ((struct bytes){(const uint8_t *)&(value), sizeof(value)})

/* A zeroed struct is a worker that is not running. */
struct worker_process {
    pid_t pid;
    struct worker_channel channel;
};

/* Starts a worker, which is killed if the calling thread exits. */
int worker_start(const struct worker_options *options, struct worker_process *ret_process,
                 struct error *error);
/* Opens another channel to a worker that is in worker_serve(). Thread-safe. */
int worker_connect(const struct worker_process *process, struct worker_channel *ret_channel,
                   struct error *error);
/* Kills the worker if it is running, and waits until it is gone. Only then is its directory safe to
 * use. */
void worker_stop(struct worker_process *process);

#endif
