/* Tests pods/resize, pod-level resources and the generation of pods. The node has 8 CPUs. */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "tests/unit/api/client.h"

#define APPS            "/apis/apps/v1/namespaces/default"
#define CORE            "/api/v1/namespaces/default"
#define STRATEGIC       "application/strategic-merge-patch+json"
#define MAIN(resources) "'containers':[{'name':'main','image':'web:1','resources':{" resources "}}]"
#define CPU(amount)     "'requests':{'cpu':'" amount "'}"
#define POD(name, spec) "{'metadata':{'name':'" name "'},'spec':{" spec "}}"
#define WORKLOAD(fields, pod)                                                                      \
    "{'metadata':{'name':'w'},'spec':{" fields "'template':{'metadata':{'labels':{'app':'w'}},"    \
    "'spec':{" pod                                                                                 \
    MAIN(CPU("2")) "}}}}"
#define SELECTOR "'selector':{'matchLabels':{'app':'w'}},"
#define TO(cpu)  "{'spec':{" MAIN(CPU(cpu)) "}}"

static struct rig rig;
static struct response response;
static char pod_url[256], resize_url[300];
static uint8_t pod_uid[16];
static unsigned starts_count, stops_count, resizes_count;

static void count_effect(const struct effect *effect)
{
    starts_count += effect->kind == EFFECT_POD_START;
    stops_count += effect->kind == EFFECT_POD_STOP;
    resizes_count += effect->kind == EFFECT_POD_RESIZE;
}

/* Reports the status of the pod under test. With 0, it has never been resized. */
static void report_cpu(uint64_t cpu_milli, const char *error)
{
    const struct wire_container_status status = {.name = bytes_of_string("main"),
                                                 .state = WIRE_CONTAINER_STATE_RUNNING,
                                                 .has_size = cpu_milli > 0,
                                                 .size = {.cpu_request_milli = cpu_milli},
                                                 .resize_error = bytes_of_string(error)};
    memcpy(rig.pod_uid, pod_uid, sizeof(pod_uid));
    rig_report(&rig, &(struct core_pod){.state = WIRE_ASSIGNMENT_STATE_RUNNING,
                                        .ready = true,
                                        .containers = &status,
                                        .containers_count = 1});
}

static void setup(void)
{
    rig_init(&rig);
    rig.on_pod_effect = count_effect;
    starts_count = stops_count = resizes_count = 0;
}

static void teardown(void)
{
    response_free(&response);
    rig_fini(&rig);
}

/* Sends a request, and lets the node act. In `body`, single quotes stand for double quotes. */
static void send_as(const char *method, const char *url, const char *type, const char *body,
                    int status)
{
    char *text = body != NULL ? strdup(body) : NULL;
    for (char *quote = text; quote != NULL && (quote = strchr(quote, '\'')) != NULL;)
        *quote = '"';
    for (int i = 0; i < 10; i++)
        rig_turn(&rig, 500);
    response_free(&response);
    ask(&rig, method, url, type, text, &response);
    ck_assert_msg(response.status == status, "%s %s: %d\n%s", method, url, response.status,
                  response.text);
    free(text);
}

static void request(const char *method, const char *url, const char *body, int status)
{
    send_as(method, url, string_equal(method, "PATCH") ? STRATEGIC : NULL, body, status);
}

static void create(const char *url, const char *body)
{
    request("POST", url, body, 201);
    request("GET", PODS, NULL, 200);
    const json_t *pod = json_array_get(json_object_get(response.json, "items"), 0);
    TEXT_FORMAT(pod_url, PODS "/%s", field_text(pod, "metadata.name"));
    TEXT_FORMAT(resize_url, "%s/resize", pod_url);
    memcpy(pod_uid, rig.pod_uid, sizeof(pod_uid));
    report_cpu(0, "");
}

/* Expects "GENERATION/OBSERVED WANTED ALLOCATED ACTUAL", followed by the resize conditions. */
static void expect_state(const char *expected)
{
    buf_auto_t state = BUF_INIT;
    request("GET", pod_url, NULL, 200);
    const json_t *pod = response.json, *conditions = field_at(pod, "status.conditions");
    const json_t *status = json_array_get(field_at(pod, "status.containerStatuses"), 0);
    const json_t *pending = field_find(conditions, "type", "PodResizePending");
    const json_t *in_progress = field_find(conditions, "type", "PodResizeInProgress");
    buf_printf(
        &state, "%d/%d %s %s %s", (int)json_integer_value(field_at(pod, "metadata.generation")),
        (int)json_integer_value(field_at(pod, "status.observedGeneration")),
        field_text(json_array_get(field_at(pod, "spec.containers"), 0), "resources.requests.cpu"),
        field_text(status, "allocatedResources.cpu"), field_text(status, "resources.requests.cpu"));
    if (pending != NULL)
        buf_printf(&state, " %s", field_text(pending, "reason"));
    if (in_progress != NULL)
        buf_printf(&state, " InProgress%s", field_text(in_progress, "reason"));
    ck_assert_str_eq(buf_text(&state), expected);
}

