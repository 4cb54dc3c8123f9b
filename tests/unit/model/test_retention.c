/* Tests which off-site backups stay, and compares that with the rule of version 0.4.0. */
#include <check.h>

#include "base/array.h"
#include "base/buf.h"
#include "model/units/timestamp.h"
#include "src/features/backups/model/retention.h"

#define HOUR      UINT64_C(3600000)
#define DAY       (24 * HOUR)
#define START     UINT64_C(1748746800000) /* 2025-06-01, a Sunday, at 03:00 */
#define MARKS_MAX 256
#define SERIES    7

static struct model_backup_retention retention;
static struct model_backup_record record;
static struct model_backup_mark items[MARKS_MAX];
static struct model_backup_marks marks;
static enum model_backup_verdict verdicts[MARKS_MAX];
static uint64_t random_state;

static void setup(void)
{
    retention = model_backup_retention_initial(NULL, true);
    record = (struct model_backup_record){.series = SERIES};
    marks = (struct model_backup_marks){.items = items};
}

/* Stores a backup and removes the expired ones. Returns how many it has removed. */
static size_t back_up(wall_ms_t run_wall_ms, bool is_requested)
{
    size_t count = 0;
    const struct model_backup_mark mark = {.series = SERIES,
                                           .sequence = ++record.sequence,
                                           .run_wall_ms = run_wall_ms,
                                           .is_requested = is_requested};
    ck_assert_uint_lt(marks.count, MARKS_MAX);
    model_backup_count_damaged_day(&record, marks, &mark);
    items[marks.count++] = mark;
    model_backup_judge(&record, &retention, marks, verdicts);
    for (size_t i = 0; i < marks.count; i++)
        if (verdicts[i] != MODEL_BACKUP_EXPIRED)
            items[count++] = items[i];
    const size_t removed_count = marks.count - count;
    marks.count = count;
    return removed_count;
}

static void back_up_daily(uint64_t first_day, uint64_t count)
{
    for (uint64_t day = first_day; day < first_day + count; day++)
        (void)back_up(START + day * DAY, false);
}

static bool has(uint64_t sequence)
{
    for (size_t i = 0; i < marks.count; i++)
        if (items[i].sequence == sequence)
            return true;
    return false;
}

static uint64_t random_below(uint64_t bound)
{
    random_state = random_state * UINT64_C(6364136223846793005) + UINT64_C(1442695040888963407);
    return (random_state >> 33) % bound;
}

START_TEST(the_default_keeps_days_weeks_and_months)
{
    buf_auto_t dates = BUF_INIT;
    char time[TIMESTAMP_TEXT_BYTES_MAX];
    back_up_daily(0, 500); /* Until 2026-10-13, a Tuesday. */
    for (size_t i = 0; i < marks.count; i++)
        buf_printf(&dates, "%.5s ", timestamp_format(items[i].run_wall_ms, time) + 5);
    ck_assert_str_eq(buf_text(&dates),
                     "10-01 11-01 12-01 01-01 02-01 03-01 04-01 05-01 06-01 07-01 08-01 "
                     "08-24 08-31 09-01 09-07 09-14 09-21 09-28 09-30 10-01 10-02 10-03 10-04 "
                     "10-05 10-06 10-07 10-08 10-09 10-10 10-11 10-12 10-13 ");
}
END_TEST

START_TEST(the_default_always_reaches_back_a_year)
{
    back_up_daily(0, 366);
    for (uint64_t day = 366; day < 1500; day++) {
        back_up_daily(day, 1);
        ck_assert_uint_le(items[0].run_wall_ms, START + (day - 365) * DAY);
        ck_assert_uint_le(marks.count, 14 + 8 + 13);
    }
}
END_TEST

START_TEST(requests_never_change_which_scheduled_backups_stay)
{
    wall_ms_t expected[MARKS_MAX];
    size_t count = 0;
    for (int has_requests = 0; has_requests < 2; has_requests++) {
        setup();
        if (_i == 1)
            retention = (struct model_backup_retention){.last_count = 3};
        for (uint64_t day = 0; day < 450; day++) {
            back_up_daily(day, 1);
            for (uint64_t n = has_requests ? random_below(20) : 0; n > 0; n--)
                (void)back_up(START + day * DAY + random_below(DAY), true);
        }
        size_t scheduled_count = 0;
        for (size_t i = 0; i < marks.count; i++)
            if (!has_requests)
                expected[count++] = items[i].run_wall_ms;
            else if (!items[i].is_requested)
                ck_assert_uint_eq(items[i].run_wall_ms, expected[scheduled_count++]);
        ck_assert(!has_requests || scheduled_count == count);
    }
    ck_assert_uint_le(marks.count, _i == 1 ? 2 * 3 : 2 * (14 + 14 + 8 + 13));
}
END_TEST

