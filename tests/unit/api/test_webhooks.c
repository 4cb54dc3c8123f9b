/* Tests admission webhooks. tests/release/differential compares the reviews and the responses with
 * kube-apiserver's. */
#include <check.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/base64.h"
#include "base/bytes.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "shoal/durability.h"
#include "shoal/problems.h"
#include "shoal/quarantine.h"
#include "src/api/calls/call.h"
#include "src/api/server/route.h"
#include "tests/unit/api/client.h"
#include "tests/unit/core/existing_object.h"

#define MERGE          "application/merge-patch+json"
#define APPLY          "application/apply-patch+yaml"
#define CONFIGURATIONS "/apis/admissionregistration.k8s.io/v1/"
#define MUTATING       CONFIGURATIONS "mutatingwebhookconfigurations"
#define VALIDATING     CONFIGURATIONS "validatingwebhookconfigurations"
#define CONFIGMAPS     "/api/v1/namespaces/default/configmaps"
#define DEPLOYMENTS    "/apis/apps/v1/namespaces/default/deployments"
#define EVERYTHING "{operations: ['*'], apiGroups: ['*'], apiVersions: ['*'], resources: ['*/*']}"
/* The path of a webhook selects its behavior in `serve`. */
#define WEBHOOK_WITH(path, rule, more)                                                             \
    "{name: " path ".example.com, clientConfig: {url: 'https://hooks.example.com/" path "'}, "     \
    "sideEffects: None, admissionReviewVersions: [v1], rules: [" rule "], " more "}"
#define WEBHOOK(path, more) WEBHOOK_WITH(path, EVERYTHING, more)
#define POD                 "{metadata: {name: a}, spec: {containers: [{name: a, image: 'a:1'}]}}"

static struct rig rig;
static struct response response;
static json_t *reviews;   /* The requests that webhooks have received. */
static struct buf paths;  /* Their paths. */
static const char *patch; /* The response of /patch. In it, ` stands for ". */
static const char *lie;   /* The members that /lie changes in a valid response. */
static uint32_t delay_ms;

static json_t *parse_quoted(const char *text)
{
    char *copy = strdup(text);
    for (char *c = copy; *c != '\0'; c++)
        *c = *c == '`' ? '"' : *c;
    json_t *json = json_loads(copy, JSON_DECODE_ANY, NULL);
    ck_assert_msg(json != NULL, "%s", copy);
    free(copy);
    return json;
}

static void set_patch(json_t *answer, const char *quoted)
{
    json_t *json = parse_quoted(quoted);
    char *text = json_dumps(json, JSON_ENCODE_ANY);
    struct buf encoded = BUF_INIT;
    base64_encode(bytes_of_string(text), &encoded);
    json_object_update_new(
        answer, json_pack("{s:s, s:s}", "patchType", "JSONPatch", "patch", buf_text(&encoded)));
    buf_fini(&encoded);
    free(text);
    json_decref(json);
}

static void serve(const struct fake_request *request, struct fake_response *reply)
{
    json_t *review = json_object_get(request->json, "request");
    json_t *answer = json_pack("{s:O, s:b}", "uid", json_object_get(review, "uid"), "allowed",
                               !string_has_prefix(request->target, "/deny"));
    json_array_append(reviews, review);
    buf_printf(&paths, "%.*s", (int)strcspn(request->target, "?"), request->target);
    if (string_has_prefix(request->target, "/patch"))
        set_patch(answer, patch);
    if (string_has_prefix(request->target, "/lie"))
        json_object_update_new(answer, parse_quoted(lie));
    reply->delay_ms = delay_ms;
    reply->json = json_pack("{s:s, s:s, s:o}", "apiVersion", "admission.k8s.io/v1", "kind",
                            "AdmissionReview", "response", answer);
    if (string_has_prefix(request->target, "/hang")) {
        json_decref(reply->json);
        reply->json = NULL;
    }
}

static void setup(void)
{
    rig_init(&rig);
    rig.https.serve = serve;
    reviews = json_array();
    paths = BUF_INIT;
    delay_ms = 0;
}

static void teardown(void)
{
    response_free(&response);
    rig_fini(&rig);
    json_decref(reviews);
    buf_fini(&paths);
}

static void begin(struct rig_connection *connection, const char *method, const char *url,
                  const char *type, const char *body)
{
    struct buf headers = BUF_INIT;
    buf_printf(&headers, "%s %s HTTP/1.1\r\nContent-Type: %s\r\nContent-Length: %zu\r\n\r\n%s",
               method, url, type != NULL ? type : "application/json", strlen(body), body);
    rig_connect(&rig, connection);
    rig_put(connection, headers.data, headers.size_bytes);
    buf_fini(&headers);
}

