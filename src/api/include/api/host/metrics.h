/* The agent's statistics, and the resource usage of this node and its pods. */
#ifndef SHOAL_API_HOST_METRICS_H
#define SHOAL_API_HOST_METRICS_H

#include "api/host.h"
#include "base/limit.h"
#include "base/usage.h"

/* One of the agent's statistics, shown by `gossip status` and /metrics. */
struct api_counter {
    const char *name; /* Lowercase letters, digits and underscores: "datagrams_in". */
    const char *help; /* A complete sentence. */
    uint64_t value;
    bool gauge; /* True if the value can decrease; otherwise it counts since agent start. */
};

/* The number of inbound datagrams or streams that were rejected for one reason. */
struct api_rejections {
    const char *what;   /* "datagrams", "streams" */
    const char *reason; /* "replayed", "unknown key" */
    uint64_t count;
};

struct api_process {
    uint64_t cpu_us; /* User plus system time. */
    uint64_t resident_bytes, virtual_bytes;
    uint64_t files_count, files_max; /* Open file descriptors. */
    boot_ms_t started_boot_ms;
};

/* Snapshots of this node's volumes, for any purpose, since the agent started. */
struct api_snapshot_stats {
    uint64_t taken_count, failures_count;
    uint64_t freezes_count, frozen_ms, longest_freeze_ms;
};

/* The last measurement of a volume on this node. */
struct api_volume_stats {
    const char *claim_key;
    uint64_t size_bytes, used_bytes;
};

struct api_host_usage {
    /* Reports the resource usage of each local pod, and of the whole node. */
    void (*each_pod)(void *context, void (*each)(void *user, const struct pod_usage *usage),
                     void *user);
    struct usage (*node)(void *context);
    /* Gets the last hour of usage for a pod, or for the node if `name` is NULL. Stores at most
     * USAGE_POINTS_MAX points after `since_s` (wall clock) and returns their number. */
    size_t (*history)(void *context, const char *namespace_name, const char *name, uint32_t since_s,
                      struct usage_point *ret_points);
    /* Returns a new array with the GPUs of a container, or of the node if `pod_id` is NULL. Each is
     * {"id", "model"} with whichever of "utilizationPercent", "memoryUsedBytes" and
     * "memoryTotalBytes" are known. They describe the whole card, even if pods share it. */
    json_t *(*gpus)(void *context, const char *pod_id, const char *container);
    /* Passes what a metrics adapter reported to the core, as an EVENT_METRIC. */
    void (*report_metric)(void *context, const json_t *report);
};

struct api_host_metrics {
    void (*measure_limits)(void *context, struct limits *ret_limits);
    void (*each_counter)(void *context, void (*each)(void *user, const struct api_counter *counter),
                         void *user);
    void (*each_rejection)(void *context,
                           void (*each)(void *user, const struct api_rejections *rejected),
                           void *user);
    void (*process)(void *context, struct api_process *ret_process);
    void (*snapshots)(void *context, struct api_snapshot_stats *ret_stats);
    void (*each_volume)(void *context,
                        void (*each)(void *user, const struct api_volume_stats *stats), void *user);
};

#endif
