/* Tests how the API reports pods: the version that each one runs, container statuses, and why logs
 * are unavailable. */
#include <check.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/text.h"
#include "tests/unit/api/client.h"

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
    ck_assert_uint_eq(rig.logs_open_count, 0);
}

static void again(const char *method, const char *url, const char *body, int status)
{
    response_free(&response);
    EXPECT(&rig, method, url, body, status, &response);
}

static struct bytes text_of(const char *text)
{
    return (struct bytes){(const uint8_t *)text, strlen(text)};
}

static const json_t *look(const json_t *json, const char *path)
{
    char part[64];
    for (size_t length; json != NULL && *path != '\0'; path += length + (path[length] == '/')) {
        length = strcspn(path, "/");
        TEXT_FORMAT(part, "%.*s", (int)length, path);
        json = json_is_array(json) ? json_array_get(json, strtoul(part, NULL, 10))
                                   : json_object_get(json, part);
    }
    return json;
}

static void expect_at(const json_t *json, const char *path, const char *expected)
{
    const char *text = json_string_value(look(json, path));
    ck_assert_msg(text != NULL && string_equal(text, expected), "%s: %s, not %s", path,
                  text != NULL ? text : "nothing", expected);
}

#define POD(name, container)                                                                       \
    "{\"apiVersion\":\"v1\",\"kind\":\"Pod\",\"metadata\":{\"name\":\"" name                       \
    "\"},\"spec\":{\"initContainers\":[{\"name\":\"init\",\"image\":\"i:1\"}],\"containers\":[{"   \
    "\"name\":\"main\",\"image\":\"web:1\"" container "}]}}"

static struct wire_container_status containers[] = {
    {.name = {(const uint8_t *)"init", 4},
     .init = true,
     .state = WIRE_CONTAINER_STATE_TERMINATED,
     .reason = {(const uint8_t *)"Completed", 9}},
    {.name = {(const uint8_t *)"main", 4}},
};
static struct core_pod report;

/* Creates the Pod "p" with a completed init container and the given status for `main`. */
static void given(enum wire_assignment_state state, const struct wire_container_status *main)
{
    containers[1] = *main;
    containers[1].name = text_of("main");
    report = (struct core_pod){.state = state, .containers = containers, .containers_count = 2};
    rig.pods_become = &report;
    again("POST", PODS, POD("p", ""), 201);
    rig_turn(&rig, 100);
    again("GET", PODS "/p", NULL, 200);
}

/* ---- versions */

/* During a stuck rollout, pods of both versions exist. */
START_TEST(each_pod_shows_the_version_it_runs)
{
    static const char *const edited =
        "{\"apiVersion\":\"apps/v1\",\"kind\":\"Deployment\",\"metadata\":{\"name\":\"a\"},"
        "\"spec\":{\"replicas\":2,\"selector\":{\"matchLabels\":{\"app\":\"a\"}},\"template\":{"
        "\"metadata\":{\"labels\":{\"app\":\"a\",\"edition\":\"2\"}},\"spec\":{\"containers\":[{"
        "\"name\":\"main\",\"image\":\"web:2\"}]}}}}";
    static const struct core_pod pulling = {.state = WIRE_ASSIGNMENT_STATE_STARTING,
                                            .reason = "ImagePullBackOff"};
    size_t old_count = 0;
    size_t new_count = 0;
    again("POST", DEPLOYMENTS, DEPLOYMENT("a", 2), 201);
    rig_turn(&rig, 500);
    rig.pods_become = &pulling;
    again("PUT", DEPLOYMENTS "/a", edited, 200);
    rig_turn(&rig, 2000);
    again("GET", PODS, NULL, 200);
    const json_t *items = json_object_get(response.json, "items");
    for (size_t i = 0; i < json_array_size(items); i++) {
        const json_t *pod = json_array_get(items, i);
        bool runs = json_is_true(look(pod, "status/containerStatuses/0/ready"));
        expect_at(pod, "spec/containers/0/image", runs ? "web:1" : "web:2");
        expect_at(pod, "status/containerStatuses/0/image", runs ? "web:1" : "web:2");
        ck_assert_int_eq(look(pod, "metadata/labels/edition") != NULL, !runs);
        old_count += runs;
        new_count += !runs;
    }
    ck_assert_uint_gt(old_count, 0);
    ck_assert_uint_gt(new_count, 0);
}
END_TEST

