#include "src/node/runtime/policy/probe_thresholds.h"

#include "base/minmax.h"

/* A retry waits for a fraction of the time that has passed. The delay that it adds to a start is
 * then proportional to that start, and the number of retries is logarithmic. An exec probe starts
 * a process at the container's expense, so it is retried less often. */
#define NETWORK_DELAY_MS_MIN 20
#define NETWORK_DIVISOR      32
#define EXEC_DELAY_MS_MIN    100
#define EXEC_DIVISOR         4
#define EXEC_IDLE_FACTOR     4 /* Retries of a slow command run for at most a fifth of the time. */

uint64_t probe_retry_delay_ms(bool is_exec, uint64_t waited_ms, uint64_t took_ms)
{
    if (!is_exec)
        return max_u64(NETWORK_DELAY_MS_MIN, waited_ms / NETWORK_DIVISOR);
    return max_u64(max_u64(EXEC_DELAY_MS_MIN, waited_ms / EXEC_DIVISOR),
                   took_ms * EXEC_IDLE_FACTOR);
}

enum probe_verdict probe_count_add(struct probe_count *count, bool success,
                                   uint32_t success_threshold, uint32_t failure_threshold)
{
    count->successes = success ? count->successes + (count->successes < UINT32_MAX) : 0;
    count->failures = success ? 0 : count->failures + (count->failures < UINT32_MAX);
    if (success && count->successes >= success_threshold)
        count->verdict = PROBE_PASSED;
    if (!success && count->failures >= failure_threshold)
        count->verdict = PROBE_FAILED;
    return count->verdict;
}
