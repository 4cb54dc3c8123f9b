/* Tests how users and autoscalers share a replica count, and how an autoscaler reports failures. */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "tests/unit/api/client.h"

#define AUTOSCALERS "/apis/autoscaling/v2/namespaces/default/horizontalpodautoscalers"
#define DECISION    "scaledecisions.shoal.dev/default/deployment.w"
#define MERGE       "application/merge-patch+json"
#define APPLY       "application/apply-patch+yaml"
#define EXTERNAL                                                                                   \
    ", metrics: [{type: External, external: {metric: {name: m}, target: {type: Value, value: "     \
    "1}}}]"

static const struct kind {
    const char *name, *plural;
} kinds[] = {
    {"Deployment", "deployments"}, {"StatefulSet", "statefulsets"}, {"ReplicaSet", "replicasets"}};

static const struct kind *kind;
static struct rig rig;
static struct response response;

static void setup(void)
{
    kind = &kinds[0];
    rig_init(&rig);
}

static void teardown(void)
{
    response_free(&response);
    rig_fini(&rig);
}

static void call(const char *method, const char *url, const char *type, const char *body)
{
    response_free(&response);
    ask(&rig, method, url, type, body, &response);
    ck_assert_msg(response.status / 100 == 2, "%s %s: %s", method, url, response.text);
}

static void call_workload(const char *method, const char *suffix, const char *type,
                          const char *body)
{
    char url[200];
    TEXT_FORMAT(url, "/apis/apps/v1/namespaces/default/%s/w%s", kind->plural, suffix);
    call(method, url, type, body);
}

static void pass(int seconds)
{
    for (int i = 0; i < seconds; i++)
        rig_turn(&rig, 1000);
}

static void apply(const char *fields)
{
    char body[400];
    TEXT_FORMAT(body,
                "{apiVersion: apps/v1, kind: %s, metadata: {name: w}, spec: {%s, selector: "
                "{matchLabels: {a: b}}, template: {metadata: {labels: {a: b}}, spec: "
                "{containers: [{name: c, image: i}]}}}}",
                kind->name, fields);
    call_workload("PATCH", "?fieldManager=test&force=true", APPLY, body);
}

static void set_count(const char *suffix, int count)
{
    char body[64];
    TEXT_FORMAT(body, "{\"spec\":{\"replicas\":%d}}", count);
    call_workload("PATCH", suffix, MERGE, body);
}

static void autoscale(const char *name, const char *fields)
{
    char url[200], body[400];
    TEXT_FORMAT(url, AUTOSCALERS "/%s?fieldManager=test", name);
    TEXT_FORMAT(body,
                "{apiVersion: autoscaling/v2, kind: HorizontalPodAutoscaler, metadata: {name: "
                "%s}, spec: {%s, scaleTargetRef: {apiVersion: apps/v1, kind: %s, name: w}}}",
                name, fields, kind->name);
    call("PATCH", url, APPLY, body);
    pass(1);
}

static int64_t count_after(int seconds)
{
    pass(seconds);
    call_workload("GET", "", NULL, NULL);
    ck_assert_ptr_null(strstr(response.text, "basis"));
    return field_number(response.json, "spec.replicas", -1);
}

/* The stored count is 2. */
static void given_a_decision_of_four(void)
{
    apply("replicas: 2");
    autoscale("h", "minReplicas: 4, maxReplicas: 5");
    autoscale("h", "minReplicas: 2, maxReplicas: 5");
    ck_assert_int_eq(count_after(0), 4);
}

START_TEST(the_stored_count_can_be_chosen_again)
{
    kind = &kinds[_i / 3];
    given_a_decision_of_four();
    if (_i % 3 == 0)
        apply("replicas: 2");
    else
        set_count(_i % 3 == 1 ? "/scale" : "", 2);
    ck_assert_int_eq(field_number(response.json, "spec.replicas", -1), 2);
    ck_assert_ptr_nonnull(strstr(response.head, "Shoal-Result: configured"));
    apply("replicas: 2, minReadySeconds: 1");
    ck_assert_int_eq(count_after(0), 2);
    ck_assert_int_eq(count_after(31), 2);
}
END_TEST

START_TEST(the_next_decision_enforces_the_bounds)
{
    static const int counts[][2] = {{3, 3}, {7, 5}, {7, 5}, {0, 0}, {1, 2}};
    given_a_decision_of_four();
    for (size_t i = 0; i < ARRAY_LENGTH(counts); i++) {
        set_count("/scale", counts[i][0]);
        ck_assert_int_eq(field_number(response.json, "spec.replicas", 0), counts[i][0]);
        ck_assert_int_eq(count_after(16), counts[i][1]);
    }
}
END_TEST

static void report_metric(const char *value)
{
    call("GET", AUTOSCALERS "/h", NULL, NULL);
    json_auto_t *report = json_pack(
        "{s:s, s:O, s:[[s, s]]}", "autoscaler", "horizontalpodautoscalers.autoscaling/default/h",
        "metric", json_array_get(field_at(response.json, "spec.metrics"), 0), "values", "", value);
    rig_step(&rig, &(struct event){.kind = EVENT_METRIC, .metric = report});
}

