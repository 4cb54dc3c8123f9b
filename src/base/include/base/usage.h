/* Resource usage samples, which the runtime passes to metrics and autoscaling. */
#ifndef SHOAL_BASE_USAGE_H
#define SHOAL_BASE_USAGE_H

#include <stddef.h>
#include <stdint.h>

#include "base/time.h"

/* The resource usage of a container or node. */
struct usage {
    const char *name;       /* The container's name, or NULL for the node. */
    uint64_t window_ms;     /* The interval that `cpu_nano` covers; 0 if not yet measured. */
    wall_ms_t read_wall_ms; /* The end of that interval. */
    uint64_t cpu_nano;      /* Nanocores. */
    uint64_t cpu_ns;        /* Total CPU time since the start. */
    /* For a container, the working set, which excludes inactive file cache. */
    uint64_t memory_bytes;
    uint64_t processes_count;
    uint64_t cpu_milli_peak, memory_bytes_peak; /* Peaks in the last hour. */
};

struct pod_usage {
    const char *id, *name, *namespace_name;
    uint64_t received_bytes, sent_bytes; /* 0 with hostNetwork. */
    const struct usage *containers;      /* Running containers that were sampled. */
    size_t containers_count;
};

/* Number of samples in a pod's or node's one-hour history. Each covers the time since the last
 * sample. */
#define USAGE_POINTS_MAX 240

struct usage_point {
    uint32_t at_s; /* Wall clock time. */
    uint32_t cpu_milli;
    uint32_t memory_kib;
    uint32_t received, sent; /* Bytes per second. */
};

#endif