static const struct {
    const char *url, *body;
} owners[] = {
    {PODS, POD("p", MAIN(CPU("2")))},
    {APPS "/deployments", WORKLOAD(SELECTOR, "")},
    {APPS "/replicasets", WORKLOAD(SELECTOR, "")},
    {APPS "/daemonsets", WORKLOAD(SELECTOR, "")},
    {APPS "/statefulsets", WORKLOAD(SELECTOR "'serviceName':'w',", "")},
    {"/apis/batch/v1/namespaces/default/jobs", WORKLOAD("", "'restartPolicy':'Never',")},
};
#define OWNERS 6

START_TEST(a_pod_is_resized_without_a_restart)
{
    create(owners[_i].url, owners[_i].body);
    expect_state("1/1 2 2 2");
    request("PATCH", pod_url, TO("3"), 422);
    request("PATCH", resize_url, TO("3"), 200);
    expect_state("2/2 3 3 2 InProgress");
    report_cpu(2000, "no");
    expect_state("2/2 3 3 2 InProgressError");
    report_cpu(3000, "");
    expect_state("2/2 3 3 3");
    request("PATCH", pod_url, "{'metadata':{'labels':{'x':'y'}}}", 200);
    request("PATCH", resize_url, TO("3"), 200);
    expect_state("2/2 3 3 3");
    request("PATCH", resize_url, TO("2"), 200);
    expect_state("3/3 2 2 3 InProgress");
    report_cpu(2000, "");
    expect_state("3/3 2 2 2");
    ck_assert_uint_eq(starts_count, 1);
    ck_assert_uint_eq(stops_count, 0);
    ck_assert_uint_eq(resizes_count, 2);
}
END_TEST

START_TEST(a_resize_waits_for_room_and_holds_both_sizes)
{
    create(owners[_i].url, owners[_i].body);
    request("POST", PODS, POD("x", MAIN(CPU("5"))), 201);
    request("PATCH", resize_url, TO("9"), 200);
    expect_state("2/2 9 2 2 Infeasible");
    request("PATCH", resize_url, TO("4"), 200);
    expect_state("3/3 4 2 2 Deferred");
    ck_assert_uint_eq(resizes_count, 0);
    request("DELETE", PODS "/x", NULL, 200);
    expect_state("3/3 4 4 2 InProgress");
    report_cpu(4000, "");
    request("PATCH", resize_url, TO("1"), 200);
    request("POST", PODS, POD("y", MAIN(CPU("5"))), 201);
    expect_state("4/4 1 1 4 InProgress");
    ck_assert_uint_eq(starts_count, 2);
    report_cpu(1000, "");
    expect_state("4/4 1 1 1");
    ck_assert_uint_eq(starts_count, 3);
}
END_TEST

/* The neighbor's pod has the smaller share, and has reserved the CPUs that the Job will free. */
START_TEST(a_tenant_does_not_grow_into_capacity_that_others_wait_for)
{
    create(owners[_i].url, owners[_i].body);
    request("POST", "/apis/batch/v1/namespaces/default/jobs",
            WORKLOAD("", "'restartPolicy':'Never',"), 201);
    request("PATCH", CORE, "{'metadata':{'annotations':{'shoal.dev/used-by':'tenants'}}}", 200);
    request("POST", "/api/v1/namespaces/kube-public/pods", POD("x", MAIN(CPU("6"))), 201);
    request("PATCH", resize_url, TO("3"), 200);
    expect_state("2/2 3 2 2 Deferred");
    ck_assert_ptr_nonnull(strstr(response.text, "ahead in the queue"));
    request("DELETE", "/api/v1/namespaces/kube-public/pods/x", NULL, 200);
    expect_state("2/2 3 3 2 InProgress");
}
END_TEST

