/* The times of the membership protocol on a LAN. For a member with a long round trip, the steps of
 * a probe, the ping and suspicion timeouts and `evict_hold_ms` grow in proportion. proto/gossip.md
 * 9 explains each value. */
#ifndef SHOAL_MEMBERSHIP_TIMING_H
#define SHOAL_MEMBERSHIP_TIMING_H

#include <stdint.h>

struct member_timing {
    uint32_t period_ms; /* Duration of a probe round. */
    /* Lower bound of the ping timeout, which is the smoothed RTT plus 4 deviations. */
    uint32_t timeout_min_ms;
    /* Upper bound of the ping timeout, also used before the first RTT sample. */
    uint32_t timeout_max_ms;
    uint32_t suspicion_min_ms; /* Suspicion timeout with all confirmations, for up to 8 members. */
    /* Added to the suspicion timeout each time the member count doubles beyond 8. */
    uint32_t suspicion_step_ms;
    /* Multiplies the suspicion timeout if no other member confirms it. */
    uint32_t suspicion_max_factor;
    uint32_t evict_hold_ms; /* Minimum time from the first missed ping to eviction. */
    /* Replaces `evict_hold_ms` if the host is up but the agent's port is closed. */
    uint32_t refused_hold_ms;
    /* Minimum time from death to eviction for a member that has announced a restart. */
    uint32_t restart_hold_ms;
    /* How long this node tries to reach a member of unknown status before declaring it dead. */
    uint32_t unknown_max_ms;
    uint32_t seed_retry_ms;    /* Interval between join attempts while alone. */
    uint32_t heal_interval_ms; /* Interval for retrying the seeds and two dead members. */
    uint32_t push_pull_min_ms; /* Initial interval between exchanges caused by differing views. */
    uint32_t push_pull_max_ms;
    uint32_t dead_memory_ms; /* How long dead and departed members are remembered. */
};

struct member_timing member_timing_lan(void);

#endif
