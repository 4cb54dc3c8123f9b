/* Tests /shoal/v1/problems on a single agent. */
#include <check.h>
#include <stdio.h>
#include <string.h>

#include "client.h"
#include "model/encoding/json_field.h"

#define PROBLEMS "/shoal/v1/problems"
#define WEB_KEY  "namespace/default/deployment/web/"
#define TEXT(s)                                                                                    \
    {                                                                                              \
        (const uint8_t *)(s), sizeof(s) - 1                                                        \
    }
#define POD_SPEC "{\"containers\":[{\"name\":\"main\",\"image\":\"web:1\"}]"
#define INGRESS                                                                                    \
    "{\"metadata\":{\"name\":\"%s\"},\"spec\":{\"rules\":[{\"host\":\"%s.example\",\"http\":{"     \
    "\"paths\":[{\"path\":\"/\",\"pathType\":\"Prefix\",\"backend\":{\"service\":{\"name\":"       \
    "\"web\",\"port\":{\"number\":80}}}}]}}]}}"
#define SERVICE                                                                                    \
    "{\"metadata\":{\"name\":\"web\"},\"spec\":{\"selector\":{\"app\":\"web\"},\"ports\":[{"       \
    "\"port\":80}]}}"

static const struct wire_container_status crashing_container = {.name = TEXT("main"),
                                                                .state =
                                                                    WIRE_CONTAINER_STATE_WAITING,
                                                                .restarts = 3,
                                                                .reason = TEXT("CrashLoopBackOff"),
                                                                .message = TEXT("back-off 40 s")};
static const struct core_pod crashing = {.state = WIRE_ASSIGNMENT_STATE_WAITING,
                                         .containers = &crashing_container,
                                         .containers_count = 1};

static struct rig rig;
static struct response response;

static void again(const char *method, const char *url, const char *body, int status)
{
    response_free(&response);
    EXPECT(&rig, method, url, body, status, &response);
    rig_turn(&rig, 10);
}

static void setup(void)
{
    rig_init(&rig);
}

static void teardown(void)
{
    response_free(&response);
    rig_fini(&rig);
}

static const json_t *item(const char *key)
{
    return field_find(json_object_get(response.json, "items"), "key", key);
}

static size_t items_count(void)
{
    return json_array_size(json_object_get(response.json, "items"));
}

static const json_t *expect_problem(const char *key)
{
    rig_turn(&rig, 2000);
    again("GET", PROBLEMS, NULL, 200);
    ck_assert_msg(item(key) != NULL, "no %s in %s", key, response.text);
    return item(key);
}

static void add_ingress(const char *namespace_name, const char *name)
{
    char url[128], body[512];
    (void)snprintf(url, sizeof(url), "/apis/networking.k8s.io/v1/namespaces/%s/ingresses",
                   namespace_name);
    (void)snprintf(body, sizeof(body), INGRESS, name, name);
    again("POST", url, body, 201);
}

static void add_deployment(const char *name, const char *more_spec)
{
    char body[512];
    (void)snprintf(
        body, sizeof(body),
        "{\"metadata\":{\"name\":\"%s\"},\"spec\":{\"selector\":{\"matchLabels\":{\"a\":"
        "\"%s\"}},\"template\":{\"metadata\":{\"labels\":{\"a\":\"%s\"}},\"spec\":" POD_SPEC
        "%s}}}}",
        name, name, name, more_spec);
    again("POST", DEPLOYMENTS, body, 201);
}

/* Announces the node n2, which then never responds. */
static void lose_node(void)
{
    struct buf payload = BUF_INIT;
    struct wire_member member;
    wire_member_init(&member);
    member.node = 0x22;
    member.generation = 1;
    member.name = (struct bytes)TEXT("n2");
    member.address = (struct wire_address){.ip = {[10] = 0xff, 0xff, 10, 0, 0, 2}, .port = 7600};
    wire_put_member(&payload, &member);
    rig_datagram(&rig, member.node, (struct bytes){payload.data, payload.size_bytes});
    buf_fini(&payload);
    for (int i = 0; i < 600; i++)
        rig_turn(&rig, 100);
}