static int end(struct rig_connection *connection)
{
    for (uint64_t ms = 1; connection->output.size_bytes == 0 && ms < 400; ms++)
        rig_turn(&rig, ms);
    response_free(&response);
    take_response(connection, &response);
    rig_hang_up(connection);
    return response.status;
}

static int send_request(const char *method, const char *url, const char *type, const char *body)
{
    struct rig_connection connection;
    json_array_clear(reviews);
    buf_clear(&paths);
    begin(&connection, method, url, type, body);
    return end(&connection);
}
#define CALL(method, url, type, body, expected)                                                    \
    ck_assert_msg(send_request(method, url, type, body) == (expected), "%s %s: %d\n%.900s",        \
                  method, url, response.status, response.text)
#define POST(url, body, expected) CALL("POST", url, NULL, body, expected)
#define CONFIGURE(url, webhooks)  POST(url, "{metadata: {name: a}, webhooks: [" webhooks "]}", 201)
#define ASSERT_MESSAGE(part)                                                                       \
    ck_assert_msg(strstr(at(&response, "message"), part) != NULL, "%s", response.text)

static const char *reviewed(size_t index, const char *path)
{
    return field_text(json_array_get(reviews, index), path);
}

/* ---- Coverage */

static void assert_denied(const char *method, const char *url, const char *type, const char *body)
{
    const int status = send_request(method, url, type, body);
    ck_assert_msg(status == 405 || strstr(at(&response, "message"), "denied the request") != NULL,
                  "%s %s is not admitted: %d %.600s", method, url, status, response.text);
}

static void assert_subresource_denied(const struct subresource *subresource, const char *object_url,
                                      const char *object)
{
    static const char scale[] = "{\"metadata\":{\"name\":\"thing\"},\"spec\":{\"replicas\":1}}";
    static const char other[] =
        "{\"metadata\":{\"name\":\"thing\"},\"target\":{\"name\":\"m\"},"
        "\"spec\":{\"ephemeralContainers\":[{\"name\":\"e\",\"image\":\"e:1\"}]}}";
    char url[400];
    TEXT_FORMAT(url, "%s/%s", object_url, subresource->name);
    for (size_t i = 0; i < subresource->methods_count; i++) {
        const enum http1_method method = subresource->methods[i];
        const bool is_whole = string_equal(subresource->name, "status") ||
                              string_equal(subresource->name, "approval") ||
                              string_equal(subresource->name, "resize");
        const bool connects =
            subresource->rule == RULE_RESOURCE_CREATE || string_equal(subresource->name, "proxy");
        if (method == HTTP1_HEAD || (method == HTTP1_GET && !connects) ||
            string_equal(subresource->name, "plan")) /* It only reads. */
            continue;
        assert_denied(http1_method_str(method), url, method == HTTP1_PATCH ? MERGE : NULL,
                      is_whole                                   ? object
                      : string_equal(subresource->name, "scale") ? scale
                                                                 : other);
    }
}

static void assert_kind_denied(const struct model_kind_info *kind, const char *collection,
                               const char *sample)
{
    char url[300], apply_url[340];
    TEXT_FORMAT(url, "%s/%s", collection, at(&response, "metadata.name"));
    TEXT_FORMAT(apply_url, "%s?fieldManager=a&force=true", url);
    CONFIGURE(VALIDATING, WEBHOOK("deny", ""));
    for (int i = 0; i < 5; i++)
        rig_turn(&rig, 200);
    CALL("GET", url, NULL, "", 200);
    char *object = strdup(response.text);
    if (sample != NULL) {
        assert_denied("POST", collection, NULL, sample);
        assert_denied("PATCH", apply_url, APPLY, sample);
    }
    assert_denied("PUT", url, NULL, object);
    assert_denied("PATCH", url, MERGE, "{\"metadata\":{\"labels\":{\"a\":\"b\"}}}");
    assert_denied("DELETE", url, NULL, "");
    assert_denied("DELETE", collection, NULL, "");
    for (size_t i = 0; subresource_at(&route_tables, i) != NULL; i++)
        if (subresource_applies(subresource_at(&route_tables, i), kind))
            assert_subresource_denied(subresource_at(&route_tables, i), url, object);
    CALL("GET", url, NULL, "", 200);
    ck_assert_str_eq(at(&response, "metadata.labels.a"), "");
    free(object);
}

static char *read_sample(const struct model_kind_info *kind)
{
    char path[400], *text = NULL;
    TEXT_FORMAT(path, SAMPLES "/%s.yaml", kind->plural);
    FILE *file = fopen(path, "r");
    if (file == NULL)
        return kind->unreplicated && kind->writable ? strdup("{metadata: {name: thing}}") : NULL;
    ck_assert_int_gt(getdelim(&text, &(size_t){0}, '\0', file), 0);
    (void)fclose(file);
    return text;
}

/* The object is first created through a webhook that changes it, so that the form in which
 * webhooks see it must be valid. */
