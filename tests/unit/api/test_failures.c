/* Tests the problems that have a memory, from a container's exit to the receiver's messages. */
#include <check.h>
#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/json_foreach.h"
#include "base/status/cause.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "tests/unit/api/client.h"

#define MINUTE_S   60
#define HOUR_S     3600
#define DAY_S      86400
#define CRONJOBS   "/apis/batch/v1/namespaces/default/cronjobs"
#define JOBS       "/apis/batch/v1/namespaces/default/jobs"
#define RECOVERING "namespace/default/deployment/web/PodsRecovering"
#define RESTARTING "namespace/default/deployment/web/PodsRestarting"
#define NOT_READY  "namespace/default/deployment/web/PodsNotReady"
#define FAILING    "namespace/default/cronjob/c/CronJobFailing"
#define ONCE       "\"backoffLimit\":0,"
#define TEMPLATE                                                                                   \
    "\"template\":{\"spec\":{\"restartPolicy\":\"Never\",\"containers\":[{\"name\":\"main\","      \
    "\"image\":\"web:1\"}]}}"

static const struct core_pod fails = {.state = WIRE_ASSIGNMENT_STATE_FAILED};
static const struct core_pod succeeds = {.state = WIRE_ASSIGNMENT_STATE_SUCCEEDED};

static struct rig rig;
static struct response response;
static struct buf messages; /* "+KEY " for each start of an alert, and "-KEY " for each end. */
static struct wire_container_status container;

static void post(void *context, const char *url, struct bytes body,
                 void (*done)(void *user, const struct error *error), void *user)
{
    json_auto_t *json = json_loadb((const char *)body.data, body.size_bytes, 0, NULL);
    JSON_ARRAY_FOREACH (alert, field_at(json, "alerts"))
        buf_printf(&messages, "%c%s ",
                   string_equal(field_text(alert, "status"), "firing") ? '+' : '-',
                   field_text(alert, "key"));
    done(user, NULL);
}

static void again(const char *method, const char *url, const char *body, int status)
{
    response_free(&response);
    EXPECT(&rig, method, url, body, status, &response);
    rig_turn(&rig, 10);
}

static void patch(const char *url, const char *body)
{
    response_free(&response);
    ask(&rig, "PATCH", url, "application/merge-patch+json", body, &response);
    ck_assert_msg(response.status == 200, "%s", response.text);
}

/* Lets time pass. The middle of a long period passes in one step. */
static void run(uint64_t seconds)
{
    for (uint64_t passed = 0; passed < seconds;) {
        const uint64_t left = seconds - passed;
        const uint64_t step = passed >= 30 && left > 15 * MINUTE_S ? left - 2 * MINUTE_S
                              : passed >= 6 && left >= 5           ? 5
                                                                   : 1;
        rig.now.boot_ms += step * 1000 - 2;
        rig.now.wall_ms += step * 1000 - 2;
        rig_turn(&rig, 2);
        passed += step;
    }
}

static void setup(void)
{
    rig_init(&rig);
    rig.host.post = post;
    again("PUT", "/shoal/v1/alerts/hook", "{\"url\":\"https://chat.example/\"}", 200);
}

static void teardown(void)
{
    response_free(&response);
    buf_fini(&messages);
    rig_fini(&rig);
}

/* Expects the keys of all problems, each followed by a space. */
#define EXPECT_PROBLEMS(expected)                                                                  \
    do {                                                                                           \
        buf_auto_t keys = BUF_INIT;                                                                \
        again("GET", "/shoal/v1/problems", NULL, 200);                                             \
        JSON_ARRAY_FOREACH (item, field_at(response.json, "items"))                                \
            buf_printf(&keys, "%s ", field_text(item, "key"));                                     \
        ck_assert_msg(string_equal(buf_text(&keys), expected), "%s", response.text);               \
    } while (0)
#define EXPECT_MESSAGES(expected) ck_assert_str_eq(buf_text(&messages), expected)
#define EXPECT_HAS(part)          ck_assert_msg(strstr(response.text, part), "%s", response.text)