START_TEST(quotas_and_limit_ranges_apply)
{
    request("POST", CORE "/limitranges",
            "{'metadata':{'name':'l'},'spec':{'limits':[{'type':'Pod','min':{'cpu':'1'}}]}}", 201);
    create(owners[_i].url, owners[_i].body);
    request("POST", CORE "/resourcequotas",
            "{'metadata':{'name':'q'},'spec':{'hard':{'requests.cpu':'4'}}}", 201);
    request("PATCH", resize_url, TO("500m"), 403);
    request("PATCH", resize_url, TO("5"), 403);
    ck_assert_ptr_nonnull(strstr(response.text, "exceeded quota"));
    request("PATCH", resize_url, TO("4"), 200);
    request("POST", PODS, POD("x", MAIN(CPU("1"))), 403);
    report_cpu(4000, "");
    request("PATCH", resize_url, TO("2"), 200);
    request("POST", PODS, POD("x", MAIN(CPU("1"))), 403); /* It still has 4. */
    report_cpu(2000, "");
    request("POST", PODS, POD("x", MAIN(CPU("2"))), 201);
}
END_TEST

static void put_quota_of_4(void)
{
    request("POST", CORE "/resourcequotas",
            "{'metadata':{'name':'q'},'spec':{'hard':{'requests.cpu':'4'}}}", 201);
}

START_TEST(a_resize_waits_for_the_quota_of_a_terminating_pod)
{
    uint8_t other_uid[16];
    create(owners[_i].url, owners[_i].body);
    put_quota_of_4();
    request("POST", PODS, POD("x", MAIN(CPU("2"))), 201);
    request("GET", PODS, NULL, 200);
    memcpy(other_uid, rig.pod_uid, sizeof(other_uid));
    rig.pods_linger = true;
    request("DELETE", PODS "/x", NULL, 200);
    request("PATCH", resize_url, TO("3"), 200);
    expect_state("2/2 3 2 2 Deferred");
    ck_assert_ptr_nonnull(strstr(response.text, "requests.cpu in ResourceQuota q"));
    request("PATCH", resize_url, TO("1"), 200);
    expect_state("3/3 1 1 2 InProgress");
    request("PATCH", resize_url, TO("4"), 200);
    expect_state("4/4 4 1 2 Deferred InProgress");
    memcpy(rig.pod_uid, other_uid, sizeof(other_uid));
    rig_report(&rig, &(struct core_pod){.state = WIRE_ASSIGNMENT_STATE_RELEASED});
    expect_state("4/4 4 4 2 InProgress");
}
END_TEST

START_TEST(a_terminating_pod_holds_the_quota_that_it_grew_into)
{
    create(owners[_i].url, owners[_i].body);
    put_quota_of_4();
    request("PATCH", resize_url, TO("4"), 200);
    expect_state("2/2 4 4 2 InProgress");
    report_cpu(4000, "");
    rig.pods_linger = true;
    request("DELETE", pod_url, NULL, 200);
    request("POST", PODS, POD("x", MAIN(CPU("1"))), 201);
    request("GET", PODS "/x", NULL, 200);
    ck_assert_ptr_nonnull(strstr(response.text, "ResourceQuota q is used up"));
    ck_assert_uint_eq(starts_count, 1);
}
END_TEST

START_TEST(a_new_image_does_not_cost_a_pod_with_a_pending_resize_its_node)
{
    static const char image[] = "{'spec':{'containers':[{'name':'main','image':'web:2'}]}}";
    create(owners[_i].url, owners[_i].body);
    request("PATCH", resize_url, TO("9"), 200);
    request("PATCH", pod_url, "{'metadata':{'labels':{'x':'y'}}}", 200);
    request("PATCH", pod_url, image, _i == 0 ? 422 : 200);
    request("GET", pod_url, NULL, 200);
    ck_assert_uint_eq(starts_count, stops_count + 1);
    request("PATCH", resize_url, TO("2"), 200);
    request("PATCH", pod_url, image, 200);
}
END_TEST

