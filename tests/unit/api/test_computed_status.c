/* Tests that computed statuses, Tables and reviews have the fields that Kubernetes gives them. */
#include <check.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "model/encoding/json_field.h"
#include "tests/unit/api/client.h"
#include "tests/unit/api/watcher.h"
#include "tests/unit/core/existing_object.h"

#define SERVICES  "/api/v1/namespaces/default/services"
#define INGRESSES "/apis/networking.k8s.io/v1/namespaces/default/ingresses"
#define BUDGETS   "/apis/policy/v1/namespaces/default/poddisruptionbudgets"
#define AUTOSCALERS(version)                                                                       \
    "/apis/autoscaling/" version "/namespaces/default/horizontalpodautoscalers"
#define MERGE       "application/merge-patch+json"
#define DRY_RUN     "?dryRun=All"
#define DIAGNOSTICS "application/json;shoal=diagnostics"
#define TABLE       "application/json;as=Table;v=v1;g=meta.k8s.io"
#define TEMPLATE                                                                                   \
    "selector: {matchLabels: {a: b}}, template: {metadata: {labels: {a: b}}, spec: {containers: "  \
    "[{name: c, image: i}]}}"
#define AUTOSCALER                                                                                 \
    "{metadata: {name: a}, spec: {maxReplicas: 2, scaleTargetRef: {kind: Deployment, name: a}}}"
#define INGRESS(class)                                                                             \
    "{metadata: {name: " class "}, spec: {ingressClassName: " class ", defaultBackend: {service: " \
    "{name: s, port: {number: "                                                                    \
    "80}}}}}"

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

static void again(const char *method, const char *url, const char *body, int status)
{
    response_free(&response);
    EXPECT(&rig, method, url, body, status, &response);
}

static void expect_text(const char *url, const char *accept, const char *text)
{
    struct rig_connection connection;
    struct buf request = BUF_INIT;
    buf_printf(&request, "GET %s HTTP/1.1\r\nHost: shoal\r\nAccept: %s\r\n\r\n", url, accept);
    rig_connect_as(&rig, &connection, RIG_LOCAL);
    rig_put(&connection, request.data, request.size_bytes);
    rig_turn(&rig, 1);
    ck_assert_msg(strstr(buf_text(&connection.output), text) != NULL, "%s",
                  buf_text(&connection.output));
    rig_hang_up(&connection);
    buf_fini(&request);
}

static const char *condition_field(const char *type, const char *name)
{
    return field_text(field_find(field_at(response.json, "status.conditions"), "type", type), name);
}

static const struct {
    const char *url, *body, *status;
} initial[] = {
    {"/apis/apps/v1/namespaces/default/statefulsets" DRY_RUN,
     "{metadata: {name: a}, spec: {" TEMPLATE "}}", "{\"replicas\":0,\"availableReplicas\":0}"},
    {PODS DRY_RUN, "{metadata: {name: a}, spec: {containers: [{name: c, image: i}]}}",
     "{\"phase\":\"Pending\",\"qosClass\":\"BestEffort\"}"},
    {AUTOSCALERS("v2") DRY_RUN, AUTOSCALER, "{\"desiredReplicas\":0}"},
    {AUTOSCALERS("v1"), AUTOSCALER, "{\"currentReplicas\":0,\"desiredReplicas\":0}"},
    {SERVICES, "{metadata: {name: a}, spec: {selector: {a: b}, ports: [{port: 80}]}}",
     "{\"loadBalancer\":{}}"},
    {INGRESSES, INGRESS("other"), "{\"loadBalancer\":{}}"},
    {INGRESSES, INGRESS("nginx"), "{\"loadBalancer\":{\"ingress\":[{\"ip\":\"10.0.0.1\"}]}}"},
};

START_TEST(a_new_object_has_the_status_that_kubernetes_gives_it)
{
    json_t *expected = json_loads(initial[_i].status, 0, NULL);
    again("POST", initial[_i].url, initial[_i].body, 201);
    ck_assert_msg(json_equal(field_at(response.json, "status"), expected), "%s", response.text);
    json_decref(expected);
}
END_TEST

