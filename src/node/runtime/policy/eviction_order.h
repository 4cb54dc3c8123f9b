/* Selects pods to evict, like the kubelet (pkg/kubelet/eviction): any pod over its own disk limit,
 * a pod that causes disk pressure, and the lowest-ranked pod when memory is low. */
#ifndef SHOAL_RUNTIME_POLICY_EVICTION_ORDER_H
#define SHOAL_RUNTIME_POLICY_EVICTION_ORDER_H

#include <stddef.h>
#include <stdint.h>

/* A container (writable layer and logs) or an emptyDir volume. */
struct evict_part {
    const char *name;
    bool is_volume;
    uint64_t limit_bytes; /* 0 for no limit. */
    uint64_t used_bytes;
};

struct evict_pod {
    const char *id;
    struct evict_part *parts;
    size_t parts_count;
    uint64_t files_count;
    uint64_t request_bytes;
    uint64_t grown_bytes, grown_files_count; /* Since disk pressure began. */
    bool is_terminating; /* Already evicted or stopping, so its space counts as free. */
};

/* File system statistics. */
struct evict_disk {
    uint64_t total_bytes, free_bytes;
    uint64_t total_files, free_files;    /* `total_files` is 0 if unlimited. */
    uint64_t trash_bytes, trash_files;   /* Space and files in the trash. */
    uint64_t volume_bytes, volume_files; /* What persistent volumes use beyond their requests. */
};

bool evict_is_low(const struct evict_disk *disk);

/* Returns true, with a message in `why`, if the pod exceeds one of its limits. */
bool evict_beyond_limit(const struct evict_pod *pod, char *why, size_t why_bytes);
/* Returns how much the pod can grow before it reaches a limit, or UINT64_MAX if it has none. */
uint64_t evict_spare_bytes(const struct evict_pod *pod);

/* Returns the bytes of all parts. */
uint64_t evict_used_bytes(const struct evict_pod *pod);
/* Returns the index of the pod to evict under disk pressure: of those that are a cause of it
 * (docs/adr/0194), the one that is furthest above its request. Returns `count` if there is none, or
 * if enough space is or will be free. */
size_t evict_largest(const struct evict_disk *disk, const struct evict_pod *pods, size_t count,
                     char *why, size_t why_bytes);

/* ---- Memory */

/* The state of a node condition; zero-initialize. */
struct evict_pressure {
    bool is_active;
    uint64_t low_ms; /* When the resource was last low. */
};

/* Records an observation, on a monotonic clock. The condition ends five minutes after the resource
 * was last low. Returns true if `is_active` changed. */
bool evict_pressure_update(struct evict_pressure *pressure, bool is_low, uint64_t now_ms);

struct evict_memory_pod {
    const char *id;
    uint64_t used_bytes; /* Without page cache. */
    uint64_t request_bytes;
    int32_t priority;
    bool is_evicted; /* About to be killed, so its memory counts as available. */
};

/* A period in which memory is low at every check. Zero-initialize it whenever enough is available.
 */
struct memory_shortage {
    uint64_t available_bytes, threshold_bytes; /* Set these before each call. */
    /* The most that evicted pods have used since `period_ms`, and in the period before. */
    uint64_t evicted_bytes, earlier_evicted_bytes;
    uint64_t period_ms;
};

/* Returns the index of the pod to evict, with a message in `why`. Pods that exceed their request go
 * first, then those of lower priority, then those with more usage relative to their request.
 * Returns `count` if enough memory is or will be available, or if no pod may be evicted. What
 * evicted pods have freed still counts for a few seconds, because `available_bytes` may lag. */
size_t evict_choose_for_memory(struct memory_shortage *shortage, uint64_t now_ms,
                               const struct evict_memory_pod *pods, size_t count, char *why,
                               size_t why_bytes);

#endif
