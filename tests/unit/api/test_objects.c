/* Tests objects over HTTP as Kubernetes clients expect them: status codes, reasons, versions,
 * watches and logs. */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/array.h"
#include "base/memory.h"
#include "base/text.h"
#include "tests/unit/api/client.h"
#include "tests/unit/core/existing_object.h"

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

static size_t items(void)
{
    return json_array_size(json_object_get(response.json, "items"));
}

/* Returns the Deployment with `version` as a precondition. */
static char *versioned(const char *version)
{
    struct buf text = BUF_INIT;
    size_t size_bytes = 0;
    buf_printf(&text,
               "{\"apiVersion\":\"apps/v1\",\"kind\":\"Deployment\",\"metadata\":{\"name\":\"a\","
               "\"resourceVersion\":\"%s\"},%s",
               version, strstr(DEPLOYMENT("a", 2), "\"spec\":{\"replicas\""));
    return (char *)buf_take(&text, &size_bytes);
}

START_TEST(create_read_replace_delete)
{
    again("POST", DEPLOYMENTS, DEPLOYMENT("a", 1), 201);
    char *version = mem_strdup(at(&response, "metadata.resourceVersion"));
    char *uid = mem_strdup(at(&response, "metadata.uid"));
    ck_assert_uint_eq(strspn(version, "0123456789"), strlen(version));
    ck_assert_uint_eq(strlen(uid), 36);
    again("POST", DEPLOYMENTS, DEPLOYMENT("a", 1), 409);
    ck_assert_str_eq(at(&response, "reason"), "AlreadyExists");
    again("GET", DEPLOYMENTS "/a", NULL, 200);
    ck_assert_str_eq(at(&response, "metadata.resourceVersion"), version);

    /* An identical write keeps the version, and a different one changes it. */
    again("PUT", DEPLOYMENTS "/a", DEPLOYMENT("a", 1), 200);
    ck_assert_str_eq(at(&response, "metadata.resourceVersion"), version);
    again("PUT", DEPLOYMENTS "/a", DEPLOYMENT("a", 2), 200);
    ck_assert_str_ne(at(&response, "metadata.resourceVersion"), version);
    ck_assert_str_eq(at(&response, "metadata.uid"), uid);

    /* A stale version fails the precondition. */
    char *stale = versioned(version);
    again("PUT", DEPLOYMENTS "/a", stale, 409);
    ck_assert_ptr_nonnull(strstr(at(&response, "message"), "modified; please apply your changes"));
    ck_assert_str_eq(at(&response, "reason"), "Conflict");

    again("DELETE", DEPLOYMENTS "/a", NULL, 200);
    again("GET", DEPLOYMENTS "/a", NULL, 404);
    ck_assert_str_eq(at(&response, "reason"), "NotFound");
    again("DELETE", DEPLOYMENTS "/a", NULL, 404);
    again("PUT", DEPLOYMENTS "/a", DEPLOYMENT("a", 1), 404);
    again("POST", DEPLOYMENTS, DEPLOYMENT("a", 1), 201);
    ck_assert_str_ne(at(&response, "metadata.uid"), uid);
    mem_free(stale);
    mem_free(version);
    mem_free(uid);
}
END_TEST

START_TEST(apply_creates_and_changes)
{
    const char yaml[] = "application/apply-patch+yaml";
    ask(&rig, "PATCH", DEPLOYMENTS "/a?fieldManager=t", yaml, DEPLOYMENT("a", 1), &response);
    ck_assert_int_eq(response.status, 201);
    ck_assert_ptr_nonnull(strstr(response.head, "Shoal-Result: created"));
    response_free(&response);
    ask(&rig, "PATCH", DEPLOYMENTS "/a?fieldManager=t", yaml, DEPLOYMENT("a", 1), &response);
    ck_assert_int_eq(response.status, 200);
    ck_assert_ptr_nonnull(strstr(response.head, "Shoal-Result: unchanged"));
    response_free(&response);
    ask(&rig, "PATCH", DEPLOYMENTS "/a?fieldManager=t", yaml, DEPLOYMENT("a", 3), &response);
    ck_assert_ptr_nonnull(strstr(response.head, "Shoal-Result: configured"));
}
END_TEST

