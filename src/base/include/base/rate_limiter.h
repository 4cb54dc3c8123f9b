/* Limits the request rate and the open requests of each client address, like nginx's limit_req with
 * "nodelay" and limit_conn. Rates use the generic cell rate algorithm (ITU-T I.371), which is
 * equivalent to nginx's leaky bucket. An IPv6 /64 counts as one address. */
#ifndef SHOAL_BASE_RATE_LIMITER_H
#define SHOAL_BASE_RATE_LIMITER_H

#include <stddef.h>
#include <stdint.h>

/* Maximum clients without an open request that are remembered, at about 110 bytes each. Beyond it,
 * the one that has been idle longest is forgotten, as in nginx. */
#define RATE_LIMITER_IDLE_MAX 65536

/* 0 means no limit. The rates and the multiplier must be below 1,000,000. */
struct rate_limits {
    uint64_t zone; /* Clients are counted separately in each zone. */
    uint32_t per_second, per_minute;
    /* A client may be ahead of a rate by this many seconds or minutes. */
    uint32_t burst_multiplier;
    uint32_t open_requests;
};

static inline bool rate_limits_exist(const struct rate_limits *limits)
{
    return limits->per_second > 0 || limits->per_minute > 0 || limits->open_requests > 0;
}

struct rate_limiter;
struct rate_client;

struct rate_limiter *rate_limiter_new(void);
void rate_limiter_free(struct rate_limiter *limiter); /* No request may be open. */

/* Counts a new request. Returns NULL if it exceeds a limit. Otherwise pass the result to
 * `rate_limiter_end` when the request ends. O(log clients). */
struct rate_client *rate_limiter_begin(struct rate_limiter *limiter,
                                       const struct rate_limits *limits,
                                       const uint8_t ip[static 16], uint64_t now_ms);
void rate_limiter_end(struct rate_limiter *limiter, struct rate_client *client);

/* Frees some of the clients that are no longer ahead of any rate. Call it periodically. */
void rate_limiter_sweep(struct rate_limiter *limiter, uint64_t now_ms);
size_t rate_limiter_idle_count(const struct rate_limiter *limiter);

#endif
