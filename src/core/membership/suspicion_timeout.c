/* Computes how long a suspect has to refute its suspicion (Lifeguard 4.2). The timeout starts long,
 * and each independent confirmation shortens it. One slow node thus cannot get a healthy member
 * declared dead quickly, while a real failure, which all members confirm, is detected soon.
 *
 * With C confirmations out of K wanted, the timeout is the paper's:
 *
 *   max - (max - min) * log(1 + C) / log(1 + K)
 *
 * The minimum differs. Lifeguard's is several probe periods. Here a refutation spreads within tens
 * of milliseconds, so the minimum is 600 ms, plus 250 ms for each doubling of the cluster beyond
 * eight members. The maximum is six times the minimum, as in the paper. */
#include "base/assert.h"
#include "src/core/membership/table.h"

/* `confirmed_part[wanted][c]` is log(1 + c) / log(1 + wanted), in units of 1/65536. A table keeps
 * traces reproducible, because libm results can differ in the last bit between hosts. */
static const uint32_t confirmed_part[CONFIRMATIONS_MAX + 1][CONFIRMATIONS_MAX + 1] = {
    {0, 0, 0, 0},
    {0, 65536, 0, 0},
    {0, 41349, 65536, 0},
    {0, 32768, 51937, 65536},
};

uint32_t suspicion_timeout_ms(uint32_t min_ms, uint32_t max_ms, uint32_t confirmations,
                              uint32_t wanted)
{
    ASSERT(wanted <= CONFIRMATIONS_MAX && min_ms <= max_ms);
    if (confirmations > wanted)
        confirmations = wanted;
    uint64_t less = (uint64_t)(max_ms - min_ms) * confirmed_part[wanted][confirmations];
    return max_ms - (uint32_t)(less >> 16);
}

/* Returns log2(n) in units of 1/256, interpolated linearly between powers of two. */
static uint32_t log2_q8(size_t n)
{
    uint32_t exponent = 0;
    while (n >> (exponent + 1) != 0)
        exponent++;
    uint64_t rest = (uint64_t)n - ((uint64_t)1 << exponent);
    return exponent * 256 + (uint32_t)((rest << 8) >> exponent);
}

/* Returns the minimum suspicion timeout. Each doubling of the cluster adds one gossip round,
 * because a refutation takes that much longer to spread (proto/gossip.md 4.5). */
uint32_t suspicion_timeout_min_ms(const struct member_timing *timing, size_t live_count)
{
    if (live_count <= 8)
        return timing->suspicion_min_ms;
    return timing->suspicion_min_ms +
           (uint32_t)((uint64_t)timing->suspicion_step_ms * (log2_q8(live_count) - 3 * 256) / 256);
}

/* Returns how many confirmations reduce the suspicion timeout to its minimum. The suspect and its
 * first accuser cannot confirm, so a two-member cluster always waits the full timeout. */
uint32_t suspicion_confirmations_wanted(size_t live_count)
{
    if (live_count <= 2)
        return 0;
    return live_count - 2 < CONFIRMATIONS_MAX ? (uint32_t)(live_count - 2) : CONFIRMATIONS_MAX;
}