START_TEST(every_write_of_every_kind_is_admitted)
{
    const struct model_kind_info *kind = model_kind_info((enum model_kind)_i);
    char collection[200], *sample = read_sample(kind);
    TEXT_FORMAT(collection, "/%s/%s%s/%s", kind->group[0] != '\0' ? "apis" : "api",
                kind->api_version, kind->namespaced ? "/namespaces/default" : "", kind->plural);
    patch = "[{`op`:`add`, `path`:`/metadata/annotations`, `value`:{`mutated`:`yes`}}]";
    if (kind == &model_kind_node) {
        CALL("GET", collection, NULL, "", 200);
        json_t *node = json_incref(json_array_get(json_object_get(response.json, "items"), 0));
        json_decref(response.json);
        response.json = node;
        assert_kind_denied(kind, collection, NULL);
    } else if (sample != NULL && !string_equal(kind->group, "admissionregistration.k8s.io")) {
        CONFIGURE(MUTATING, WEBHOOK("patch", ""));
        POST(collection, sample, 201);
        for (size_t i = 0; i < json_array_size(reviews); i++) /* The others are its dependents. */
            ck_assert_int_eq(string_equal(reviewed(i, "resource.resource"), kind->plural), i == 0);
        ck_assert_str_eq(at(&response, "metadata.annotations.mutated"), "yes");
        char *created = strdup(response.text);
        CALL("DELETE", MUTATING "/a", NULL, "", 200);
        json_decref(response.json);
        response.json = json_loads(created, 0, NULL);
        assert_kind_denied(kind, collection, sample);
        free(created);
    } else {
        ck_assert(sample != NULL || !kind->writable);
    }
    free(sample);
}

/* A route that lets other users than cluster administrators write objects must call admission. */
START_TEST(no_other_route_lets_a_user_write_objects)
{
    static const char *const exempt[] = {
        "reviews",          /* They store nothing. */
        "/volumes/files",   /* Its body only selects the files to read. */
        "/shoal/v1/access", /* Credentials and logins must work while a webhook is down. */
        "/shoal/v1/session", "/namespacedimages", "/imagepulls", /* Images are not objects. */
    };
    const struct route *route = NULL;
    for (size_t i = 0; (route = route_at(&route_tables, i)) != NULL; i++) {
        bool is_known = route->method == HTTP1_GET || route->rule == RULE_OWNER ||
                        route->rule == RULE_OWNER_OR_NODE || route->rule == RULE_NODE;
        for (size_t e = 0; e < ARRAY_LENGTH(exempt); e++)
            is_known = is_known || strstr(route->path, exempt[e]) != NULL;
        ck_assert_msg(is_known, "%s bypasses admission", route->path);
    }
}

/* ---- Mutation */

START_TEST(the_checks_of_shoal_see_the_mutated_object)
{
    CALL("PATCH", "/api/v1/namespaces/default?fieldManager=a", APPLY,
         "{metadata: {labels: {pod-security.kubernetes.io/enforce: baseline}}}", 200);
    CONFIGURE(MUTATING, WEBHOOK("patch", ""));
    patch = "[{`op`:`add`, `path`:`/spec/hostPID`, `value`:true}]";
    POST(PODS, POD, 403);
    ck_assert_str_eq(reviewed(0, "object.spec.restartPolicy"), "Always");
    patch = "[{`op`:`add`, `path`:`/spec/restartPolicy`, `value`:`Seldom`}]";
    POST(PODS, POD, 422);
    patch = "[{`op`:`add`, `path`:`/spec/containers/0/image`, `value`:`a:1`}]";
    POST(PODS, "{metadata: {name: a, labels: {a: 'not valid'}}, spec: {containers: [{name: a}]}}",
         422);
    POST(PODS, "{metadata: {name: a}, spec: {containers: [{name: a}]}}", 201);
}

START_TEST(a_generated_name_is_the_one_that_was_validated)
{
    CONFIGURE(MUTATING, WEBHOOK("first", ""));
    CONFIGURE(VALIDATING, WEBHOOK("second", ""));
    delay_ms = 1500;
    POST(CONFIGMAPS, "{metadata: {generateName: a-}}", 201);
    ck_assert_str_eq(buf_text(&paths), "/first/second");
    ck_assert_str_eq(reviewed(0, "object.metadata.name"), "");
    ck_assert_str_eq(reviewed(1, "object.metadata.name"), at(&response, "metadata.name"));
}

START_TEST(an_object_without_a_name_is_rejected_after_the_mutation)
{
    CONFIGURE(MUTATING, WEBHOOK("first", ""));
    POST(CONFIGMAPS "?fieldManager=a", "{metadata: {}, data: {a: b}}", 422);
    POST(CONFIGMAPS "?fieldManager=a", "{metadata: null, data: {a: b}}", 422);
    ck_assert_str_eq(buf_text(&paths), "/first");
}

