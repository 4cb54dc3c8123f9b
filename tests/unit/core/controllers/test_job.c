/* Tests the Job controller's desired actions and status, without a cluster. */
#include <check.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/text.h"
#include "src/core/controllers/jobs/job_parallelism_and_backoff.h"
#include "src/core/controllers/jobs/retries_and_policies.h"

#define SLOTS 4
#define NOW   UINT64_C(1000000)

static struct slot_assignments slots[SLOTS];
static struct slot_action actions[SLOTS];
static struct model_workload spec;
static struct workload_view view;

static void setup(void)
{
    memset(slots, 0, sizeof(slots));
    spec = (struct model_workload){.name = "train",
                                   .namespace_name = "default",
                                   .replicas = SLOTS,
                                   .run = {.parallelism = 2,
                                           .completions = SLOTS,
                                           .indexed = true,
                                           .retries = 6,
                                           .retries_per_index = UINT32_MAX,
                                           .failed_indexes_max = UINT32_MAX,
                                           .ttl_seconds = -1}};
    view = (struct workload_view){.spec = &spec,
                                  .slots = slots,
                                  .slots_count = SLOTS,
                                  .now = {.boot_ms = NOW, .wall_ms = NOW}};
}

static boot_ms_t decide(void)
{
    memset(actions, 0, sizeof(actions));
    return controller_job.decide(&view, actions);
}

/* `expected` has one letter per slot: f for fill, w for wait. */
static void expect_fill(const char *expected)
{
    char fill[SLOTS + 1] = "";
    (void)decide();
    for (int i = 0; i < SLOTS; i++)
        fill[i] = !actions[i].waits ? 'f' : 'w';
    ck_assert_str_eq(fill, expected);
}

/* Returns the reason of the condition `type`, or "" if there is no such condition. */
static const char *reason(const char *type)
{
    static char text[64];
    json_t *status = json_object();
    controller_job.status(&view, status);
    const json_t *conditions = json_object_get(status, "conditions");
    text[0] = '\0';
    for (size_t i = 0; i < json_array_size(conditions); i++) {
        const json_t *condition = json_array_get(conditions, i);
        if (string_equal(json_string_value(json_object_get(condition, "type")), type))
            strcpy(text, json_string_value(json_object_get(condition, "reason")));
    }
    json_decref(status);
    return text;
}

START_TEST(parallelism_is_respected_in_index_order)
{
    expect_fill("ffww");
    slots[0].outcome.succeeded = true;
    expect_fill("wffw");
    slots[2].outcome.succeeded = true;
    expect_fill("wfwf");
    spec.run.suspended = true;
    slots[1].own.present = true;
    expect_fill("wwww");
    ck_assert_str_eq(actions[1].stop, "the Job is suspended");
}
END_TEST

START_TEST(failures_back_off_exponentially)
{
    static const boot_ms_t pauses_ms[] = {10000, 20000, 40000, 80000, 160000, 320000};
    for (uint32_t i = 0; i < ARRAY_LENGTH(pauses_ms); i++) {
        slots[0].outcome.failures = i + 1;
        slots[0].outcome.failed_boot_ms = NOW;
        expect_fill("wfww");
        ck_assert_uint_eq(decide(), NOW + pauses_ms[i]);
    }
    view.now.boot_ms = NOW + 320000;
    expect_fill("ffww");
}
END_TEST

START_TEST(ignored_failures_back_off_too)
{
    spec.run.retries = 0;
    slots[0].outcome = (struct slot_outcome){.ignored = 2, .failed_boot_ms = NOW};
    expect_fill("wfww");
    ck_assert_uint_eq(decide(), NOW + 20000);
    ck_assert_str_eq(actions[0].idle, "backing off after a failure");
}
END_TEST

START_TEST(the_backoff_limit_fails_the_job)
{
    slots[0].outcome.failures = 4;
    slots[1].outcome.failures = 2;
    expect_fill("ffww");
    slots[1].outcome.failures = 3; /* Seven failures, with a limit of six. */
    slots[1].own.present = true;
    expect_fill("wwww");
    ck_assert_ptr_null(actions[1].stop); /* Pods keep running until the result is published. */
    strcpy(view.progress.result, "BackoffLimitExceeded");
    (void)decide();
    ck_assert_str_eq(actions[1].stop, "the Job has finished");
    ck_assert_str_eq(reason("Failed"), "BackoffLimitExceeded");
    ck_assert_str_eq(reason("Complete"), "");
}
END_TEST

