/* What programs use of a machine: plain values, from the runtime to those who show or weigh them.
 */
#ifndef SHOAL_BASE_USAGE_H
#define SHOAL_BASE_USAGE_H

#include <stddef.h>
#include <stdint.h>

#include "base/time.h"

/* What a container or the machine uses. */
struct usage {
    const char *name;       /* of the container; NULL: the machine */
    uint64_t window_ms;     /* over which cpu_nano was measured; 0: nothing is known yet */
    wall_ms_t read_wall_ms; /* its end */
    uint64_t cpu_nano;      /* billionths of a core */
    uint64_t cpu_ns;        /* since the start */
    uint64_t memory_bytes;  /* of a container the working set: without inactive file cache */
    uint64_t processes_count;
    uint64_t cpu_milli_peak, memory_bytes_peak; /* in the last hour */
};

struct pod_usage {
    const char *id, *name, *namespace_name;
    uint64_t received_bytes, sent_bytes; /* 0 with host_network */
    const struct usage *containers;      /* that run, and were read */
    size_t containers_count;
};

/* One moment of the last hour of a pod or the machine, with what was used since the one before. */
#define USAGE_POINTS_MAX 240

struct usage_point {
    uint32_t at_s; /* wall clock */
    uint32_t cpu_milli;
    uint32_t memory_kib;
    uint32_t received, sent; /* bytes a second */
};

#endif
