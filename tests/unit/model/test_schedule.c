/* Tests CronJob schedules: calendar rules, time zones and invalid schedules. */
#include <check.h>
#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/text.h"
#include "model/units/cron.h"
#include "model/units/timestamp.h"

#define YEAR_MINUTES ((uint64_t)366 * 24 * 60)

/* Converts a UTC time such as "2026-01-31T12:00" to minutes since the epoch. */
static uint64_t minute_of(const char *text)
{
    char full[TIMESTAMP_TEXT_BYTES_MAX];
    wall_ms_t wall_ms = 0;
    TEXT_FORMAT(full, "%s:00Z", text);
    ck_assert_msg(timestamp_parse(full, &wall_ms), "%s", text);
    return wall_ms / 60000;
}

static struct model_schedule schedule_of(const char *text, const char *zone)
{
    struct model_schedule schedule;
    struct error error = ERROR_INIT;
    ck_assert_msg(model_schedule_parse(text, &schedule, &error) == 0, "%s: %s", text,
                  error.message);
    ck_assert_msg(model_schedule_set_zone(&schedule, zone, &error) == 0, "%s", error.message);
    return schedule;
}

/* `next` is the first scheduled time after `after`. */
static const struct {
    const char *schedule, *zone, *after, *next;
} dates[] = {
    {"* * * * *", "", "2026-12-31T23:59", "2027-01-01T00:00"},
    {"*/15 * * * *", "", "2026-03-01T10:01", "2026-03-01T10:15"},
    {"5/20 * * * *", "", "2026-03-01T10:26", "2026-03-01T10:45"},
    {"10-20/5,50 8 * * *", "", "2026-03-01T08:20", "2026-03-01T08:50"},
    {"0 2 * * *", "", "2026-02-28T02:00", "2026-03-01T02:00"},
    {"@monthly", "", "2026-11-30T12:00", "2026-12-01T00:00"},
    {"@yearly", "", "2026-01-01T00:00", "2027-01-01T00:00"},
    {"@weekly", "", "2026-12-24T12:00", "2026-12-27T00:00"},
    {"0 9 * * MON-fri", "", "2026-12-25T09:00", "2026-12-28T09:00"},
    {"0 0 29 2 *", "", "2024-02-29T00:00", "2028-02-29T00:00"},
    {"0 0 29 2 *", "", "2096-02-29T00:00", "2104-02-29T00:00"},
    {"0 0 31 * *", "", "2026-03-31T00:00", "2026-05-31T00:00"},
    /* Day of month and day of week are alternatives, unless one of them is "*". */
    {"0 0 13 * 5", "", "2026-02-06T00:00", "2026-02-13T00:00"},
    {"0 0 13 * 5", "", "2026-02-13T00:00", "2026-02-20T00:00"},
    {"0 0 13 * *", "", "2026-02-13T00:00", "2026-03-13T00:00"},
    {"0 0 */2 * 5", "", "2026-02-13T00:00", "2026-02-15T00:00"},
    /* Berlin is one hour ahead of UTC in winter, two in summer. */
    {"0 2 * * *", "Europe/Berlin", "2026-01-01T01:00", "2026-01-02T01:00"},
    {"0 2 * * *", "Europe/Berlin", "2026-07-01T00:00", "2026-07-02T00:00"},
    /* 2:30 is skipped on 2026-03-29 and occurs twice on 2026-10-25. */
    {"30 2 * * *", "Europe/Berlin", "2026-03-28T01:30", "2026-03-30T00:30"},
    {"30 2 * * *", "Europe/Berlin", "2026-10-24T00:30", "2026-10-25T00:30"},
    {"30 2 * * *", "Europe/Berlin", "2026-10-25T00:30", "2026-10-25T01:30"},
    {"30 2 * * *", "Europe/Berlin", "2026-10-25T01:30", "2026-10-26T01:30"},
    {"0 0 * * *", "America/New_York", "2026-12-31T05:00", "2027-01-01T05:00"},
    {"0 12 * * *", "Australia/Sydney", "2026-01-01T01:00", "2026-01-02T01:00"},
    {"0 12 * * *", "Australia/Sydney", "2026-07-01T02:00", "2026-07-02T02:00"},
    {"50 3 * * *", "Pacific/Chatham", "2026-09-25T15:05", "2026-09-26T14:05"},
    {"0 0 * * *", "Asia/Kolkata", "2026-01-01T18:30", "2026-01-02T18:30"},
    {"0 0 * * *", "Etc/GMT-14", "2026-01-01T10:00", "2026-01-02T10:00"},
};