/* ---- standard labels and owners */

#define WORKLOAD(fields, pod)                                                                      \
    "{\"metadata\":{\"name\":\"w\"},\"spec\":{" fields "\"template\":{\"metadata\":{\"labels\":"   \
    "{\"app\":\"w\"}},\"spec\":{" pod                                                              \
    "\"containers\":[{\"name\":\"main\",\"image\":\"web:1\"}]}}}}"
#define SELECTOR "\"selector\":{\"matchLabels\":{\"app\":\"w\"}},"
#define APPS     "/apis/apps/v1/namespaces/default"
#define JOBS     "/apis/batch/v1/namespaces/default/jobs"

/* A field of the pod, and the field of another object that it must equal. */
static const struct {
    const char *url, *body, *pod_path, *other_url, *other_path;
} links[] = {
    {APPS "/deployments", WORKLOAD(SELECTOR, ""), "metadata/ownerReferences/0/uid",
     APPS "/replicasets", "items/0/metadata/uid"},
    {APPS "/deployments", WORKLOAD(SELECTOR, ""), "metadata/labels/pod-template-hash",
     APPS "/replicasets", "items/0/spec/selector/matchLabels/pod-template-hash"},
    {APPS "/daemonsets", WORKLOAD(SELECTOR, ""), "metadata/labels/controller-revision-hash",
     APPS "/controllerrevisions", "items/0/metadata/labels/controller-revision-hash"},
    {APPS "/statefulsets", WORKLOAD(SELECTOR, ""), "metadata/labels/controller-revision-hash",
     APPS "/statefulsets/w", "status/updateRevision"},
    {JOBS, WORKLOAD("", "\"restartPolicy\":\"Never\","), "metadata/labels/controller-uid",
     JOBS "/w", "metadata/uid"},
    {JOBS, WORKLOAD("", "\"restartPolicy\":\"Never\","), "metadata/labels/controller-uid",
     JOBS "/w", "spec/template/metadata/labels/controller-uid"},
};

START_TEST(a_pod_names_its_revision_and_owner)
{
    again("POST", links[_i].url, links[_i].body, 201);
    rig_turn(&rig, 5000);
    again("GET", PODS, NULL, 200);
    json_t *pods = json_incref(response.json);
    const char *value = json_string_value(look(look(pods, "items/0"), links[_i].pod_path));
    ck_assert_ptr_nonnull(value);
    again("GET", links[_i].other_url, NULL, 200);
    expect_at(response.json, links[_i].other_path, value);
    json_decref(pods);
}
END_TEST

START_TEST(a_job_can_be_written_back_with_its_generated_labels)
{
    again("POST", JOBS, WORKLOAD("", "\"restartPolicy\":\"Never\","), 201);
    char *text = json_dumps(response.json, 0);
    again("PUT", JOBS "/w", text, 200);
    ck_assert_ptr_nonnull(strstr(response.head, "Shoal-Result: unchanged"));
    free(text);
}
END_TEST

START_TEST(each_pod_of_a_grid_shows_its_own_parameters)
{
    again(
        "POST", JOBS,
        "{\"metadata\":{\"name\":\"g\"},\"spec\":{\"completionMode\":\"Indexed\","
        "\"completions\":2,\"parallelism\":2,\"template\":{\"metadata\":{\"annotations\":{"
        "\"shoal.dev/grid\":\"[{\\\"name\\\":\\\"p\\\",\\\"values\\\":[\\\"a\\\",\\\"b\\\"]}]\"}},"
        "\"spec\":{\"restartPolicy\":\"Never\",\"containers\":[{\"name\":\"c\",\"image\":\"i\","
        "\"args\":[\"$(params.p)\"]}]}}}}",
        201);
    rig_turn(&rig, 1000);
    again("GET", PODS, NULL, 200);
    expect_at(response.json, "items/0/spec/containers/0/args/0", "a");
    expect_at(response.json, "items/1/spec/containers/0/args/0", "b");
}
END_TEST

