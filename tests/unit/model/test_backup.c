/* Tests when off-site backups are due, and which ones expire. */
#include <check.h>
#include <string.h>

#include "base/memory.h"
#include "model/validation/canonical.h"
#include "src/features/backups/model/retention.h"

#define MINUTE   UINT64_C(60000)
#define HOUR     (60 * MINUTE)
#define DAY      (24 * HOUR)
#define MIDNIGHT UINT64_C(1748736000000) /* 2025-06-01 */
#define KEEP     3

static struct model_backup_plan plan;
static struct model_backup_record record;
static struct model_backup_mark items[64];
static struct model_backup_marks marks;
static uint64_t next_series;
static bool is_confirmed;

static void setup(void)
{
    struct error error = ERROR_INIT;
    json_t *settings =
        json_pack("{s:s, s:s, s:i}", "url", "/backups", "schedule", "0 3 * * *", "keep", KEEP);
    ck_assert_int_eq(model_backup_plan_decode(settings, &plan, &error), 0);
    json_decref(settings);
    record = (struct model_backup_record){.node = 0};
    marks = (struct model_backup_marks){.items = items};
    next_series = 100;
    is_confirmed = false;
}

/* Does what a node does: stores a backup, and removes the expired ones. */
static void back_up_as(struct model_backup_record *own, uint64_t epoch, wall_ms_t now)
{
    struct model_backup_mark mark = {.subject = 7, .epoch = epoch, .series = next_series++};
    enum model_backup_verdict verdicts[64];
    size_t count = 0;
    model_backup_begin(&plan, MODEL_BACKUP_RUN, 1, now, own);
    mark.run_wall_ms = model_backup_run_time(&plan, now);
    model_backup_place(own, marks, is_confirmed, &mark);
    items[marks.count++] = mark;
    own->series = mark.series;
    own->sequence = mark.sequence;
    own->begun_wall_ms = now;
    model_backup_end(MODEL_BACKUP_RUN, NULL, own);
    model_backup_judge(own, &plan.retention, marks, verdicts);
    for (size_t i = 0; i < marks.count; i++)
        if (verdicts[i] != MODEL_BACKUP_EXPIRED)
            items[count++] = items[i];
    marks.count = count;
}

static void back_up_daily(struct model_backup_record *own, uint64_t first_day, uint64_t count)
{
    for (uint64_t day = first_day; day < first_day + count; day++)
        back_up_as(own, 0, MIDNIGHT + day * DAY + 3 * HOUR);
}

static void verify(bool is_damaged, bool has_new_damage, wall_ms_t now)
{
    model_backup_begin(&plan, MODEL_BACKUP_VERIFY, 1, now, &record);
    strcpy(record.damage, is_damaged ? "damaged" : "");
    model_backup_note_checked(&record, MODEL_BACKUP_SAMPLE_ALL, has_new_damage, now);
}

static void expect_sequences(const char *expected)
{
    struct buf text = BUF_INIT;
    for (size_t i = 0; i < marks.count; i++)
        buf_printf(&text, "%s%d", i > 0 ? " " : "", (int)items[i].sequence);
    ck_assert_str_eq(buf_text(&text), expected);
    buf_fini(&text);
}

#define EXPECT_DUE(now, task) ck_assert_int_eq(model_backup_due(&plan, &record, (now)), (task))

START_TEST(missed_times_cause_one_backup)
{
    EXPECT_DUE(MIDNIGHT, MODEL_BACKUP_RUN);
    back_up_as(&record, 0, MIDNIGHT);
    EXPECT_DUE(MIDNIGHT, MODEL_BACKUP_VERIFY);
    verify(false, false, MIDNIGHT);
    EXPECT_DUE(MIDNIGHT + 3 * HOUR - 1, MODEL_BACKUP_IDLE);
    EXPECT_DUE(MIDNIGHT + 3 * HOUR, MODEL_BACKUP_RUN);
    ck_assert(!model_backup_is_late(&plan, &record, 0, MIDNIGHT + DAY));
    ck_assert(model_backup_is_late(&plan, &record, 0, MIDNIGHT + DAY + 3 * HOUR));
    back_up_as(&record, 0, MIDNIGHT + 5 * DAY);
    EXPECT_DUE(MIDNIGHT + 5 * DAY, MODEL_BACKUP_VERIFY);
    verify(false, false, MIDNIGHT + 5 * DAY);
    EXPECT_DUE(MIDNIGHT + 5 * DAY + MINUTE, MODEL_BACKUP_IDLE);
}
END_TEST

