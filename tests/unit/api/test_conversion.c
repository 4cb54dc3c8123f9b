/* Tests conversion webhooks. tests/release/differential compares them with kube-apiserver's. */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "tests/unit/api/client.h"
#include "tests/unit/api/watcher.h"

#define MERGE      "application/merge-patch+json"
#define APPLY      "application/apply-patch+yaml"
#define DEFINITION "/apis/apiextensions.k8s.io/v1/customresourcedefinitions/widgets.example.com"
#define ADMISSION  "/apis/admissionregistration.k8s.io/v1"
#define CONFIGMAPS "/api/v1/namespaces/default/configmaps"
#define V1         "/apis/example.com/v1/namespaces/default/widgets"
#define V2         "/apis/example.com/v2/namespaces/default/widgets"

static struct rig rig;
static struct response response;
static void (*tamper)(json_t *review); /* Changes the webhook's response; may be NULL. */

/* ---- The webhook. The versions have different names for three fields. */

static const struct {
    const char *parent, *names[2];
} renamed[] = {
    {"spec", {"color", "paint"}}, {"spec", {"size", "count"}}, {"status", {"state", "phase"}}};

static void serve(const struct fake_request *request, struct fake_response *reply)
{
    const char *version = field_text(request->json, "request.desiredAPIVersion");
    const size_t to = string_equal(version, "example.com/v2");
    json_t *objects = json_deep_copy(field_at(request->json, "request.objects"));
    for (size_t i = 0; i < json_array_size(objects); i++) {
        json_t *object = json_array_get(objects, i);
        ck_assert_str_ne(field_text(object, "apiVersion"), version);
        ck_assert_ptr_null(json_object_get(object, "shoal"));
        json_object_set_new(object, "apiVersion", json_string(version));
        for (size_t at = 0; at < ARRAY_LENGTH(renamed); at++) {
            json_t *parent = json_object_get(object, renamed[at].parent);
            ck_assert_ptr_null(json_object_get(parent, renamed[at].names[to]));
            /* The old field stays, for the server to prune. */
            json_object_set(parent, renamed[at].names[to],
                            json_object_get(parent, renamed[at].names[!to]));
        }
    }
    reply->json = json_pack("{s:s, s:s, s:{s:s, s:{s:s}, s:o}}", "apiVersion",
                            field_text(request->json, "apiVersion"), "kind", "ConversionReview",
                            "response", "uid", field_text(request->json, "request.uid"), "result",
                            "status", "Success", "convertedObjects", objects);
    if (tamper != NULL)
        tamper(reply->json);
}

static void hang(const struct fake_request *request, struct fake_response *reply)
{
}

/* ---- Requests */

/* In the body, ` stands for ". */
__attribute__((format(printf, 5, 6))) static void
call(const char *method, const char *url, const char *type, int status, const char *format, ...)
{
    struct buf body = BUF_INIT;
    va_list arguments;
    va_start(arguments, format);
    buf_vprintf(&body, format, arguments);
    va_end(arguments);
    for (size_t i = 0; i < body.size_bytes; i++)
        body.data[i] = body.data[i] == '`' ? '"' : body.data[i];
    struct rig_connection connection;
    char header[100];
    TEXT_FORMAT(header, "Content-Type: %s\r\n", type != NULL ? type : "application/json");
    response_free(&response);
    rig_connect(&rig, &connection);
    put_request(&connection, method, url, header, buf_text(&body));
    for (int i = 0; i < 12; i++) /* A list takes several turns for each batch. */
        rig_turn(&rig, 1);
    take_response(&connection, &response);
    rig_hang_up(&connection);
    ck_assert_msg(response.status == status, "%s %s: %d\n%.900s", method, url, response.status,
                  response.text);
    buf_fini(&body);
}
#define GET(url, status)        call("GET", url, NULL, status, "%s", "")
#define DELETE(url)             call("DELETE", url, NULL, 200, "%s", "")
#define POST(url, status, ...)  call("POST", url, NULL, status, __VA_ARGS__)
#define PATCH(url, status, ...) call("PATCH", url, MERGE, status, __VA_ARGS__)