START_TEST(a_pod_can_be_written_back_as_it_was_read)
{
    given(WIRE_ASSIGNMENT_STATE_RUNNING,
          &(struct wire_container_status){.state = WIRE_CONTAINER_STATE_RUNNING});
    expect_at(response.json, "spec/nodeName", "n1");
    char *text = json_dumps(response.json, 0);
    again("PUT", PODS "/p", text, 200);
    json_object_set_new(json_object_get(response.json, "spec"), "nodeName", json_string("n2"));
    free(text);
    text = json_dumps(response.json, 0);
    again("PUT", PODS "/p", text, 422);
    free(text);
}
END_TEST

/* A new Airflow scheduler adopts a task by sending its whole pod, with a new label, as a patch. */
START_TEST(a_pod_can_be_patched_with_what_was_read)
{
    static const char *const types[] = {"application/strategic-merge-patch+json",
                                        "application/merge-patch+json",
                                        "application/apply-patch+yaml"};
    given(WIRE_ASSIGNMENT_STATE_RUNNING,
          &(struct wire_container_status){.state = WIRE_CONTAINER_STATE_RUNNING});
    for (int is_moved = 0; is_moved < 2; is_moved++) {
        json_t *metadata = json_object_get(response.json, "metadata");
        json_object_del(metadata, "managedFields");
        json_object_set_new(metadata, "labels", json_pack("{s:s}", "scheduler", "2"));
        if (is_moved)
            json_object_set_new(json_object_get(response.json, "spec"), "nodeName",
                                json_string("n2"));
        char *text = json_dumps(response.json, 0);
        response_free(&response);
        ask(&rig, "PATCH", PODS "/p?fieldManager=airflow", types[_i], text, &response);
        free(text);
        ck_assert_msg(response.status == (is_moved ? 422 : 200), "%s", response.text);
        again("GET", PODS "/p", NULL, 200);
        expect_at(response.json, "metadata/labels/scheduler", "2");
        expect_at(response.json, "spec/nodeName", "n1");
        expect_at(response.json, "status/phase", "Running");
    }
}
END_TEST

/* ---- containers and conditions */

START_TEST(init_containers_are_reported_separately)
{
    given(WIRE_ASSIGNMENT_STATE_RUNNING,
          &(struct wire_container_status){.state = WIRE_CONTAINER_STATE_RUNNING});
    expect_at(response.json, "status/phase", "Running");
    expect_at(response.json, "status/initContainerStatuses/0/name", "init");
    expect_at(response.json, "status/containerStatuses/0/name", "main");
    ck_assert_uint_eq(json_array_size(look(response.json, "status/containerStatuses")), 1);
    expect_at(response.json, "status/conditions/1/type", "Initialized");
    expect_at(response.json, "status/conditions/1/status", "True");
}
END_TEST

START_TEST(an_unready_pod_reports_the_container_and_reason)
{
    given(WIRE_ASSIGNMENT_STATE_RUNNING,
          &(struct wire_container_status){.state = WIRE_CONTAINER_STATE_RUNNING,
                                          .message =
                                              text_of("readiness probe failed: HTTP status 503")});
    expect_at(response.json, "status/conditions/2/type", "Ready");
    expect_at(response.json, "status/conditions/2/reason", "ContainersNotReady");
    expect_at(response.json, "status/conditions/2/message",
              "containers with unready status: [main]: readiness probe failed: HTTP status 503");
}
END_TEST

