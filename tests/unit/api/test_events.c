/* Tests the Events that a node records for its pods and for writes, and how clients read them. */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/status/cause.h"
#include "base/text.h"
#include "src/api/backends/cache.h"
#include "tests/unit/api/client.h"

#define EVENTS "/api/v1/namespaces/default/events"
#define POD                                                                                        \
    "{\"apiVersion\":\"v1\",\"kind\":\"Pod\",\"metadata\":{\"name\":\"p\"},\"spec\":{"             \
    "\"containers\":[{\"name\":\"main\",\"image\":\"web:1\"}]}}"

static struct rig rig;
static struct response response;
static struct wire_container_status container;
static struct core_pod report = {.containers = &container, .containers_count = 1};

static void setup(void)
{
    rig_init(&rig);
    report.reason = report.message = "";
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

static struct bytes text_of(const char *text)
{
    return (struct bytes){(const uint8_t *)text, strlen(text)};
}

/* Returns the event reasons with any count above one, such as "Scheduled Started*3". */
static const char *reasons(const char *url)
{
    static char text[1024];
    size_t index = 0, used = 0;
    json_t *event = NULL;
    again("GET", url, NULL, 200);
    text[0] = '\0';
    json_array_foreach(json_object_get(response.json, "items"), index, event)
    {
        json_int_t count = json_integer_value(json_object_get(event, "count"));
        used += (size_t)snprintf(text + used, sizeof(text) - used, "%s%s", index > 0 ? " " : "",
                                 json_string_value(json_object_get(event, "reason")));
        if (count > 1)
            used += (size_t)snprintf(text + used, sizeof(text) - used, "*%d", (int)count);
    }
    return text;
}

static const char *last_message(void)
{
    const json_t *items = json_object_get(response.json, "items");
    return json_string_value(
        json_object_get(json_array_get(items, json_array_size(items) - 1), "message"));
}

/* Reports a new runtime status for the pod "p". */
static void report_pod(const struct wire_container_status *status)
{
    container = *status;
    container.name = text_of("main");
    rig_report(&rig, &report);
}

/* ---- pods */

START_TEST(pod_lifecycle_is_recorded)
{
    container = (struct wire_container_status){.name = text_of("main")};
    report.state = WIRE_ASSIGNMENT_STATE_STARTING;
    rig.pods_become = &report;
    again("POST", PODS, POD, 201);
    rig_turn(&rig, 100);
    ck_assert_str_eq(reasons(EVENTS), "Scheduled");
    ck_assert_str_eq(last_message(), "Successfully assigned default/p to n1");
    report.state = WIRE_ASSIGNMENT_STATE_RUNNING;
    report_pod(&(struct wire_container_status){.state = WIRE_CONTAINER_STATE_RUNNING,
                                               .image_id = text_of("sha256:1"),
                                               .started_wall_ms = 5});
    ck_assert_str_eq(reasons(EVENTS), "Scheduled Pulled Created Started");
    report_pod(&(struct wire_container_status){.state = WIRE_CONTAINER_STATE_RUNNING,
                                               .image_id = text_of("sha256:1"),
                                               .started_wall_ms = 5,
                                               .message = text_of("readiness probe failed: 503")});
    ck_assert_str_eq(reasons(EVENTS), "Scheduled Pulled Created Started Unhealthy");
    ck_assert_str_eq(last_message(), "readiness probe failed: 503");
    ck_assert_str_eq(reasons(EVENTS "?fieldSelector=source%3Ddefault-scheduler"), "Scheduled");
    ck_assert_str_eq(reasons(EVENTS "?fieldSelector=source%3Dkubelet,type%3DWarning"), "Unhealthy");
    container.ready = true;
    container.message = text_of("Umleitung");
    container.cause = CAUSE_PROBE_WARNING;
    rig_report(&rig, &report);
    ck_assert_str_eq(reasons(EVENTS "?fieldSelector=type%3DWarning"), "Unhealthy ProbeWarning");
    container.message = text_of("zu schnell");
    container.cause = CAUSE_LOGS_THROTTLED;
    rig_report(&rig, &report);
    ck_assert_str_eq(reasons(EVENTS "?fieldSelector=reason%3DLogsThrottled"), "LogsThrottled");
}
END_TEST

START_TEST(repeated_events_are_counted)
{
    struct wire_container_status waiting = {.reason = text_of("CrashLoopBackOff"),
                                            .message = text_of("back-off 10 s")};
    report.state = WIRE_ASSIGNMENT_STATE_WAITING;
    container = waiting;
    container.name = text_of("main");
    rig.pods_become = &report;
    again("POST", PODS, POD, 201);
    rig_turn(&rig, 100);
    for (uint32_t i = 1; i < 3; i++) {
        waiting.restarts = i;
        report_pod(&waiting);
    }
    ck_assert_str_eq(reasons(EVENTS "?fieldSelector=type%3DWarning"), "BackOff*3");
    ck_assert_str_eq(last_message(), "Back-off 10 s");
}
END_TEST

START_TEST(an_unschedulable_pod_records_an_event)
{
    static const char big[] = "{\"metadata\":{\"name\":\"p\"},\"spec\":{\"containers\":[{\"name\":"
                              "\"main\",\"image\":\"web:1\",\"resources\":{\"requests\":{\"cpu\":"
                              "\"500\"}}}]}}";
    again("POST", PODS, big, 201);
    ck_assert_str_eq(reasons(EVENTS), "");
    rig_turn(&rig, 3100);
    ck_assert_str_eq(reasons(EVENTS), "FailedScheduling");
    ck_assert(strstr(last_message(), "0/1 nodes are available") != NULL);
    rig_turn(&rig, 6100);
    ck_assert_str_eq(reasons(EVENTS), "FailedScheduling*2");
}
END_TEST

/* ---- workloads */

START_TEST(scaling_is_recorded)
{
    again("POST", DEPLOYMENTS, DEPLOYMENT("web", 2), 201);
    again("PUT", DEPLOYMENTS "/web", DEPLOYMENT("web", 1), 200);
    again("PUT", DEPLOYMENTS "/web", DEPLOYMENT("web", 1), 200);
    ck_assert_str_eq(reasons(EVENTS "?fieldSelector=involvedObject.kind%3DDeployment"),
                     "ScalingReplicaSet ScalingReplicaSet");
    ck_assert_str_eq(last_message(), "Scaled down from 2 to 1 replicas");
}
END_TEST

START_TEST(a_cronjob_records_its_jobs)
{
    static const char body[] =
        "{\"metadata\":{\"name\":\"c\"},\"spec\":{\"schedule\":\"* * * * *\",\"jobTemplate\":{"
        "\"spec\":{\"parallelism\":0,\"template\":{\"spec\":{\"restartPolicy\":\"Never\","
        "\"containers\":[{\"name\":\"main\",\"image\":\"web:1\"}]}}}}}}";
    again("POST", "/apis/batch/v1/namespaces/default/cronjobs", body, 201);
    for (int i = 0; i < 61; i++)
        rig_turn(&rig, 1000);
    ck_assert_str_eq(reasons(EVENTS "?fieldSelector=involvedObject.kind%3DCronJob"),
                     "SuccessfulCreate");
    ck_assert(strstr(last_message(), "Created job c-") == last_message());
    again("GET", "/apis/batch/v1/namespaces/default/cronjobs/c", NULL, 200);
    const json_t *status = json_object_get(response.json, "status");
    ck_assert_ptr_nonnull(json_object_get(status, "lastScheduleTime"));
    ck_assert_uint_eq(json_array_size(json_object_get(status, "active")), 1);
}
END_TEST

/* ---- reading */

START_TEST(events_are_read_like_objects)
{
    again("POST", DEPLOYMENTS, DEPLOYMENT("web", 1), 201);
    again("GET", EVENTS "?limit=1", NULL, 200);
    char *name = strdup(json_string_value(json_object_get(
        json_object_get(json_array_get(json_object_get(response.json, "items"), 0), "metadata"),
        "name")));
    char url[400];
    TEXT_FORMAT(url, EVENTS "/%s", name);
    free(name);
    again("GET", url, NULL, 200);
    ck_assert_str_eq(at(&response, "kind"), "Event");
    again("GET", EVENTS "/none", NULL, 404);
    again("GET", "/api/v1/namespaces/other/events", NULL, 200);
    ck_assert_uint_eq(json_array_size(json_object_get(response.json, "items")), 0);
    again("GET", EVENTS "?fieldSelector=nothing%3Dx", NULL, 400);
}
END_TEST

START_TEST(a_watch_reports_new_events)
{
    struct rig_connection connection;
    static const char request[] =
        "GET " EVENTS "?watch=1&sendInitialEvents=true HTTP/1.1\r\nHost: x\r\n\r\n";
    rig_connect(&rig, &connection);
    again("POST", DEPLOYMENTS, DEPLOYMENT("old", 0), 201);
    rig_put(&connection, request, strlen(request));
    rig_turn(&rig, 10);
    const char *old = strstr(buf_text(&connection.output), "\"ADDED\"");
    ck_assert_ptr_nonnull(old);
    ck_assert_ptr_nonnull(strstr(old, "\"k8s.io/initial-events-end\":\"true\""));
    buf_clear(&connection.output);
    again("POST", DEPLOYMENTS, DEPLOYMENT("new", 0), 201);
    rig_turn(&rig, 400);
    ck_assert(strstr(buf_text(&connection.output), "\"name\":\"new\"") != NULL);
    ck_assert(strstr(buf_text(&connection.output), "\"name\":\"old\"") == NULL);
    ck_assert(strstr(buf_text(&connection.output), "initial-events-end") == NULL);
    rig_hang_up(&connection);
}
END_TEST

/* Creates more events than a watch fetches from a node in one request. */
START_TEST(a_watch_misses_no_event_in_a_burst)
{
    struct rig_connection connection;
    static const char request[] = "GET " EVENTS "?watch=1 HTTP/1.1\r\nHost: x\r\n\r\n";
    char name[24];
    rig_connect(&rig, &connection);
    rig_put(&connection, request, strlen(request));
    rig_turn(&rig, 10);
    for (int i = 0; i < 120; i++) {
        TEXT_FORMAT(name, "d%03d", i);
        api_object_event(rig.api, &(struct api_object_event){.kind = &model_kind_deployment,
                                                             .namespace_name = "default",
                                                             .name = name,
                                                             .uid = name,
                                                             .container = "",
                                                             .reason = "Tried",
                                                             .message = ""});
    }
    for (int i = 0; i < 3; i++)
        rig_turn(&rig, 400);
    for (int i = 0; i < 120; i++) {
        TEXT_FORMAT(name, "\"name\":\"d%03d\"", i);
        ck_assert_msg(strstr(buf_text(&connection.output), name) != NULL, "%s is missing", name);
    }
    rig_hang_up(&connection);
}
END_TEST

/* ---- writing */

#define V1_EVENTS "/apis/events.k8s.io/v1/namespaces/default/events"
#define EVENT(name, more)                                                                          \
    "{\"metadata\":{\"name\":\"" name "\"},\"involvedObject\":{\"namespace\":\"default\"},"        \
    "\"reason\":\"Tried\"" more "}"
#define V1_EVENT(more)                                                                             \
    "{\"apiVersion\":\"events.k8s.io/v1\",\"kind\":\"Event\",\"metadata\":{\"name\":\"e\"},"       \
    "\"regarding\":{\"namespace\":\"default\",\"name\":\"p\"},\"note\":\"Hello\",\"reason\":"      \
    "\"Tried\",\"action\":\"Try\",\"reportingController\":\"x.io/c\",\"reportingInstance\":\"i\"," \
    "\"eventTime\":\"2025-01-01T00:00:00.000001Z\"" more "}"
#define NORMAL ",\"type\":\"Normal\""

static void patch(const char *url, const char *type, const char *body, int status)
{
    char content_type[64];
    TEXT_FORMAT(content_type, "application/%s", type);
    response_free(&response);
    ask(&rig, "PATCH", url, content_type, body, &response);
    ck_assert_msg(response.status == status, "%s: %d\n%s", body, response.status, response.text);
}

START_TEST(clients_write_events)
{
    again("POST", EVENTS "?dryRun=All", EVENT("e", ""), 201);
    ck_assert_str_eq(reasons(EVENTS), "");
    again("POST", EVENTS, EVENT("e", ",\"count\":1"), 201);
    again("POST", EVENTS, EVENT("e", ""), 409);
    again("POST", EVENTS, EVENT("system:f", ""), 201);
    patch(EVENTS "/e", "strategic-merge-patch+json",
          "{\"count\":2,\"metadata\":{\"labels\":{\"k\":\"v\"}}}", 200);
    patch(EVENTS "/e", "merge-patch+json", "{\"count\":3,\"metadata\":{\"resourceVersion\":\"1\"}}",
          409);
    ck_assert_str_eq(reasons(EVENTS), "Tried*2 Tried");
    again("DELETE", EVENTS "?labelSelector=k", NULL, 200);
    ck_assert_str_eq(reasons(EVENTS), "Tried");
    patch(EVENTS "/e", "merge-patch+json", "{\"count\":3}", 404);
    again("POST", EVENTS, EVENT("e", ""), 201);
    again("POST", EVENTS, EVENT("g", ",\"lastTimestamp\":\"yesterday\""), 400);
    again("POST", "/api/v1/namespaces/kube-system/events", EVENT("g", ""), 422);
}
END_TEST

START_TEST(both_groups_show_the_same_events)
{
    again("POST", V1_EVENTS, V1_EVENT(""), 422);
    again("POST", V1_EVENTS, V1_EVENT(NORMAL ",\"deprecatedCount\":1"), 422);
    patch(V1_EVENTS "/e?fieldManager=m", "apply-patch+yaml", V1_EVENT(NORMAL), 201);
    patch(V1_EVENTS "/e?fieldManager=m", "apply-patch+yaml", V1_EVENT(NORMAL), 200);
    ck_assert_str_eq(at(&response, "apiVersion"), "events.k8s.io/v1");
    patch(V1_EVENTS "/e", "strategic-merge-patch+json",
          "{\"series\":{\"count\":2,\"lastObservedTime\":\"2025-01-01T00:00:01.000000Z\"}}", 200);
    ck_assert_str_eq(at(&response, "note"), "Hello");
    patch(V1_EVENTS "/e", "merge-patch+json", "{\"reason\":\"Changed\"}", 422);
    again("GET", EVENTS "/e", NULL, 200);
    ck_assert_str_eq(at(&response, "message"), "Hello");
    ck_assert_str_eq(at(&response, "involvedObject.name"), "p");
    ck_assert_str_eq(reasons(EVENTS "?fieldSelector=source%3Dx.io/c"), "Tried");
    ck_assert_str_eq(
        reasons(V1_EVENTS "?fieldSelector=regarding.name%3Dp,reportingController%3Dx.io/c"),
        "Tried");
    ck_assert_str_eq(at(&response, "apiVersion"), "events.k8s.io/v1");
    ck_assert_str_eq(reasons(V1_EVENTS "?fieldSelector=regarding.name%3Dq"), "");
    again("GET", "/apis/events.k8s.io/v1", NULL, 200);
}
END_TEST

static void record(const char *namespace_name, int number)
{
    char name[24];
    TEXT_FORMAT(name, "d%04d", number);
    api_object_event(rig.api, &(struct api_object_event){.kind = &model_kind_deployment,
                                                         .namespace_name = namespace_name,
                                                         .name = name,
                                                         .uid = name,
                                                         .container = "",
                                                         .reason = "Tried",
                                                         .message = ""});
}

START_TEST(a_namespace_loses_only_its_own_oldest_events)
{
    record("default", 9999);
    for (int i = 0; i < 1100; i++)
        record("kube-system", i);
    ck_assert_str_eq(reasons(EVENTS), "Tried");
    again("GET", "/api/v1/namespaces/kube-system/events", NULL, 200);
    ck_assert_uint_eq(json_array_size(json_object_get(response.json, "items")), 1000);
    ck_assert(strstr(response.text, "d0099") == NULL && strstr(response.text, "d0100") != NULL);
}
END_TEST

START_TEST(events_expire_after_an_hour)
{
    record("default", 0);
    rig.now.boot_ms += 3590000;
    rig.now.wall_ms += 3590000;
    ck_assert_str_eq(reasons(EVENTS), "Tried");
    rig_turn(&rig, 10000);
    ck_assert_str_eq(reasons(EVENTS), "");
}
END_TEST

START_TEST(a_flood_of_writes_does_not_fill_the_cache)
{
    static char text[32000] = "{}";
    char key[40];
    struct cache *cache = cache_of(rig.api, &model_kind_event);
    memset(text + 2, ' ', sizeof(text) - 3);
    if (_i == 1)
        ck_assert_str_eq(reasons(EVENTS), ""); /* The cache now follows the namespace. */
    for (int i = 0; i < 1500; i++) {
        TEXT_FORMAT(key, "events/default/e%d", i);
        (void)text_table_put(&cache->objects,
                             &(struct text_object){.key = key, .text = text, .version = 1},
                             rig.now.boot_ms);
        rig_turn(&rig, 5);
    }
    ck_assert_uint_lt(cache->objects.size_bytes, (size_t)36 << 20);
    rig_turn(&rig, 3 * CACHE_KEEP_MS);
    ck_assert_uint_eq(cache->objects.count, 0);
}
END_TEST

/* ---- requests of other nodes */

#define HELD "/shoal/v1/events/default/held"
#define RECORD(version, deleted, reason)                                                           \
    version " 0 " deleted " 16 60\nevents/default/e"                                               \
            "{\"metadata\":{\"name\":\"e\",\"namespace\":\"default\"},\"reason\":\"" reason "\"}"

START_TEST(a_holder_keeps_the_newest_version)
{
    again("POST", HELD, RECORD("7", "0", "B"), 200);
    again("POST", HELD, RECORD("6", "0", "A"), 200);
    ck_assert_str_eq(reasons(EVENTS), "B");
    again("PUT", HELD, RECORD("6", "0", "C"), 409);
    again("PUT", HELD, RECORD("0", "0", "C"), 409);
    again("PUT", HELD, RECORD("7", "1", "B"), 200);
    again("POST", HELD, RECORD("8", "0", "A"), 200);
    ck_assert_str_eq(reasons(EVENTS), "");
}
END_TEST

static const char *const malformed_records[] = {
    "7 0 0 16",
    "7 0 0 16 61\nevents/default/e{}",
    "7 0 0 14 2\npods/default/e{}",
    "7 0 0 9223372036854775807 9223372036854775807\nevents/default/e{}",
    "99999999999999999999 0 0 16 2\nevents/default/e{}",
    RECORD("7", "0", "A") "x",
};

START_TEST(malformed_records_are_rejected)
{
    again("POST", HELD, malformed_records[_i], 400);
    again("PUT", HELD, malformed_records[_i], 400);
    ck_assert_str_eq(reasons(EVENTS), "");
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("api/events");
    TCase *tcase = tcase_create("events");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_set_timeout(tcase, 60);
    tcase_add_test(tcase, pod_lifecycle_is_recorded);
    tcase_add_test(tcase, repeated_events_are_counted);
    tcase_add_test(tcase, an_unschedulable_pod_records_an_event);
    tcase_add_test(tcase, scaling_is_recorded);
    tcase_add_test(tcase, a_cronjob_records_its_jobs);
    tcase_add_test(tcase, events_are_read_like_objects);
    tcase_add_test(tcase, a_watch_reports_new_events);
    tcase_add_test(tcase, a_watch_misses_no_event_in_a_burst);
    tcase_add_test(tcase, clients_write_events);
    tcase_add_test(tcase, both_groups_show_the_same_events);
    tcase_add_test(tcase, a_namespace_loses_only_its_own_oldest_events);
    tcase_add_test(tcase, events_expire_after_an_hour);
    tcase_add_loop_test(tcase, a_flood_of_writes_does_not_fill_the_cache, 0, 2);
    tcase_add_test(tcase, a_holder_keeps_the_newest_version);
    tcase_add_loop_test(tcase, malformed_records_are_rejected, 0,
                        (int)ARRAY_LENGTH(malformed_records));
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
