#include "src/node/runtime/metrics/history.h"

#include "base/assert.h"
#include "base/integer.h"
#include "base/memory.h"

/* Returns a counter's rate per second. A decrease means that the counter was reset. */
static uint32_t rate(uint64_t now, uint64_t before, uint64_t window_ms)
{
    uint64_t grown = now >= before ? now - before : now;
    return window_ms > 0 ? saturate_u32(grown * 1000 / window_ms) : 0;
}

void history_add(struct history *history, uint64_t now_ms, const struct history_reading *reading)
{
    uint64_t window_ms =
        history->last_ms != 0 && now_ms > history->last_ms ? now_ms - history->last_ms : 0;
    const struct usage_point point = {
        .at_s = (uint32_t)(now_ms / 1000),
        .cpu_milli = saturate_u32(reading->cpu_milli),
        .memory_kib = saturate_u32(reading->memory_kib),
        .received = rate(reading->received_bytes, history->last_received_bytes, window_ms),
        .sent = rate(reading->sent_bytes, history->last_sent_bytes, window_ms),
    };
    history->last_ms = now_ms;
    history->last_received_bytes = reading->received_bytes;
    history->last_sent_bytes = reading->sent_bytes;
    ASSERT(history->count <= USAGE_POINTS_MAX);
    if (history->count < USAGE_POINTS_MAX) {
        MEM_GROW(history->points, history->count, history->capacity);
        history->points[history->count++] = point;
        return;
    }
    history->points[history->next] = point;
    history->next = (history->next + 1) % USAGE_POINTS_MAX;
}

size_t history_copy(const struct history *history, uint32_t since_s,
                    struct usage_point ret_points[static USAGE_POINTS_MAX])
{
    size_t count = 0;
    for (size_t i = 0; i < history->count; i++) {
        const struct usage_point *point = &history->points[(history->next + i) % history->count];
        if (point->at_s > since_s)
            ret_points[count++] = *point;
    }
    return count;
}

void history_fini(struct history *history)
{
    mem_free(history->points);
    *history = (struct history){.points = NULL};
}
