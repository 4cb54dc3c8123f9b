/* Tests renewal times, backoff, Retry-After and token buckets. */
#include "src/features/certificates/core/acme_renewal_times.h"

#include <check.h>

#include "base/array.h"

#define NOW UINT64_C(784111000000) /* 1994-11-06T08:36:40Z */

START_TEST(renews_after_two_thirds_unless_told_otherwise)
{
    static const struct {
        struct model_acme_request request;
        uint64_t day;
    } cases[] = {
        {{.issuer = ""}, 60},
        {{.renew_before_ms = 10 * DAY_MS}, 80},
        {{.renew_before_percent = 50}, 45},
        {{.renew_before_ms = 90 * DAY_MS}, 60},
        {{.renew_before_ms = 89 * DAY_MS}, 30},
        {{.renew_before_percent = 99}, 30},
    };
    const struct validity validity = {NOW, NOW + 90 * DAY_MS};
    for (size_t i = 0; i < ARRAY_LENGTH(cases); i++)
        ck_assert_uint_eq(schedule_renewal(validity, &cases[i].request),
                          NOW + cases[i].day * DAY_MS);
    ck_assert_uint_eq(schedule_warning(validity), NOW + 76 * DAY_MS);
    ck_assert_uint_eq(schedule_warning((struct validity){NOW, NOW + 6 * DAY_MS}), NOW + 5 * DAY_MS);
    ck_assert_uint_eq(schedule_renewal((struct validity){NOW, 5}, &cases[0].request), 5);
}
END_TEST

/* Let's Encrypt allows five failed validations per name and hour, as a token bucket. */
START_TEST(failures_stay_within_the_limit_of_lets_encrypt)
{
    struct bucket bucket = {.limit = 5, .period_ms = HOUR_MS};
    wall_ms_t now_wall_ms = NOW;
    for (uint64_t count = 1; count < 1000; count++) {
        const struct backoff backoff = schedule_after_failure(count);
        ck_assert_uint_eq(bucket_take(&bucket, now_wall_ms), 0);
        ck_assert_uint_le(backoff.wait_ms, 8 * HOUR_MS);
        now_wall_ms += _i == 0 ? backoff.wait_ms : backoff.least_ms;
    }
}
END_TEST

START_TEST(parses_retry_after)
{
    ck_assert_uint_eq(schedule_retry_after("120", NOW), NOW + 2 * MINUTE_MS);
    ck_assert_uint_eq(schedule_retry_after("99999999999999999999999", NOW), NOW + WEEK_MS);
    ck_assert_uint_eq(schedule_retry_after("Sun, 06 Nov 1994 08:49:37 GMT", NOW), NOW + 777000);
    ck_assert_uint_eq(schedule_retry_after("Sun, 06 Nov 2994 08:49:37 GMT", NOW), NOW + WEEK_MS);
    ck_assert_uint_eq(schedule_retry_after("Sun, 06 Xxx 1994 08:49:37 GMT", NOW), 0);
    ck_assert_uint_eq(schedule_retry_after("-1", NOW), 0);
    ck_assert_uint_eq(schedule_retry_after("", NOW), 0);
}
END_TEST

START_TEST(a_bucket_refills_evenly_and_forgets_a_wrong_clock)
{
    struct bucket bucket = {.limit = 2, .period_ms = HOUR_MS};
    ck_assert_uint_eq(bucket_take(&bucket, NOW), 0);
    ck_assert_uint_eq(bucket_take(&bucket, NOW), 0);
    ck_assert_uint_eq(bucket_take(&bucket, NOW), NOW + HOUR_MS / 2);
    ck_assert_uint_eq(bucket_take(&bucket, NOW + HOUR_MS / 2), 0);
    ck_assert_uint_eq(bucket_take(&bucket, NOW - WEEK_MS), 0);
    bucket.limit = 0;
    ck_assert_uint_eq(bucket_take(&bucket, NOW), WALL_MS_NEVER);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("features/certificates/schedule");
    TCase *tcase = tcase_create("all");
    tcase_add_test(tcase, renews_after_two_thirds_unless_told_otherwise);
    tcase_add_loop_test(tcase, failures_stay_within_the_limit_of_lets_encrypt, 0, 2);
    tcase_add_test(tcase, parses_retry_after);
    tcase_add_test(tcase, a_bucket_refills_evenly_and_forgets_a_wrong_clock);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed_count = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed_count == 0 ? 0 : 1;
}