/* ---- Crashes */

static void report_container(void)
{
    const bool runs = container.state == WIRE_CONTAINER_STATE_RUNNING;
    container.ready = runs;
    container.reason = bytes_of_string(runs ? "" : "CrashLoopBackOff");
    rig_report(&rig, &(struct core_pod){.state = runs ? WIRE_ASSIGNMENT_STATE_RUNNING
                                                      : WIRE_ASSIGNMENT_STATE_WAITING,
                                        .ready = runs,
                                        .containers = &container,
                                        .containers_count = 1});
}

static void start_container(void)
{
    container.state = WIRE_CONTAINER_STATE_RUNNING;
    container.started_wall_ms = rig.now.wall_ms;
    container.message = bytes_of_string("");
    report_container();
}

static void take_new_pod(void)
{
    run(5);
    container = (struct wire_container_status){.name = bytes_of_string("main")};
    start_container();
}

static void deploy(void)
{
    again("POST", DEPLOYMENTS, DEPLOYMENT("web", 1), 201);
    take_new_pod();
}

static void crash_after(uint64_t run_s, const char *reason, uint64_t backoff_s)
{
    run(run_s);
    container.state = WIRE_CONTAINER_STATE_WAITING;
    container.finished_wall_ms = rig.now.wall_ms;
    container.last_reason = bytes_of_string(reason);
    container.last_exit_code = !string_equal(reason, "Completed") ? 137 : 0;
    report_container();
    run(backoff_s);
    container.restarts++;
    start_container();
}

static void replace_pod(void)
{
    char url[128];
    again("GET", PODS, NULL, 200);
    TEXT_FORMAT(url, PODS "/%s",
                field_text(json_array_get(field_at(response.json, "items"), 0), "metadata.name"));
    again("DELETE", url, NULL, 200);
    take_new_pod();
}

/* Whatever the length of the runs, the growing backoff must not start a second alert. */
static const struct {
    const char *reason;
    uint64_t run_s;
    const char *messages;
} loops[] = {
    {"OOMKilled", 100, "+" RESTARTING " -" RESTARTING " "},
    {"OOMKilled", 2, "+" RESTARTING " -" RESTARTING " "},
    {"Error", 100, "+" RESTARTING " -" RESTARTING " "},
    {"Error", 20, "+" NOT_READY " -" NOT_READY " "},
    {"Error", 2, "+" NOT_READY " -" NOT_READY " "},
};

START_TEST(a_crash_loop_is_one_alert)
{
    static const uint64_t backoffs_s[] = {0, 10, 20, 40, 80, 160};
    deploy();
    for (size_t i = 0; i < ARRAY_LENGTH(backoffs_s); i++)
        crash_after(loops[_i].run_s, loops[_i].reason, backoffs_s[i]);
    ck_assert_ptr_null(strchr(buf_text(&messages), '-'));
    run(HOUR_S);
    EXPECT_MESSAGES(loops[_i].messages);
    EXPECT_PROBLEMS("");
}
END_TEST

START_TEST(a_daily_oom_kill_is_one_alert_although_the_pod_is_replaced)
{
    deploy();
    crash_after(DAY_S, "OOMKilled", 0);
    EXPECT_PROBLEMS(RECOVERING " ");
    for (int day = 0; day < 3; day++) {
        replace_pod();
        crash_after(DAY_S, "OOMKilled", 0);
    }
    run(DAY_S);
    EXPECT_PROBLEMS(RESTARTING " ");
    EXPECT_HAS("restarted at least 4 times; container main of pod web-");
    EXPECT_HAS("Raise the memory limit of container main");
    EXPECT_MESSAGES("+" RESTARTING " ");
    run(DAY_S + HOUR_S);
    EXPECT_MESSAGES("+" RESTARTING " -" RESTARTING " ");
}
END_TEST