#define VERSION(name, color, size, state)                                                          \
    "{name: " name ", served: true, storage: %s, selectableFields: [{jsonPath: .spec." color       \
    "}], "                                                                                         \
    "subresources: {status: {}, scale: {specReplicasPath: .spec." size                             \
    ", statusReplicasPath: .status.n}}, "                                                          \
    "schema: {openAPIV3Schema: {type: object, properties: {spec: {type: object, properties: "      \
    "{" color ": {type: string}, " size                                                            \
    ": {type: integer}}}, status: {type: object, properties: {" state ": {type: string}}}}}}}"
#define SPEC                                                                                       \
    "spec: {group: example.com, scope: Namespaced, names: {plural: widgets, kind: Widget}, "       \
    "conversion: {strategy: Webhook, webhook: {conversionReviewVersions: [v9, v1], clientConfig: " \
    "{url: 'https://127.0.0.1/convert'}}}, versions: [" VERSION("v2", "paint", "count", "phase")

static void store_in(int version, int status)
{
    call("PATCH", DEFINITION "?fieldManager=test", APPLY, status,
         SPEC ", " VERSION("v1", "color", "size", "state") "]}", version == 2 ? "true" : "false",
         version == 1 ? "true" : "false");
}

static void remove_v1(int status)
{
    call("PATCH", DEFINITION "?fieldManager=test", APPLY, status, SPEC "]}", "true");
}

static void setup(void)
{
    rig_init(&rig);
    rig.https.serve = serve;
    tamper = NULL;
    store_in(1, 201);
}

static void teardown(void)
{
    response_free(&response);
    rig_fini(&rig);
}

static void settle(void)
{
    for (int i = 0; i < 30; i++)
        rig_turn(&rig, 200);
}

static int64_t number(const char *path)
{
    return field_number(response.json, path, -1);
}

static size_t size_of(const char *path)
{
    return json_array_size(field_at(response.json, path)) +
           json_object_size(field_at(response.json, path));
}

/* ---- Tests */

START_TEST(every_write_works_in_another_version)
{
    POST(V2, 201, "{metadata: {generateName: a}, spec: {paint: red}}");
    POST(V2, 201, "{metadata: {name: a, finalizers: [a.b/c]}, spec: {paint: red}}");
    ck_assert(string_equal(at(&response, "spec.paint"), "red") && size_of("spec") == 1);
    PATCH(V2 "/a/status", 200, "{`status`:{`phase`:`up`}}");
    PATCH(V2 "/a/scale", 200, "{`spec`:{`replicas`:3}}");
    PATCH(V2 "/a", 200, "{`spec`:{`paint`:`blue`}}");
    call("PUT", V2 "/a", NULL, 200, "%s", response.text);
    ck_assert_int_eq(number("metadata.generation"), 3);
    DELETE(V2 "/a");
    ck_assert_str_eq(at(&response, "status.phase"), "up");
    rig.https.serve = NULL;
    GET(V1 "/a", 200);
    ck_assert(string_equal(at(&response, "spec.color"), "blue") && number("spec.size") == 3);
    ck_assert(string_equal(at(&response, "status.state"), "up") && size_of("spec") == 2);
}
END_TEST

START_TEST(lists_are_converted_in_batches_and_then_selected)
{
    for (int i = 0; i < 120; i++)
        POST(V1, 201, "{metadata: {name: w%03d}, spec: {color: %s}}", i,
             i % 4 == 0 ? "red" : "tan");
    const size_t before_count = rig.https.requests_count;
    GET(V2, 200);
    ck_assert(size_of("items") == 120 && rig.https.requests_count == before_count + 2);
    ck_assert_ptr_null(strstr(response.text, "\"color\""));
    GET(V2 "?limit=7", 200);
    ck_assert(size_of("items") == 7 && number("metadata.remainingItemCount") == 113);
    GET(V2 "?fieldSelector=spec.color%3Dred", 400);
    DELETE(V2 "?fieldSelector=spec.paint%3Dred");
    ck_assert_uint_eq(size_of("items"), 30);
    GET(V2 "?fieldSelector=spec.paint%3Dtan", 200);
    ck_assert_uint_eq(size_of("items"), 90);
}
END_TEST

