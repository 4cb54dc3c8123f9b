#include "routing/upload_window.h"

#include <string.h>

#include "base/minmax.h"

/* A window grows if half of it is delivered within this time, and shrinks otherwise. It exceeds the
 * round-trip time of a satellite link. */
#define PERIOD_MS 1000
/* Faster than TCP's slow start, so that the window is not what holds a new connection back. */
#define GROWTH_FACTOR 4

/* A connection's limit allows 80 MB/s at a round-trip time of 50 ms. The total is half of the
 * proxy's budget for buffers. */
const size_t upload_pool_bytes_max[UPLOAD_LEVELS_COUNT] = {[UPLOAD_CONNECTION] = (size_t)4 << 20,
                                                           [UPLOAD_NAMESPACE] = (size_t)16 << 20,
                                                           [UPLOAD_TOTAL] = (size_t)24 << 20};

void upload_window_init(struct upload_window *window, uint64_t now_ms)
{
    *window =
        (struct upload_window){.wanted_bytes = UPLOAD_WINDOW_BYTES_MIN, .period_start_ms = now_ms};
}

void upload_window_note(struct upload_window *window, size_t size_bytes, uint64_t now_ms)
{
    window->period_bytes += size_bytes;
    if (now_ms - window->period_start_ms > PERIOD_MS)
        window->wanted_bytes = window->wanted_bytes / 2 > UPLOAD_WINDOW_BYTES_MIN
                                   ? window->wanted_bytes / 2
                                   : UPLOAD_WINDOW_BYTES_MIN;
    else if (window->period_bytes >= window->wanted_bytes / 2)
        window->wanted_bytes =
            min_u64(GROWTH_FACTOR * window->wanted_bytes, upload_pool_bytes_max[UPLOAD_CONNECTION]);
    else
        return;
    window->period_start_ms = now_ms;
    window->period_bytes = 0;
}

static void charge(struct upload_window *window, size_t size_bytes)
{
    for (size_t i = 0; i < UPLOAD_LEVELS_COUNT && window->pools[i] != NULL; i++)
        window->pools[i]->charged_bytes += size_bytes - window->charged_bytes;
    window->charged_bytes = size_bytes;
}

void upload_window_release(struct upload_window *window)
{
    charge(window, 0);
    for (size_t i = 0; i < UPLOAD_LEVELS_COUNT && window->pools[i] != NULL; i++)
        window->pools[i]->uploads_count--;
    memset(window->pools, 0, sizeof(window->pools));
}

/* Returns the most that the window may be charged now. */
static size_t allowance(const struct upload_window *window)
{
    size_t size_bytes = window->wanted_bytes - UPLOAD_WINDOW_BYTES_MIN;
    for (size_t i = 0; i < UPLOAD_LEVELS_COUNT && window->pools[i] != NULL; i++) {
        const struct upload_pool *pool = window->pools[i];
        size_t others_bytes = pool->charged_bytes - window->charged_bytes;
        size_bytes = min_u64(size_bytes, upload_pool_bytes_max[i] / pool->uploads_count);
        size_bytes = min_u64(size_bytes, upload_pool_bytes_max[i] - others_bytes);
    }
    return size_bytes;
}

size_t upload_window_refill(struct upload_window *window,
                            struct upload_pool *const pools[static UPLOAD_LEVELS_COUNT],
                            size_t promised_bytes)
{
    if (window->wanted_bytes > UPLOAD_WINDOW_BYTES_MIN && window->pools[0] == NULL)
        for (size_t i = 0; i < UPLOAD_LEVELS_COUNT; i++) {
            window->pools[i] = pools[i];
            pools[i]->uploads_count++;
        }
    size_t allowed_bytes = allowance(window), size_bytes = UPLOAD_WINDOW_BYTES_MIN + allowed_bytes;
    /* Updating in steps of an eighth keeps the window nearly full with few frames. */
    if (promised_bytes <= size_bytes - size_bytes / 8) {
        charge(window, allowed_bytes);
        return size_bytes - promised_bytes;
    }
    /* A promise cannot be taken back, so a window shrinks only as the body is delivered. */
    charge(window, min_u64(window->charged_bytes,
                           promised_bytes - min_u64(promised_bytes, UPLOAD_WINDOW_BYTES_MIN)));
    if (window->wanted_bytes == UPLOAD_WINDOW_BYTES_MIN && window->charged_bytes == 0)
        upload_window_release(window);
    return 0;
}
