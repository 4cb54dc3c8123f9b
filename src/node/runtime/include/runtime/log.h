/* Reads container logs. The shim writes <container>/<attempt>.log in the
 * CRI format `<rfc3339nano> stdout|stderr F|P <text>` and rotates it to <attempt>.log.1, .2 and so
 * on. A reader includes rotated files and follows across rotations and container restarts. */
#ifndef SHOAL_RUNTIME_LOG_H
#define SHOAL_RUNTIME_LOG_H

#include <stdint.h>

#include "base/buf.h"
#include "base/error.h"
#include "base/log_source.h"
#include "base/time.h"
#include "runtime/runtime.h"

struct runtime_log;

struct runtime_log_options {
    const char
        *container; /* NULL selects the only main container (ERROR_INVALID if there are several). */
    bool previous;  /* Read the log of the container's previous run. */
    /* Read all runs that have not been archived. `tail_lines` then applies to each. */
    bool all_attempts;
    bool follow;             /* At the end of the log, wait for more while the pod exists. */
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
/* Opens a log in an archive. Following is not supported. Fails with ERROR_NOT_FOUND, or with
 * ERROR_INVALID if the container is ambiguous. */
int runtime_log_open_archive(struct runtime *runtime, const char *namespace_name,
                             const char *archive, const struct runtime_log_options *options,
                             struct runtime_log **ret_log, struct error *error);
/* Reads about `size_bytes_max` from the log's files, and appends the selected text to `out`. */
int runtime_log_read(struct runtime_log *log, struct buf *out, size_t size_bytes_max,
                     enum runtime_log_state *ret_state, struct error *error);
/* Closes `log`, which may be NULL. Call before runtime_close(). */
void runtime_log_close(struct runtime_log *log);

/* Visits the logs of a namespace: those of its pods, of its retired pods, and then its archives,
 * newest first. If `after` is not NULL, continues after the source with that `cursor` or `archive`.
 * Returns false, without visiting anything, while the archives are being loaded. */
bool runtime_each_log(struct runtime *runtime, const char *namespace_name, const char *after,
                      log_source_visit visit, void *context);

struct log_usage runtime_log_usage(const struct runtime *runtime);
/* Returns true if the logs have a file system of their own, and it was almost full at the last
 * check. */
bool runtime_log_disk_is_low(const struct runtime *runtime);

#endif