START_TEST(a_new_object_has_the_uid_that_was_validated)
{
    static const char *const collections[] = {
        CONFIGMAPS, "/apis/coordination.k8s.io/v1/namespaces/default/leases"};
    CONFIGURE(MUTATING, WEBHOOK("first", ""));
    CONFIGURE(VALIDATING, WEBHOOK("second", ""));
    POST(collections[_i], "{metadata: {name: a}}", 201);
    ck_assert_str_eq(reviewed(0, "object.metadata.uid"), "");
    ck_assert_str_ne(reviewed(1, "object.metadata.uid"), "");
    ck_assert_str_eq(reviewed(1, "object.metadata.uid"), at(&response, "metadata.uid"));
}

START_TEST(reviews_have_the_fields_that_kubernetes_has_set_by_then)
{
    POST(PODS, "{metadata: {name: a}, spec: {schedulerName: a, containers: [{name: a, image: a}]}}",
         201);
    CONFIGURE(MUTATING, WEBHOOK("first", ""));
    CONFIGURE(VALIDATING, WEBHOOK("second", ""));
    POST("/api/v1/namespaces/default/services", "{metadata: {name: a}, spec: {ports: [{port: 1}]}}",
         201);
    ck_assert_str_eq(reviewed(0, "object.spec.ipFamilyPolicy"), "");
    ck_assert_str_eq(reviewed(1, "object.spec.ipFamilyPolicy"), "SingleStack");
    POST("/api/v1/namespaces/default/serviceaccounts/default/token", "{spec: {}}", 201);
    ck_assert_str_eq(reviewed(0, "object.metadata.name"), "");
    ck_assert_str_eq(reviewed(1, "object.metadata.name"), "default");
    CALL("DELETE", PODS "/a?gracePeriodSeconds=5", NULL, "", 200);
    ck_assert_int_eq(field_number(json_array_get(reviews, 0), "options.gracePeriodSeconds", -1), 0);
}

static const json_t *reviewed_manager(size_t index, const char *object, const char *name)
{
    const json_t *shown = json_object_get(json_array_get(reviews, index), object);
    return field_find(field_at(shown, "metadata.managedFields"), "manager", name);
}

START_TEST(a_mutating_webhook_sees_the_managers_of_a_subresource)
{
    POST(DEPLOYMENTS "?fieldManager=creator",
         "{metadata: {name: a}, spec: {replicas: 2, selector: {matchLabels: {a: a}}, template: "
         "{metadata: {labels: {a: a}}, spec: {containers: [{name: a, image: a}]}}}}",
         201);
    CONFIGURE(MUTATING, WEBHOOK("first", ""));
    CONFIGURE(VALIDATING, WEBHOOK("second", ""));
    CALL("PATCH", DEPLOYMENTS "/a/scale?fieldManager=scaler", MERGE, "{\"spec\":{\"replicas\":3}}",
         200);
    ck_assert_ptr_nonnull(reviewed_manager(0, "oldObject", "creator"));
    ck_assert_ptr_nonnull(reviewed_manager(0, "object", "scaler"));
    ck_assert_ptr_null(reviewed_manager(0, "object", "creator"));
    ck_assert_ptr_null(reviewed_manager(1, "object", "scaler"));
    CALL("PATCH", DEPLOYMENTS "/a/status?fieldManager=writer", MERGE,
         "{\"status\":{\"conditions\":[{\"type\":\"A\",\"status\":\"True\"}]}}", 200);
    ck_assert_ptr_nonnull(reviewed_manager(0, "object", "writer"));
    CALL("PATCH", DEPLOYMENTS "/a/status", MERGE, "{\"status\":{\"conditions\":[1,{},{}]}}", 422);
    CALL("PUT", DEPLOYMENTS "/a/scale", NULL, "{metadata: {name: a}, spec: [1]}", 422);
}

START_TEST(a_change_during_the_review_is_reviewed_again)
{
    struct rig_connection connection;
    POST(CONFIGMAPS, "{metadata: {name: a}}", 201);
    CONFIGURE(VALIDATING, WEBHOOK("allow", ""));
    delay_ms = 2000;
    begin(&connection, "PATCH", CONFIGMAPS "/a", MERGE, "{\"data\":{\"ours\":\"1\"}}");
    for (int i = 0; i < 5; i++)
        rig_turn(&rig, 10);
    delay_ms = 0;
    CALL("PATCH", CONFIGMAPS "/a", MERGE, "{\"data\":{\"theirs\":\"1\"}}", 200);
    ck_assert_int_eq(end(&connection), 200);
    ck_assert_str_eq(reviewed(1, "object.data.ours"), "1");
    ck_assert_str_eq(reviewed(1, "oldObject.data.theirs"), "1");
    ck_assert_str_eq(at(&response, "data.theirs"), "1");
}

/* ---- Webhooks that fail */

