/* Reads container logs. The shim writes DATA_DIR/pods/<id>/logs/<container>/<attempt>.log in the
 * CRI format `<rfc3339nano> stdout|stderr F|P <text>` and rotates it to <attempt>.log.1, .2 and so
 * on. A reader includes rotated files and follows across rotations and container restarts. */
#ifndef SHOAL_RUNTIME_LOG_H
#define SHOAL_RUNTIME_LOG_H

#include <stdbool.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/error.h"
#include "base/time.h"
#include "runtime/runtime.h"

struct runtime_log;

struct runtime_log_options {
    const char
        *container; /* NULL selects the only main container (ERROR_INVALID if there are several). */
    bool previous;  /* Read the log of the container's previous run. */
    bool follow;    /* At the end of the log, wait for more while the pod exists. */
    bool timestamps;         /* Prefix each line with its timestamp. */
    int64_t tail_lines;      /* -1 for all lines. */
    wall_ms_t since_wall_ms; /* 0 for all lines. */
    uint64_t limit_bytes;    /* 0 for no limit. */
};

enum runtime_log_state {
    RUNTIME_LOG_MORE, /* More data is available. */
    RUNTIME_LOG_WAIT, /* No data yet; wait for `on_more`. */
    RUNTIME_LOG_END,
};

/* Opens a log. `on_more` may be NULL unless following. Fails with ERROR_NOT_FOUND if the pod,
 * container or previous attempt does not exist. */
int runtime_log_open(struct runtime *runtime, const char *pod_id,
                     const struct runtime_log_options *options, void (*on_more)(void *user),
                     void *user, struct runtime_log **ret_log, struct error *error);
/* Opens the log of a pod that was recently removed from this node. Following is not supported.
 * Fails with ERROR_NOT_FOUND if the log was not retained. */
int runtime_log_open_removed(struct runtime *runtime, const char *namespace_name, const char *name,
                             const struct runtime_log_options *options,
                             struct runtime_log **ret_log, struct error *error);
/* Returns when the last pod with this name was removed, or 0 if no log is retained. */
wall_ms_t runtime_log_removed_at(const struct runtime *runtime, const char *namespace_name,
                                 const char *name);
/* Appends up to about `size_bytes_max` of text to `out`. */
int runtime_log_read(struct runtime_log *log, struct buf *out, size_t size_bytes_max,
                     enum runtime_log_state *ret_state, struct error *error);
/* Closes `log`, which may be NULL. Call before runtime_close(). */
void runtime_log_close(struct runtime_log *log);

#endif
