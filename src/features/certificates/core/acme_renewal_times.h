/* When to renew, warn, poll and retry, and when a namespace may order. */
#ifndef SHOAL_CERTIFICATES_CORE_ACME_RENEWAL_TIMES_H
#define SHOAL_CERTIFICATES_CORE_ACME_RENEWAL_TIMES_H

#include "base/time.h"
#include "src/features/certificates/model/acme.h"

#define SECOND_MS     ((uint64_t)1000)
#define MINUTE_MS     (60 * SECOND_MS)
#define HOUR_MS       (60 * MINUTE_MS)
#define DAY_MS        (24 * HOUR_MS)
#define WEEK_MS       (7 * DAY_MS)
#define WALL_MS_NEVER UINT64_MAX

/* The validity period of a certificate. Both times are 0 if there is no certificate. */
struct validity {
    wall_ms_t begin_wall_ms, end_wall_ms;
};

/* Returns the time of renewal: after two thirds of the lifetime unless `request` sets another, but
 * never during the first third. */
wall_ms_t schedule_renewal(struct validity validity, const struct model_acme_request *request);
/* Returns the time from which the expiry is reported. A timely renewal comes before it. */
wall_ms_t schedule_warning(struct validity validity);

/* Returns the wait after the `count`th poll of an order. */
uint64_t schedule_poll_ms(uint64_t count);

struct backoff {
    uint64_t wait_ms;
    uint64_t least_ms; /* The wait if someone has edited the Ingress or the issuer since. */
};
/* These return the backoff after the `count`th consecutive failed order, or temporary error. */
struct backoff schedule_after_failure(uint64_t count);
struct backoff schedule_after_error(uint64_t count);

/* Parses a Retry-After header (RFC 9110 10.2.3). Returns a time at most a week from now, or 0 if
 * the header is invalid. */
wall_ms_t schedule_retry_after(const char *text, wall_ms_t now_wall_ms);

/* A token bucket that holds `limit` tokens and refills completely in `period_ms`. Its state is the
 * time at which it will be full. */
struct bucket {
    uint64_t limit, period_ms;
    wall_ms_t full_wall_ms;
    uint64_t previous_limit; /* The limit when `full_wall_ms` was set, or 0 if it was `limit`. */
};
/* Takes a token and returns 0. If there is none, returns when there will be, or WALL_MS_NEVER. */
wall_ms_t bucket_take(struct bucket *bucket, wall_ms_t now_wall_ms);

#endif