START_TEST(a_patch_cannot_change_which_object_is_written)
{
    static const char *const patches[] = {
        "[{`op`:`add`, `path`:`/metadata/name`, `value`:`b`}]",
        "[{`op`:`add`, `path`:`/metadata/namespace`, `value`:`kube-system`}]",
        "[{`op`:`add`, `path`:`/kind`, `value`:`Secret`}]",
        "[{`op`:`add`, `path`:`/metadata`, `value`:7}]",
        "[{`op`:`replace`, `path`:``, `value`:[]}]",
        "[{`op`:`remove`, `path`:`/absent`}]",
        "[7]",
        "{}",
    };
    POST(CONFIGMAPS, "{metadata: {name: a}}", 201);
    CONFIGURE(MUTATING, WEBHOOK("patch", ""));
    for (size_t i = 0; i < ARRAY_LENGTH(patches); i++) {
        patch = patches[i];
        CALL("PUT", CONFIGMAPS "/a", NULL, "{metadata: {name: a}}", i < 2 ? 400 : 500);
    }
    patch = patches[0];
    CALL("DELETE", CONFIGMAPS "/a", NULL, "", 500);
    ASSERT_MESSAGE("attempted to modify the object");
}

START_TEST(an_invalid_response_follows_the_failure_policy)
{
    char deep[2048] = "{`status`:";
    memset(deep + strlen(deep), '[', 500);
    memset(deep + strlen(deep), ']', 500);
    deep[strlen(deep)] = '}';
    const char *const lies[] = {"{`uid`:`other`}", "{`allowed`:`yes`}", "{`patch`:`W10=`}",
                                "{`patch`:`!`, `patchType`:`JSONPatch`}", deep};
    CONFIGURE(VALIDATING, WEBHOOK("lie", "objectSelector: {matchLabels: {a: b}}"));
    CONFIGURE(MUTATING, WEBHOOK("lie", "failurePolicy: Ignore"));
    for (size_t i = 0; i < ARRAY_LENGTH(lies); i++) {
        lie = lies[i];
        POST(CONFIGMAPS, "{metadata: {generateName: a}}", 201);
        POST(CONFIGMAPS, "{metadata: {generateName: a, labels: {a: b}}}", 500);
        ASSERT_MESSAGE("failed calling webhook \"lie.example.com\"");
    }
}

START_TEST(validating_webhooks_wait_in_parallel)
{
    CONFIGURE(VALIDATING, WEBHOOK("hang1", "failurePolicy: Ignore, timeoutSeconds: 30") "," WEBHOOK(
                              "hang2", "failurePolicy: Ignore, timeoutSeconds: 30"));
    POST(CONFIGMAPS, "{metadata: {name: a}}", 201);
    CONFIGURE(MUTATING, WEBHOOK("hang", "failurePolicy: Ignore"));
    POST(CONFIGMAPS, "{metadata: {name: b}}", 504);
}

START_TEST(a_client_may_leave_while_it_waits)
{
    struct rig_connection one, many;
    POST(CONFIGMAPS, "{metadata: {name: a}}", 201);
    CONFIGURE(VALIDATING, WEBHOOK("allow", ""));
    delay_ms = 1000;
    begin(&one, "DELETE", CONFIGMAPS "/a", NULL, "");
    begin(&many, "DELETE", CONFIGMAPS, NULL, "");
    for (int i = 0; i < 5; i++)
        rig_turn(&rig, 10);
    rig_hang_up(&one);
    rig_hang_up(&many);
    rig_turn(&rig, 2000);
    CALL("GET", CONFIGMAPS "/a", NULL, "", 200);
    CALL("DELETE", CONFIGMAPS, NULL, "", 200);
    CALL("GET", CONFIGMAPS "/a", NULL, "", 404);
}

static bool is_reported(void)
{
    rig_turn(&rig, 1000);
    rig_turn(&rig, 1000);
    CALL("GET", "/shoal/v1/problems", NULL, "", 200);
    return strstr(response.text, "hang.example.com") != NULL;
}

START_TEST(a_dead_webhook_is_reported_and_can_be_removed)
{
    CONFIGURE(MUTATING, WEBHOOK("hang", "timeoutSeconds: 1"));
    for (int i = 0; i < 3; i++) {
        ck_assert(!is_reported());
        POST(CONFIGMAPS, "{metadata: {name: a}}", 500);
        ASSERT_MESSAGE("context deadline exceeded");
    }
    ck_assert(is_reported());
    CALL("GET", "/metrics", NULL, "", 200);
    ck_assert_ptr_nonnull(strstr(response.text, "name=\"hang.example.com\",result=\"failed\"} 3"));
    POST("/shoal/v1/access", "{\"name\":\"a\",\"role\":\"admin\"}", 200);
    POST("/apis/authorization.k8s.io/v1/selfsubjectrulesreviews", "{spec: {namespace: a}}", 201);
    CALL("DELETE", MUTATING, NULL, "", 200);
    POST(CONFIGMAPS, "{metadata: {name: a}}", 201);
    ck_assert(!is_reported());
}

