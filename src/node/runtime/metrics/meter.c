#include "src/node/runtime/metrics/meter.h"

#include "base/assert.h"
#include "base/integer.h"
#include "base/memory.h"

static void keep(struct meter *meter, struct meter_point point)
{
    ASSERT(meter->points_count <= METER_POINTS_MAX);
    if (meter->points_count < METER_POINTS_MAX) {
        MEM_GROW(meter->points, meter->points_count, meter->points_capacity);
        meter->points[meter->points_count++] = point;
        return;
    }
    meter->points[meter->next] = point;
    meter->next = (meter->next + 1) % METER_POINTS_MAX;
}

void meter_add(struct meter *meter, uint64_t now_ms, uint64_t started_ms,
               const struct meter_reading *reading)
{
    uint64_t from_ms = meter->last_ms != 0 ? meter->last_ms : started_ms;
    uint64_t from_ns = meter->last_ms != 0 ? meter->last.cpu_ns : 0;
    if (now_ms <= from_ms) { /* The clock went backward, so no rate can be computed. */
        meter->last = *reading;
        meter->last_ms = now_ms;
        return;
    }
    uint64_t used_ns = reading->cpu_ns > from_ns ? reading->cpu_ns - from_ns : 0;
    meter->window_ms = now_ms - from_ms;
    meter->cpu_nano = used_ns * 1000 / meter->window_ms;
    meter->last = *reading;
    meter->last_ms = now_ms;
    keep(meter,
         (struct meter_point){.cpu_milli = saturate_u32((meter->cpu_nano + 999999) / 1000000),
                              .memory_kib = saturate_u32(reading->memory_bytes >> 10)});
}

void meter_restart(struct meter *meter)
{
    meter->last_ms = 0;
    meter->window_ms = 0;
    meter->cpu_nano = 0;
}

struct meter_point meter_peak(const struct meter *meter)
{
    struct meter_point peak = {.cpu_milli = 0};
    for (size_t i = 0; i < meter->points_count; i++) {
        if (meter->points[i].cpu_milli > peak.cpu_milli)
            peak.cpu_milli = meter->points[i].cpu_milli;
        if (meter->points[i].memory_kib > peak.memory_kib)
            peak.memory_kib = meter->points[i].memory_kib;
    }
    return peak;
}

void meter_fini(struct meter *meter)
{
    mem_free(meter->points);
    *meter = (struct meter){.points = NULL};
}