/* After an outage, or with a clock that is wrong in either direction. */
static const int64_t jumps_days[] = {330, 19 * 365, -24 * 365, -90};

START_TEST(a_jump_in_time_counts_as_one_period)
{
    back_up_daily(0, 500);
    /* At most one daily, one weekly and one monthly backup, as on any day. */
    ck_assert_uint_le(back_up(START + (uint64_t)(500 + jumps_days[_i]) * DAY, false), 3);
    for (int i = 0; i < 50; i++) { /* The clock goes back and forth. */
        (void)back_up(START + 499 * DAY, false);
        (void)back_up(START + (uint64_t)(500 + jumps_days[_i]) * DAY, false);
    }
    for (uint32_t month = 11; month < 11 + 12; month++) {
        const struct timestamp_date first = {
            .year = 2025 + (month - 1) / 12, .month = (month - 1) % 12 + 1, .day = 1, .hour = 3};
        ck_assert(has(1 + (timestamp_join(&first) * 1000 - START) / DAY));
    }
}
END_TEST

static void check(bool has_new_damage)
{
    record.damage[0] = 'x';
    model_backup_note_checked(&record, MODEL_BACKUP_SAMPLE_ALL, has_new_damage, START);
}

START_TEST(damage_is_final_after_14_days_of_scheduled_backups)
{
    if (_i == 1)
        retention = (struct model_backup_retention){.last_count = 1};
    back_up_daily(0, 100);
    check(true);
    for (uint64_t day = 100; day < 120; day++)
        (void)back_up(START + day * DAY, true);
    for (uint64_t day = 500; day < 513; day++) /* After an outage. */
        for (uint64_t hour = 0; hour < 20; hour++) {
            (void)back_up(START + day * DAY + hour * HOUR, hour % 2 == 1);
            check(false);
        }
    ck_assert(!model_backup_damage_is_final(&record));
    back_up_daily(513, 1);
    ck_assert(model_backup_damage_is_final(&record));
    check(true);
    ck_assert(!model_backup_damage_is_final(&record));
}
END_TEST

START_TEST(an_incomplete_backup_is_not_kept_for_its_period)
{
    back_up_daily(0, 100);
    items[0].is_incomplete = true;
    back_up_daily(100, 1);
    ck_assert(!has(1) && has(31));
}
END_TEST

/* ---- The rule of 0.4.0, which this must never exceed */

static bool expired_in_0_4_0(size_t index)
{
    const struct model_backup_mark *mark = &items[index];
    size_t newer_count = 0;
    bool is_suspect = record.damage[0] != '\0' && record.good_sequence <= record.suspect_sequence;
    if (is_suspect || record.series == 0 || mark->series != record.series ||
        mark->sequence == record.good_sequence || mark->sequence == record.cycle_sequence)
        return false;
    for (size_t i = 0; i < marks.count; i++)
        newer_count += items[i].series == mark->series && items[i].sequence > mark->sequence;
    return newer_count >= retention.last_count;
}

/* Any order, repeated numbers, several series, and dates that span 60 years. */
static void generate_repository(void)
{
    const uint64_t span_ms = DAY << random_below(15);
    marks.count = random_below(40);
    for (size_t i = 0; i < marks.count; i++)
        items[i] = (struct model_backup_mark){.series = random_below(8) / 3,
                                              .sequence = random_below(50),
                                              .run_wall_ms = span_ms / 1000 * random_below(1400),
                                              .is_requested = random_below(3) == 0,
                                              .is_incomplete = random_below(8) == 0};
    record = (struct model_backup_record){.series = random_below(3),
                                          .good_sequence = random_below(50),
                                          .cycle_sequence = random_below(50),
                                          .suspect_sequence = random_below(50),
                                          .damage = {random_below(4) == 0 ? 'x' : '\0'}};
    retention = (struct model_backup_retention){.last_count = 1 + (uint32_t)random_below(8)};
    for (size_t i = 0; i < MODEL_BACKUP_PERIODS_COUNT; i++)
        retention.period_counts[i] = (uint32_t)(random_below(2) * random_below(5));
}

