/* Tests the successPolicy, managedBy and resizing of Jobs. */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "tests/unit/api/client.h"

#define JOBS         "/apis/batch/v1/namespaces/default/jobs"
#define TEMPLATE     "template: {spec: {restartPolicy: Never, containers: [{name: c, image: i}]}}"
#define INDEXED      "completionMode: Indexed, completions: 4, "
#define RULE(fields) INDEXED "successPolicy: {rules: [{" fields "}]}"
#define EXTERNAL     "managedBy: example.com/queue"
#define TRUE(type)   "{type: " type ", status: 'True'}"
#define STARTED      "startTime: '2026-01-01T00:00:00Z', "
#define COMPLETE                                                                                   \
    STARTED "completionTime: '2026-01-01T00:01:00Z', succeeded: 4, failed: 1, conditions: [" TRUE( \
        "SuccessCriteriaMet") ", " TRUE("Complete") "]"

static struct rig rig;
static struct response response;

static void setup(void)
{
    rig_init(&rig);
}

static void teardown(void)
{
    response_free(&response);
    rig_fini(&rig);
}

static void request(const char *method, const char *url, const char *body, int status)
{
    response_free(&response);
    EXPECT(&rig, method, url, body, status, &response);
}

static void write_job(const char *method, const char *fields, int status)
{
    char body[512];
    TEXT_FORMAT(body, "{metadata: {name: a}, spec: {%s, " TEMPLATE "}}", fields);
    request(method, string_equal(method, "POST") ? JOBS : JOBS "/a", body, status);
}

static void write_status(const char *fields, int status)
{
    char body[512];
    TEXT_FORMAT(body, "{metadata: {name: a}, status: {%s}}", fields);
    request("PUT", JOBS "/a/status", body, status);
}

START_TEST(invalid_fields_are_rejected)
{
    static const char *const invalid[] = {
        "successPolicy: {rules: [{succeededCount: 1}]}",
        INDEXED "successPolicy: {}",
        RULE(""),
        RULE("succeededCount: 5"),
        RULE("succeededCount: -1"),
        RULE("succeededIndexes: '4'"),
        RULE("succeededIndexes: '1-1'"),
        RULE("succeededIndexes: '0-2,2'"),
        RULE("succeededIndexes: '0,'"),
        RULE("succeededIndexes: '99999999999999999999'"),
        RULE("succeededIndexes: '0,2', succeededCount: 3"),
        "managedBy: ''",
        "managedBy: queue",
        "managedBy: example.com/",
        "managedBy: Example.com/queue",
        "managedBy: 'example.com/a b'",
    };
    for (size_t i = 0; i < ARRAY_LENGTH(invalid); i++)
        write_job("POST", invalid[i], 422);
}
END_TEST

START_TEST(both_fields_are_immutable)
{
    write_job("POST", RULE("succeededIndexes: '0,2-3', succeededCount: 3") ", " EXTERNAL, 201);
    write_job("PUT", RULE("succeededIndexes: '0,2-3', succeededCount: 3") ", " EXTERNAL, 200);
    write_job("PUT", RULE("succeededIndexes: '0,2-3', succeededCount: 2") ", " EXTERNAL, 422);
    write_job("PUT", RULE("succeededIndexes: '0,2-3', succeededCount: 3"), 422);
}
END_TEST

START_TEST(another_controller_runs_the_job_and_writes_its_status)
{
    write_job("POST", INDEXED "activeDeadlineSeconds: 1, ttlSecondsAfterFinished: 5, " EXTERNAL,
              201);
    for (int i = 0; i < 10; i++)
        rig_turn(&rig, 1000);
    request("GET", "/api/v1/namespaces/default/pods", NULL, 200);
    ck_assert_uint_eq(json_array_size(field_at(response.json, "items")), 0);
    request("GET", JOBS "/a", NULL, 200);
    ck_assert_uint_eq(json_object_size(field_at(response.json, "status")), 0);
    write_status(STARTED "active: 2, ready: 1, failed: 1, completedIndexes: '1'", 200);
    request("GET", JOBS "/a", NULL, 200);
    ck_assert_int_eq(field_number(response.json, "status.active", 0), 2);
    write_status(COMPLETE, 200);
    write_status(STARTED "failed: 1, succeeded: 4", 422);
    for (int i = 0; i < 10; i++)
        rig_turn(&rig, 1000);
    request("GET", JOBS "/a", NULL, 404);
}
END_TEST

START_TEST(an_inconsistent_status_is_rejected)
{
    static const char *const invalid[] = {
        STARTED "failed: 0",
        "failed: 1",
        STARTED "failed: 1, ready: 1",
        STARTED "failed: 1, completedIndexes: '4'",
        STARTED "failed: 1, failedIndexes: '1'",
        STARTED "failed: 1, completionTime: '2026-01-01T00:01:00Z'",
        STARTED "failed: 1, conditions: [" TRUE("Failed") "]",
        STARTED
        "failed: 1, conditions: [" TRUE("FailureTarget") ", " TRUE("SuccessCriteriaMet") "]",
        COMPLETE ", active: 1",
    };
    write_job("POST", INDEXED EXTERNAL, 201);
    write_status(STARTED "failed: 1", 200);
    for (size_t i = 0; i < ARRAY_LENGTH(invalid); i++)
        write_status(invalid[i], 422);
}
END_TEST

START_TEST(only_an_indexed_job_is_resized_with_its_parallelism)
{
    write_job("POST", _i == 0 ? "completions: 4" : INDEXED "parallelism: 1", 201);
    write_job("PUT",
              _i == 0 ? "completions: 2, parallelism: 2"
                      : "completionMode: Indexed, completions: 2",
              422);
    write_job("PUT", "completionMode: Indexed, completions: 2, parallelism: 2",
              _i == 0 ? 422 : 200);
}
END_TEST

START_TEST(a_job_completes_when_its_remaining_indexes_have_succeeded)
{
    write_job("POST", INDEXED "parallelism: 1", 201);
    for (int i = 0; i < 3; i++) {
        rig_skip(&rig, 2000);
        rig_report(&rig, &(struct core_pod){.state = WIRE_ASSIGNMENT_STATE_SUCCEEDED});
    }
    write_job("PUT", "completionMode: Indexed, completions: 2, parallelism: 2", 200);
    rig_skip(&rig, 5000);
    request("GET", JOBS "/a", NULL, 200);
    ck_assert_str_eq(field_text(response.json, "status.completedIndexes"), "0-1");
    ck_assert_str_eq(field_condition(response.json, "Complete"), "True");
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("api/jobs");
    TCase *tcase = tcase_create("jobs");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_test(tcase, invalid_fields_are_rejected);
    tcase_add_test(tcase, both_fields_are_immutable);
    tcase_add_test(tcase, another_controller_runs_the_job_and_writes_its_status);
    tcase_add_test(tcase, an_inconsistent_status_is_rejected);
    tcase_add_loop_test(tcase, only_an_indexed_job_is_resized_with_its_parallelism, 0, 2);
    tcase_add_test(tcase, a_job_completes_when_its_remaining_indexes_have_succeeded);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed_count = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed_count == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
