/* Exponential backoff: pauses that double from `first_ms` up to `max_ms`. Callers add any jitter.
 */
#ifndef SHOAL_BASE_BACKOFF_H
#define SHOAL_BASE_BACKOFF_H

#include <stdint.h>

/* Returns the pause after one of `last_ms`, which is 0 before the first. */
static inline uint64_t backoff_next_ms(uint64_t last_ms, uint64_t first_ms, uint64_t max_ms)
{
    const uint64_t next_ms = last_ms == 0 ? first_ms : last_ms > max_ms / 2 ? max_ms : 2 * last_ms;
    return next_ms < max_ms ? next_ms : max_ms;
}

/* Returns the pause after that many consecutive failures; 0 for none. */
static inline uint64_t backoff_ms(uint64_t failures_count, uint64_t first_ms, uint64_t max_ms)
{
    uint64_t pause_ms = 0;
    for (uint64_t i = 0; i < failures_count && i <= 64; i++)
        pause_ms = backoff_next_ms(pause_ms, first_ms, max_ms);
    return pause_ms;
}

#endif