START_TEST(a_slow_series_does_not_hide_an_outage)
{
    deploy();
    crash_after(DAY_S, "OOMKilled", 0);
    crash_after(DAY_S, "OOMKilled", 0);
    crash_after(HOUR_S, "Error", 2 * MINUTE_S);
    EXPECT_MESSAGES("+" RESTARTING " +" NOT_READY " ");
}
END_TEST

START_TEST(a_rollout_ends_the_problem_until_the_new_pods_crash_too)
{
    deploy();
    for (int i = 0; i < 3; i++)
        crash_after(DAY_S, "Error", 0);
    EXPECT_PROBLEMS(RESTARTING " " RECOVERING " ");
    patch(DEPLOYMENTS "/web",
          "{\"spec\":{\"template\":{\"metadata\":{\"labels\":{\"v\":\"2\"}}}}}");
    take_new_pod();
    run(MINUTE_S);
    EXPECT_PROBLEMS("");
    crash_after(HOUR_S, "Error", 0);
    EXPECT_PROBLEMS(RESTARTING " " RECOVERING " ");
    patch(DEPLOYMENTS "/web", "{\"spec\":{\"replicas\":0}}");
    run(MINUTE_S);
    EXPECT_PROBLEMS("");
}
END_TEST

static const struct {
    const char *reason;
    uint64_t run_s;
} harmless[] = {{"Error", 2}, {"Completed", 100}, {"Unknown", 100}, {"OOMKilled", 3 * DAY_S}};

START_TEST(some_restarts_leave_no_problem)
{
    deploy();
    for (int i = 0; i < 4; i++)
        crash_after(harmless[_i].run_s, harmless[_i].reason, 5);
    run(MINUTE_S); /* Until then, the container is recovering. */
    EXPECT_PROBLEMS("");
}
END_TEST

START_TEST(a_liveness_failure_counts_whatever_the_exit_code)
{
    deploy();
    for (int i = 0; i < 3; i++) {
        container.cause = CAUSE_LIVENESS_FAILED;
        crash_after(100, "Completed", 5);
    }
    EXPECT_PROBLEMS(RESTARTING " ");
    EXPECT_HAS("failed its liveness probe");
}
END_TEST

START_TEST(one_old_crash_does_not_prolong_a_brief_series)
{
    deploy();
    crash_after(HOUR_S, "Error", 0);
    crash_after(DAY_S, "Error", 0);
    crash_after(100, "Error", 0);
    EXPECT_PROBLEMS(RESTARTING " ");
    run(HOUR_S);
    EXPECT_PROBLEMS("");
}
END_TEST

START_TEST(frequent_crashes_are_written_once_a_minute)
{
    deploy();
    for (int i = 0; i < 40; i++)
        crash_after(6, "OOMKilled", 0);
    EXPECT_PROBLEMS(RESTARTING " ");
    EXPECT_HAS("restarted at least 5 times");
}
END_TEST

/* ---- Schedules. The rig's clock starts at midnight. */

static void add_cronjob(const char *schedule, const char *more, const char *more_of_job)
{
    char body[1024];
    TEXT_FORMAT(body,
                "{\"metadata\":{\"name\":\"c\"},\"spec\":{\"schedule\":\"%s\",%s\"jobTemplate\":"
                "{\"spec\":{%s" TEMPLATE "}}}}",
                schedule, more, more_of_job);
    again("POST", CRONJOBS, body, 201);
}

static const struct {
    const char *more, *more_of_job;
} retentions[] = {
    {"", ONCE},
    {"", ONCE "\"ttlSecondsAfterFinished\":0,"},
    {"\"failedJobsHistoryLimit\":0,\"successfulJobsHistoryLimit\":0,", ONCE},
};

START_TEST(failing_runs_are_one_alert_that_a_success_ends)
{
    rig.pods_become = &fails;
    add_cronjob("* * * * *", retentions[_i].more, retentions[_i].more_of_job);
    run(MINUTE_S + 30);
    EXPECT_PROBLEMS(FAILING " ");
    EXPECT_HAS("cronjob/c: run c-29145601 failed at 2025-06-01T00:01:0");
    run(3 * MINUTE_S);
    EXPECT_MESSAGES("+" FAILING " ");
    rig.pods_become = &succeeds;
    run(5 * MINUTE_S);
    EXPECT_MESSAGES("+" FAILING " -" FAILING " ");
    EXPECT_PROBLEMS("");
}
END_TEST

