#include "hour.h"

#include "base/assert.h"
#include "base/memory.h"

static uint32_t limited(uint64_t value)
{
    return value < UINT32_MAX ? (uint32_t)value : UINT32_MAX;
}

/* Returns the rate per second. A counter that decreased was reset. */
static uint32_t rate(uint64_t now, uint64_t before, uint64_t window_ms)
{
    uint64_t grown = now >= before ? now - before : now;
    return window_ms > 0 ? limited(grown * 1000 / window_ms) : 0;
}

void hour_add(struct hour *hour, uint64_t now_ms, const struct hour_reading *reading)
{
    uint64_t window_ms = hour->last_ms != 0 && now_ms > hour->last_ms ? now_ms - hour->last_ms : 0;
    const struct usage_point point = {
        .at_s = (uint32_t)(now_ms / 1000),
        .cpu_milli = limited(reading->cpu_milli),
        .memory_kib = limited(reading->memory_kib),
        .received = rate(reading->received_bytes, hour->last_received_bytes, window_ms),
        .sent = rate(reading->sent_bytes, hour->last_sent_bytes, window_ms),
    };
    hour->last_ms = now_ms;
    hour->last_received_bytes = reading->received_bytes;
    hour->last_sent_bytes = reading->sent_bytes;
    ASSERT(hour->count <= USAGE_POINTS_MAX);
    if (hour->count < USAGE_POINTS_MAX) {
        MEM_GROW(hour->points, hour->count, hour->capacity);
        hour->points[hour->count++] = point;
        return;
    }
    hour->points[hour->next] = point;
    hour->next = (hour->next + 1) % USAGE_POINTS_MAX;
}

size_t hour_copy(const struct hour *hour, uint32_t since_s,
                 struct usage_point ret_points[static USAGE_POINTS_MAX])
{
    size_t count = 0;
    for (size_t i = 0; i < hour->count; i++) {
        const struct usage_point *point = &hour->points[(hour->next + i) % hour->count];
        if (point->at_s > since_s)
            ret_points[count++] = *point;
    }
    return count;
}

void hour_fini(struct hour *hour)
{
    mem_free(hour->points);
    *hour = (struct hour){.points = NULL};
}