static void expect_events(struct rig_connection *watch, const char *expected)
{
    struct buf text = BUF_INIT;
    settle();
    json_t *events = watcher_take(watch, NULL);
    for (size_t i = 0; i < json_array_size(events); i++)
        buf_printf(&text, "%s %s;", field_text(json_array_get(events, i), "type"),
                   field_text(json_array_get(events, i), "object.spec.paint"));
    ck_assert_str_eq(buf_text(&text), expected);
    buf_fini(&text);
    json_decref(events);
}

START_TEST(a_watch_selects_by_the_fields_of_its_version)
{
    struct rig_connection watch, resumed;
    char query[200];
    POST(V1, 201, "{metadata: {name: a}, spec: {color: red}}");
    POST(V1, 201, "{metadata: {name: b}, spec: {color: tan}}");
    GET(V1, 200);
    TEXT_FORMAT(query, "&fieldSelector=spec.paint%%3Dred&resourceVersion=%s",
                at(&response, "metadata.resourceVersion"));
    watcher_open(&rig, &resumed, V2, query, "");
    watcher_open(&rig, &watch, V2, "&fieldSelector=spec.paint%3Dred", "");
    expect_events(&watch, "ADDED red;");
    PATCH(V1 "/b", 200, "{`spec`:{`size`:1}}");
    PATCH(V1 "/b", 200, "{`spec`:{`color`:`red`}}");
    PATCH(V1 "/a", 200, "{`spec`:{`size`:1}}");
    PATCH(V1 "/a", 200, "{`spec`:{`color`:`tan`}}");
    DELETE(V1 "/a");
    DELETE(V1 "/b");
    expect_events(&watch, "ADDED red;MODIFIED red;DELETED tan;DELETED red;");
    expect_events(&resumed, "ADDED red;MODIFIED red;DELETED tan;DELETED red;");
    rig_hang_up(&resumed);
    rig.https.serve = NULL;
    POST(V1, 201, "{metadata: {name: c}}");
    expect_events(&watch, "ERROR ;");
    rig_hang_up(&watch);
}
END_TEST

START_TEST(managers_own_fields_across_versions)
{
    call("PATCH", V1 "/a?fieldManager=one", APPLY, 201, "spec: {color: red, size: 1}");
    call("PATCH", V2 "/a?fieldManager=two", APPLY, 409, "spec: {paint: tan}");
    ck_assert_ptr_nonnull(strstr(response.text, ".spec.color"));
    call("PATCH", V2 "/a?fieldManager=two", APPLY, 200, "spec: {paint: red}");
    call("PATCH", V1 "/a?fieldManager=one", APPLY, 200, "spec: {size: 1}");
    ck_assert_str_eq(at(&response, "spec.color"), "red");
    call("PATCH", V1 "/a?fieldManager=two", APPLY, 200, "spec: {}");
    ck_assert(size_of("spec") == 1 && number("spec.size") == 1);
    call("PATCH", V1 "/a/status?fieldManager=one", APPLY, 200, "status: {state: up}");
    call("PATCH", V2 "/a/status?fieldManager=two", APPLY, 409, "status: {phase: down}");
}
END_TEST

