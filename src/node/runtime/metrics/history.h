/* One hour of usage history for a pod or the node, at 20 bytes per sample (under 5 KB).
 * metrics/usage.c adds a sample every METER_STEP_MS. */
#ifndef SHOAL_RUNTIME_METRICS_HISTORY_H
#define SHOAL_RUNTIME_METRICS_HISTORY_H

#include <stddef.h>
#include <stdint.h>

#include "base/usage.h"

/* A ring buffer of at most USAGE_POINTS_MAX points. Once it is full, `next` indexes the oldest.
 * Zero-initialize it. */
struct history {
    struct usage_point *points;
    size_t count, capacity, next;
    /* Time and counters of the previous sample. */
    uint64_t last_ms, last_received_bytes, last_sent_bytes;
};

struct history_reading {
    uint64_t cpu_milli, memory_kib;
    uint64_t received_bytes, sent_bytes; /* Cumulative byte counts. */
};

void history_add(struct history *history, uint64_t now_ms, const struct history_reading *reading);
/* Copies the points after `since_s` (wall clock), oldest first, and returns their number. */
size_t history_copy(const struct history *history, uint32_t since_s,
                    struct usage_point ret_points[static USAGE_POINTS_MAX]);
void history_fini(struct history *history);

#endif