START_TEST(a_quarantined_configuration_blocks_all_but_administrators)
{
    static const char key[] = "validatingwebhookconfigurations.admissionregistration.k8s.io//a";
    char record[CORE_QUARANTINE_KEY_BYTES], body[200], as_user[120];
    struct rig_connection connection;
    POST("/shoal/v1/access", "{\"name\":\"a\",\"role\":\"edit\"}", 200);
    TEXT_FORMAT(as_user, "Authorization: Bearer %s\r\n", at(&response, "token"));
    CONFIGURE(VALIDATING, WEBHOOK("deny", ""));
    struct store_object object = existing_object(rig.core, key);
    TEXT_FORMAT(record, CORE_QUARANTINE_PREFIX "%016" PRIx64 "-%016" PRIx64, object.version.hlc,
                object.version.node);
    TEXT_FORMAT(body, "{\"key\":\"%s\"}", key);
    rig_store(&rig, record, body);
    rig_connect_as(&rig, &connection, RIG_GUARDED);
    put_request(&connection, "POST", CONFIGMAPS, as_user, "{metadata: {name: a}}");
    ck_assert_int_eq(end(&connection), 503);
    POST(CONFIGMAPS, "{metadata: {name: a}}", 201);
}

/* ---- Matching */

START_TEST(a_namespace_in_the_body_is_matched_too)
{
    CONFIGURE(VALIDATING,
              WEBHOOK_WITH("deny",
                           "{operations: [CREATE], apiGroups: [''], apiVersions: [v1], "
                           "resources: [configmaps], scope: Namespaced}",
                           "namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: "
                           "kube-public}}"));
    POST(CONFIGMAPS, "{metadata: {name: a}}", 201);
    POST("/api/v1/configmaps", "{metadata: {name: a, namespace: kube-public}}", 400);
    ASSERT_MESSAGE("denied the request without explanation");
}

START_TEST(an_update_is_not_reviewed_as_a_creation)
{
    POST(CONFIGMAPS, "{metadata: {name: a}}", 201);
    CONFIGURE(_i == 0 ? MUTATING : VALIDATING,
              WEBHOOK_WITH("deny",
                           "{operations: [UPDATE], apiGroups: [''], apiVersions: [v1], "
                           "resources: [configmaps]}",
                           ""));
    assert_denied("PATCH", CONFIGMAPS "/a?fieldManager=a", APPLY, "{data: {a: b}}");
    CALL("PATCH", "/api/v1/configmaps/a?fieldManager=a", APPLY,
         "{metadata: {name: a, namespace: default}, data: {a: b}}", 404);
}

START_TEST(the_body_of_a_subresource_cannot_name_another_object)
{
    POST(PODS, POD, 201);
    CONFIGURE(VALIDATING, WEBHOOK("deny", "matchConditions: [{name: a, expression: "
                                          "\"object.metadata.?name.orValue('') == 'a'\"}]"));
    assert_denied("POST", PODS "/a/eviction?dryRun=All", NULL, "{metadata: {name: a}}");
    assert_denied("POST", PODS "/a/eviction", NULL, "{metadata: {name: other}}");
    assert_denied("POST", PODS "/a/eviction", NULL, "{}");
}

START_TEST(a_build_cannot_pose_as_a_command)
{
    CONFIGURE(VALIDATING, WEBHOOK("deny", ""));
    assert_denied("POST", PODS "/a/exec?command=date", NULL, "");
    ck_assert_ptr_nonnull(field_at(json_array_get(reviews, 0), "object.command"));
    assert_denied("POST", PODS "/a/build?command=date", NULL, "");
    ck_assert_ptr_null(field_at(json_array_get(reviews, 0), "object.command"));
}

START_TEST(an_encoded_proxy_path_is_reviewed_as_the_pod_reads_it)
{
    CONFIGURE(VALIDATING, WEBHOOK("deny", ""));
    assert_denied("GET", PODS "/a/proxy/%61dmin?b=c", NULL, "");
    ck_assert_str_eq(reviewed(0, "object.path"), "/admin");
}

START_TEST(a_reviewed_dry_run_adds_no_container)
{
    POST(PODS, POD, 201);
    for (int i = 0; i < 10; i++)
        rig_turn(&rig, 200);
    CONFIGURE(VALIDATING, WEBHOOK("allow", ""));
    rig.host.exec.add_container = NULL;
    CALL("PATCH", PODS "/a/ephemeralcontainers?dryRun=All", MERGE,
         "{\"spec\":{\"ephemeralContainers\":[{\"name\":\"e\",\"image\":\"e:1\"}]}}", 200);
    ck_assert(field_true(json_array_get(reviews, 0), "dryRun"));
    ck_assert_ptr_nonnull(field_at(response.json, "spec.ephemeralContainers"));
}

