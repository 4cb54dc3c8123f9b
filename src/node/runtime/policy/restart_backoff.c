#include "src/node/runtime/policy/restart_backoff.h"

#include "base/backoff.h"

uint32_t backoff_after(struct backoff *backoff, const struct backoff_limits *limits,
                       uint64_t ran_ms)
{
    if (ran_ms >= limits->reset_ms)
        backoff->next_ms = 0;
    uint32_t delay_ms = backoff->next_ms;
    backoff->next_ms = (uint32_t)backoff_next_ms(delay_ms, limits->initial_ms, limits->max_ms);
    return delay_ms;
}