START_TEST(a_schedule_has_known_dates)
{
    const struct model_schedule schedule = schedule_of(dates[_i].schedule, dates[_i].zone);
    uint64_t after = minute_of(dates[_i].after), next = minute_of(dates[_i].next);
    char text[TIMESTAMP_TEXT_BYTES_MAX];
    uint64_t found = model_schedule_first(&schedule, after, after + 9 * YEAR_MINUTES);
    ck_assert_msg(found == next, "%s %s: %s", dates[_i].schedule, dates[_i].zone,
                  timestamp_format(found * 60000, text));
    ck_assert_uint_eq(model_schedule_last(&schedule, after, next), next);
    ck_assert_uint_eq(model_schedule_last(&schedule, after, next - 1), 0);
    ck_assert_uint_eq(model_schedule_first(&schedule, after, next - 1), 0);
}
END_TEST

/* Compares the search, which skips ahead, with a check of every minute. */
START_TEST(no_time_is_missed_in_a_year)
{
    static const char *const schedules[][2] = {
        {"7 0,23 * * *", "Europe/Dublin"},   {"*/20 1-3 * 3,4,9,10 *", "Australia/Lord_Howe"},
        {"0 0 1 * *", "America/Santiago"},   {"59 23 28-31 * *", "Asia/Jerusalem"},
        {"0 3 * * sun", "Pacific/Chatham"},  {"30 0 * 4,10 *", "Africa/Cairo"},
        {"15 12 */5 2-11/3 sat", "Etc/UTC"},
    };
    const struct model_schedule schedule = schedule_of(schedules[_i][0], schedules[_i][1]);
    uint64_t begin = minute_of("2027-12-31T00:00"), end = begin + YEAR_MINUTES, due = begin;
    uint64_t count = 0;
    for (uint64_t minute = begin + 1; minute <= end; minute++) {
        if (model_schedule_first(&schedule, minute - 1, minute) == 0)
            continue;
        ck_assert_uint_eq(model_schedule_first(&schedule, due, end), minute);
        ck_assert_uint_eq(model_schedule_last(&schedule, begin, minute - 1),
                          due == begin ? 0 : due);
        due = minute;
        count++;
    }
    ck_assert_uint_ge(count, 12);
    ck_assert_uint_eq(model_schedule_first(&schedule, due, end), 0);
}
END_TEST

START_TEST(invalid_schedules_are_rejected)
{
    static const struct {
        const char *schedule, *message;
    } cases[] = {
        {"", "is missing the minute"},
        {"* * * *", "is missing the day of the week"},
        {"* * * * * *", "more than five"},
        {"60 * * * *", "'60' is not a valid minute"},
        {"* 24 * * *", "'24' is not a valid hour"},
        {"* * 0 * *", "'0' is not a valid day of the month"},
        {"* * * 13 *", "'13' is not a valid month"},
        {"* * * * 7", "'7' is not a valid day of the week"},
        {"5-1 * * * *", "'5-1' is not a valid minute"},
        {"*/0 * * * *", "'*/0' is not a valid minute"},
        {"1, * * * *", "'1,' is not a valid minute"},
        {"1- * * * *", "'1-' is not a valid minute"},
        {"-1 * * * *", "'-1' is not a valid minute"},
        {"1x * * * *", "'1x' is not a valid minute"},
        {"99999999999999999999 * * * *", "is not a valid minute"},
        {"* * * janu *", "'janu' is not a valid month"},
        {"0 0 30 2 *", "never runs"},
        {"0 0 31 4,6,9,11 *", "never runs"},
        {"@every 5m", "*/5 * * * *"},
        {"TZ=UTC 0 0 * * *", "timeZone"},
    };
    for (size_t i = 0; i < ARRAY_LENGTH(cases); i++) {
        struct model_schedule schedule;
        struct error error = ERROR_INIT;
        ck_assert_msg(model_schedule_parse(cases[i].schedule, &schedule, &error) < 0, "%s",
                      cases[i].schedule);
        ck_assert_msg(strstr(error.message, cases[i].message) != NULL, "%s: %s", cases[i].schedule,
                      error.message);
    }
}
END_TEST

START_TEST(unknown_zones_are_rejected)
{
    static const char *const wrong[] = {
        "Berlin", "europe/berlin",    "Local", "Europe/Berlin ",
        " ",      "Africa/Casablanca" /* Follows the lunar calendar. */};
    struct model_schedule schedule = schedule_of("@daily", "Europe/Berlin");
    for (size_t i = 0; i < ARRAY_LENGTH(wrong); i++) {
        struct error error = ERROR_INIT;
        ck_assert_msg(model_schedule_set_zone(&schedule, wrong[i], &error) < 0, "%s", wrong[i]);
    }
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("model/schedule");
    TCase *tcase = tcase_create("schedule");
    tcase_add_loop_test(tcase, a_schedule_has_known_dates, 0, (int)ARRAY_LENGTH(dates));
    tcase_add_loop_test(tcase, no_time_is_missed_in_a_year, 0, 7);
    tcase_add_test(tcase, invalid_schedules_are_rejected);
    tcase_add_test(tcase, unknown_zones_are_rejected);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