START_TEST(a_time_from_a_wrong_clock_delays_nothing)
{
    back_up_as(&record, 0, MIDNIGHT + 7000 * DAY);
    verify(false, false, MIDNIGHT + 7000 * DAY);
    record.failures_count = 1;
    EXPECT_DUE(MIDNIGHT, MODEL_BACKUP_RUN);
    back_up_as(&record, 0, MIDNIGHT);
    EXPECT_DUE(MIDNIGHT, MODEL_BACKUP_VERIFY);
    ck_assert_uint_eq(items[model_backup_newest(marks, 7, UINT64_MAX)].sequence, 2);
}
END_TEST

START_TEST(failures_back_off_until_something_changes)
{
    model_backup_begin(&plan, MODEL_BACKUP_RUN, 1, MIDNIGHT, &record);
    record.failures_count = 3;
    EXPECT_DUE(MIDNIGHT + 4 * MINUTE - 1, MODEL_BACKUP_IDLE);
    EXPECT_DUE(MIDNIGHT + 4 * MINUTE, MODEL_BACKUP_RUN);
    record.failures_count = UINT64_MAX;
    EXPECT_DUE(MIDNIGHT + HOUR, MODEL_BACKUP_RUN);
    plan.requests[MODEL_BACKUP_RUN] = MIDNIGHT << 16;
    EXPECT_DUE(MIDNIGHT, MODEL_BACKUP_RUN);
    model_backup_begin(&plan, MODEL_BACKUP_RUN, 1, MIDNIGHT, &record);
    EXPECT_DUE(MIDNIGHT, MODEL_BACKUP_IDLE);
    plan.version++;
    EXPECT_DUE(MIDNIGHT, MODEL_BACKUP_RUN);
}
END_TEST

START_TEST(only_the_schedule_makes_a_backup_scheduled)
{
    ck_assert(model_backup_is_scheduled(&plan, &record, MIDNIGHT));
    back_up_as(&record, 0, MIDNIGHT);
    verify(false, false, MIDNIGHT);
    plan.requests[MODEL_BACKUP_RUN] = (MIDNIGHT + HOUR) << 16;
    model_backup_begin(&plan, MODEL_BACKUP_RUN, 1, MIDNIGHT + HOUR, &record);
    model_backup_end(MODEL_BACKUP_RUN, "full", &record);
    EXPECT_DUE(MIDNIGHT + 2 * HOUR, MODEL_BACKUP_RUN);
    ck_assert(!model_backup_is_scheduled(&plan, &record, MIDNIGHT + 2 * HOUR));
    /* No other backup follows one that is requested when the schedule is due. */
    plan.requests[MODEL_BACKUP_RUN] = (MIDNIGHT + 3 * HOUR) << 16;
    ck_assert(model_backup_is_scheduled(&plan, &record, MIDNIGHT + 3 * HOUR));
}
END_TEST

START_TEST(the_newest_and_the_verified_backup_stay)
{
    back_up_daily(&record, 0, 2);
    verify(false, false, MIDNIGHT + 2 * DAY);
    back_up_daily(&record, 7000, 2);
    back_up_daily(&record, 2, 2);
    expect_sequences("2 4 5 6");
}
END_TEST

START_TEST(nothing_expires_until_a_backup_after_damage_is_verified)
{
    back_up_daily(&record, 0, 3);
    verify(true, true, MIDNIGHT + 3 * DAY);
    verify(true, false, MIDNIGHT + 3 * DAY);
    back_up_daily(&record, 3, 2);
    expect_sequences("1 2 3 4 5");
    EXPECT_DUE(MIDNIGHT + 5 * DAY, MODEL_BACKUP_VERIFY);
    verify(true, false, MIDNIGHT + 5 * DAY);
    back_up_daily(&record, 5, 1);
    expect_sequences("4 5 6");
}
END_TEST

/* A new cluster or PVC has no record, and a cluster that was set back has an old one. Fails without
 * the count of unknown backups in model_backup_place(). */
START_TEST(another_history_removes_nothing)
{
    struct model_backup_record other = {.node = 0};
    back_up_daily(&record, 0, 1);
    if (_i == 1)
        other = record;
    back_up_daily(&record, 1, 2);
    back_up_daily(&other, 3, 5);
    expect_sequences("1 2 3 6 7 8");
}
END_TEST

START_TEST(a_lost_record_continues_the_series)
{
    back_up_daily(&record, 0, 2);
    struct model_backup_record before = record;
    back_up_daily(&record, 2, 1);
    back_up_daily(&before, 3, 2);
    expect_sequences("3 4 5");
}
END_TEST

