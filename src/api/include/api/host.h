/* What the API needs from the agent. Each subsystem has a table of functions, declared in
 * api/host/. Every function takes the host's `context` first. */
#ifndef SHOAL_API_HOST_H
#define SHOAL_API_HOST_H

#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/error.h"
#include "base/time.h"
#include "shoal/core.h"

/* The state of a log, blob or volume after a read. */
enum api_log_state {
    API_LOG_MORE, /* More data is ready; read again. */
    API_LOG_WAIT, /* No data yet; `on_more` is called when there is. */
    API_LOG_END,
};

struct api_host {
    void *context;
    struct core *core; /* Only for reading; input goes through `submit` and `report`. */
    const char *node_name;
    const char *version;    /* "0.1.0" */
    const char *commit;     /* Hex digits, then "-dirty" if the tree was modified. May be NULL. */
    const char *cluster_id; /* 32 hex digits. */
    const char *data_dir;

    struct instant (*now)(void *context);
    /* Returns the number of the current event loop iteration, so that long work can be spread over
     * iterations. */
    uint64_t (*iteration)(void *context);
    /* Returns true if the current iteration has already taken long. May be NULL. */
    bool (*is_iteration_busy)(void *context);
    /* Signals that `api_flush` has work, or that `api_deadline` has moved earlier. Must not reenter
     * the API. */
    void (*wake)(void *context);
    /* Writes a line to the agent's log. */
    void (*log)(void *context, const char *text);
    /* Generates cryptographically secure random bytes. */
    void (*random)(void *context, void *ret_data, size_t size_bytes);
    /* Submits a write. Calls `reply` exactly once, from the event loop. `object` is an encoded
     * `wire_object` and may be empty. */
    void (*submit)(void *context, const struct core_request *request,
                   void (*reply)(void *user, enum error_code code, const char *message,
                                 struct bytes object),
                   void *user);
    /* Steps the core with an event that has no reply. Like `submit`, it must not be called while an
     * effect is being executed, and it invalidates what was read from the core. */
    void (*report)(void *context, const struct event *event);

    const struct api_host_node *node;
    const struct api_host_peers *peers;
    const struct api_host_keys *keys;
    const struct api_host_logs *logs;
    const struct api_host_exec *exec;
    const struct api_host_dial *dial;
    const struct api_host_https *https;
    const struct api_host_usage *usage;
    const struct api_host_metrics *metrics;
    const struct api_host_images *images;
    const struct api_host_volumes *volumes;
    const struct api_host_ingress *ingress;
    const struct api_host_backup *backup;
    /* The agent's parts of features set these, and only their own routes use them. */
    const struct api_host_offsite *offsite;
    const struct api_host_exec *builds;
    /* POSTs JSON to a URL, which is a secret that no error repeats. Copies its arguments, and calls
     * `done` exactly once, possibly before returning. `error` is NULL for a 2xx response. */
    void (*post)(void *context, const char *url, struct bytes body,
                 void (*done)(void *user, const struct error *error), void *user);
};

#endif