START_TEST(a_pod_whose_init_container_fails_is_pending)
{
    containers[0].exit_code = 1;
    given(WIRE_ASSIGNMENT_STATE_WAITING, &(struct wire_container_status){.ready = false});
    containers[0].exit_code = 0;
    expect_at(response.json, "status/phase", "Pending");
    expect_at(response.json, "status/conditions/1/reason", "ContainersNotInitialized");
    expect_at(response.json, "status/conditions/1/message",
              "containers with incomplete status: [init]");
    expect_at(response.json, "status/containerStatuses/0/state/waiting/reason", "PodInitializing");
    ck_assert_ptr_null(look(response.json, "status/containerStatuses/0/containerID"));
}
END_TEST

START_TEST(every_condition_has_a_transition_time)
{
    static const char *const types[] = {"PodReadyToStartContainers", "Initialized", "Ready",
                                        "ContainersReady", "PodScheduled"};
    given(WIRE_ASSIGNMENT_STATE_FAILED,
          &(struct wire_container_status){.state = WIRE_CONTAINER_STATE_TERMINATED,
                                          .exit_code = 1,
                                          .finished_wall_ms = RIG_WALL_0 + 3600000});
    for (size_t i = 0; i < ARRAY_LENGTH(types); i++) {
        const json_t *condition = json_array_get(look(response.json, "status/conditions"), i);
        expect_at(condition, "type", types[i]);
        ck_assert(json_is_string(look(condition, "lastTransitionTime")));
    }
    expect_at(response.json, "status/conditions/2/reason", "PodFailed");
    expect_at(response.json, "status/conditions/2/lastTransitionTime", "2025-06-01T01:00:00Z");
}
END_TEST

START_TEST(each_run_of_a_container_has_its_own_id)
{
    given(WIRE_ASSIGNMENT_STATE_RUNNING,
          &(struct wire_container_status){.state = WIRE_CONTAINER_STATE_RUNNING});
    json_t *first = json_deep_copy(look(response.json, "status/containerStatuses/0/containerID"));
    ck_assert_uint_eq(json_string_length(first), strlen("shoal://") + 64);
    ck_assert(
        !json_equal(first, look(response.json, "status/initContainerStatuses/0/containerID")));
    containers[1].restarts = 1;
    containers[1].last_reason = text_of("Error");
    rig_report(&rig, &report);
    again("GET", PODS "/p", NULL, 200);
    const json_t *status = look(response.json, "status/containerStatuses/0");
    ck_assert(json_is_string(look(status, "containerID")) &&
              !json_equal(first, look(status, "containerID")));
    expect_at(status, "lastState/terminated/containerID", json_string_value(first));
    json_decref(first);
}
END_TEST

#define RESOURCES(text)                                                                            \
    "{\"metadata\":{\"name\":\"p\"},\"spec\":{\"containers\":[{\"name\":\"main\","                 \
    "\"image\":\"web:1\",\"resources\":{" text "}}]}}"

static const struct {
    const char *pod, *expected;
} classes[] = {
    {RESOURCES(""), "BestEffort"},
    {RESOURCES("\"requests\":{\"cpu\":\"0\"}"), "BestEffort"},
    {RESOURCES("\"limits\":{\"cpu\":\"1\"}"), "Burstable"},
    {RESOURCES("\"limits\":{\"cpu\":\"1\",\"memory\":\"1Gi\"},\"requests\":{\"cpu\":\"1000m\"}"),
     "Guaranteed"},
    /* The init container has no limits. */
    {POD("p", ",\"resources\":{\"limits\":{\"cpu\":\"1\",\"memory\":\"1Gi\"}}"), "Burstable"},
    /* No node can run this pod. */
    {RESOURCES("\"limits\":{\"cpu\":\"900\",\"memory\":\"1Gi\"}"), "Guaranteed"},
};

START_TEST(pods_have_a_qos_class)
{
    again("POST", PODS, classes[_i].pod, 201);
    expect_at(response.json, "status/qosClass", classes[_i].expected);
    rig_turn(&rig, 100);
    again("GET", PODS "/p", NULL, 200);
    expect_at(response.json, "status/qosClass", classes[_i].expected);
}
END_TEST