/* The webhook's own requests arrive while the first one waits. One of them is reviewed too. */
START_TEST(a_webhook_may_call_back_into_the_api)
{
    struct rig_connection first;
    CONFIGURE(MUTATING, WEBHOOK("allow", ""));
    delay_ms = 5000;
    begin(&first, "POST", CONFIGMAPS, NULL, "{metadata: {name: a}}");
    while (json_array_size(reviews) == 0)
        rig_turn(&rig, 1);
    delay_ms = 0;
    CALL("GET", CONFIGMAPS "/a", NULL, "", 404);
    POST(CONFIGMAPS, _i == 0 ? "{metadata: {name: b}}" : "{metadata: {name: a}}", 201);
    ck_assert_uint_eq(first.output.size_bytes, 0);
    ck_assert_int_eq(end(&first), _i == 0 ? 201 : 409);
}

/* Returns the Authorization header of a new user with the role "edit". */
static void add_user(const char *name, char header[static 200])
{
    char body[100];
    TEXT_FORMAT(body, "{\"name\":\"%s\",\"role\":\"edit\"}", name);
    POST("/shoal/v1/access", body, 200);
    snprintf(header, 200, "Authorization: Bearer %s\r\n", at(&response, "token"));
}

static void begin_as(struct rig_connection *connection, const char *header, const char *method,
                     const char *url, const char *body)
{
    rig_connect_as(&rig, connection, RIG_GUARDED);
    put_request(connection, method, url, header, body);
}

START_TEST(a_match_condition_can_ask_the_authorizer)
{
    struct rig_connection connection;
    char ann[200];
    add_user("ann", ann);
    CONFIGURE(VALIDATING,
              WEBHOOK("deny", "matchConditions: [{name: a, expression: \"!authorizer.group('')."
                              "resource('nodes').check('delete').allowed() && "
                              "authorizer.requestResource.check('create').allowed()\"}]"));
    POST(CONFIGMAPS, "{metadata: {name: a}}", 201);
    begin_as(&connection, ann, "POST", CONFIGMAPS, "{metadata: {name: b}}");
    ck_assert_int_eq(end(&connection), 400);
    ASSERT_MESSAGE("denied the request");
}

START_TEST(a_webhook_is_not_skipped_while_objects_are_lost)
{
    struct rig_connection connection;
    char ann[200];
    add_user("ann", ann);
    lie = "{`uid`:`other`}";
    CONFIGURE(VALIDATING, WEBHOOK("lie", "failurePolicy: Ignore"));
    const struct core_problem problem =
        core_problem_of(CORE_PROBLEM_OBJECTS_LOST, PROBLEM_WARNING, "lost");
    rig_event(&rig, &(struct event){.kind = EVENT_PROBLEM, .problem = &problem});
    POST(CONFIGMAPS, "{metadata: {name: a}}", 201);
    begin_as(&connection, ann, "POST", CONFIGMAPS, "{metadata: {name: b}}");
    ck_assert_int_eq(end(&connection), 500);
    ASSERT_MESSAGE("failed calling webhook");
}

/* ---- Limits */

#define HANGING(name)                                                                              \
    WEBHOOK_WITH("hang" name,                                                                      \
                 "{operations: ['*'], apiGroups: [''], apiVersions: [v1], resources: [secrets]}",  \
                 "failurePolicy: Ignore")
#define HANGING_4(name)                                                                            \
    HANGING(name "a") "," HANGING(name "b") "," HANGING(name "c") "," HANGING(name "d")
#define SECRETS "/api/v1/namespaces/default/secrets"

/* The webhooks fail open, so a user must not be able to skip them by exceeding the limit. */
START_TEST(one_user_cannot_use_up_the_calls_of_a_node)
{
    static struct rig_connection flood[CALLS_MAX / 16 + 1];
    struct rig_connection connection;
    char ann[200], bob[200];
    add_user("ann", ann);
    add_user("bob", bob);
    CONFIGURE(VALIDATING, HANGING_4("a") "," HANGING_4("b") "," HANGING_4("c") "," HANGING_4("d"));
    CONFIGURE(MUTATING, WEBHOOK_WITH("allow",
                                     "{operations: ['*'], apiGroups: [''], apiVersions: [v1], "
                                     "resources: [configmaps]}",
                                     "timeoutSeconds: 1"));
    const size_t count = ARRAY_LENGTH(flood);
    for (size_t i = 0; i < count; i++) {
        begin_as(&flood[i], ann, "POST", SECRETS, "{metadata: {generateName: a}}");
        rig_turn(&rig, 1);
    }
    begin_as(&connection, bob, "POST", CONFIGMAPS, "{metadata: {name: a}}");
    ck_assert_int_eq(end(&connection), 201);
    ck_assert_int_eq(end(&flood[count - 1]), 429);
    ck_assert_ptr_nonnull(strstr(response.head, "Retry-After: 1"));
    for (size_t i = 0; i < count - 1; i++)
        rig_hang_up(&flood[i]);
    begin_as(&connection, ann, "POST", CONFIGMAPS, "{metadata: {name: b}}");
    ck_assert_int_eq(end(&connection), 201);
}