START_TEST(a_dry_run_writes_nothing)
{
    again("POST", DEPLOYMENTS "?dryRun=All", DEPLOYMENT("a", 1), 201);
    again("GET", DEPLOYMENTS "/a", NULL, 404);
    again("POST", DEPLOYMENTS, DEPLOYMENT("a", 1), 201);
    again("PUT", DEPLOYMENTS "/a?dryRun=All", DEPLOYMENT("a", 5), 200);
    ck_assert_int_eq(
        json_integer_value(json_object_get(json_object_get(response.json, "spec"), "replicas")), 5);
    again("DELETE", DEPLOYMENTS "/a?dryRun=All", NULL, 200);
    again("GET", DEPLOYMENTS "/a", NULL, 200);
    ck_assert_int_eq(
        json_integer_value(json_object_get(json_object_get(response.json, "spec"), "replicas")), 1);
}
END_TEST

START_TEST(invalid_bodies_are_rejected)
{
    static const struct {
        const char *body;
        int status;
        const char *says;
    } table[] = {
        {"", 400, ""},
        {"{", 400, ""},
        {"[]", 400, ""},
        {"{\"kind\":\"Deployment\"}", 422, "spec.template.spec.containers: is required"},
        {DEPLOYMENT("b", 1), 400, "does not match the URL"},
        {"{\"apiVersion\":\"apps/"
         "v1\",\"kind\":\"Deployment\",\"metadata\":{\"name\":\"a\"},\"spec\":"
         "{\"replicaz\":1}}",
         400, "unknown field \"spec.replicaz\"; did you mean replicas?"},
        {"{\"apiVersion\":\"v1\",\"kind\":\"Pod\",\"metadata\":{\"name\":\"a\"},\"spec\":{"
         "\"containers\":[{\"name\":\"c\",\"image\":\"i\"}]}}",
         400, "does not match the URL"},
        {DEPLOYMENT("a", 1) "\n---\n" DEPLOYMENT("b", 1), 400, "one object"},
    };
    again("POST", DEPLOYMENTS, DEPLOYMENT("a", 1), 201);
    for (size_t i = 0; i < ARRAY_LENGTH(table); i++) {
        response_free(&response);
        ask(&rig, "PUT", DEPLOYMENTS "/a?fieldValidation=Strict", NULL, table[i].body, &response);
        ck_assert_msg(
            response.status == table[i].status ||
                (table[i].status == 0 && (response.status == 400 || response.status == 422)),
            "%zu: %d %s", i, response.status, response.text);
        ck_assert_str_eq(at(&response, "kind"), "Status");
        ck_assert_msg(strstr(at(&response, "message"), table[i].says) != NULL, "%zu: %s", i,
                      response.text);
    }
    again("GET", DEPLOYMENTS, NULL, 200);
    ck_assert_uint_eq(items(), 1);
}
END_TEST

START_TEST(causes_name_fields)
{
    again("POST", DEPLOYMENTS "?fieldValidation=Strict",
          "{\"apiVersion\":\"apps/"
          "v1\",\"kind\":\"Deployment\",\"metadata\":{\"name\":\"a\"},\"spec\":"
          "{\"selector\":{\"matchLabels\":{\"app\":\"a\"}},\"template\":{\"metadata\":{\"labels\":{"
          "\"app\":\"a\"}},\"spec\":{\"containers\":[{\"name\":\"main\",\"image\":\"\"}]}}}}",
          422);
    const json_t *causes = json_object_get(json_object_get(response.json, "details"), "causes");
    bool named = false;
    for (size_t i = 0; i < json_array_size(causes); i++) {
        const char *field = json_string_value(json_object_get(json_array_get(causes, i), "field"));
        named = named ||
                (field != NULL && string_equal(field, "spec.template.spec.containers[0].image"));
    }
    ck_assert_msg(named, "%s", response.text);
}
END_TEST