START_TEST(a_terminating_pod_shows_its_spec_and_deadline)
{
    given(WIRE_ASSIGNMENT_STATE_RUNNING,
          &(struct wire_container_status){.state = WIRE_CONTAINER_STATE_RUNNING});
    rig_turn(&rig, 60000);
    rig.pods_linger = true;
    again("DELETE", PODS "/p?gracePeriodSeconds=7", NULL, 200);
    for (int i = 0; i < 20; i++)
        rig_turn(&rig, i == 0 ? 100 : 1000);
    again("GET", PODS "/p", NULL, 200);
    expect_at(response.json, "spec/containers/0/image", "web:1");
    expect_at(response.json, "metadata/deletionTimestamp", "2025-06-01T00:01:07Z");
    ck_assert_int_eq(json_integer_value(look(response.json, "metadata/deletionGracePeriodSeconds")),
                     7);
}
END_TEST

START_TEST(the_pods_of_a_deleted_workload_keep_their_labels_and_spec)
{
    again("POST", DEPLOYMENTS, DEPLOYMENT("web", 2), 201);
    rig_turn(&rig, 100);
    rig.pods_linger = true;
    again("DELETE", DEPLOYMENTS "/web", NULL, 200);
    for (int i = 0; i < 20; i++)
        rig_turn(&rig, 1000);
    again("GET", PODS "?labelSelector=app", NULL, 200);
    expect_at(response.json, "items/1/spec/containers/0/image", "web:1");
    ck_assert_ptr_nonnull(look(response.json, "items/1/metadata/deletionTimestamp"));
}
END_TEST

START_TEST(endpoints_refer_to_a_pod_by_its_uid)
{
    static const struct core_pod serving = {.state = WIRE_ASSIGNMENT_STATE_RUNNING,
                                            .ready = true,
                                            .ip = {[10] = 0xff, 0xff, 10, 128, 0, 2}};
    rig.pods_become = &serving;
    again("POST", "/api/v1/namespaces/default/services",
          "{\"metadata\":{\"name\":\"s\"},\"spec\":{\"selector\":{\"a\":\"b\"},\"ports\":[{"
          "\"port\":80}]}}",
          201);
    again("POST", PODS,
          "{\"metadata\":{\"name\":\"p\",\"labels\":{\"a\":\"b\"}},\"spec\":{\"containers\":[{"
          "\"name\":\"main\",\"image\":\"web:1\"}]}}",
          201);
    char *uid = strdup(at(&response, "metadata.uid"));
    rig_turn(&rig, 500);
    again("GET", "/api/v1/namespaces/default/endpoints/s", NULL, 200);
    expect_at(response.json, "subsets/0/addresses/0/targetRef/uid", uid);
    free(uid);
}
END_TEST

/* ---- placement, eviction and readiness gates */

static void wait_seconds(int seconds)
{
    for (int i = 0; i < seconds * 10; i++)
        rig_turn(&rig, 100);
}

#define POD_WITH(name, fields, container)                                                          \
    "{\"metadata\":{\"name\":\"" name "\"},\"spec\":{" fields                                      \
    "\"containers\":[{\"name\":\"main\","                                                          \
    "\"image\":\"web:1\"" container "}]}}"
#define TOLERATION(more) "\"tolerations\":[{\"key\":\"t\",\"effect\":\"NoExecute\"" more "}],"

START_TEST(a_pod_is_deleted_when_its_toleration_expires)
{
    again("POST", PODS, POD_WITH("p", TOLERATION(",\"tolerationSeconds\":10"), ""), 201);
    again("POST", PODS, POD_WITH("stays", TOLERATION(""), ""), 201);
    wait_seconds(1);
    rig_taint(&rig, true);
    wait_seconds(6);
    rig_taint(&rig, false); /* This restarts the time. */
    wait_seconds(1);
    rig_taint(&rig, true);
    wait_seconds(9);
    again("GET", PODS "/p", NULL, 200);
    wait_seconds(2);
    again("GET", PODS "/p", NULL, 404);
    again("GET", PODS "/stays", NULL, 200);
    expect_at(response.json, "status/phase", "Running");
}
END_TEST