START_TEST(an_update_responds_with_the_previous_revision_number)
{
    char changed[] = DEPLOYMENT("a", 0);
    again("POST", DEPLOYMENTS, changed, 201);
    rig_turn(&rig, 2000);
    strstr(changed, "web:1")[4] = '2';
    response_free(&response);
    if (_i == 0)
        ask(&rig, "PATCH", DEPLOYMENTS "/a?fieldManager=a&force=true",
            "application/apply-patch+yaml", changed, &response);
    else
        ask(&rig, _i == 1 ? "PATCH" : "PUT", DEPLOYMENTS "/a", _i == 1 ? MERGE : NULL, changed,
            &response);
    ck_assert_msg(strstr(response.text, "revision\":\"1\"") != NULL, "%s", response.text);
    rig_turn(&rig, 2000);
    again("GET", DEPLOYMENTS "/a", NULL, 200);
    ck_assert_ptr_nonnull(strstr(response.text, "revision\":\"2\""));
}
END_TEST

static void patch_deployment(const char *patch)
{
    response_free(&response);
    ask(&rig, "PATCH", DEPLOYMENTS "/a", MERGE, patch, &response);
    ck_assert_int_eq(response.status, 200);
    rig_skip(&rig, 3000);
    again("GET", DEPLOYMENTS "/a", NULL, 200);
}

static void create_unschedulable_deployment(void)
{
    char manifest[] = DEPLOYMENT("a", 0);
    strstr(manifest, "100m")[3] = '0';
    again("POST", DEPLOYMENTS, manifest, 201);
}

START_TEST(watchers_see_pending_pods_in_the_counts)
{
    static const char *const counts[][2] = {{DEPLOYMENTS, "object.status.updatedReplicas"},
                                            {"/apis/apps/v1/replicasets", "object.status.replicas"},
                                            {BUDGETS, "object.status.expectedPods"}};
    struct rig_connection watch;
    create_unschedulable_deployment();
    again("POST", BUDGETS, "{metadata: {name: a}, spec: {minAvailable: 1, selector: {}}}", 201);
    watcher_open(&rig, &watch, counts[_i][0], "", "");
    for (int replicas = 3; replicas > 0; replicas -= 2) {
        patch_deployment(replicas == 3 ? "{\"spec\":{\"replicas\":3}}"
                                       : "{\"spec\":{\"replicas\":1}}");
        json_auto_t *events = watcher_take(&watch, NULL);
        const json_t *last = json_array_get(events, json_array_size(events) - 1);
        ck_assert_int_eq(field_number(last, counts[_i][1], 0), replicas);
    }
    rig_hang_up(&watch);
}
END_TEST

START_TEST(pending_pods_count_even_if_they_are_not_stored)
{
    create_unschedulable_deployment();
    patch_deployment("{\"spec\":{\"replicas\":300}}");
    ck_assert_int_eq(field_number(response.json, "status.replicas", 0), 300);
    ck_assert_int_eq(field_number(response.json, "status.updatedReplicas", 0), 300);
}
END_TEST

START_TEST(conditions_follow_a_pause_and_the_strategy)
{
    create_unschedulable_deployment();
    patch_deployment("{\"spec\":{\"replicas\":1,\"paused\":true,"
                     "\"strategy\":{\"type\":\"Recreate\",\"rollingUpdate\":null}}}");
    ck_assert_str_eq(condition_field("Progressing", "status"), "Unknown");
    ck_assert_str_eq(condition_field("Progressing", "reason"), "DeploymentPaused");
    ck_assert_str_eq(condition_field("Available", "status"), "False");
    patch_deployment("{\"spec\":{\"paused\":false}}");
    ck_assert_str_eq(condition_field("Progressing", "status"), "True");
}
END_TEST

START_TEST(counts_of_zero_are_omitted)
{
    again("POST", DEPLOYMENTS, DEPLOYMENT("a", 0), 201);
    rig_turn(&rig, 2000);
    again("GET", DEPLOYMENTS "/a", NULL, 200);
    /* Only observedGeneration and conditions. */
    ck_assert_msg(json_object_size(field_at(response.json, "status")) == 2, "%s", response.text);
    ck_assert_ptr_nonnull(strstr(response.text, "\"deployment.kubernetes.io/revision\":\"1\""));
    again("GET", DEPLOYMENTS "/a/scale", NULL, 200);
    ck_assert_ptr_null(field_at(response.json, "spec.replicas"));
    ck_assert_ptr_nonnull(field_at(response.json, "status.replicas"));
}
END_TEST