START_TEST(a_former_node_does_not_displace_its_successor)
{
    back_up_daily(&record, 0, 1);
    struct model_backup_record former = record;
    back_up_as(&record, 1, MIDNIGHT + DAY + 3 * HOUR);
    back_up_daily(&former, 2, 4);
    expect_sequences("1 2 4 5 6");
    ck_assert_uint_eq(items[model_backup_newest(marks, 7, UINT64_MAX)].sequence, 2);
    ck_assert_uint_eq(items[model_backup_newest(marks, 7, MIDNIGHT + DAY)].sequence, 1);
    ck_assert_uint_eq(model_backup_newest(marks, 8, UINT64_MAX), marks.count);
}
END_TEST

START_TEST(a_cluster_that_was_set_back_before_a_failover_has_the_newest_backup)
{
    back_up_daily(&record, 0, 1);
    struct model_backup_record old = record;
    back_up_as(&record, 9, MIDNIGHT + DAY + 3 * HOUR);
    is_confirmed = true;
    back_up_daily(&old, 2, 1);
    ck_assert_uint_eq(items[model_backup_newest(marks, 7, UINT64_MAX)].sequence, 3);
    back_up_daily(&old, 3, 3);
    expect_sequences("1 2 4 5 6");

    /* A later failover still excludes the former node. */
    struct model_backup_record former = old;
    back_up_as(&old, 2, MIDNIGHT + 6 * DAY + 3 * HOUR);
    is_confirmed = false;
    back_up_daily(&former, 7, 1);
    ck_assert_uint_eq(items[model_backup_newest(marks, 7, UINT64_MAX)].sequence, 7);
}
END_TEST

START_TEST(a_verification_does_not_hide_a_failed_backup)
{
    back_up_daily(&record, 0, 1);
    verify(false, false, MIDNIGHT + 4 * HOUR);
    model_backup_end(MODEL_BACKUP_VERIFY, "cannot verify", &record);
    model_backup_end(MODEL_BACKUP_VERIFY, NULL, &record);
    ck_assert_str_eq(record.error, "");
    model_backup_end(MODEL_BACKUP_RUN, "full", &record);
    if (_i == 1)
        model_backup_end(MODEL_BACKUP_VERIFY, "cannot verify", &record);
    model_backup_end(MODEL_BACKUP_VERIFY, NULL, &record);
    ck_assert_str_eq(record.error, "full");
    EXPECT_DUE(MIDNIGHT + 5 * HOUR, MODEL_BACKUP_RUN);
    model_backup_end(MODEL_BACKUP_RUN, NULL, &record);
    ck_assert_str_eq(record.error, "");
    EXPECT_DUE(MIDNIGHT + 5 * HOUR, MODEL_BACKUP_IDLE);
}
END_TEST

START_TEST(a_record_survives_any_message)
{
    struct model_backup_record decoded;
    size_t size_bytes = 0;
    record = (struct model_backup_record){.node = UINT64_MAX, .sequence = 3, .error = "a\xff\n\""};
    json_t *json = model_backup_record_encode(&record);
    char *text = model_dump_generated(json, &size_bytes);
    model_backup_record_decode((struct bytes){(const uint8_t *)text, size_bytes}, &decoded);
    ck_assert_uint_eq(decoded.node, UINT64_MAX);
    ck_assert_uint_eq(decoded.sequence, 3);
    ck_assert_str_eq(decoded.error, "a??\"");
    mem_free(text);
    json_decref(json);
}
END_TEST

static struct model_backup_sample check_sample(wall_ms_t now)
{
    const struct model_backup_sample sample = model_backup_sample(&record, now);
    model_backup_note_checked(&record, sample, false, now);
    return sample;
}

START_TEST(samples_cover_everything_within_a_week)
{
    const uint64_t step_ms = _i == 0 ? HOUR : DAY - MINUTE;
    wall_ms_t now = MIDNIGHT;
    uint64_t position = 0;
    back_up_as(&record, 0, now);
    ck_assert_uint_eq(check_sample(now).until, MODEL_BACKUP_POSITIONS_COUNT);
    while (position < MODEL_BACKUP_POSITIONS_COUNT) {
        ck_assert_uint_eq(record.good_sequence, 1);
        back_up_as(&record, 0, now += step_ms);
        const struct model_backup_sample sample = check_sample(now);
        ck_assert_uint_eq(sample.from, position);
        ck_assert_uint_le(sample.until - sample.from, MODEL_BACKUP_POSITIONS_COUNT / 6);
        position = sample.until;
    }
    ck_assert_uint_le(now, MIDNIGHT + 7 * DAY);
    /* Only the backup from the start of the cycle has been read in full, and it still exists. */
    ck_assert_uint_eq(record.good_sequence, 2);
    ck_assert_uint_eq(items[1].sequence, 2);
}
END_TEST