#define GATES                                                                                      \
    "\"readinessGates\":[{\"conditionType\":\"example.com/a\"},{\"conditionType\":\"b\"}],"

static void set_condition(const char *url, const char *type, const char *status)
{
    char body[256], status_url[256];
    TEXT_FORMAT(body, "{\"status\":{\"conditions\":[{\"type\":\"%s\",\"status\":\"%s\"}]}}", type,
                status);
    TEXT_FORMAT(status_url, "%s/status", url);
    response_free(&response);
    ask(&rig, "PATCH", status_url, "application/strategic-merge-patch+json", body, &response);
    ck_assert_msg(response.status == 200, "%s", response.text);
    wait_seconds(1);
    again("GET", url, NULL, 200);
}

static const char *const gated[][2] = {
    {PODS, POD_WITH("p", GATES, "")},
    {DEPLOYMENTS,
     "{\"metadata\":{\"name\":\"d\"},\"spec\":{\"selector\":{\"matchLabels\":{\"a\":\"b\"}},"
     "\"template\":{\"metadata\":{\"labels\":{\"a\":\"b\"}},\"spec\":{" GATES
     "\"containers\":[{\"name\":\"main\",\"image\":\"web:1\"}]}}}}"},
};

START_TEST(a_pod_is_ready_while_all_of_its_gates_are_open)
{
    char url[256];
    again("POST", gated[_i][0], gated[_i][1], 201);
    wait_seconds(1);
    again("GET", PODS, NULL, 200);
    TEXT_FORMAT(url, PODS "/%s", json_string_value(look(response.json, "items/0/metadata/name")));
    expect_at(response.json, "items/0/status/conditions/2/reason", "ReadinessGatesNotReady");
    expect_at(response.json, "items/0/status/conditions/3/status", "True");
    set_condition(url, "example.com/a", "True");
    expect_at(response.json, "status/conditions/2/status", "False");
    set_condition(url, "b", "True");
    expect_at(response.json, "status/conditions/2/status", "True");
    set_condition(url, "example.com/a", "False");
    expect_at(response.json, "status/conditions/2/status", "False");
}
END_TEST

#define NAMED(operator, name)                                                                      \
    POD_WITH(                                                                                      \
        "p",                                                                                       \
        "\"affinity\":{\"nodeAffinity\":{\"requiredDuringSchedulingIgnoredDuringExecution\":{"     \
        "\"nodeSelectorTerms\":[{\"matchFields\":[{\"key\":\"metadata.name\",\"operator\":"        \
        "\"" operator "\",\"values\":[\"" name "\"]}]}]}}},",                                      \
        "")

static const char *const selections[][2] = {{NAMED("In", "n1"), "Running"},
                                            {NAMED("In", "n2"), "Pending"},
                                            {NAMED("NotIn", "n1"), "Pending"}};

START_TEST(affinity_selects_a_node_by_name)
{
    again("POST", PODS, selections[_i][0], 201);
    wait_seconds(1);
    again("GET", PODS "/p", NULL, 200);
    expect_at(response.json, "status/phase", selections[_i][1]);
}
END_TEST

#define LARGE ",\"resources\":{\"requests\":{\"cpu\":\"5\"}}"

START_TEST(a_preempted_pod_is_deleted)
{
    again("POST", "/apis/scheduling.k8s.io/v1/priorityclasses",
          "{\"metadata\":{\"name\":\"high\"},\"value\":9}", 201);
    again("POST", PODS, POD_WITH("victim", "", LARGE), 201);
    wait_seconds(1);
    again("POST", PODS, POD_WITH("p", "\"priorityClassName\":\"high\",", LARGE), 201);
    wait_seconds(10);
    again("GET", PODS "/p", NULL, 200);
    expect_at(response.json, "status/phase", "Running");
    again("GET", PODS "/victim", NULL, 404);
}
END_TEST

/* ---- unavailable logs */