START_TEST(a_failed_job_outlives_its_ttl_until_the_alert_is_sent)
{
    rig.pods_become = &fails;
    again("POST", JOBS,
          "{\"metadata\":{\"name\":\"j\"},\"spec\":{" ONCE "\"ttlSecondsAfterFinished\":0," TEMPLATE
          "}}",
          201);
    run(3 * MINUTE_S);
    EXPECT_MESSAGES("+namespace/default/job/j/JobFailed -namespace/default/job/j/JobFailed ");
    again("GET", JOBS "/j", NULL, 404);
}
END_TEST

/* The controller of a terminating CronJob does not run, like one that is late. */
START_TEST(a_job_waits_briefly_for_its_result_to_be_recorded)
{
    add_cronjob("1 0 * * *", "", retentions[1].more_of_job);
    patch(CRONJOBS "/c", "{\"metadata\":{\"finalizers\":[\"example.com/hold\"]}}");
    run(MINUTE_S + 10);
    response_free(&response);
    ask(&rig, "DELETE", CRONJOBS "/c", NULL, NULL, &response);
    rig_report(&rig, &fails);
    run(6);
    again("GET", JOBS "/c-29145601", NULL, 200);
    run(12);
    again("GET", JOBS "/c-29145601", NULL, 404);
}
END_TEST

START_TEST(a_manual_run_ends_the_problem)
{
    char job[1024];
    rig.pods_become = &fails;
    add_cronjob("1 0 * * *", "", ONCE);
    TEXT_FORMAT(job,
                "{\"metadata\":{\"name\":\"retry\",\"ownerReferences\":[{\"apiVersion\":\"batch/"
                "v1\",\"kind\":\"CronJob\",\"name\":\"c\",\"uid\":\"%s\"}]},\"spec\":{" TEMPLATE
                "}}",
                at(&response, "metadata.uid"));
    run(HOUR_S);
    EXPECT_PROBLEMS(FAILING " ");
    rig.pods_become = &succeeds;
    again("POST", JOBS, job, 201);
    run(10);
    again("DELETE", JOBS "/retry", NULL, 200);
    run(HOUR_S);
    EXPECT_PROBLEMS("");
}
END_TEST

static const char *const policies[] = {"\"concurrencyPolicy\":\"Forbid\",",
                                       "\"concurrencyPolicy\":\"Replace\",", ""};

START_TEST(runs_that_hang_are_one_alert_despite_edits)
{
    add_cronjob("* * * * *", policies[_i], "");
    run(2 * MINUTE_S + 30);
    patch(CRONJOBS "/c", "{\"metadata\":{\"labels\":{\"v\":\"2\"}}}");
    EXPECT_PROBLEMS("");
    run(MINUTE_S);
    EXPECT_PROBLEMS(FAILING " ");
    EXPECT_HAS("due at 2025-06-01T00:01:00Z has not finished");
    run(5 * MINUTE_S);
    EXPECT_MESSAGES("+" FAILING " ");
    rig.pods_become = &succeeds;
    rig_report(&rig, &succeeds);
    run(2 * MINUTE_S);
    EXPECT_MESSAGES("+" FAILING " -" FAILING " ");
}
END_TEST

START_TEST(a_run_may_take_as_long_as_its_deadline_or_its_predecessor_suggests)
{
    add_cronjob("* * * * *", policies[0], "\"activeDeadlineSeconds\":600,");
    run(6 * MINUTE_S);
    patch(CRONJOBS "/c",
          "{\"spec\":{\"jobTemplate\":{\"spec\":{\"activeDeadlineSeconds\":null}}}}");
    rig_report(&rig, &succeeds);
    run(10 * MINUTE_S);
    EXPECT_MESSAGES("");
    run(4 * MINUTE_S);
    EXPECT_MESSAGES("+" FAILING " ");
}
END_TEST

