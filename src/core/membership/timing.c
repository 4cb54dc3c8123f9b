/* The default timing of the membership protocol, which assumes a LAN. protocol_time.c scales it for
 * members with long round trips. */
#include "membership/timing.h"

#define SECONDS_MS 1000u
#define DAY_MS     (24u * 3600u * SECONDS_MS)

/* proto/gossip.md 9 explains each value. */
struct member_timing member_timing_lan(void)
{
    return (struct member_timing){
        .period_ms = 500,
        .timeout_min_ms = 50,
        .timeout_max_ms = 200,
        .suspicion_min_ms = 600,
        .suspicion_step_ms = 250,
        .suspicion_max_factor = 6,
        .evict_hold_ms = 1000,
        .refused_hold_ms = 2000,
        .restart_hold_ms = 10 * SECONDS_MS,
        .unknown_max_ms = 30 * SECONDS_MS,
        .seed_retry_ms = 1 * SECONDS_MS,
        .heal_interval_ms = 5 * SECONDS_MS,
        .push_pull_min_ms = 1 * SECONDS_MS,
        .push_pull_max_ms = 30 * SECONDS_MS,
        .dead_memory_ms = DAY_MS,
    };
}
