/*
 * The last hour of a pod, or of the machine: 20 bytes for each reading, so less than 5 KB. Pure:
 * readings come from supervise/usage.c, every METER_STEP_MS.
 */
#ifndef SHOAL_RUNTIME_HOUR_H
#define SHOAL_RUNTIME_HOUR_H

#include <stddef.h>
#include <stdint.h>

#include "base/usage.h"

/* Zeroed: nothing was read yet. Invariant: count <= USAGE_POINTS_MAX, and next is the place of the
 * oldest once they are so many. */
struct hour {
    struct usage_point *points;
    size_t count, capacity, next;
    uint64_t last_ms, last_received_bytes, last_sent_bytes; /* of the reading before */
};

struct hour_reading {
    uint64_t cpu_milli, memory_kib;
    uint64_t received_bytes, sent_bytes; /* since the start */
};

void hour_add(struct hour *hour, uint64_t now_ms, const struct hour_reading *reading);
/* Those after `since_s` (wall clock), oldest first; returns their number. */
size_t hour_copy(const struct hour *hour, uint32_t since_s,
                 struct usage_point ret_points[static USAGE_POINTS_MAX]);
void hour_fini(struct hour *hour);

#endif