START_TEST(a_limit_is_a_condition_and_no_problem)
{
    static const char *const cases[][2] = {{"1", "DesiredWithinRange"}, {"50", "TooManyReplicas"}};
    apply("replicas: 2");
    autoscale("h", "maxReplicas: 2" EXTERNAL);
    for (size_t i = 0; i < 2; i++) {
        for (int step = 0; step < 5; step++) {
            report_metric(cases[i][0]);
            pass(15);
        }
        call("GET", AUTOSCALERS "/h", NULL, NULL);
        const json_t *limited =
            field_find(field_at(response.json, "status.conditions"), "type", "ScalingLimited");
        ck_assert_str_eq(field_text(limited, "reason"), cases[i][1]);
        call("GET", "/shoal/v1/problems", NULL, NULL);
        ck_assert_ptr_null(strstr(response.text, "cannot scale"));
    }
}
END_TEST

START_TEST(other_edits_keep_the_decision)
{
    given_a_decision_of_four();
    apply("minReadySeconds: 1");
    ck_assert_int_eq(count_after(0), 4);
    call_workload("PATCH", "", MERGE,
                  "{\"shoal\":{\"basis\":9},\"metadata\":{\"labels\":{\"c\":\"d\"}}}");
    ck_assert_int_eq(count_after(0), 4);
    /* Another node has decided at the same time. */
    rig_store(&rig, DECISION, "{\"spec\":{\"basis\":2,\"replicas\":5}}");
    ck_assert_int_eq(count_after(0), 5);
}
END_TEST

START_TEST(only_a_count_wakes_an_idle_workload)
{
    apply("replicas: 2");
    rig_store(&rig, DECISION, "{\"spec\":{\"basis\":2,\"replicas\":0}}");
    call_workload("PATCH", "", MERGE, "{\"spec\":{\"minReadySeconds\":1}}");
    ck_assert_int_eq(count_after(0), 0);
    set_count("/scale", 2);
    ck_assert_int_eq(count_after(0), 2);
}
END_TEST

START_TEST(the_count_outlives_the_autoscaler)
{
    static const char *const urls[] = {AUTOSCALERS "/h", AUTOSCALERS "/h?propagationPolicy=Orphan",
                                       AUTOSCALERS "/h?propagationPolicy=Foreground"};
    given_a_decision_of_four();
    call("DELETE", urls[_i], NULL, NULL);
    ck_assert_int_eq(count_after(16), 4);
    call("GET", "/apis/shoal.dev/v1/namespaces/default/scaledecisions/deployment.w", NULL, NULL);
    ck_assert_uint_eq(json_array_size(field_at(response.json, "metadata.ownerReferences")), 1);
    set_count("/scale", 2);
    ck_assert_int_eq(count_after(1), 2);
    autoscale("next", "minReplicas: 3, maxReplicas: 3");
    ck_assert_int_eq(count_after(0), 3);
}
END_TEST

START_TEST(a_new_workload_does_not_inherit_a_decision)
{
    given_a_decision_of_four();
    call_workload("DELETE", "", NULL, NULL);
    apply("replicas: 2");
    ck_assert_int_eq(count_after(16), 2);
}
END_TEST

/* `problem` is a part of the message, or NULL if there must be no problem. */
static void expect_failure(const char *url, const char *reason, const char *problem)
{
    call("GET", url, NULL, NULL);
    const json_t *conditions = field_at(response.json, "status.conditions");
    ck_assert_str_eq(field_text(field_find(conditions, "status", "False"), "reason"), reason);
    call("GET", "/shoal/v1/problems", NULL, NULL);
    ck_assert_msg(problem != NULL ? strstr(response.text, problem) != NULL
                                  : strstr(response.text, "AutoscalerInactive") == NULL,
                  "%s", response.text);
}

START_TEST(an_autoscaler_that_cannot_work_says_so)
{
    autoscale("h", "maxReplicas: 3");
    expect_failure(AUTOSCALERS "/h", "FailedGetScale", "scaleTargetRef does not exist");
    apply("replicas: 0");
    pass(16);
    expect_failure(AUTOSCALERS "/h", "ScalingDisabled", NULL);
    apply("replicas: 1");
    pass(16);
    expect_failure(AUTOSCALERS "/h", "FailedGetResourceMetric", "missing request for cpu");
    autoscale("h", "maxReplicas: 3" EXTERNAL);
    expect_failure(AUTOSCALERS "/h", "FailedGetExternalMetric", NULL);
    pass(80);
    expect_failure(AUTOSCALERS "/h", "FailedGetExternalMetric", "AutoscalerInactive");
    autoscale("second", "minReplicas: 2, maxReplicas: 2");
    expect_failure(AUTOSCALERS "/second", "AmbiguousSelector", "another autoscaler");
    ck_assert_int_eq(count_after(0), 1);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("api/scaling");
    TCase *tcase = tcase_create("scaling");
    tcase_set_timeout(tcase, 60);
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_loop_test(tcase, the_stored_count_can_be_chosen_again, 0, 9);
    tcase_add_test(tcase, the_next_decision_enforces_the_bounds);
    tcase_add_test(tcase, a_limit_is_a_condition_and_no_problem);
    tcase_add_test(tcase, other_edits_keep_the_decision);
    tcase_add_test(tcase, only_a_count_wakes_an_idle_workload);
    tcase_add_loop_test(tcase, the_count_outlives_the_autoscaler, 0, 3);
    tcase_add_test(tcase, a_new_workload_does_not_inherit_a_decision);
    tcase_add_test(tcase, an_autoscaler_that_cannot_work_says_so);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