static void expect_no_log(const char *expected)
{
    again("GET", PODS "/p/log", NULL, 400);
    ck_assert_msg(strstr(at(&response, "message"), expected) != NULL, "%s",
                  at(&response, "message"));
}

START_TEST(logs_of_an_unschedulable_pod_explain_why)
{
    again("POST", PODS, POD("p", ",\"resources\":{\"requests\":{\"memory\":\"100Ti\"}}"), 201);
    rig_turn(&rig, 2000);
    expect_no_log("pod p is not scheduled yet, so it has no logs: 0/1 nodes are available");
    again("GET", PODS "/q/log", NULL, 404);
}
END_TEST

START_TEST(logs_of_a_container_that_never_ran_explain_why)
{
    rig.log_is_empty = true;
    given(WIRE_ASSIGNMENT_STATE_STARTING,
          &(struct wire_container_status){.reason = text_of("CreateContainerError"),
                                          .message = text_of("no such volume")});
    expect_no_log("container main of pod p has not started, so it has no logs yet: "
                  "CreateContainerError: no such volume");
    again("DELETE", PODS "/p", NULL, 200);
    rig_turn(&rig, 500);
    given(WIRE_ASSIGNMENT_STATE_WAITING,
          &(struct wire_container_status){.reason = text_of("CrashLoopBackOff"),
                                          .message = text_of("back-off: /no/such/program"),
                                          .last_reason = text_of("StartError")});
    expect_no_log("container main of pod p could not start, so it has no logs: "
                  "CrashLoopBackOff: back-off: /no/such/program");
}
END_TEST

/* A container that ran without output has an empty log. */
START_TEST(a_silent_container_has_an_empty_log)
{
    rig.log_is_empty = true;
    given(WIRE_ASSIGNMENT_STATE_RUNNING,
          &(struct wire_container_status){.state = WIRE_CONTAINER_STATE_RUNNING});
    again("GET", PODS "/p/log", NULL, 200);
    ck_assert_str_eq(response.text, "");
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("api/pods");
    TCase *tcase = tcase_create("pods");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_test(tcase, each_pod_shows_the_version_it_runs);
    tcase_add_test(tcase, a_pod_can_be_written_back_as_it_was_read);
    tcase_add_loop_test(tcase, a_pod_can_be_patched_with_what_was_read, 0, 3);
    tcase_add_loop_test(tcase, a_pod_names_its_revision_and_owner, 0, ARRAY_LENGTH(links));
    tcase_add_test(tcase, a_job_can_be_written_back_with_its_generated_labels);
    tcase_add_test(tcase, each_pod_of_a_grid_shows_its_own_parameters);
    tcase_add_test(tcase, init_containers_are_reported_separately);
    tcase_add_test(tcase, an_unready_pod_reports_the_container_and_reason);
    tcase_add_test(tcase, a_pod_whose_init_container_fails_is_pending);
    tcase_add_test(tcase, every_condition_has_a_transition_time);
    tcase_add_test(tcase, each_run_of_a_container_has_its_own_id);
    tcase_add_loop_test(tcase, pods_have_a_qos_class, 0, ARRAY_LENGTH(classes));
    tcase_add_test(tcase, a_terminating_pod_shows_its_spec_and_deadline);
    tcase_add_test(tcase, the_pods_of_a_deleted_workload_keep_their_labels_and_spec);
    tcase_add_test(tcase, endpoints_refer_to_a_pod_by_its_uid);
    tcase_add_test(tcase, a_pod_is_deleted_when_its_toleration_expires);
    tcase_add_loop_test(tcase, a_pod_is_ready_while_all_of_its_gates_are_open, 0, 2);
    tcase_add_loop_test(tcase, affinity_selects_a_node_by_name, 0, ARRAY_LENGTH(selections));
    tcase_add_test(tcase, a_preempted_pod_is_deleted);
    tcase_add_test(tcase, logs_of_an_unschedulable_pod_explain_why);
    tcase_add_test(tcase, logs_of_a_container_that_never_ran_explain_why);
    tcase_add_test(tcase, a_silent_container_has_an_empty_log);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