START_TEST(a_version_stays_until_its_objects_and_statuses_are_migrated)
{
    POST(V1, 201, "{metadata: {name: a}, spec: {color: red}}");
    POST(V1, 201, "{metadata: {name: b}, spec: {color: tan}}");
    PATCH(V1 "/a/status", 200, "{`status`:{`state`:`up`}}");
    store_in(2, 200);
    ck_assert_uint_eq(size_of("status.storedVersions"), 2);
    PATCH(V1 "/b/status", 200, "{`status`:{`state`:`down`}}"); /* Only the status is in v2. */
    GET(V1 "/b", 200);
    ck_assert(string_equal(at(&response, "status.state"), "down") && size_of("shoal") == 0);
    remove_v1(422);
    PATCH(DEFINITION "/status", 200, "{`status`:{`storedVersions`:[]}}"); /* The default is v2. */
    ck_assert_uint_eq(size_of("status.storedVersions"), 1);
    PATCH(V2 "/a", 200, "{}");
    ck_assert_int_eq(number("metadata.generation"), 1);
    remove_v1(422);
    PATCH(V1 "/b", 200, "{}");
    remove_v1(200);
    ck_assert_uint_eq(size_of("status.storedVersions"), 1);
    rig.https.serve = NULL;
    GET(V2 "/b", 200);
    ck_assert_str_eq(at(&response, "status.phase"), "down");
    GET(V2 "/a", 200);
    ck_assert_str_eq(at(&response, "status.phase"), "up");
    PATCH(V2 "/a/status", 200, "{`status`:{`phase`:`gone`}}");
    GET(V2 "/a", 200);
    ck_assert(string_equal(at(&response, "status.phase"), "gone") && size_of("spec") == 1);
}
END_TEST

/* Each row sets one value in the response. "*" stands for the converted object. */
static const struct {
    const char *parent, *name, *value;
    int status;
} lies[] = {
    {"response", "uid", "\"other\"", 500},
    {"response", "convertedObjects", "[]", 500},
    {"response", "convertedObjects", "[1]", 500},
    {"response.result", "status", "\"Failure\"", 500},
    {"*", "apiVersion", "\"example.com/v1\"", 500},
    {"*", "kind", "\"Secret\"", 500},
    {"*", "metadata", "null", 500},
    {"*metadata", "name", "\"b\"", 500},
    {"*metadata", "namespace", "\"other\"", 500},
    {"*metadata", "uid", "\"1\"", 500},
    {"*metadata", "labels", "{\"a b\":\"c\"}", 500},
    {"*metadata", "annotations", "[1]", 500},
    {"*metadata", "labels", "{\"a\":\"b\"}", 200},
    {"*metadata", "finalizers", "[\"a.b/c\"]", 200},
    {"*", "shoal", "{\"statusVersion\":\"example.com/v1\"}", 200},
};
static size_t lie;

static void tell_lie(json_t *review)
{
    const char *path = lies[lie].parent;
    json_t *parent =
        *path == '*' ? json_array_get(field_at(review, "response.convertedObjects"), 0) : review;
    path += *path == '*';
    json_object_set_new(*path != '\0' ? field_at(parent, path) : parent, lies[lie].name,
                        json_loads(lies[lie].value, JSON_DECODE_ANY, NULL));
}

START_TEST(a_webhook_cannot_change_what_an_object_is)
{
    POST(V1, 201, "{metadata: {name: a}}");
    tamper = tell_lie;
    for (lie = 0; lie < ARRAY_LENGTH(lies); lie++) {
        GET(V2, lies[lie].status);
        GET(V2 "/a", lies[lie].status);
        ck_assert_uint_eq(size_of("metadata.finalizers") + size_of("shoal"), 0);
    }
}
END_TEST

START_TEST(a_request_fails_when_the_webhook_hangs)
{
    struct rig_connection waiting, leaving;
    POST(V1, 201, "{metadata: {name: a}}");
    rig.https.serve = hang;
    rig_connect(&rig, &waiting);
    rig_connect(&rig, &leaving);
    put_request(&waiting, _i == 0 ? "GET" : "DELETE", _i == 0 ? V2 "/a" : V2, "", "");
    put_request(&leaving, _i == 0 ? "GET" : "POST", V2, "", _i == 0 ? "" : "{metadata: {name: b}}");
    settle();
    store_in(2, 200);
    rig_hang_up(&leaving);
    for (int i = 0; i < 4; i++)
        settle();
    response_free(&response);
    take_response(&waiting, &response);
    ck_assert_int_eq(response.status, 500);
    rig_hang_up(&waiting);
}
END_TEST