START_TEST(conditions_have_stable_times)
{
    static const struct {
        const char *url, *type;
    } conditions[] = {{DEPLOYMENTS "/a", "Available"},
                      {DEPLOYMENTS "/a", "Progressing"},
                      {BUDGETS "/a", "DisruptionAllowed"},
                      {AUTOSCALERS("v2") "/a", "AbleToScale"}};
    again("POST", DEPLOYMENTS, DEPLOYMENT("a", 2), 201);
    again("POST", BUDGETS, "{metadata: {name: a}, spec: {minAvailable: 1, selector: {}}}", 201);
    again("POST", AUTOSCALERS("v2"), AUTOSCALER, 201);
    rig_turn(&rig, 2000);
    for (size_t i = 0; i < ARRAY_LENGTH(conditions); i++) {
        again("GET", conditions[i].url, NULL, 200);
        char *since = strdup(condition_field(conditions[i].type, "lastTransitionTime"));
        ck_assert_str_eq(condition_field(conditions[i].type, "status"), "True");
        ck_assert_str_ge(since, at(&response, "metadata.creationTimestamp"));
        rig_turn(&rig, 2000);
        again("GET", conditions[i].url, NULL, 200);
        ck_assert_str_eq(condition_field(conditions[i].type, "lastTransitionTime"), since);
        free(since);
    }
}
END_TEST

static int64_t stored_replicas(void)
{
    struct store_object object = existing_object(rig.core, "deployments.apps/default/a");
    json_t *json = json_loadb((const char *)object.body.data, object.body.size_bytes, 0, NULL);
    const int64_t replicas = field_number(json, "spec.replicas", -1);
    ck_assert_ptr_null(field_at(json, "metadata.annotations"));
    json_decref(json);
    return replicas;
}

START_TEST(writing_back_an_idle_deployment_keeps_its_autoscaler_active)
{
    again("POST", DEPLOYMENTS, DEPLOYMENT("a", 2), 201);
    again("POST", AUTOSCALERS("v2"),
          "{metadata: {name: a}, spec: {minReplicas: 0, maxReplicas: 2, scaleTargetRef: {kind: "
          "Deployment, name: a}, metrics: [{type: External, external: {metric: {name: m}, target: "
          "{type: Value, value: 1}}}]}}",
          201);
    rig_turn(&rig, 100);
    rig_store(&rig, "scaledecisions.shoal.dev/default/deployment.a", "{\"spec\":{\"replicas\":0}}");
    again("GET", AUTOSCALERS("v2") "/a", NULL, 200);
    ck_assert_str_ne(condition_field("ScalingActive", "reason"), "ScalingDisabled");
    again("GET", DEPLOYMENTS "/a", NULL, 200);
    ck_assert_int_eq(field_number(response.json, "spec.replicas", -1), 0);
    char *shown = strdup(response.text);
    again("PUT", DEPLOYMENTS "/a", shown, 200);
    free(shown);
    response_free(&response);
    ask(&rig, "PATCH", DEPLOYMENTS "/a", "application/merge-patch+json",
        "{\"metadata\":{\"annotations\":null},\"spec\":{\"minReadySeconds\":1}}", &response);
    ck_assert_int_eq(response.status, 200);
    ck_assert_int_eq(stored_replicas(), 2);
    again("PUT", DEPLOYMENTS "/a/scale", "{metadata: {name: a}, spec: {replicas: 0}}", 200);
    ck_assert_int_eq(stored_replicas(), 0);
    again("GET", AUTOSCALERS("v2") "/a", NULL, 200);
    ck_assert_str_eq(condition_field("ScalingActive", "reason"), "ScalingDisabled");
    again("POST", AUTOSCALERS("v2"),
          "{metadata: {name: b}, spec: {minReplicas: 0, maxReplicas: 2, scaleTargetRef: {kind: "
          "Deployment, name: a}}}",
          422);
    again("POST", AUTOSCALERS("v2"),
          "{metadata: {name: b}, spec: {minReplicas: 0, maxReplicas: 2, scaleTargetRef: {kind: A, "
          "apiVersion: example.com/v1, name: a}, metrics: [{type: External, external: {metric: "
          "{name: m}, target: {type: Value, value: 1}}}]}}",
          422);
}
END_TEST

static void expect_no_pods_problem(bool is_expected)
{
    rig_turn(&rig, 100);
    expect_text(INGRESSES, DIAGNOSTICS, is_expected ? "no ready pods" : "\"problems\":[]");
    expect_text(SERVICES "/s", DIAGNOSTICS,
                is_expected ? "NoEndpoints" : "\"status\":{\"loadBalancer\":{}}");
}

