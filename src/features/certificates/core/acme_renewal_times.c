/* Computes renewal times, backoff, Retry-After and the token buckets that limit a namespace's
 * orders. */
#include "src/features/certificates/core/acme_renewal_times.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/ascii.h"
#include "base/backoff.h"
#include "base/minmax.h"
#include "base/text.h"
#include "model/units/timestamp.h"

static uint64_t lifetime_of(struct validity validity)
{
    return validity.end_wall_ms - min_u64(validity.begin_wall_ms, validity.end_wall_ms);
}

wall_ms_t schedule_renewal(struct validity validity, const struct model_acme_request *request)
{
    uint64_t lifetime_ms = lifetime_of(validity), before_ms = lifetime_ms / 3;
    /* As in cert-manager, a duration that is not shorter than the lifetime has no effect. */
    if (request->renew_before_ms > 0 && request->renew_before_ms < lifetime_ms)
        before_ms = request->renew_before_ms;
    else if (request->renew_before_percent > 0)
        before_ms = lifetime_ms * request->renew_before_percent / 100;
    return validity.end_wall_ms - min_u64(before_ms, lifetime_ms * 2 / 3);
}

wall_ms_t schedule_warning(struct validity validity)
{
    return validity.end_wall_ms - min_u64(lifetime_of(validity) / 6, 14 * DAY_MS);
}

uint64_t schedule_poll_ms(uint64_t count)
{
    return backoff_ms(count / 4 + 1, SECOND_MS, MINUTE_MS);
}

/* Let's Encrypt allows five failed validations of a name at once, and then one per 12 minutes. */
struct backoff schedule_after_failure(uint64_t count)
{
    return (struct backoff){backoff_ms(2 * count - 1, MINUTE_MS, 8 * HOUR_MS),
                            count < 4 ? 5 * SECOND_MS : 15 * MINUTE_MS};
}

struct backoff schedule_after_error(uint64_t count)
{
    return (struct backoff){backoff_ms(count, 5 * SECOND_MS, 15 * MINUTE_MS), 5 * SECOND_MS};
}

/* Parses an IMF-fixdate, such as "Sun, 06 Nov 1994 08:49:37 GMT". */
static bool parse_http_date(const char *text, wall_ms_t *ret_wall_ms)
{
    static const char months[] = "JanFebMarAprMayJunJulAugSepOctNovDec";
    char timestamp[TIMESTAMP_TEXT_BYTES_MAX];
    unsigned month = 0;
    if (strlen(text) != 29 || !string_equal(text + 25, " GMT"))
        return false;
    while (month < 12 && strncmp(text + 8, &months[3 * month], 3) != 0)
        month++;
    TEXT_FORMAT(timestamp, "%.4s-%02u-%.2s%c%.8sZ", text + 12, month + 1, text + 5, 'T', text + 17);
    return timestamp_parse(timestamp, ret_wall_ms);
}

wall_ms_t schedule_retry_after(const char *text, wall_ms_t now_wall_ms)
{
    wall_ms_t wall_ms = 0;
    if (is_digit(text[0]))
        return now_wall_ms + min_u64(strtoull(text, NULL, 10), WEEK_MS / SECOND_MS) * SECOND_MS;
    return parse_http_date(text, &wall_ms) ? min_u64(wall_ms, now_wall_ms + WEEK_MS) : 0;
}

wall_ms_t bucket_take(struct bucket *bucket, wall_ms_t now_wall_ms)
{
    if (bucket->limit == 0)
        return WALL_MS_NEVER;
    wall_ms_t full_wall_ms = bucket->full_wall_ms;
    /* A time far in the future comes from a wrong clock. */
    if (full_wall_ms < now_wall_ms || full_wall_ms > now_wall_ms + 2 * bucket->period_ms)
        full_wall_ms = now_wall_ms;
    if (bucket->previous_limit != 0) /* Keep the number of missing tokens. */
        full_wall_ms = now_wall_ms + min_u64((full_wall_ms - now_wall_ms) * bucket->previous_limit /
                                                 bucket->limit,
                                             bucket->period_ms);
    full_wall_ms += bucket->period_ms / bucket->limit;
    if (full_wall_ms > now_wall_ms + bucket->period_ms)
        return full_wall_ms - bucket->period_ms;
    bucket->full_wall_ms = full_wall_ms;
    return 0;
}