START_TEST(a_healthy_cluster_has_no_problems)
{
    again("POST", DEPLOYMENTS, DEPLOYMENT("web", 2), 201);
    rig_turn(&rig, 2000);
    again("GET", PROBLEMS, NULL, 200);
    ck_assert_msg(items_count() == 0, "%s", response.text);
    again("GET", PROBLEMS "?namespace=%22", NULL, 400);
}
END_TEST

START_TEST(failing_pods_are_one_problem_of_their_workload)
{
    rig.pods_become = &crashing;
    again("POST", DEPLOYMENTS, DEPLOYMENT("web", 4), 201);
    const json_t *problem = expect_problem(WEB_KEY "PodsNotReady");
    const json_t *detail = json_array_get(field_at(problem, "details"), 0);
    ck_assert_uint_eq(items_count(), 1);
    ck_assert_str_eq(field_text(problem, "severity"), "error");
    ck_assert_str_eq(field_text(problem, "object.kind"), "Deployment");
    ck_assert_ptr_nonnull(
        strstr(field_text(problem, "summary"), " and 3 more: CrashLoopBackOff: back-off 40 s"));
    ck_assert_ptr_nonnull(strstr(field_text(problem, "hint"), "shoal logs"));
    ck_assert_int_eq(field_number(detail, "count", 0), 4);
    ck_assert_uint_eq(json_array_size(field_at(detail, "objects")), 3);
}
END_TEST

START_TEST(replicas_that_fit_nowhere_are_grouped_by_reason)
{
    again("POST", DEPLOYMENTS, DEPLOYMENT("web", 2), 201);
    response_free(&response);
    ask(&rig, "PATCH", DEPLOYMENTS "/web", "application/merge-patch+json",
        "{\"spec\":{\"strategy\":{\"type\":\"Recreate\",\"rollingUpdate\":null},\"template\":{"
        "\"spec\":{\"nodeSelector\":{\"a\":\"b\"}}}}}",
        &response);
    rig_turn(&rig, 40000);
    const char *summary = field_text(expect_problem(WEB_KEY "Unschedulable"), "summary");
    ck_assert_msg(strstr(summary, "deployment.apps/web slot 0,1: 0/1 nodes") != NULL, "%s",
                  summary);
    again("POST", PODS,
          "{\"metadata\":{\"name\":\"p\"},\"spec\":" POD_SPEC ",\"nodeSelector\":{\"a\":\"b\"}}}",
          201);
    (void)expect_problem("namespace/default/pod/p/PodsNotReady");
}
END_TEST

START_TEST(a_failed_job_is_a_problem)
{
    rig.pods_become = &(struct core_pod){.state = WIRE_ASSIGNMENT_STATE_FAILED};
    again("POST", "/apis/batch/v1/namespaces/default/jobs",
          "{\"metadata\":{\"name\":\"j\"},\"spec\":{\"backoffLimit\":0,\"template\":{"
          "\"spec\":" POD_SPEC ",\"restartPolicy\":\"Never\"}}}}",
          201);
    (void)expect_problem("namespace/default/job/j/JobFailed");
    rig_turn(&rig, 600000);
    lose_node();
    ck_assert_ptr_null(field_at(expect_problem("namespace/default/job/j/JobFailed"), "causedBy"));
}
END_TEST

START_TEST(an_ingress_without_ready_pods_names_the_cause)
{
    static const char key[] = "namespace/default/ingress/shop/IngressDegraded";
    add_ingress("default", "shop");
    ck_assert_ptr_null(field_at(expect_problem(key), "causedBy"));
    again("POST", "/api/v1/namespaces/default/services", SERVICE, 201);
    ck_assert_str_eq(
        field_text(expect_problem("namespace/default/service/web/NoEndpoints"), "severity"),
        "note");
    rig.pods_become = &crashing;
    again("POST", DEPLOYMENTS, DEPLOYMENT("web", 1), 201);
    ck_assert_str_eq(field_text(expect_problem(key), "causedBy"), WEB_KEY "PodsNotReady");
    ck_assert_uint_eq(items_count(), 2);
}
END_TEST

