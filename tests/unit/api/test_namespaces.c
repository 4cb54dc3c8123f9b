/* Tests the deletion of namespaces. */
#include <check.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "model/encoding/json_field.h"
#include "tests/unit/api/client.h"

#define NAMESPACES "/api/v1/namespaces"
#define LAB        NAMESPACES "/lab"
#define MAPS       LAB "/configmaps"

static struct rig rig;
static struct response response;

static void again(const char *method, const char *url, const char *body, int status)
{
    response_free(&response);
    EXPECT(&rig, method, url, body, status, &response);
}

static void setup(void)
{
    rig_init(&rig);
    rig_turn(&rig, 2000);
}

static void teardown(void)
{
    response_free(&response);
    rig_fini(&rig);
}

static void expect_finalizers(const char *expected)
{
    char *text = json_dumps(field_at(response.json, "spec"), JSON_COMPACT);
    ck_assert_str_eq(text, expected);
    free(text);
}

static void delete_with_a_kept_object(void)
{
    again("POST", NAMESPACES, "{metadata: {name: lab}}", 201);
    expect_finalizers("{\"finalizers\":[\"kubernetes\"]}");
    again("POST", MAPS, "{metadata: {name: kept, finalizers: [a.example/b]}}", 201);
    again("POST", MAPS, "{metadata: {name: plain}}", 201);
    again("DELETE", LAB, NULL, 200);
    ck_assert_str_eq(at(&response, "status.phase"), "Terminating");
    rig_turn(&rig, 1000);
}

START_TEST(a_namespace_disappears_after_its_objects)
{
    delete_with_a_kept_object();
    again("GET", MAPS "/plain", NULL, 404);
    again("GET", LAB, NULL, 200);
    ck_assert_str_eq(field_condition(response.json, "NamespaceFinalizersRemaining"), "True");
    ck_assert_ptr_nonnull(strstr(response.text, "a.example/b (1)"));
    again("POST", MAPS, "{metadata: {name: new}}", 403);
    ck_assert_ptr_nonnull(
        field_find(field_at(response.json, "details.causes"), "reason", "NamespaceTerminating"));
    again("POST", NAMESPACES, "{metadata: {name: lab}}", 409);
    again("DELETE", LAB, NULL, 200);
    again("PUT", LAB, "{metadata: {name: lab, labels: {a: b}}, spec: {finalizers: []}}", 200);
    ck_assert_str_eq(at(&response, "metadata.labels.a"), "b");
    ck_assert_str_eq(at(&response, "status.phase"), "Terminating");
    again("PUT", MAPS "/kept", "{metadata: {name: kept, finalizers: [a.example/b]}, data: {a: b}}",
          200);
    again("PUT", MAPS "/kept", "{metadata: {name: kept}}", 200);
    rig_turn(&rig, 10);
    again("GET", LAB, NULL, 404);
    again("POST", NAMESPACES, "{metadata: {name: lab}}", 201);
    ck_assert_str_eq(at(&response, "status.phase"), "Active");
}
END_TEST

START_TEST(finalize_forces_the_deletion)
{
    delete_with_a_kept_object();
    again("PUT", LAB "/finalize", "{metadata: {name: lab, resourceVersion: '1'}}", 409);
    again("PUT", LAB "/finalize", "{metadata: {name: lab}}", 200);
    again("GET", LAB, NULL, 404);
    again("PUT", MAPS "/kept", "{metadata: {name: kept}}", 200);
    again("GET", MAPS "/kept", NULL, 404);
}
END_TEST

START_TEST(other_finalizers_of_the_namespace_are_kept)
{
    again("POST", NAMESPACES, "{metadata: {name: lab}, spec: {finalizers: [a.example/b]}}", 201);
    expect_finalizers("{\"finalizers\":[\"a.example/b\",\"kubernetes\"]}");
    again("DELETE", LAB, NULL, 200);
    rig_turn(&rig, 1000);
    again("GET", LAB, NULL, 200);
    expect_finalizers("{\"finalizers\":[\"a.example/b\"]}");
    again("PUT", LAB "/finalize",
          "{metadata: {name: lab, labels: {a: b}}, spec: {finalizers: [a.example/c]}}", 200);
    ck_assert_str_eq(at(&response, "metadata.labels.a"), "");
    again("PUT", LAB "/finalize", "{metadata: {name: lab}, spec: {}}", 200);
    again("GET", LAB, NULL, 404);
}
END_TEST

START_TEST(pods_and_foreground_deletions_finish_first)
{
    again("POST", NAMESPACES, "{metadata: {name: lab}}", 201);
    again("POST", "/apis/apps/v1/namespaces/lab/deployments", DEPLOYMENT("a", 2), 201);
    rig_turn(&rig, 1000);
    again("DELETE", "/apis/apps/v1/namespaces/lab/deployments/a?propagationPolicy=Foreground", NULL,
          200);
    again("DELETE", LAB, NULL, 200);
    for (int i = 0; i < 10; i++)
        rig_turn(&rig, 1000);
    again("GET", LAB, NULL, 404);
    again("GET", LAB "/pods", NULL, 200);
    ck_assert_uint_eq(json_array_size(field_at(response.json, "items")), 0);
}
END_TEST

/* ---- Pods go first */

#define POLICIES   "/apis/networking.k8s.io/v1/namespaces/lab/networkpolicies"
#define APPS       "/apis/apps/v1/namespaces/lab"
#define CONTAINERS "containers: [{name: c, image: i}]"
#define SELECTED                                                                                   \
    "selector: {matchLabels: {a: b}}, template: {metadata: {labels: {a: b}}, spec: {" CONTAINERS   \
    "}}"
