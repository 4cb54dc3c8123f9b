/* Tracks the CPU rate and memory usage of a container or the node, and their peaks over the last
 * hour. Samples come from metrics/usage.c. */
#ifndef SHOAL_RUNTIME_METRICS_METER_H
#define SHOAL_RUNTIME_METRICS_METER_H

#include <stddef.h>
#include <stdint.h>

/* The sampling interval, same as metrics-server. */
#define METER_STEP_MS 15000
/* One hour of samples. */
#define METER_POINTS_MAX 240

struct meter_reading {
    uint64_t cpu_ns; /* Cumulative CPU time. */
    uint64_t memory_bytes;
    uint64_t processes_count;
};

struct meter_point {
    uint32_t cpu_milli; /* Millicores. */
    uint32_t memory_kib;
};

/* Usage samples; zero-initialize. `points` is a ring buffer of at most METER_POINTS_MAX. Once it is
 * full, `next` indexes the oldest point. */
struct meter {
    struct meter_reading last;
    uint64_t last_ms;   /* 0 if there is no sample since the last restart. */
    uint64_t cpu_nano;  /* Nanocores, averaged over `window_ms`. */
    uint64_t window_ms; /* 0 until a rate is known. */
    struct meter_point *points;
    size_t points_count, points_capacity, next;
};

/* Adds a sample. `started_ms` is when the counters were zero, and is used for the first rate. Both
 * times use the same clock. */
void meter_add(struct meter *meter, uint64_t now_ms, uint64_t started_ms,
               const struct meter_reading *reading);
/* Resets the counters but keeps the history. */
void meter_restart(struct meter *meter);
/* Returns the peak CPU and peak memory of the last hour. */
struct meter_point meter_peak(const struct meter *meter);
void meter_fini(struct meter *meter);

#endif