START_TEST(pods_of_a_deployment_are_listed_and_can_be_deleted)
{
    again("POST", DEPLOYMENTS, DEPLOYMENT("a", 3), 201);
    rig_turn(&rig, 100);
    again("GET", PODS, NULL, 200);
    ck_assert_uint_eq(items(), 3);
    const json_t *metadata =
        json_object_get(json_array_get(json_object_get(response.json, "items"), 0), "metadata");
    struct buf url = BUF_INIT;
    buf_printf(&url, "%s/%s", PODS, json_string_value(json_object_get(metadata, "name")));
    again("GET", buf_text(&url), NULL, 200);
    ck_assert_str_eq(at(&response, "status.phase"), "Running");
    ck_assert_str_eq(at(&response, "spec.nodeName"), "n1");
    again("DELETE", buf_text(&url), NULL, 200);
    rig_turn(&rig, 2000);
    again("GET", buf_text(&url), NULL, 404);
    again("GET", PODS, NULL, 200);
    ck_assert_uint_eq(items(), 3);
    again("GET", DEPLOYMENTS "/a", NULL, 200);
    ck_assert_int_eq(json_integer_value(json_object_get(json_object_get(response.json, "status"),
                                                        "readyReplicas")),
                     3);
    buf_fini(&url);
}
END_TEST

START_TEST(deleting_a_namespace_deletes_its_contents)
{
    again("POST", "/apis/apps/v1/namespaces/lab/deployments", DEPLOYMENT("a", 1), 404);
    again("POST", "/api/v1/namespaces",
          "{\"apiVersion\":\"v1\",\"kind\":\"Namespace\",\"metadata\":{\"name\":\"lab\"}}", 201);
    again("POST", "/apis/apps/v1/namespaces/lab/deployments", DEPLOYMENT("a", 1), 201);
    again("GET", "/apis/apps/v1/deployments", NULL, 200);
    ck_assert_uint_eq(items(), 1);
    again("GET", DEPLOYMENTS, NULL, 200);
    ck_assert_uint_eq(items(), 0);
    again("DELETE", "/api/v1/namespaces/lab", NULL, 200);
    again("GET", "/apis/apps/v1/deployments", NULL, 200);
    ck_assert_uint_eq(items(), 0);
}
END_TEST

/* ---- watches */

static size_t events_of(const struct rig_connection *watch, const char *type)
{
    size_t count = 0;
    struct buf needle = BUF_INIT;
    buf_printf(&needle, "{\"type\":\"%s\"", type);
    const char *found = buf_text(&watch->output);
    while ((found = strstr(found, buf_text(&needle))) != NULL) {
        count++;
        found++;
    }
    buf_fini(&needle);
    return count;
}

static void begin_watch(struct rig_connection *watch, const char *path)
{
    char request[128];
    TEXT_FORMAT(request, "GET %s?watch=1 HTTP/1.1\r\n\r\n", path);
    rig_connect(&rig, watch);
    rig_put(watch, request, strlen(request));
}

/* Number of built-in namespaces. */
#define GIVEN_COUNT 4

static void make_namespace(int number, const char *note)
{
    char body[1024];
    TEXT_FORMAT(body,
                "{\"apiVersion\":\"v1\",\"kind\":\"Namespace\",\"metadata\":{\"name\":\"n%d\","
                "\"annotations\":{\"note\":\"%s\"}}}",
                number, note);
    again("POST", "/api/v1/namespaces", body, 201);
}

/* A list that exceeds the write-ahead buffer arrives complete, in chunks. */
START_TEST(a_long_list_is_chunked)
{
    enum { COUNT = 500, NOTE_BYTES = 700 };
    char note[NOTE_BYTES + 1];
    memset(note, 'n', NOTE_BYTES);
    note[NOTE_BYTES] = '\0';
    again("GET", "/api/v1/namespaces", NULL, 200);
    ck_assert_ptr_nonnull(strstr(response.head, "Content-Length"));
    for (int i = 0; i < COUNT; i++)
        make_namespace(i, note);
    again("GET", "/api/v1/namespaces", NULL, 200);
    ck_assert_ptr_nonnull(strstr(response.head, "Transfer-Encoding: chunked"));
    ck_assert_str_eq(at(&response, "kind"), "NamespaceList");
    ck_assert_str_ne(at(&response, "metadata.resourceVersion"), "");
    ck_assert_uint_eq(items(), COUNT + GIVEN_COUNT);
}
END_TEST