START_TEST(an_idle_deployment_is_not_a_problem)
{
    again("POST", DEPLOYMENTS, DEPLOYMENT("a", 1), 201);
    again("POST", SERVICES,
          "{metadata: {name: s}, spec: {selector: {app: a}, ports: [{port: 80}]}}", 201);
    again("POST", INGRESSES, INGRESS("other"), 201);
    expect_no_pods_problem(true);
    rig_store(&rig, "scaledecisions.shoal.dev/default/deployment.a", "{\"spec\":{\"replicas\":0}}");
    expect_no_pods_problem(false);
    again("PUT", DEPLOYMENTS "/a/scale", "{metadata: {name: a}, spec: {replicas: 0}}", 200);
    expect_no_pods_problem(true);
}
END_TEST

START_TEST(diagnostics_are_added_on_request)
{
    again("POST", SERVICES, "{metadata: {name: a}, spec: {selector: {a: b}, ports: [{port: 80}]}}",
          201);
    again("POST", INGRESSES, INGRESS("other"), 201);
    rig_turn(&rig, 100);
    expect_text(SERVICES "/a", DIAGNOSTICS, "NoEndpoints");
    expect_text(SERVICES, DIAGNOSTICS, "NoEndpoints");
    expect_text(INGRESSES, DIAGNOSTICS, "Service s does not exist");
    expect_text(SERVICES "/a", "application/json", "\"status\":{\"loadBalancer\":{}}");
}
END_TEST

START_TEST(tables_have_the_cells_of_kubernetes)
{
    again("POST", INGRESSES, INGRESS("other"), 201);
    again("POST", DEPLOYMENTS, DEPLOYMENT("a", 0), 201);
    expect_text(INGRESSES, TABLE, "[\"other\",\"other\",\"*\",\"\",\"80\",");
    expect_text(DEPLOYMENTS, TABLE, "[\"a\",\"0/0\",0,0,");
    expect_text(DEPLOYMENTS, TABLE, "\"name\":\"Available\",\"type\":\"string\"");
}
END_TEST

START_TEST(reviews_and_token_requests_echo_their_spec)
{
    again("POST", "/apis/authentication.k8s.io/v1/tokenreviews", "{spec: {token: wrong}}", 201);
    ck_assert_str_eq(at(&response, "spec.token"), "wrong");
    ck_assert_ptr_null(field_at(response.json, "status.authenticated"));
    again("POST", "/api/v1/namespaces/default/serviceaccounts/default/token", "{}", 201);
    ck_assert_int_eq(field_number(response.json, "spec.expirationSeconds", 0), 3600);
    ck_assert_str_ne(at(&response, "metadata.uid"), "");
}
END_TEST

START_TEST(only_an_unknown_group_is_answered_in_plain_text)
{
    expect_text("/apis/example.com", "*/*", "404 page not found");
    expect_text("/apis/example.com/v1/things", "*/*", "404 page not found");
    expect_text("/apis/apps/v9", "*/*", "\"NotFound\"");
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("api/computed_status");
    TCase *tcase = tcase_create("computed_status");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_loop_test(tcase, a_new_object_has_the_status_that_kubernetes_gives_it, 0,
                        ARRAY_LENGTH(initial));
    tcase_add_loop_test(tcase, an_update_responds_with_the_previous_revision_number, 0, 3);
    tcase_add_loop_test(tcase, watchers_see_pending_pods_in_the_counts, 0, 3);
    tcase_add_test(tcase, pending_pods_count_even_if_they_are_not_stored);
    tcase_add_test(tcase, conditions_follow_a_pause_and_the_strategy);
    tcase_add_test(tcase, counts_of_zero_are_omitted);
    tcase_add_test(tcase, conditions_have_stable_times);
    tcase_add_test(tcase, writing_back_an_idle_deployment_keeps_its_autoscaler_active);
    tcase_add_test(tcase, an_idle_deployment_is_not_a_problem);
    tcase_add_test(tcase, diagnostics_are_added_on_request);
    tcase_add_test(tcase, tables_have_the_cells_of_kubernetes);
    tcase_add_test(tcase, reviews_and_token_requests_echo_their_spec);
    tcase_add_test(tcase, only_an_unknown_group_is_answered_in_plain_text);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed_count = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed_count == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
