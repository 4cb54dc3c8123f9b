/* Tests CronJobs on two peers. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/memory.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/object/failure_record.h"
#include "store/loops.h"
#include "tests/unit/core/controllers/peers.h"

#define MINUTE UINT64_C(60000)
#define KEY    "cronjobs.batch/default/c"

/* ---- user actions and observations */

static void apply(const char *schedule, const char *more)
{
    struct buf text = BUF_INIT;
    buf_printf(
        &text,
        "{\"apiVersion\":\"batch/v1\",\"kind\":\"CronJob\",\"metadata\":{\"name\":\"c\"},"
        "\"spec\":{\"schedule\":\"%s\",%s\"jobTemplate\":{\"metadata\":{\"labels\":{\"team\":\"a\"}"
        "},\"spec\":{\"template\":{\"spec\":{"
        "\"restartPolicy\":\"Never\",\"containers\":[{\"name\":\"c\",\"image\":\"i\"}]}}}}}}",
        schedule, more);
    peers_apply(KEY, buf_text(&text));
    buf_fini(&text);
}

/* Returns the scheduled minutes since PEERS_WALL_0 that have a Job at the peer, such as "1 2". */
static const char *jobs_at(const struct peer *peer)
{
    static char text[256];
    struct buf names = BUF_INIT;
    char *next = NULL;
    int length = 0;
    STORE_OBJECTS_FOREACH (object, peer->store, "jobs.batch/")
        buf_printf(&names, "%s ", strrchr(object->key, '-') + 1);
    text[0] = '\0';
    for (const char *at = buf_text(&names); *at != '\0'; at = next + 1)
        length += snprintf(text + length, sizeof(text) - (size_t)length, "%s%llu",
                           length > 0 ? " " : "", strtoull(at, &next, 10) - PEERS_WALL_0 / MINUTE);
    buf_fini(&names);
    return text;
}

static void expect_jobs(const char *expected)
{
    ck_assert_str_eq(jobs_at(&peers[0]), expected);
    ck_assert_str_eq(jobs_at(&peers[1]), expected);
}

static void job_key(uint64_t minute, char ret_key[static MODEL_KEY_TEXT_BYTES_MAX])
{
    snprintf(ret_key, MODEL_KEY_TEXT_BYTES_MAX, "jobs.batch/default/c-%llu",
             (unsigned long long)(PEERS_WALL_0 / MINUTE + minute));
}

static void end_job(uint64_t minute, const char *result)
{
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    job_key(minute, text);
    peers_end_job(text, result, "");
}

static void delete_job(uint64_t minute)
{
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    job_key(minute, text);
    peers_delete(text);
}

/* ---- tests */

START_TEST(each_scheduled_time_has_one_job)
{
    apply("*/5 * * * *", "");
    peers_pass(4 * MINUTE);
    expect_jobs("");
    peers_pass(7 * MINUTE);
    expect_jobs("5 10");
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    job_key(5, key);
    const struct store_object *job = store_object(peers[1].store, key);
    char *body = mem_strndup((const char *)job->body.data, job->body.size_bytes);
    ck_assert_ptr_nonnull(strstr(body, "\"labels\":{\"team\":\"a\"}"));
    ck_assert_ptr_nonnull(strstr(body, "cronjob-scheduled-timestamp\":\"2026-06-01T12:05:00Z\""));
    mem_free(body);
}
END_TEST

START_TEST(a_deleted_job_is_not_recreated)
{
    apply("*/5 * * * *", "");
    peers_pass(6 * MINUTE);
    delete_job(5);
    apply("*/5 * * * *", "\"suspend\":false,\"successfulJobsHistoryLimit\":2,");
    peers_pass(2 * MINUTE);
    expect_jobs("");
}
END_TEST

START_TEST(both_sides_of_a_partition_create_the_same_job)
{
    apply("*/5 * * * *", "");
    peers_pass(MINUTE);
    peers_cut = true;
    peers_pass(10 * MINUTE);
    expect_jobs("5 10");
    peers_join();
    peers_pass(MINUTE);
    expect_jobs("5 10");
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    job_key(5, key);
    ck_assert_mem_eq(store_object(peers[0].store, key)->uid, store_object(peers[1].store, key)->uid,
                     16);
}
END_TEST

START_TEST(only_the_last_missed_run_is_started)
{
    apply("*/5 * * * *", "\"suspend\":true,");
    peers_pass(17 * MINUTE);
    expect_jobs("");
    apply("*/5 * * * *", "");
    peers_pass(MINUTE);
    expect_jobs("15");
}
END_TEST

START_TEST(a_missed_run_is_skipped_after_its_deadline)
{
    apply("*/5 * * * *", "\"suspend\":true,");
    peers_pass(17 * MINUTE);
    apply("*/5 * * * *", "\"startingDeadlineSeconds\":60,");
    peers_pass(MINUTE);
    expect_jobs("");
    peers_pass(3 * MINUTE);
    expect_jobs("20");
}
END_TEST

START_TEST(a_full_store_delays_a_job)
{
    apply("*/5 * * * *", "");
    peers_pass(6 * MINUTE);
    peers_full = true;
    peers_pass(6 * MINUTE);
    expect_jobs("5");
    peers_full = false;
    peers_pass(MINUTE / 2);
    expect_jobs("5 10");
}
END_TEST

START_TEST(jobs_may_forbid_or_replace_each_other)
{
    apply("*/5 * * * *", "\"concurrencyPolicy\":\"Forbid\",");
    peers_pass(11 * MINUTE);
    expect_jobs("5");
    end_job(5, "Complete");
    peers_pass(1500); /* Starts immediately, not at the next scheduled time. */
    expect_jobs("5 10");
    apply("*/5 * * * *", "\"concurrencyPolicy\":\"Replace\",");
    peers_pass(5 * MINUTE);
    expect_jobs("5 15");
}
END_TEST

START_TEST(old_jobs_are_deleted)
{
    apply("* * * * *", "\"successfulJobsHistoryLimit\":1,\"failedJobsHistoryLimit\":0,");
    peers_pass(4 * MINUTE + 5000);
    expect_jobs("1 2 3 4");
    end_job(1, "Complete");
    end_job(2, "BackoffLimitExceeded");
    end_job(3, "Complete");
    peers_pass(1500);
    expect_jobs("3 4");
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("core/controllers/cronjob");
    TCase *tcase = tcase_create("cronjob");
    tcase_add_checked_fixture(tcase, peers_setup, peers_teardown);
    tcase_add_test(tcase, each_scheduled_time_has_one_job);
    tcase_add_test(tcase, a_deleted_job_is_not_recreated);
    tcase_add_test(tcase, both_sides_of_a_partition_create_the_same_job);
    tcase_add_test(tcase, only_the_last_missed_run_is_started);
    tcase_add_test(tcase, a_missed_run_is_skipped_after_its_deadline);
    tcase_add_test(tcase, a_full_store_delays_a_job);
    tcase_add_test(tcase, jobs_may_forbid_or_replace_each_other);
    tcase_add_test(tcase, old_jobs_are_deleted);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