START_TEST(a_watch_reports_changes)
{
    struct rig_connection watch;
    again("POST", DEPLOYMENTS, DEPLOYMENT("a", 0), 201);
    begin_watch(&watch, DEPLOYMENTS);
    ck_assert_uint_eq(events_of(&watch, "ADDED"), 1);
    again("POST", DEPLOYMENTS, DEPLOYMENT("b", 0), 201);
    rig_turn(&rig, 50);
    ck_assert_uint_eq(events_of(&watch, "ADDED"), 2);
    again("PUT", DEPLOYMENTS "/b", DEPLOYMENT("b", 1), 200);
    rig_turn(&rig, 100);
    ck_assert_uint_ge(events_of(&watch, "MODIFIED"), 1);
    again("DELETE", DEPLOYMENTS "/b", NULL, 200);
    rig_turn(&rig, 100);
    ck_assert_uint_eq(events_of(&watch, "DELETED"), 1);
    rig_hang_up(&watch);
}
END_TEST

/* Deleting a pod does not write its Deployment, but changes its status. Fails if the watch checks
 * only objects that were written. */
START_TEST(a_watch_reports_status_changes_caused_by_pods)
{
    struct rig_connection watch;
    struct buf pod = BUF_INIT;
    again("POST", DEPLOYMENTS, DEPLOYMENT("a", 1), 201);
    rig_turn(&rig, 3000);
    STORE_ASSIGNMENTS_FOREACH (claim, core_store(rig.core)) {
        buf_printf(&pod, "/api/v1/namespaces/default/pods/%.*s", (int)claim->pod_name.size_bytes,
                   (const char *)claim->pod_name.data);
        break;
    }
    begin_watch(&watch, DEPLOYMENTS);
    ck_assert_ptr_nonnull(strstr(buf_text(&watch.output), "\"readyReplicas\":1"));
    ck_assert_uint_eq(events_of(&watch, "MODIFIED"), 0);
    again("DELETE", buf_text(&pod), NULL, 200);
    rig_turn(&rig, 3000);
    ck_assert_uint_ge(events_of(&watch, "MODIFIED"), 1);
    buf_fini(&pod);
    rig_hang_up(&watch);
}
END_TEST

/* As in Kubernetes, a deleted default namespace is recreated immediately, and a namespaced watch
 * does not report changes in other namespaces. */
START_TEST(a_watch_reports_only_objects_under_its_path)
{
    struct rig_connection lab, all, namespaces;
    make_namespace(1, "");
    begin_watch(&lab, "/apis/apps/v1/namespaces/n1/deployments");
    begin_watch(&all, "/apis/apps/v1/deployments");
    begin_watch(&namespaces, "/api/v1/namespaces");
    ck_assert_uint_eq(events_of(&namespaces, "ADDED"), 1 + GIVEN_COUNT);
    again("POST", DEPLOYMENTS, DEPLOYMENT("a", 0), 201);
    again("POST", "/apis/apps/v1/namespaces/n1/deployments", DEPLOYMENT("b", 0), 201);
    make_namespace(2, "");
    rig_turn(&rig, 100);
    ck_assert_uint_eq(events_of(&lab, "ADDED"), 1);
    ck_assert_uint_eq(events_of(&all, "ADDED"), 2);
    ck_assert_uint_eq(events_of(&namespaces, "ADDED"), 2 + GIVEN_COUNT);
    again("DELETE", "/api/v1/namespaces/n1", NULL, 200);
    rig_turn(&rig, 100);
    ck_assert_uint_eq(events_of(&lab, "DELETED"), 1);
    ck_assert_uint_eq(events_of(&all, "DELETED"), 1);
    ck_assert_uint_eq(events_of(&namespaces, "DELETED"), 1);
    ck_assert_uint_eq(events_of(&namespaces, "MODIFIED"), 0);
    rig_hang_up(&lab);
    rig_hang_up(&all);
    rig_hang_up(&namespaces);
}
END_TEST

static double cpu_ms(void)
{
    struct timespec now;
    ck_assert_int_eq(clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &now), 0);
    return (double)now.tv_sec * 1e3 + (double)now.tv_nsec / 1e6;
}

/* Repeated writes to one object must not cost a watch time proportional to the number of objects.
 * Fails if the watch always compares all objects. */
