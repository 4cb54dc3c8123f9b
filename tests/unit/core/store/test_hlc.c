/* Tests the hybrid logical clock (proto/state.md 2). */
#include <check.h>
#include <stdlib.h>

#include "base/array.h"
#include "store/hlc.h"
#include "tests/unit/core/store/lib.h"

/* Fails if hlc_next() follows the wall clock backward. */
START_TEST(never_decreases_with_any_wall_clock)
{
    static const uint64_t walls[] = {5000, 5000, 4000, 0, 5001, 5001, 10, UINT64_MAX, 6000};
    struct hlc hlc = {.latest = 0};
    uint64_t before = 0;
    for (size_t i = 0; i < ARRAY_LENGTH(walls); i++) {
        uint64_t next = hlc_next(&hlc, walls[i]);
        ck_assert_uint_gt(next, before);
        before = next;
    }
    ck_assert_uint_eq(hlc_wall_ms(before), 6000);
}
END_TEST

START_TEST(follows_the_wall_clock_and_counts_within_a_millisecond)
{
    struct hlc hlc = {.latest = 0};
    ck_assert_uint_eq(hlc_next(&hlc, 7), 7U << 16);
    ck_assert_uint_eq(hlc_next(&hlc, 7), (7U << 16) + 1);
    ck_assert_uint_eq(hlc_next(&hlc, 8), 8U << 16);
}
END_TEST

START_TEST(version_time_continues_from_a_future_version_until_the_wall_clock_catches_up)
{
    const wall_ms_t wall_ms = HLC_WALL_MIN_MS;
    struct hlc hlc = {.latest = hlc_from_wall_ms(wall_ms + 100000)};
    hlc_anchor(&hlc, 0);
    struct instant now = {.boot_ms = 16000, .wall_ms = wall_ms + 16000};
    ck_assert_uint_eq(hlc_time_ms(&hlc, now), wall_ms + 115000);
    /* Local writes do not slow the clock down. */
    for (int i = 0; i < 1600; i++) {
        now.boot_ms++;
        (void)hlc_next(&hlc, hlc_time_ms(&hlc, now));
        hlc_anchor(&hlc, now.boot_ms);
    }
    ck_assert_uint_eq(hlc_wall_ms(hlc.latest), wall_ms + 116500);
    now = (struct instant){.boot_ms = 1600000, .wall_ms = wall_ms + 1600000};
    ck_assert_uint_eq(hlc_time_ms(&hlc, now), now.wall_ms);
}
END_TEST

START_TEST(a_full_counter_carries)
{
    struct hlc hlc = {.latest = (UINT64_C(7) << 16) + 65535};
    ck_assert_uint_eq(hlc_next(&hlc, 7), UINT64_C(8) << 16);
}
END_TEST

/* A run gossips versions and crashes before persisting them, and then the clock is set back. If
 * hlc_resume() added nothing, or the same offset in each run, two bodies could share one version
 * permanently. */
START_TEST(a_new_run_repeats_no_earlier_value)
{
    struct hlc before = {.latest = 0}, after = {.latest = 0};
    uint64_t stored = hlc_next(&before, WALL_0), told = 0;
    for (int i = 0; i < 60000; i++)
        told = hlc_next(&before, WALL_0);
    for (uint64_t generation = 1000; generation < 1020; generation++) {
        after.latest = 0;
        hlc_resume(&after, stored, generation);
        ck_assert_uint_gt(hlc_next(&after, WALL_0 - 1000), told);
        for (int i = 0; i < 60000; i++)
            told = hlc_next(&after, WALL_0 - 1000);
    }
    hlc_resume(&after, stored - 5, 1020);
    hlc_resume(&after, HLC_WALL_MAX_MS << 16, 1020);
    ck_assert_uint_gt(hlc_next(&after, WALL_0), HLC_WALL_MAX_MS << 16);
}
END_TEST

START_TEST(new_values_exceed_observed_ones)
{
    struct hlc hlc = {.latest = 0};
    uint64_t ahead_ms = 99;
    ck_assert(hlc_observe(&hlc, hlc_at(400), WALL_0, &ahead_ms));
    ck_assert_uint_eq(ahead_ms, 400);
    ck_assert_uint_eq(hlc_next(&hlc, WALL_0), hlc_at(400) + 1);
    /* The same value is no longer ahead. */
    ck_assert(hlc_observe(&hlc, hlc_at(400), WALL_0, &ahead_ms));
    ck_assert_uint_eq(ahead_ms, 0);
}
END_TEST

static const struct {
    uint64_t wall_ms, remote;
    bool accepted;
} bounds[] = {
    {WALL_0, (WALL_0 + HLC_AHEAD_MAX_MS) << 16, true},
    {WALL_0, (WALL_0 + HLC_AHEAD_MAX_MS + 1) << 16, false},
    {WALL_0, 1, true},
    {WALL_0, 0, false},
    {WALL_0, UINT64_MAX, false},
    {WALL_0, UINT64_C(1) << 63, false},
    /* An unset clock accepts everything up to HLC_WALL_MAX_MS. */
    {0, WALL_0 << 16, true},
    {UINT64_MAX, WALL_0 << 16, true},
    {0, HLC_WALL_MAX_MS << 16, true},
    {0, (HLC_WALL_MAX_MS + 1) << 16, false},
};

/* Each bound in hlc_observe() is covered by a row. */
START_TEST(far_ahead_is_rejected)
{
    struct hlc hlc = {.latest = 0};
    uint64_t ahead_ms = 0;
    ck_assert_int_eq(hlc_observe(&hlc, bounds[_i].remote, bounds[_i].wall_ms, &ahead_ms),
                     bounds[_i].accepted);
    ck_assert_uint_eq(hlc.latest, bounds[_i].accepted ? bounds[_i].remote : 0);
}
END_TEST

/* No sequence of packets can advance the clock to where hlc_next() asserts. */
START_TEST(cannot_be_driven_to_overflow)
{
    struct hlc hlc = {.latest = 0};
    uint64_t ahead_ms = 0, remote = hlc_at(0);
    while (hlc_observe(&hlc, remote, WALL_0, &ahead_ms))
        remote += HLC_AHEAD_MAX_MS << 16;
    ck_assert_uint_le(hlc_wall_ms(hlc.latest), HLC_WALL_MAX_MS);
    for (int i = 0; i < 100000; i++)
        hlc_next(&hlc, UINT64_MAX);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("core/store/hlc");
    TCase *tcase = tcase_create("hlc");
    suite_add_tcase(suite, tcase);
    tcase_add_test(tcase, never_decreases_with_any_wall_clock);
    tcase_add_test(tcase, follows_the_wall_clock_and_counts_within_a_millisecond);
    tcase_add_test(tcase,
                   version_time_continues_from_a_future_version_until_the_wall_clock_catches_up);
    tcase_add_test(tcase, a_full_counter_carries);
    tcase_add_test(tcase, a_new_run_repeats_no_earlier_value);
    tcase_add_test(tcase, new_values_exceed_observed_ones);
    tcase_add_loop_test(tcase, far_ahead_is_rejected, 0, ARRAY_LENGTH(bounds));
    tcase_add_test(tcase, cannot_be_driven_to_overflow);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
