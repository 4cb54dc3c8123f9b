/* The logs of this node's pods. */
#ifndef SHOAL_API_HOST_LOGS_H
#define SHOAL_API_HOST_LOGS_H

#include "api/host.h"
#include "base/log_source.h"

struct api_log_options {
    const char *container; /* NULL selects the pod's only container. */
    bool follow, previous, timestamps;
    bool all_attempts;       /* Include the container's earlier runs that have not been archived. */
    int64_t tail_lines;      /* -1 for all lines. */
    wall_ms_t since_wall_ms; /* 0 for the whole log. */
    uint64_t limit_bytes;    /* 0 for no limit. */
};

struct api_host_logs {
    /* Opens the logs of a pod on this node. */
    int (*open)(void *context, const uint8_t pod_uid[static 16],
                const struct api_log_options *options, void (*on_more)(void *user), void *user,
                void **ret_log, struct error *error);
    int (*open_archive)(void *context, const char *namespace_name, const char *archive,
                        const struct api_log_options *options, void **ret_log, struct error *error);
    /* Visits the logs of a namespace's pods, and then its archives, newest first. If `after` is not
     * NULL, visits only the archives that follow that one. Returns false if they are not known yet.
     */
    bool (*each)(void *context, const char *namespace_name, const char *after,
                 log_source_visit visit, void *user);
    /* Reads about `size_bytes_max`. May append nothing and still report API_LOG_MORE. */
    int (*read)(void *context, void *log, struct buf *out, size_t size_bytes_max,
                enum api_log_state *ret_state, struct error *error);
    void (*close)(void *context, void *log);
    struct log_usage (*usage)(void *context);
};

#endif