#define RUNS_ONCE "template: {spec: {restartPolicy: Never, " CONTAINERS "}}"

static void wait_a_while(void)
{
    for (int i = 0; i < 10; i++)
        rig_turn(&rig, 500);
}

static void expect_others(int policy_status, int map_status)
{
    wait_a_while();
    again("GET", POLICIES "/deny", NULL, policy_status);
    again("GET", MAPS "/plain", NULL, map_status);
}

/* With `owns`, the workload owns the NetworkPolicy. */
static void delete_with_a_workload(const char *collection, const char *workload, bool owns)
{
    struct buf policy = BUF_INIT;
    again("POST", NAMESPACES, "{metadata: {name: lab}}", 201);
    again("POST", collection, workload, 201);
    buf_append_text(&policy, "{spec: {podSelector: {}}, metadata: {name: deny");
    if (owns)
        buf_printf(&policy, ", ownerReferences: [{apiVersion: %s, kind: %s, name: w, uid: '%s'}]",
                   field_text(response.json, "apiVersion"), field_text(response.json, "kind"),
                   field_text(response.json, "metadata.uid"));
    buf_append_text(&policy, "}}");
    again("POST", POLICIES, buf_text(&policy), 201);
    again("POST", MAPS, "{metadata: {name: plain}}", 201);
    wait_a_while();
    again("DELETE", LAB, NULL, 200);
    buf_fini(&policy);
}

static void let_the_pod_exit(void)
{
    rig.pods_linger = false;
    rig_report(&rig, &(struct core_pod){.state = WIRE_ASSIGNMENT_STATE_RELEASED});
}

static const struct {
    const char *collection, *body;
} workloads[] = {
    {LAB "/pods", "{metadata: {name: w}, spec: {" CONTAINERS "}}"},
    {APPS "/deployments", "{metadata: {name: w}, spec: {" SELECTED "}}"},
    {APPS "/statefulsets", "{metadata: {name: w}, spec: {" SELECTED "}}"},
    {APPS "/daemonsets", "{metadata: {name: w}, spec: {" SELECTED "}}"},
    {"/apis/batch/v1/namespaces/lab/jobs", "{metadata: {name: w}, spec: {" RUNS_ONCE "}}"},
    {"/apis/shoal.dev/v1/namespaces/lab/pipelineruns",
     "{metadata: {name: w}, spec: {steps: [{name: s, " RUNS_ONCE "}]}}"},
};
#define WORKLOADS_COUNT ((int)ARRAY_LENGTH(workloads))

START_TEST(other_objects_stay_until_the_pods_have_exited)
{
    rig.pods_linger = true;
    delete_with_a_workload(workloads[_i / 2].collection, workloads[_i / 2].body, _i % 2 == 1);
    expect_others(200, 200);
    again("GET", LAB, NULL, 200);
    ck_assert_str_eq(field_condition(response.json, "NamespaceDeletionContentFailure"), "False");
    ck_assert_ptr_nonnull(strstr(response.text, "1 pods"));
    let_the_pod_exit();
    expect_others(404, 404);
    again("GET", LAB, NULL, 404);
}
END_TEST

/* This is the conformance case OrderedNamespaceDeletion of Kubernetes 1.34. */
START_TEST(other_objects_wait_for_the_finalizer_of_a_pod)
{
    delete_with_a_workload(
        LAB "/pods", "{metadata: {name: w, finalizers: [a.example/b]}, spec: {" CONTAINERS "}}",
        false);
    expect_others(200, 200);
    again("GET", LAB "/pods/w", NULL, 200);
    ck_assert_str_ne(at(&response, "metadata.deletionTimestamp"), "");
    again("PUT", LAB "/pods/w", workloads[0].body, 200);
    expect_others(404, 404);
    again("GET", LAB, NULL, 404);
}
END_TEST

START_TEST(only_policies_wait_for_the_finalizer_of_a_workload)
{
    delete_with_a_workload(APPS "/deployments",
                           "{metadata: {name: w, finalizers: [a.example/b]}, spec: {" SELECTED "}}",
                           false);
    expect_others(200, 404);
    again("PUT", APPS "/deployments/w", workloads[1].body, 200);
    expect_others(404, 404);
    again("GET", LAB, NULL, 404);
}
END_TEST

START_TEST(policies_outlast_a_forced_deletion)
{
    rig.pods_linger = true;
    delete_with_a_workload(workloads[1].collection, workloads[1].body, false);
    again("PUT", LAB "/finalize", "{metadata: {name: lab}}", 200);
    expect_others(200, 404);
    if (_i == 0)
        let_the_pod_exit();
    else
        again("POST", NAMESPACES, "{metadata: {name: lab}}", 201);
    expect_others(404, 404);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("api/namespaces");
    TCase *tcase = tcase_create("namespaces");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_test(tcase, a_namespace_disappears_after_its_objects);
    tcase_add_test(tcase, finalize_forces_the_deletion);
    tcase_add_test(tcase, other_finalizers_of_the_namespace_are_kept);
    tcase_add_test(tcase, pods_and_foreground_deletions_finish_first);
    tcase_add_loop_test(tcase, other_objects_stay_until_the_pods_have_exited, 0,
                        2 * WORKLOADS_COUNT);
    tcase_add_test(tcase, other_objects_wait_for_the_finalizer_of_a_pod);
    tcase_add_test(tcase, only_policies_wait_for_the_finalizer_of_a_workload);
    tcase_add_loop_test(tcase, policies_outlast_a_forced_deletion, 0, 2);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed_count = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed_count == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