START_TEST(an_index_can_fail_independently)
{
    spec.run.retries = UINT32_MAX;
    spec.run.retries_per_index = 1;
    slots[0].outcome.failures = 2;
    expect_fill("wffw");
    slots[1].outcome.failed_by_policy = true; /* Caused by a pod failure policy rule. */
    expect_fill("wwff");
    json_t *status = json_object();
    controller_job.status(&view, status);
    ck_assert_str_eq(json_string_value(json_object_get(status, "failedIndexes")), "0-1");
    json_decref(status);
    spec.run.failed_indexes_max = 1;
    expect_fill("wwww");
}
END_TEST

START_TEST(the_deadline_fails_the_job)
{
    spec.run.has_deadline = true;
    spec.run.deadline_seconds = 60;
    view.progress.started_wall_ms = NOW;
    ck_assert_uint_eq(decide(), NOW + 60000);
    view.now.wall_ms = view.now.boot_ms = NOW + 60000;
    expect_fill("wwww");
}
END_TEST

START_TEST(a_work_queue_job_starts_no_pods_after_the_first_success)
{
    spec.run.any_completes = true;
    spec.run.parallelism = SLOTS;
    expect_fill("ffff");
    slots[1].outcome.succeeded = true;
    expect_fill("wwww");
    ck_assert_ptr_null(actions[0].stop); /* The other pods run to completion. */
}
END_TEST

START_TEST(the_limit_per_index_of_a_gang_counts_attempts)
{
    spec.run.gang = true;
    spec.run.retries_per_index = 1;
    view.progress.gang.outcome.failures = 1;
    ck_assert_ptr_null(job_run_of(&view).result);
    view.progress.gang.outcome.failures = 2;
    ck_assert_str_eq(job_run_of(&view).result, "BackoffLimitExceeded");
}
END_TEST

START_TEST(the_first_matching_success_rule_decides)
{
    KUBE_LOCAL(success_policy, policy,
               bytes_of_string(
                   "{\"rules\":[{\"succeededIndexes\":\"0,2\"},"
                   "{\"succeededIndexes\":\"1-3\",\"succeededCount\":2},"
                   "{\"succeededIndexes\":\"\",\"succeededCount\":0},{\"succeededCount\":2}]}"));
    static const struct {
        const char *succeeded;
        uint32_t rule;
    } cases[] = {{"----", JOB_NO_RULE}, {"s---", JOB_NO_RULE}, {"s-s-", 0},
                 {"-s-s", 1},           {"ss--", 3},           {"ssss", 0}};
    spec.run.success_rules = policy->rules;
    for (size_t i = 0; i < ARRAY_LENGTH(cases); i++) {
        for (int k = 0; k < SLOTS; k++)
            slots[k].outcome.succeeded = cases[i].succeeded[k] == 's';
        ck_assert_uint_eq(job_run_of(&view).success_rule, cases[i].rule);
    }
}
END_TEST

START_TEST(a_job_that_meets_its_success_policy_completes_once_its_pods_are_gone)
{
    KUBE_LOCAL(success_policy, policy,
               bytes_of_string("{\"rules\":[{\"succeededIndexes\":\"0\"}]}"));
    spec.run.success_rules = policy->rules;
    slots[0].outcome.succeeded = slots[1].own.present = true;
    view.pods.active = slots[1].count = slots[1].running = 1;
    slots[2].outcome.failures = 7; /* A failure takes precedence until the match is recorded. */
    ck_assert_str_eq(job_run_of(&view).result, "BackoffLimitExceeded");
    view.progress.met_wall_ms = NOW;
    expect_fill("wwww");
    ck_assert_ptr_nonnull(actions[1].stop);
    ck_assert_str_eq(reason("SuccessCriteriaMet"), "SuccessPolicy");
    ck_assert_str_eq(reason("Complete"), "");
    view.pods.active = slots[1].running = 0;
    ck_assert_ptr_null(job_run_of(&view).result);
    slots[1].count = 0;
    ck_assert_str_eq(job_run_of(&view).result, "Complete");
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("core/controllers/job");
    TCase *tcase = tcase_create("job");
    tcase_add_checked_fixture(tcase, setup, NULL);
    tcase_add_test(tcase, parallelism_is_respected_in_index_order);
    tcase_add_test(tcase, failures_back_off_exponentially);
    tcase_add_test(tcase, ignored_failures_back_off_too);
    tcase_add_test(tcase, the_backoff_limit_fails_the_job);
    tcase_add_test(tcase, an_index_can_fail_independently);
    tcase_add_test(tcase, the_deadline_fails_the_job);
    tcase_add_test(tcase, a_work_queue_job_starts_no_pods_after_the_first_success);
    tcase_add_test(tcase, the_limit_per_index_of_a_gang_counts_attempts);
    tcase_add_test(tcase, the_first_matching_success_rule_decides);
    tcase_add_test(tcase, a_job_that_meets_its_success_policy_completes_once_its_pods_are_gone);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