START_TEST(runs_that_cannot_start_are_one_alert)
{
    rig.pods_become = &(struct core_pod){.state = WIRE_ASSIGNMENT_STATE_STARTING,
                                         .reason = "ImagePullBackOff",
                                         .message = "no such image"};
    add_cronjob("* * * * *", "", "");
    run(8 * MINUTE_S + 30);
    EXPECT_PROBLEMS(FAILING " ");
    EXPECT_HAS("no such image");
    EXPECT_MESSAGES("+" FAILING " ");
}
END_TEST

START_TEST(a_suspended_schedule_is_not_overdue)
{
    rig.pods_become = _i == 0 ? &fails : NULL;
    add_cronjob("* * * * *", policies[0], ONCE);
    run(4 * MINUTE_S + 30);
    EXPECT_PROBLEMS(FAILING " ");
    patch(CRONJOBS "/c", "{\"spec\":{\"suspend\":true}}");
    run(4 * MINUTE_S);
    EXPECT_PROBLEMS("");
    rig.pods_become = NULL;
    patch(CRONJOBS "/c", "{\"spec\":{\"suspend\":false}}");
    run(MINUTE_S);
    EXPECT_PROBLEMS(_i == 0 ? FAILING " " : ""); /* The last run has still failed. */
}
END_TEST

START_TEST(the_failed_runs_of_a_pipeline_are_one_alert)
{
    rig.pods_become = &fails;
    again("POST", "/apis/shoal.dev/v1/namespaces/default/pipelines",
          "{\"metadata\":{\"name\":\"p\"},\"spec\":{\"schedule\":\"* * * * *\",\"steps\":[{"
          "\"name\":\"s\"," ONCE TEMPLATE "}]}}",
          201);
    run(3 * MINUTE_S + 30);
    EXPECT_PROBLEMS("namespace/default/pipeline/p/PipelineFailing ");
    rig.pods_become = &succeeds;
    run(MINUTE_S);
    EXPECT_PROBLEMS("");
}
END_TEST

#define ADD_LOOP(test, table) tcase_add_loop_test(tcase, test, 0, ARRAY_LENGTH(table))

int main(void)
{
    Suite *suite = suite_create("api/failures");
    TCase *tcase = tcase_create("failures");
    tcase_add_checked_fixture(tcase, setup, teardown);
    ADD_LOOP(a_crash_loop_is_one_alert, loops);
    tcase_add_test(tcase, a_daily_oom_kill_is_one_alert_although_the_pod_is_replaced);
    tcase_add_test(tcase, a_slow_series_does_not_hide_an_outage);
    tcase_add_test(tcase, a_rollout_ends_the_problem_until_the_new_pods_crash_too);
    ADD_LOOP(some_restarts_leave_no_problem, harmless);
    tcase_add_test(tcase, a_liveness_failure_counts_whatever_the_exit_code);
    tcase_add_test(tcase, one_old_crash_does_not_prolong_a_brief_series);
    tcase_add_test(tcase, frequent_crashes_are_written_once_a_minute);
    ADD_LOOP(failing_runs_are_one_alert_that_a_success_ends, retentions);
    tcase_add_test(tcase, a_failed_job_outlives_its_ttl_until_the_alert_is_sent);
    tcase_add_test(tcase, a_job_waits_briefly_for_its_result_to_be_recorded);
    tcase_add_test(tcase, a_manual_run_ends_the_problem);
    ADD_LOOP(runs_that_hang_are_one_alert_despite_edits, policies);
    tcase_add_test(tcase, a_run_may_take_as_long_as_its_deadline_or_its_predecessor_suggests);
    tcase_add_test(tcase, runs_that_cannot_start_are_one_alert);
    tcase_add_loop_test(tcase, a_suspended_schedule_is_not_overdue, 0, 2);
    tcase_add_test(tcase, the_failed_runs_of_a_pipeline_are_one_alert);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