START_TEST(a_watch_checks_only_written_objects)
{
    enum { COUNT = 1000, CHANGES = 30 };
    struct rig_connection watch;
    for (int i = 0; i < COUNT; i++)
        make_namespace(i, "");
    double lists_ms = -cpu_ms();
    for (int i = 0; i < CHANGES; i++)
        again("GET", "/api/v1/namespaces", NULL, 200);
    lists_ms += cpu_ms();
    begin_watch(&watch, "/api/v1/namespaces");
    ck_assert_uint_eq(events_of(&watch, "ADDED"), COUNT + GIVEN_COUNT);
    double changes_ms = -cpu_ms();
    for (int i = 0; i < CHANGES; i++) {
        make_namespace(COUNT + i, "");
        rig_turn(&rig, 50);
    }
    changes_ms += cpu_ms();
    ck_assert_uint_eq(events_of(&watch, "ADDED"), COUNT + CHANGES + GIVEN_COUNT);
    ck_assert_msg(changes_ms * 10 < lists_ms, "%.1f of %.1f ms", changes_ms, lists_ms);
    rig_hang_up(&watch);
}
END_TEST

/* The author of a write that lost a conflict needs to find out. Only some nodes have seen that
 * write, so it must not change the object that has the same resourceVersion on all of them. */
START_TEST(diagnostics_report_a_lost_conflict)
{
    static const char key[] = "namespaces//n1", body[] = "{\"metadata\":{\"name\":\"n1\"}}";
    struct rig_connection reader;
    struct wire_object lost;
    struct buf payload = BUF_INIT;
    make_namespace(1, "first");
    struct store_object object = existing_object(rig.core, key);
    wire_object_init(&lost);
    lost.key = (struct bytes){(const uint8_t *)key, strlen(key)};
    lost.version = (struct wire_version){.hlc = object.version.hlc + 1, .node = 0x22};
    lost.parent = (struct wire_version){.hlc = object.version.hlc, .node = object.version.node};
    lost.has_parent = true;
    memcpy(lost.uid, object.uid, sizeof(lost.uid));
    lost.generation = object.generation;
    lost.created_wall_ms = object.created_wall_ms;
    lost.body = (struct bytes){(const uint8_t *)body, strlen(body)};
    wire_put_object(&payload, &lost);
    rig_turn(&rig, 50);
    again("PUT", "/api/v1/namespaces/n1",
          "{\"apiVersion\":\"v1\",\"kind\":\"Namespace\",\"metadata\":{\"name\":\"n1\","
          "\"annotations\":{\"note\":\"second\"}}}",
          200);
    json_t *before = json_incref(response.json);
    rig_datagram(&rig, 0x22, (struct bytes){payload.data, payload.size_bytes});
    rig_turn(&rig, 50);
    again("GET", "/api/v1/namespaces/n1", NULL, 200);
    ck_assert(json_equal(response.json, before));
    json_decref(before);
    rig_connect(&rig, &reader);
    put_request(&reader, "GET", "/api/v1/namespaces/n1",
                "Accept: application/json;shoal=diagnostics\r\n", "");
    ck_assert_ptr_nonnull(strstr(buf_text(&reader.output), "conflictsLost"));
    buf_fini(&payload);
    rig_hang_up(&reader);
}
END_TEST

/* Changes more objects at once than a watch tracks by name. Fails if the watch ignores that
 * overflow. */
START_TEST(a_watch_misses_nothing_after_an_overflow)
{
    enum { COUNT = 300 };
    struct rig_connection watch;
    char key[64];
    begin_watch(&watch, "/api/v1/namespaces");
    for (int i = 0; i < COUNT; i++) {
        TEXT_FORMAT(key, "namespaces//gone%d", i);
        api_changed(rig.api, &(struct effect){.kind = EFFECT_NOTIFY,
                                              .table = EFFECT_TABLE_OBJECT,
                                              .key = {(const uint8_t *)key, strlen(key)}});
    }
    make_namespace(1, "");
    rig_turn(&rig, 2000);
    ck_assert_uint_eq(events_of(&watch, "ADDED"), 1 + GIVEN_COUNT);
    rig_hang_up(&watch);
}
END_TEST

/* A slow reader receives nothing until it catches up, and then gets every change. Fails if the
 * watch ignores backpressure. */
