/* A running probe, hook or exec session. Shared by handler_and_timeout.c, exec_job.c and
 * network_probe.c. */
#ifndef SHOAL_RUNTIME_EXEC_ACTION_INTERNAL_H
#define SHOAL_RUNTIME_EXEC_ACTION_INTERNAL_H

#include "base/status/cause.h"
#include "runtime/exec.h"
#include "src/node/runtime/launch/launch.h"
#include "src/node/runtime/runtime_internal.h"

#define ACTION_OUTPUT_BYTES_MAX 1024 /* How much of the end of an exec's output is kept. */

struct socket_run;

/* What a session replaces of its container's settings. It owns the strings, which may be NULL. */
struct session_settings {
    char *user, *cwd;
    char **env; /* "NAME=VALUE" */
    size_t env_count;
};

struct action_run {
    LIST_ENTRY(action_run) in_runtime;
    struct managed_container *container;
    const char *what;
    const struct runtime_action *action; /* Points into the pod spec. */
    uint32_t timeout_ms;
    action_done_fn *done;
    void *user;
    struct deadline deadline;
    uint64_t exec_call_id; /* 0 until the call is sent. */
    bool exec_preparing;   /* The worker thread is using this struct; exec_prepared() frees it. */
    bool cancelled;        /* Canceled while `exec_preparing` was set. */
    struct socket_run *socket; /* May be NULL. */
    int http_status;           /* For `struct action_result`. */
    bool is_inconclusive;      /* Likewise. */
    enum cause cause;          /* Likewise. */
    struct error failure;      /* A start error that has not been reported yet. */
    enum runtime_copy copy;    /* Used only by exec sessions. */
    /* `streams.wanted` is set for interactive sessions (session.c). */
    struct launch_streams streams;
    /* For exec sessions, the target of `action`. Owns its argv. */
    struct runtime_action session_action;
    struct session_settings settings;
    /* For exec sessions, the shim's end of the socket, until it is sent. Otherwise -1. */
    int channel_fd;
};

/* Starts an interactive exec, whose streams arrive on the peer of `channel_fd`. Takes ownership of
 * `channel_fd` and copies `options`. */
struct action_run *action_start_session(struct managed_container *container,
                                        const struct runtime_exec_options *options, int channel_fd,
                                        action_done_fn *done, void *user);
/* Like action_start_session(), but attaches to the container's main process until it exits. */
struct action_run *action_attach(struct managed_container *container, bool input, int channel_fd,
                                 action_done_fn *done, void *user);
/* Reports the result and frees `run`. */
void action_finish(struct action_run *run, bool success, const char *message);
void action_free(struct action_run *run);

/* session.c: returns the tenant whose share the sessions of a pod use. */
uint64_t session_tenant(const struct managed_pod *pod);

/* network_probe.c: runs a network probe and reports the result through action_finish(). */
void socket_start(struct action_run *run);
void socket_cancel(struct socket_run *socket);
/* See tcp_query_take_delay_ms(). */
uint64_t socket_take_delay_ms(struct socket_run *socket);

#endif