START_TEST(nothing_is_kept_from_deletion_by_a_dead_webhook)
{
    POST("/api/v1/namespaces", 201, "{metadata: {name: lab}}");
    POST("/apis/example.com/v1/namespaces/lab/widgets", 201, "{metadata: {name: a}}");
    POST(V1, 201, "{metadata: {name: a}}");
    POST(V2, 201,
         "{metadata: {name: b, ownerReferences: [{apiVersion: example.com/v2, kind: Widget, name: "
         "a, uid: %s}]}, spec: {paint: red}}",
         at(&response, "metadata.uid"));
    POST(V1, 201, "{metadata: {name: c}}");
    rig.https.serve = NULL;
    PATCH(V1 "/b", 200, "{`spec`:{`size`:1}}"); /* It has a manager in v2. */
    store_in(2, 200);
    GET(V2 "/a", 500);
    DELETE(V2 "/a");
    DELETE("/api/v1/namespaces/lab");
    settle();
    GET(V2 "/b", 404);
    GET("/api/v1/namespaces/lab", 404);
    DELETE(DEFINITION);
    settle();
    GET(DEFINITION, 404);
    ck_assert(core_get(rig.core, "custom:Widget.example.com/default/c") == NULL);
}
END_TEST

START_TEST(a_policy_sees_parameters_in_the_version_that_it_names)
{
    POST(V1, 201, "{metadata: {name: a}, spec: {color: red}}");
    POST(V1, 201, "{metadata: {name: b}, spec: {color: tan}}");
    POST(ADMISSION "/validatingadmissionpolicies", 201,
         "{metadata: {name: p}, spec: {paramKind: {apiVersion: example.com/v2, kind: Widget}, "
         "matchConstraints: {resourceRules: [{operations: [CREATE], apiGroups: [''], apiVersions: "
         "[v1], resources: [configmaps]}]}, validations: [{expression: "
         "`params.spec.?paint != optional.of(object.metadata.name)`}]}}");
    POST(ADMISSION "/validatingadmissionpolicybindings", 201,
         "{metadata: {name: b}, spec: {policyName: p, validationActions: [Deny], paramRef: "
         "{selector: {}, parameterNotFoundAction: Allow}}}");
    POST(CONFIGMAPS, 422, "{metadata: {name: red}}");
    POST(CONFIGMAPS, 422, "{metadata: {name: tan}}");
    POST(CONFIGMAPS, 201, "{metadata: {name: blue}}");
    rig.https.serve = NULL;
    POST(CONFIGMAPS, 422, "{metadata: {name: pink}}");
    ck_assert_ptr_nonnull(strstr(response.text, "conversion webhook for example.com/v1"));

    struct rig_connection abandoned;
    rig.https.serve = hang;
    rig_connect(&rig, &abandoned);
    put_request(&abandoned, "POST", CONFIGMAPS, "", "{metadata: {name: pink}}");
    settle();
    rig_hang_up(&abandoned);
}
END_TEST