START_TEST(a_slow_watch_gets_the_changes_later)
{
    struct rig_connection watch;
    begin_watch(&watch, DEPLOYMENTS);
    watch.queued_bytes = (size_t)1 << 20;
    again("POST", DEPLOYMENTS, DEPLOYMENT("a", 0), 201);
    again("POST", DEPLOYMENTS, DEPLOYMENT("c", 0), 201);
    rig_turn(&rig, 2000);
    ck_assert_uint_eq(events_of(&watch, "ADDED"), 0);
    again("DELETE", DEPLOYMENTS "/a", NULL, 200);
    again("POST", DEPLOYMENTS, DEPLOYMENT("b", 0), 201);
    watch.queued_bytes = 0;
    rig_turn(&rig, 2000);
    ck_assert_uint_eq(events_of(&watch, "ADDED"), 3);
    ck_assert_uint_eq(events_of(&watch, "DELETED"), 1);
    rig_hang_up(&watch);
}
END_TEST

/* ---- logs */

static void given_pod(struct buf *url, const char *query)
{
    again("POST", DEPLOYMENTS, DEPLOYMENT("a", 1), 201);
    rig_turn(&rig, 100);
    again("GET", PODS, NULL, 200);
    const json_t *metadata =
        json_object_get(json_array_get(json_object_get(response.json, "items"), 0), "metadata");
    buf_printf(url, "%s/%s/log%s", PODS, json_string_value(json_object_get(metadata, "name")),
               query);
}

START_TEST(logs_are_read_to_their_end)
{
    struct buf url = BUF_INIT;
    given_pod(&url, "");
    again("GET", buf_text(&url), NULL, 200);
    ck_assert_str_eq(response.text, "line 0\nline 1\nline 2\n");
    again("GET", PODS "/nobody/log", NULL, 404);
    buf_fini(&url);
}
END_TEST

START_TEST(logs_are_followed)
{
    struct rig_connection follower;
    struct buf url = BUF_INIT;
    struct buf request = BUF_INIT;
    rig.log_stop_at = 1;
    given_pod(&url, "?follow=true");
    buf_printf(&request, "GET %s HTTP/1.1\r\n\r\n", buf_text(&url));
    rig_connect(&rig, &follower);
    rig_put(&follower, request.data, request.size_bytes);
    ck_assert_ptr_nonnull(strstr(buf_text(&follower.output), "line 0"));
    ck_assert_ptr_null(strstr(buf_text(&follower.output), "line 1"));
    rig.log_stop_at = 2;
    rig.on_more(rig.on_more_user);
    api_flush(rig.api);
    ck_assert_ptr_nonnull(strstr(buf_text(&follower.output), "line 1"));
    /* The log is not read ahead for a stalled client. */
    rig.log_stop_at = 3;
    follower.queued_bytes = (size_t)1 << 20;
    rig.on_more(rig.on_more_user);
    api_flush(rig.api);
    ck_assert_ptr_null(strstr(buf_text(&follower.output), "line 2"));
    follower.queued_bytes = 0;
    api_connection_writable(follower.connection);
    ck_assert_ptr_nonnull(strstr(buf_text(&follower.output), "line 2"));
    rig_hang_up(&follower);
    buf_fini(&request);
    buf_fini(&url);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("api/objects");
    TCase *tcase = tcase_create("objects");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_set_timeout(tcase, 30);
    tcase_add_test(tcase, create_read_replace_delete);
    tcase_add_test(tcase, apply_creates_and_changes);
    tcase_add_test(tcase, a_dry_run_writes_nothing);
    tcase_add_test(tcase, invalid_bodies_are_rejected);
    tcase_add_test(tcase, causes_name_fields);
    tcase_add_test(tcase, pods_of_a_deployment_are_listed_and_can_be_deleted);
    tcase_add_test(tcase, deleting_a_namespace_deletes_its_contents);
    tcase_add_test(tcase, a_long_list_is_chunked);
    tcase_add_test(tcase, a_watch_reports_changes);
    tcase_add_test(tcase, a_watch_reports_status_changes_caused_by_pods);
    tcase_add_test(tcase, a_watch_reports_only_objects_under_its_path);
    tcase_add_test(tcase, a_watch_checks_only_written_objects);
    tcase_add_test(tcase, a_watch_misses_nothing_after_an_overflow);
    tcase_add_test(tcase, diagnostics_report_a_lost_conflict);
    tcase_add_test(tcase, a_slow_watch_gets_the_changes_later);
    tcase_add_test(tcase, logs_are_read_to_their_end);
    tcase_add_test(tcase, logs_are_followed);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