/* The request is tiny, but its review holds a large object. Another client has nearly filled the
 * node's 64 MiB, so it is the one that is disconnected. */
START_TEST(waiting_reviews_count_as_the_memory_of_their_clients)
{
    struct rig_connection largest, connection;
    struct buf body = BUF_INIT;
    char ann[200];
    add_user("ann", ann);
    buf_printf(&body, "{metadata: {name: a}, data: {a: '%0100000d'}}", 0);
    POST(CONFIGMAPS, buf_text(&body), 201);
    CONFIGURE(VALIDATING, WEBHOOK("hang", ""));
    rig_connect_as(&rig, &largest, RIG_GUARDED);
    largest.queued_bytes = (64 << 20) - 50000;
    begin_as(&connection, ann, "DELETE", _i == 0 ? CONFIGMAPS "/a" : CONFIGMAPS, "");
    ck_assert(!largest.aborted);
    rig_turn(&rig, 1);
    ck_assert(largest.aborted && !connection.aborted);
    rig_hang_up(&largest);
    rig_hang_up(&connection);
    buf_fini(&body);
}

START_TEST(the_deletion_of_a_collection_has_a_deadline)
{
    for (int i = 0; i < 3 * 16; i++)
        POST(CONFIGMAPS, "{metadata: {generateName: a}}", 201);
    CONFIGURE(VALIDATING, WEBHOOK("hang", "failurePolicy: Ignore, timeoutSeconds: 25"));
    CALL("DELETE", CONFIGMAPS, NULL, "", 504);
    rig_turn(&rig, 30000);
    CALL("DELETE", CONFIGMAPS, NULL, "", 200);
}

/* ---- Upgrades */

int main(void)
{
    Suite *suite = suite_create("api/webhooks");
    TCase *tcase = tcase_create("all");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_set_timeout(tcase, 60);
    tcase_add_loop_test(tcase, every_write_of_every_kind_is_admitted, 0, MODEL_NAMED_KINDS_COUNT);
    tcase_add_test(tcase, no_other_route_lets_a_user_write_objects);
    tcase_add_test(tcase, the_checks_of_shoal_see_the_mutated_object);
    tcase_add_test(tcase, a_generated_name_is_the_one_that_was_validated);
    tcase_add_test(tcase, an_object_without_a_name_is_rejected_after_the_mutation);
    tcase_add_loop_test(tcase, a_new_object_has_the_uid_that_was_validated, 0, 2);
    tcase_add_test(tcase, reviews_have_the_fields_that_kubernetes_has_set_by_then);
    tcase_add_test(tcase, a_mutating_webhook_sees_the_managers_of_a_subresource);
    tcase_add_test(tcase, a_change_during_the_review_is_reviewed_again);
    tcase_add_test(tcase, a_patch_cannot_change_which_object_is_written);
    tcase_add_test(tcase, an_invalid_response_follows_the_failure_policy);
    tcase_add_test(tcase, a_webhook_is_not_skipped_while_objects_are_lost);
    tcase_add_test(tcase, validating_webhooks_wait_in_parallel);
    tcase_add_test(tcase, a_client_may_leave_while_it_waits);
    tcase_add_test(tcase, a_dead_webhook_is_reported_and_can_be_removed);
    tcase_add_test(tcase, a_quarantined_configuration_blocks_all_but_administrators);
    tcase_add_test(tcase, a_namespace_in_the_body_is_matched_too);
    tcase_add_loop_test(tcase, an_update_is_not_reviewed_as_a_creation, 0, 2);
    tcase_add_test(tcase, the_body_of_a_subresource_cannot_name_another_object);
    tcase_add_test(tcase, a_build_cannot_pose_as_a_command);
    tcase_add_test(tcase, an_encoded_proxy_path_is_reviewed_as_the_pod_reads_it);
    tcase_add_test(tcase, a_reviewed_dry_run_adds_no_container);
    tcase_add_loop_test(tcase, a_webhook_may_call_back_into_the_api, 0, 2);
    tcase_add_test(tcase, a_match_condition_can_ask_the_authorizer);
    tcase_add_test(tcase, one_user_cannot_use_up_the_calls_of_a_node);
    tcase_add_loop_test(tcase, waiting_reviews_count_as_the_memory_of_their_clients, 0, 2);
    tcase_add_test(tcase, the_deletion_of_a_collection_has_a_deadline);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