START_TEST(only_cpu_and_memory_change)
{
    static const char *const rejected[] = {
        "{'spec':{" MAIN("'requests':{'memory':'1Mi'},'limits':{'cpu':'2','memory':'1Mi'}") "}}",
        "{'spec':{" MAIN("'requests':{'cpu':null,'memory':'1Mi'}") "}}",
        "{'spec':{" MAIN("'requests':{'ephemeral-storage':'1Mi'}") "}}",
        "{'spec':{" MAIN("'limits':{'cpu':'1'}") "}}",
        "{'spec':{'containers':[{'name':'other','image':'web:1'}]}}",
    };
    char url[400];
    create(owners[_i].url, owners[_i].body);
    for (size_t i = 0; i < ARRAY_LENGTH(rejected); i++)
        request("PATCH", resize_url, rejected[i], 422);
    request("PATCH", resize_url, "{'metadata':{'labels':{'x':'y'}},'spec':{'hostPID':true}}", 200);
    ck_assert_ptr_null(field_at(response.json, "metadata.labels.x"));
    ck_assert_ptr_null(field_at(response.json, "spec.hostPID"));
    request("PATCH", resize_url, "{'metadata':{'resourceVersion':'1'}}", 409);
    TEXT_FORMAT(url, "%s?dryRun=All", resize_url);
    request("PATCH", url, TO("3"), 200);
    expect_state("1/1 2 2 2");
    request("GET", resize_url, NULL, 200);
    json_t *container = json_array_get(field_at(response.json, "spec.containers"), 0);
    json_object_set_new(field_at(container, "resources.requests"), "cpu", json_string("3"));
    char *text = json_dumps(response.json, 0);
    request("PUT", resize_url, text, 200);
    free(text);
    TEXT_FORMAT(url, "%s?fieldManager=test&force=true", resize_url);
    send_as("PATCH", url, "application/apply-patch+yaml", TO("4"), 200);
    expect_state("3/3 4 4 2 InProgress");
}
END_TEST

START_TEST(a_new_image_keeps_the_size_and_a_new_pod_does_not)
{
    create(owners[1].url, owners[1].body);
    request("PATCH", resize_url, TO("3"), 200);
    expect_state("2/2 3 3 2 InProgress");
    report_cpu(3000, "");
    request("PATCH", pod_url, "{'spec':{'containers':[{'name':'main','image':'web:2'}]}}", 200);
    expect_state("3/3 3 3 3");
    request("DELETE", pod_url, NULL, 200);
    request("GET", PODS, NULL, 200);
    ck_assert_ptr_nonnull(strstr(response.text, "\"cpu\":\"2\""));
    ck_assert_ptr_null(strstr(response.text, "\"cpu\":\"3\""));
}
END_TEST

START_TEST(pod_level_resources_count_instead_of_those_of_containers)
{
    create(PODS, POD("p", "'resources':{'limits':{'cpu':'6','memory':'1Gi'}}," MAIN("")));
    request("GET", pod_url, NULL, 200);
    ck_assert_str_eq(at(&response, "status.qosClass"), "Guaranteed");
    ck_assert_str_eq(at(&response, "spec.resources.requests.cpu"), "6");
    request("PATCH", resize_url, TO("1"), 422);
    request("POST", PODS, POD("x", MAIN(CPU("3"))), 201);
    request("POST", CORE "/resourcequotas",
            "{'metadata':{'name':'q'},'spec':{'hard':{'requests.cpu':'10'}}}", 201);
    ck_assert_uint_eq(starts_count, 1);
    request("POST", PODS, POD("y", "'resources':{" CPU("2") "}," MAIN("")), 403);
    request("POST", PODS, POD("y", "'resources':{" CPU("1") "}," MAIN("")), 201);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("resize");
    TCase *tcase = tcase_create("resize");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_set_timeout(tcase, 60);
    tcase_add_loop_test(tcase, a_pod_is_resized_without_a_restart, 0, OWNERS);
    tcase_add_loop_test(tcase, a_resize_waits_for_room_and_holds_both_sizes, 0, 2);
    tcase_add_loop_test(tcase, a_tenant_does_not_grow_into_capacity_that_others_wait_for, 0, 2);
    tcase_add_loop_test(tcase, quotas_and_limit_ranges_apply, 0, 2);
    tcase_add_loop_test(tcase, a_resize_waits_for_the_quota_of_a_terminating_pod, 0, 2);
    tcase_add_loop_test(tcase, a_terminating_pod_holds_the_quota_that_it_grew_into, 0, 2);
    tcase_add_loop_test(tcase, a_new_image_does_not_cost_a_pod_with_a_pending_resize_its_node, 0,
                        2);
    tcase_add_loop_test(tcase, only_cpu_and_memory_change, 0, 2);
    tcase_add_test(tcase, a_new_image_keeps_the_size_and_a_new_pod_does_not);
    tcase_add_test(tcase, pod_level_resources_count_instead_of_those_of_containers);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
