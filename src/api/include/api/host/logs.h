/* The logs of this node's pods. */
#ifndef SHOAL_API_HOST_LOGS_H
#define SHOAL_API_HOST_LOGS_H

#include "api/host.h"

struct api_log_options {
    const char *container; /* NULL selects the pod's only container. */
    bool follow, previous, timestamps;
    int64_t tail_lines;      /* -1 for all lines. */
    wall_ms_t since_wall_ms; /* 0 for the whole log. */
    uint64_t limit_bytes;    /* 0 for no limit. */
};

struct api_host_logs {
    /* Opens the logs of a pod on this node. */
    int (*open)(void *context, const uint8_t pod_uid[static 16],
                const struct api_log_options *options, void (*on_more)(void *user), void *user,
                void **ret_log, struct error *error);
    /* Opens the logs of a deleted pod. `terminated_at` returns the time when that pod terminated,
     * or 0 if this node does not have its logs. */
    int (*open_terminated)(void *context, const char *namespace_name, const char *name,
                           const struct api_log_options *options, void **ret_log,
                           struct error *error);
    wall_ms_t (*terminated_at)(void *context, const char *namespace_name, const char *name);
    int (*read)(void *context, void *log, struct buf *out, size_t size_bytes_max,
                enum api_log_state *ret_state, struct error *error);
    void (*close)(void *context, void *log);
};

#endif