START_TEST(a_user_cannot_skip_a_policy_by_using_up_their_calls)
{
    static struct rig_connection flood[512 / 16 + 1]; /* A user can have 512 calls. */
    const size_t last = ARRAY_LENGTH(flood) - 1;
    struct buf webhooks = BUF_INIT;
    char header[200];
    POST("/shoal/v1/access", 200, "{`name`:`ann`,`role`:`edit`}");
    TEXT_FORMAT(header, "Authorization: Bearer %s\r\n", at(&response, "token"));
    POST(V1, 201, "{metadata: {name: a}}");
    POST(ADMISSION "/validatingadmissionpolicies", 201,
         "{metadata: {name: p}, spec: {paramKind: {apiVersion: example.com/v2, kind: Widget}, "
         "matchConstraints: {resourceRules: [{operations: [CREATE], apiGroups: [''], apiVersions: "
         "[v1], resources: [configmaps]}]}, failurePolicy: Ignore, validations: [{expression: "
         "'false'}]}}");
    POST(ADMISSION "/validatingadmissionpolicybindings", 201,
         "{metadata: {name: b}, spec: {policyName: p, validationActions: [Deny], paramRef: "
         "{name: a, parameterNotFoundAction: Deny}}}");
    for (int i = 0; i < 16; i++)
        buf_printf(&webhooks,
                   "{name: v%d.example.com, sideEffects: None, admissionReviewVersions: [v1], "
                   "clientConfig: {url: 'https://127.0.0.2'}, rules: [{operations: [CREATE], "
                   "apiGroups: [''], apiVersions: [v1], resources: [secrets]}]},",
                   i);
    POST(ADMISSION "/validatingwebhookconfigurations", 201, "{metadata: {name: v}, webhooks: [%s]}",
         buf_text(&webhooks));
    rig.https.serve = hang;
    for (size_t i = 0; i <= last; i++) {
        rig_connect_as(&rig, &flood[i], RIG_GUARDED);
        put_request(&flood[i], "POST", i < last ? "/api/v1/namespaces/default/secrets" : CONFIGMAPS,
                    header, "{metadata: {name: a}}");
        rig_turn(&rig, 1);
    }
    settle();
    response_free(&response);
    take_response(&flood[last], &response);
    ck_assert_int_eq(response.status, 429);
    for (size_t i = 0; i <= last; i++)
        rig_hang_up(&flood[i]);
    buf_fini(&webhooks);
}
END_TEST

/* The second webhook cannot be reached, so the write fails if its condition holds. */
START_TEST(a_client_cannot_tell_the_server_to_skip_a_conversion)
{
    static const char *const marks[] = {"", "`quarantined`:true",
                                        "`statusVersion`:`example.com/v2`"};
    POST(V1, 201, "{metadata: {name: a}}");
    POST(ADMISSION "/mutatingwebhookconfigurations", 201,
         "{metadata: {name: m}, webhooks: [{name: m.example.com, sideEffects: None, "
         "admissionReviewVersions: [v1], clientConfig: {service: {namespace: default, name: m}}, "
         "matchConditions: [{name: c, expression: has(object.status.phase)}], rules: [{operations: "
         "[UPDATE], apiGroups: [example.com], apiVersions: [v2], resources: [widgets/status]}]}]}");
    PATCH(V1 "/a/status", 500, "{`shoal`:{%s},`status`:{`state`:`up`}}", marks[_i]);
    ck_assert_ptr_nonnull(strstr(response.text, "m.example.com"));
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("api/conversion");
    TCase *tcase = tcase_create("conversion");
    tcase_set_timeout(tcase, 60);
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_test(tcase, every_write_works_in_another_version);
    tcase_add_test(tcase, lists_are_converted_in_batches_and_then_selected);
    tcase_add_test(tcase, a_watch_selects_by_the_fields_of_its_version);
    tcase_add_test(tcase, managers_own_fields_across_versions);
    tcase_add_test(tcase, a_version_stays_until_its_objects_and_statuses_are_migrated);
    tcase_add_test(tcase, a_webhook_cannot_change_what_an_object_is);
    tcase_add_loop_test(tcase, a_request_fails_when_the_webhook_hangs, 0, 2);
    tcase_add_test(tcase, nothing_is_kept_from_deletion_by_a_dead_webhook);
    tcase_add_test(tcase, a_policy_sees_parameters_in_the_version_that_it_names);
    tcase_add_test(tcase, a_user_cannot_skip_a_policy_by_using_up_their_calls);
    tcase_add_loop_test(tcase, a_client_cannot_tell_the_server_to_skip_a_conversion, 0, 3);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed_count = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed_count == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