START_TEST(the_clients_of_a_workload_that_lost_its_node_follow_from_that_node)
{
    rig.pods_become = &crashing;
    add_deployment("web", "");
    add_deployment("db", ",\"nodeName\":\"n2\"");
    ck_assert_ptr_null(field_at(expect_problem(WEB_KEY "PodsNotReady"), "causedBy"));
    lose_node();
    ck_assert_str_eq(field_text(expect_problem(WEB_KEY "PodsNotReady"), "causedBy"),
                     "cluster/node/n2/NodeDown");
    again("DELETE", DEPLOYMENTS "/db", NULL, 200);
    ck_assert_ptr_null(field_at(expect_problem(WEB_KEY "PodsNotReady"), "causedBy"));
}
END_TEST

/* The credential, and the problems that it reveals: of the node, in "default", and in "shop". */
static const struct {
    const char *credential, *query;
    bool sees[3];
} viewers[] = {
    {"{\"name\":\"u\",\"role\":\"view\"}", "", {true, true, true}},
    {"{\"name\":\"u\",\"role\":\"view\"}", "?namespace=shop", {false, false, true}},
    {"{\"name\":\"u\",\"role\":\"view\",\"namespace\":\"shop\"}", "", {false, false, true}},
    {"{\"name\":\"u\",\"role\":\"admin\",\"namespace\":\"shop\"}", "?namespace=default", {false}},
    {"{\"name\":\"u\",\"role\":\"none\"}", "", {false}},
};

START_TEST(users_see_only_what_they_may_read)
{
    char token[65], url[64];
    again("POST", "/api/v1/namespaces", "{\"metadata\":{\"name\":\"shop\"}}", 201);
    add_ingress("default", "a");
    add_ingress("shop", "b");
    rig_event(&rig, &(struct event){.kind = EVENT_PRESSURE, .payload = TEXT("the disk is full")});
    again("POST", "/shoal/v1/access", viewers[_i].credential, 200);
    (void)snprintf(token, sizeof(token), "%s", at(&response, "token"));
    (void)snprintf(url, sizeof(url), PROBLEMS "%s", viewers[_i].query);
    ck_assert_int_eq(ask_as(&rig, token, "", "GET", url, NULL, &response), 200);
    ck_assert_int_eq(strstr(response.text, "/DiskPressure") != NULL, viewers[_i].sees[0]);
    ck_assert_int_eq(strstr(response.text, "ingress/a") != NULL, viewers[_i].sees[1]);
    ck_assert_int_eq(strstr(response.text, "ingress/b") != NULL, viewers[_i].sees[2]);
}
END_TEST

START_TEST(a_scan_is_sliced_and_one_namespace_cannot_fill_it)
{
    struct rig_connection connection;
    size_t turns_count = 0;
    again("POST", "/api/v1/namespaces", "{\"metadata\":{\"name\":\"shop\"}}", 201);
    for (int i = 0; i < 110; i++) {
        char name[16];
        (void)snprintf(name, sizeof(name), "n%d", i);
        add_ingress("default", name);
    }
    add_ingress("shop", "b");
    rig.look_us = 500;
    rig_connect(&rig, &connection);
    put_request(&connection, "GET", PROBLEMS, "", "");
    for (; connection.output.size_bytes == 0; turns_count++) {
        rig.turn++;
        api_tick(rig.api);
    }
    response_free(&response);
    take_response(&connection, &response);
    rig_hang_up(&connection);
    ck_assert_uint_gt(turns_count, 20);
    ck_assert_uint_eq(items_count(), 102);
    ck_assert_ptr_nonnull(item("namespace/default/Truncated"));
    ck_assert_ptr_nonnull(item("namespace/shop/ingress/b/IngressDegraded"));
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("api/problems");
    TCase *tcase = tcase_create("api");
    tcase_set_timeout(tcase, 60);
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_test(tcase, a_healthy_cluster_has_no_problems);
    tcase_add_test(tcase, failing_pods_are_one_problem_of_their_workload);
    tcase_add_test(tcase, replicas_that_fit_nowhere_are_grouped_by_reason);
    tcase_add_test(tcase, the_clients_of_a_workload_that_lost_its_node_follow_from_that_node);
    tcase_add_test(tcase, a_failed_job_is_a_problem);
    tcase_add_test(tcase, an_ingress_without_ready_pods_names_the_cause);
    tcase_add_loop_test(tcase, users_see_only_what_they_may_read, 0,
                        sizeof(viewers) / sizeof(viewers[0]));
    tcase_add_test(tcase, a_scan_is_sliced_and_one_namespace_cannot_fill_it);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