START_TEST(nothing_expires_that_0_4_0_kept)
{
    size_t expired_count = 0;
    for (int round = 0; round < 20000; round++) {
        generate_repository();
        model_backup_judge(&record, &retention, marks, verdicts);
        for (size_t i = 0; i < marks.count; i++) {
            const bool is_kept_by_both =
                verdicts[i] == MODEL_BACKUP_CURRENT || verdicts[i] == MODEL_BACKUP_FOREIGN;
            if (is_kept_by_both == expired_in_0_4_0(i))
                ck_abort_msg("round %d, backup %zu: verdict %d", round, i, verdicts[i]);
            expired_count += verdicts[i] == MODEL_BACKUP_EXPIRED;
        }
    }
    ck_assert_uint_gt(expired_count, 1000);
}
END_TEST

START_TEST(settings_and_backups_of_0_4_0_mean_what_they_did)
{
    struct model_backup_plan plan;
    json_auto_t *settings = json_pack("{s:s, s:i}", "schedule", "@daily", "keep", 3);
    ck_assert_int_eq(model_backup_plan_decode(settings, &plan, &ERROR_INIT), 0);
    /* The same options on a new cluster, and no options beside an agent of 0.4.0. */
    ck_assert_uint_eq(model_backup_retention_initial(settings, true).period_counts[0], 0);
    ck_assert_uint_eq(model_backup_retention_initial(NULL, false).period_counts[0], 0);
    retention = plan.retention;
    back_up_daily(0, 100);
    for (int i = 0; i < 10; i++)
        (void)back_up(START + 100 * DAY, true);
    ck_assert(marks.count == 6 && has(98) && has(99) && has(100));
}
END_TEST

START_TEST(settings_change_only_the_counts_that_they_name)
{
    static const char *const invalid[] = {"{\"keep\":0}", "{\"keep\":\"3\"}", "{\"periods\":3}",
                                          "{\"periods\":{\"daily\":-1}}",
                                          "{\"periods\":{\"monthly\":1001}}"};
    json_auto_t *changes = json_pack("{s:i, s:{s:i}}", "keep", 48, "periods", "weekly", 0);
    json_auto_t *expected =
        json_pack("{s:i, s:{s:i, s:i}}", "keep", 48, "periods", "daily", 14, "monthly", 13);
    json_auto_t *stored = json_object();
    ck_assert_int_eq(model_backup_retention_read(changes, &retention, &ERROR_INIT), 0);
    model_backup_retention_write(&retention, stored);
    ck_assert(json_equal(stored, expected));
    model_backup_retention_write(&(struct model_backup_retention){.last_count = 1}, stored);
    ck_assert_ptr_null(json_object_get(stored, "periods")); /* It would prevent a rollback. */
    for (size_t i = 0; i < ARRAY_LENGTH(invalid); i++) {
        json_auto_t *json = json_loads(invalid[i], 0, NULL);
        ck_assert_int_eq(model_backup_retention_read(json, &retention, &ERROR_INIT), -1);
    }
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("model/retention");
    TCase *tcase = tcase_create("all");
    tcase_set_timeout(tcase, 60);
    tcase_add_checked_fixture(tcase, setup, NULL);
    tcase_add_test(tcase, the_default_keeps_days_weeks_and_months);
    tcase_add_test(tcase, the_default_always_reaches_back_a_year);
    tcase_add_loop_test(tcase, requests_never_change_which_scheduled_backups_stay, 0, 2);
    tcase_add_loop_test(tcase, a_jump_in_time_counts_as_one_period, 0, 4);
    tcase_add_loop_test(tcase, damage_is_final_after_14_days_of_scheduled_backups, 0, 2);
    tcase_add_test(tcase, an_incomplete_backup_is_not_kept_for_its_period);
    tcase_add_test(tcase, nothing_expires_that_0_4_0_kept);
    tcase_add_test(tcase, settings_and_backups_of_0_4_0_mean_what_they_did);
    tcase_add_test(tcase, settings_change_only_the_counts_that_they_name);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