START_TEST(checks_run_daily_without_backups)
{
    struct error error = ERROR_INIT;
    ck_assert_int_eq(model_schedule_parse("@yearly", &plan.schedule, &error), 0);
    ck_assert(!model_backup_is_unchecked(&record, MIDNIGHT));
    back_up_as(&record, 0, MIDNIGHT);
    ck_assert(model_backup_is_unchecked(&record, MIDNIGHT));
    (void)check_sample(MIDNIGHT);
    EXPECT_DUE(MIDNIGHT + DAY - 1, MODEL_BACKUP_IDLE);
    EXPECT_DUE(MIDNIGHT + DAY, MODEL_BACKUP_VERIFY);
    ck_assert(!model_backup_is_unchecked(&record, MIDNIGHT + 2 * DAY - 1));
    ck_assert(model_backup_is_unchecked(&record, MIDNIGHT + 2 * DAY));
}
END_TEST

START_TEST(damage_causes_one_backup_and_a_full_check)
{
    back_up_as(&record, 0, MIDNIGHT);
    verify(true, true, MIDNIGHT);
    EXPECT_DUE(MIDNIGHT + HOUR - 1, MODEL_BACKUP_IDLE);
    EXPECT_DUE(MIDNIGHT + HOUR, MODEL_BACKUP_RUN);
    back_up_as(&record, 0, MIDNIGHT + HOUR);
    ck_assert_uint_eq(check_sample(MIDNIGHT + HOUR).until, MODEL_BACKUP_POSITIONS_COUNT);
    EXPECT_DUE(MIDNIGHT + 2 * HOUR, MODEL_BACKUP_IDLE);
}
END_TEST

#define CLAIM(name) "persistentvolumeclaims/" name

START_TEST(a_namespace_runs_one_batch)
{
    struct model_backup_batches running = {.items = {{.claim = CLAIM("shop/a")}}, .count = 1};
    ck_assert(model_backup_namespace_is_busy(&running, CLAIM("shop/b")));
    ck_assert(!model_backup_namespace_is_busy(&running, CLAIM("shop2/a")));
    ck_assert(!model_backup_namespace_is_busy(&running, ""));
    running.items[0].claim = "";
    ck_assert(model_backup_namespace_is_busy(&running, ""));
    ck_assert(!model_backup_namespace_is_busy(&running, CLAIM("shop/a")));
}
END_TEST

START_TEST(hooks_and_long_batches_leave_capacity)
{
    struct model_backup_batches running = {.count = 1};
    ck_assert(!model_backup_has_capacity(&running));
    for (running.count = 0; running.count < 4; running.count++) {
        ck_assert(model_backup_has_capacity(&running));
        running.items[running.count].age_ms = MINUTE;
    }
    ck_assert(!model_backup_has_capacity(&running));
    for (running.count = 3; running.count < MODEL_BACKUP_BATCHES_MAX; running.count++) {
        ck_assert(model_backup_has_capacity(&running));
        running.items[running.count].awaits_hook = true;
    }
    ck_assert(!model_backup_has_capacity(&running));
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("model/backup");
    TCase *tcase = tcase_create("all");
    tcase_add_checked_fixture(tcase, setup, NULL);
    tcase_add_test(tcase, missed_times_cause_one_backup);
    tcase_add_test(tcase, a_time_from_a_wrong_clock_delays_nothing);
    tcase_add_test(tcase, failures_back_off_until_something_changes);
    tcase_add_test(tcase, only_the_schedule_makes_a_backup_scheduled);
    tcase_add_test(tcase, the_newest_and_the_verified_backup_stay);
    tcase_add_test(tcase, nothing_expires_until_a_backup_after_damage_is_verified);
    tcase_add_loop_test(tcase, another_history_removes_nothing, 0, 2);
    tcase_add_test(tcase, a_lost_record_continues_the_series);
    tcase_add_test(tcase, a_former_node_does_not_displace_its_successor);
    tcase_add_test(tcase, a_cluster_that_was_set_back_before_a_failover_has_the_newest_backup);
    tcase_add_loop_test(tcase, a_verification_does_not_hide_a_failed_backup, 0, 2);
    tcase_add_test(tcase, a_record_survives_any_message);
    tcase_add_loop_test(tcase, samples_cover_everything_within_a_week, 0, 2);
    tcase_add_test(tcase, checks_run_daily_without_backups);
    tcase_add_test(tcase, damage_causes_one_backup_and_a_full_check);
    tcase_add_test(tcase, a_namespace_runs_one_batch);
    tcase_add_test(tcase, hooks_and_long_batches_leave_capacity);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
