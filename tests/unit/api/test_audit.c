/* The audit log. test_matrix.c checks the stages of every request, and tests/release/audit compares
 * records with those of kube-apiserver. */
#include <check.h>
#include <stdlib.h>
#include <string.h>

#include "api/audit.h"
#include "base/array.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "tests/unit/api/client.h"

#define POLICY     "apiVersion: audit.k8s.io/v1\nkind: Policy\n"
#define SECRETS    "/api/v1/namespaces/default/secrets"
#define CONFIGMAPS "/api/v1/namespaces/default/configmaps"
#define CANARY     "Y2FuYXJ5"
#define SECRET                                                                                     \
    "{\"kind\":\"Secret\",\"metadata\":{\"name\":\"vault\"},\"data\":{\"word\":\"" CANARY "\"}}"

static struct rig rig;
static struct response response;
static json_t *policy, *records;
static struct buf all_text;
static size_t rejected_count;
static char token[65];

static void take_record(void *context, bool is_rejected, struct bytes line)
{
    ck_assert_ptr_eq(memchr(line.data, '\n', line.size_bytes), line.data + line.size_bytes - 1);
    ck_assert_int_eq(json_array_append_new(
                         records, json_loadb((const char *)line.data, line.size_bytes, 0, NULL)),
                     0);
    buf_append_bytes(&all_text, line);
    rejected_count += is_rejected;
}

static void send_as_root(const char *method, const char *url, const char *body)
{
    response_free(&response);
    ask(&rig, method, url, NULL, body, &response);
}

/* Creates "alice", who may view the default namespace. */
static void start(const char *text)
{
    struct error error = ERROR_INIT;
    rig_init(&rig);
    policy = audit_policy_parse(bytes_of_string(text), &error);
    ck_assert_msg(policy != NULL, "%s", error.message);
    records = json_array();
    api_start_audit(rig.api, &(struct api_audit){.policy = policy, .write = take_record});
    send_as_root("POST", "/shoal/v1/access",
                 "{\"name\":\"alice\",\"role\":\"view\",\"namespace\":\"default\"}");
    strncat(token, at(&response, "token"), sizeof(token) - 1);
    send_as_root("POST", SECRETS, SECRET);
    json_array_clear(records);
}

static void teardown(void)
{
    response_free(&response);
    if (policy != NULL)
        rig_fini(&rig);
    json_decref(policy);
    json_decref(records);
    buf_fini(&all_text);
}

/* Checks that the oldest record has these members, in JSON with ' for ", and removes it. A member
 * that is null must be absent. */
static void expect_record(const char *members)
{
    MEM_AUTO char *text = strdup(members), *found = NULL;
    for (char *c = text; (c = strchr(c, '\'')) != NULL;)
        *c = '"';
    json_auto_t *expected = json_loads(text, 0, NULL);
    const json_t *record = json_array_get(records, 0);
    const char *path = NULL;
    json_t *value = NULL;
    ck_assert_msg(expected != NULL && record != NULL, "no record for %s", members);
    found = json_dumps(record, 0);
    json_object_foreach(expected, path, value)
        ck_assert_msg(json_is_null(value) ? field_at(record, path) == NULL
                                          : json_equal(field_at(record, path), value),
                      "%s differs in %s", path, found);
    json_array_remove(records, 0);
}

START_TEST(the_default_records_secrets_exec_writes_and_denials)
{
    start(audit_policy_default);
    send_as_root("GET", SECRETS "/vault", NULL);
    ck_assert_ptr_nonnull(strstr(response.head, field_text(json_array_get(records, 0), "auditID")));
    expect_record("{'kind':'Event','apiVersion':'audit.k8s.io/v1','level':'Metadata','verb':'get',"
                  "'stage':'ResponseComplete','responseStatus.code':200,'objectRef':{'resource':"
                  "'secrets','namespace':'default','name':'vault','apiVersion':'v1'},"
                  "'annotations':{'authorization.k8s.io/decision':'allow'}}");
    send_as_root("GET", "/api/v1/secrets", NULL);
    expect_record("{'verb':'list','objectRef.namespace':null}");
    send_as_root("GET", PODS "/web/exec?command=id", NULL);
    expect_record("{'stage':'ResponseStarted','verb':'create','objectRef.subresource':'exec'}");
    expect_record("{'stage':'ResponseComplete','requestURI':'" PODS "/web/exec?command=id'}");
    send_as_root("POST", DEPLOYMENTS, DEPLOYMENT("web", 0));
    expect_record("{'verb':'create','objectRef.name':'web','objectRef.apiGroup':'apps',"
                  "'responseStatus.code':201,'requestObject':null}");
    ck_assert_int_eq(ask_as(&rig, token, "", "GET", PODS, NULL, &response), 200);
    ck_assert_int_eq(ask_as(&rig, NULL, "", "GET", "/healthz", NULL, &response), 200);
    ck_assert_uint_eq(json_array_size(records), 0);
    ask_as(&rig, token, "X-Forwarded-For: 192.0.2.7\r\nUser-Agent: curl\xff\r\n", "GET",
           "/api/v1/nodes", NULL, &response);
    expect_record("{'user.username':'shoal:namespace:default:alice','sourceIPs':['192.0.2.7'],"
                  "'userAgent':'curl?','responseStatus.reason':'Forbidden',"
                  "'annotations':{'authorization.k8s.io/decision':'forbid'}}");
    ck_assert_uint_eq(rejected_count, 1);
    ask_as(&rig, "wrong", "X-Forwarded-For: fd00::7\r\n", "GET", PODS, NULL, &response);
    expect_record("{'stage':'ResponseStarted','user':{},'sourceIPs':['fd00::7'],"
                  "'responseStatus.code':401,'annotations':null}");
    ck_assert_uint_eq(rejected_count, 2);
    ck_assert_uint_eq(json_array_size(records), 0);
}
END_TEST

START_TEST(a_malformed_url_is_never_allowed)
{
    static const char *const urls[] = {SECRETS "/vault/a/b", SECRETS "/vault%00",
                                       SECRETS "/../vault", "/api/v1/namespaces/A_B/secrets/vault"};
    start(audit_policy_default);
    ask_as(&rig, token, "", "DELETE", urls[_i], NULL, &response);
    expect_record("{'responseStatus.code':400,'annotations':null}");
    ask_as(&rig, token, "Impersonate-User: bob\r\n", "DELETE", urls[_i], NULL, &response);
    expect_record("{'annotations':{'authorization.k8s.io/decision':'forbid'}}");
    ck_assert_uint_eq(rejected_count, 2);
}
END_TEST

START_TEST(a_denial_by_a_handler_is_recorded)
{
    static const char *const requests[][3] = {
        {"POST", "/shoal/v1/access", "{\"name\":\"wide\",\"role\":\"admin\"}"},
        {"DELETE", "/shoal/v1/access/wide", NULL},
        {"POST", "/apis/autoscaling/v2/namespaces/default/horizontalpodautoscalers",
         "{\"apiVersion\":\"autoscaling/v2\",\"kind\":\"HorizontalPodAutoscaler\","
         "\"metadata\":{\"name\":\"a\"},\"spec\":{\"maxReplicas\":2,\"scaleTargetRef\":"
         "{\"apiVersion\":\"example.com/v1\",\"kind\":\"Thing\",\"name\":\"a\"}}}"}};
    start(audit_policy_default);
    send_as_root("POST", "/shoal/v1/access", requests[0][2]);
    send_as_root("POST", "/shoal/v1/access",
                 "{\"name\":\"bob\",\"role\":\"admin\",\"namespace\":\"default\"}");
    TEXT_COPY(token, at(&response, "token"));
    json_array_clear(records);
    ask_as(&rig, token, "", requests[_i][0], requests[_i][1], requests[_i][2], &response);
    expect_record("{'annotations':{'authorization.k8s.io/decision':'forbid'}}");
    ck_assert_uint_eq(rejected_count, 1);
}
END_TEST

START_TEST(the_default_names_new_credentials_and_the_holders_of_tokens)
{
    char editor[65], borrowed[2048];
    start(audit_policy_default);
    send_as_root("POST", "/shoal/v1/access", "{\"name\":\"ed\",\"role\":\"edit\"}");
    expect_record("{'annotations':{'authorization.k8s.io/decision':'allow',"
                  "'shoal.dev/credential':'edit * ed'}}");
    TEXT_COPY(editor, at(&response, "token"));
    ask_as(&rig, editor, "", "POST", "/api/v1/namespaces/default/serviceaccounts/default/token",
           "{}", &response);
    expect_record("{'responseStatus.code':201}");
    TEXT_COPY(borrowed, at(&response, "status.token"));
    ask_as(&rig, borrowed, "", "GET", SECRETS "/vault", NULL, &response);
    expect_record("{'annotations':{'authorization.k8s.io/decision':'forbid',"
                  "'shoal.dev/token-creator':'ed'}}");
    send_as_root("GET", "/shoal/v1/logs", NULL);
    ck_assert_uint_gt(json_array_size(records), 0);
}
END_TEST

START_TEST(no_level_records_a_secret_value)
{
    start(POLICY "rules: [{level: RequestResponse}]");
    send_as_root("GET", SECRETS "/vault", NULL);
    send_as_root("PUT", SECRETS "/vault", SECRET);
    send_as_root("POST", SECRETS, "{\"metadata\":{\"name\":\"x\"},\"data\":\"" CANARY "\"}");
    send_as_root("POST", SECRETS, "{\"metadata\":{\"name\":\"" CANARY "!\"}} " CANARY);
    send_as_root("POST", CONFIGMAPS, SECRET);
    send_as_root("GET", PODS "/web/proxy/?token=" CANARY, NULL);
    send_as_root("POST", PODS "/web/proxy/", "{\"password\":\"" CANARY "\"}");
    send_as_root("PUT", "/shoal/v1/alerts/chat", "{\"url\":\"https://x.example/" CANARY "\"}");
    send_as_root("POST", "/apis/authentication.k8s.io/v1/tokenreviews",
                 "{\"spec\":{\"token\":\"" CANARY "\"}}");
    send_as_root("DELETE", SECRETS "/vault", NULL);
    ask_as(&rig, CANARY, "", "GET", PODS, NULL, &response);
    ask_as(&rig, token, "", "GET", PODS, NULL, &response);
    send_as_root("POST", "/api/v1/namespaces/default/serviceaccounts/default/token", "{}");
    ck_assert_int_eq(response.status, 201);
    ck_assert_ptr_null(strstr(buf_text(&all_text), at(&response, "status.token")));
    ck_assert_ptr_null(strstr(buf_text(&all_text), token));
    ck_assert_msg(strstr(buf_text(&all_text), CANARY) == NULL, "%.3000s",
                  strstr(buf_text(&all_text), CANARY) - 300);
}
END_TEST

START_TEST(levels_add_the_objects)
{
    buf_auto_t large = BUF_INIT;
    start(POLICY "omitStages: [RequestReceived]\nomitManagedFields: true\n"
                 "rules: [{level: Request, verbs: [patch]}, {level: RequestResponse}]");
    send_as_root("POST", CONFIGMAPS, "{\"metadata\":{\"name\":\"a\"},\"data\":{\"k\":\"v\"}}");
    expect_record("{'requestObject.data.k':'v','responseObject.kind':'ConfigMap',"
                  "'responseObject.metadata.managedFields':null}");
    response_free(&response);
    ask(&rig, "PATCH", CONFIGMAPS "/a?fieldManager=t&force=true", "application/apply-patch+yaml",
        "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a}\ndata: {k: w}", &response);
    expect_record("{'level':'Request','requestObject.data.k':'w','responseObject':null}");
    ask_as(&rig, token, "", "POST", CONFIGMAPS, "{\"data\":{}}", &response);
    expect_record("{'responseStatus.code':403,'requestObject':null}");
    buf_printf(&large, "{\"metadata\":{\"name\":\"b\"},\"data\":{\"k\":\"%0100000d\"}}", 0);
    send_as_root("POST", CONFIGMAPS, buf_text(&large));
    expect_record("{'requestObject':null,'responseObject':null,'annotations':{"
                  "'authorization.k8s.io/decision':'allow','audit.k8s.io/truncated':'true'}}");
}
END_TEST

START_TEST(a_uri_that_is_cut_off_is_marked)
{
    buf_auto_t url = BUF_INIT;
    start(POLICY "omitStages: [RequestReceived]\nrules: [{level: Metadata}]");
    buf_printf(&url, CONFIGMAPS "?padding=%03000d", 0);
    send_as_root("GET", buf_text(&url), NULL);
    expect_record("{'annotations':{'authorization.k8s.io/decision':'allow',"
                  "'audit.k8s.io/truncated':'true'}}");
}
END_TEST

START_TEST(a_watch_is_recorded_when_it_starts_and_when_it_ends)
{
    struct rig_connection connection;
    start(POLICY "rules: [{level: Metadata}]");
    rig_connect_as(&rig, &connection, RIG_LOCAL);
    put_request(&connection, "GET", SECRETS "?watch=true", "X-Forwarded-For: 192.0.2.7\r\n", "");
    rig_turn(&rig, 1500);
    expect_record("{'stage':'RequestReceived','verb':'watch','responseStatus':null}");
    expect_record("{'stage':'ResponseStarted','responseStatus.code':200,'sourceIPs':null}");
    ck_assert_uint_eq(json_array_size(records), 0);
    rig_hang_up(&connection);
    const json_t *record = json_array_get(records, 0);
    ck_assert_uint_eq(strlen(field_text(record, "stageTimestamp")), 27);
    ck_assert_str_gt(field_text(record, "stageTimestamp"),
                     field_text(record, "requestReceivedTimestamp"));
    expect_record("{'stage':'ResponseComplete','user.username':'root'}");
}
END_TEST

START_TEST(leaving_early_does_not_hide_a_write)
{
    struct rig_connection connection;
    start(audit_policy_default);
    rig.disk_is_slow = true;
    rig_connect(&rig, &connection);
    put_request(&connection, "POST", DEPLOYMENTS, "", DEPLOYMENT("web", 0));
    rig_hang_up(&connection);
    expect_record("{'objectRef.name':'web','responseStatus.message':'Connection closed early',"
                  "'responseStatus.code':504}");
    rig.disk_is_slow = false;
    rig_turn(&rig, 10);
}
END_TEST

START_TEST(the_caller_cannot_hide_behind_another_name_or_id)
{
#define ID "11111111-2222-4333-8444-555555555555"
    struct rig_connection connection;
    start(POLICY "omitStages: [RequestReceived]\nrules: [{level: Metadata, users: [root, bob]}]");
    rig_connect_as(&rig, &connection, RIG_LOCAL);
    put_request(&connection, "GET", PODS, "Impersonate-User: eve\r\nAudit-ID: " ID "\r\n", "");
    put_request(&connection, "GET", PODS "?asEditorOf=default", "", "");
    rig_turn(&rig, 10);
    rig_hang_up(&connection);
    ck_assert_ptr_null(strstr(buf_text(&all_text), ID));
    expect_record("{'user.username':'root','impersonatedUser.username':'eve'}");
    expect_record("{'user.username':'root','impersonatedUser':null}");
    rig_connect_as(&rig, &connection, RIG_PEER);
    put_request(&connection, "GET", PODS, "Shoal-User: view * bob\r\nAudit-ID: " ID "\r\n", "");
    rig_turn(&rig, 10);
    rig_hang_up(&connection);
    expect_record("{'user.username':'bob','auditID':'" ID "'}");
}
END_TEST

START_TEST(any_method_and_any_length_yields_a_short_record)
{
    static const char *const methods[] = {"DELETE", "GET",     "POST", "PUT",
                                          "PATCH",  "OPTIONS", "TRACE"};
    buf_auto_t url = BUF_INIT;
    start(audit_policy_default);
    buf_printf(&url, SECRETS "/%020000d?a=%09000d", 0, 0);
    for (size_t i = 0; i < 2 * ARRAY_LENGTH(methods); i++) {
        buf_clear(&all_text);
        ask_as(&rig, i % 2 == 0 ? NULL : token, "", methods[i / 2],
               i % 2 == 0 ? "/metrics" : buf_text(&url), NULL, &response);
        ck_assert_uint_eq(rejected_count, i + 1);
        ck_assert_uint_lt(all_text.size_bytes, 5000);
    }
    ck_assert_str_eq(field_text(json_array_get(records, 12), "verb"), "trace");
}
END_TEST

/* Each rule is tried with a GET of these paths by alice. */
static const char *const paths[] = {PODS "/web", PODS "/web/log", DEPLOYMENTS "/web/scale",
                                    "/api/v1/nodes", "/version"};
static const struct {
    const char *rule, *matches;
} rules[] = {
    {"users: []", "yyyyy"},
    {"users: [alice]", "-----"},
    {"userGroups: [x, 'system:authenticated']", "yyyyy"},
    {"verbs: [list]", "---y-"},
    {"namespaces: ['']", "---y-"},
    {"namespaces: [default]", "yyy--"},
    {"resources: [{group: ''}]", "yy-y-"},
    {"resources: [{resources: [pods]}]", "y----"},
    {"resources: [{resources: [pod, pods/lo]}]", "-----"},
    {"resources: [{resources: [pods/*]}]", "yy---"},
    {"resources: [{resources: ['*'], resourceNames: [web]}]", "yy---"},
    {"resources: [{group: apps, resources: ['*/scale']}]", "--y--"},
    {"nonResourceURLs: ['*']", "----y"},
    {"nonResourceURLs: [/ver*]", "----y"},
    {"nonResourceURLs: [/ver, /versions]", "-----"},
};

START_TEST(rules_match_as_in_kubernetes)
{
    buf_auto_t text = BUF_INIT;
    buf_printf(&text, POLICY "rules: [{level: Metadata, %s}]", rules[_i].rule);
    start(buf_text(&text));
    for (size_t i = 0; i < ARRAY_LENGTH(paths); i++) {
        ask_as(&rig, token, "", "GET", paths[i], NULL, &response);
        ck_assert_msg((json_array_size(records) > 0) == (rules[_i].matches[i] == 'y'), "%s: %s",
                      rules[_i].rule, paths[i]);
        json_array_clear(records);
    }
}
END_TEST

START_TEST(a_faulty_policy_is_rejected)
{
    static const char *const cases[][2] = {
        {"", "expected one Policy"},
        {"kind: Policy\nrules: [{level: None}]", "expected one Policy"},
        {POLICY, "rules: required"},
        {POLICY "rules: [None]", "rules[0]: expected an object"},
        {POLICY "rules: [{level: None}, {}]", "rules[1]: level: required"},
        {POLICY "rules: [{level: All}]", "level: unknown value"},
        {POLICY "rules: [{level: None, user: [a]}]", "unknown field \"user\""},
        {POLICY "rules: [{level: None, users: a}]", "users: the value has the wrong type"},
        {POLICY "omitStages: [Done]\nrules: [{level: None}]", "omitStages: unknown value"},
        {POLICY "rules: [{level: None, nonResourceURLs: [/a*b]}]", "may only end with"},
        {POLICY "rules: [{level: None, nonResourceURLs: [/a], namespaces: [a]}]", "combined"},
        {POLICY "rules: [{level: None, resources: [{resourceNames: [a]}]}]", "requires resources"},
    };
    for (size_t i = 0; i < ARRAY_LENGTH(cases); i++) {
        struct error error = ERROR_INIT;
        ck_assert_ptr_null(audit_policy_parse(bytes_of_string(cases[i][0]), &error));
        ck_assert_msg(strstr(error.message, cases[i][1]) != NULL, "%s", error.message);
    }
}
END_TEST

START_TEST(the_documentation_shows_the_default)
{
    static char page[32768];
    FILE *file = fopen(AUDIT_PAGE, "r");
    ck_assert(file != NULL && fread(page, 1, sizeof(page) - 1, file) > 0 && fclose(file) == 0);
    ck_assert_ptr_nonnull(strstr(page, audit_policy_default));
}
END_TEST

START_TEST(the_whole_query_decides_a_request)
{
    start(audit_policy_default);
    ask_as(&rig, token, "", "GET", "/shoal/v1/logs?a&b&c&d&e&f&g&h&i&j&k&l&m&n&o&p&q&namespace=x",
           NULL, &response);
    ck_assert_ptr_nonnull(strstr(at(&response, "message"), "in the namespace \"x\""));
    expect_record("{'annotations':{'authorization.k8s.io/decision':'forbid'}}");
}
END_TEST

START_TEST(the_body_of_a_denied_request_is_skipped)
{
    static const char head[] =
        "POST " SECRETS
        " HTTP/1.1\r\nHost: x\r\nImpersonate-User: eve\r\nContent-Length: 100\r\n\r\n";
    static const char half[50] = "GET /api HTTP/1.1\r\nHost: x\r\n\r\n";
    struct rig_connection connection;
    start(audit_policy_default);
    rig_connect_as(&rig, &connection, RIG_LOCAL);
    rig_put(&connection, head, strlen(head));
    expect_record("{'responseStatus.code':403}");
    buf_clear(&connection.output);
    rig_put(&connection, half, sizeof(half));
    ck_assert(!connection.close_asked);
    rig_put(&connection, half, sizeof(half));
    ck_assert(connection.close_asked && connection.output.size_bytes == 0);
    rig_hang_up(&connection);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("api/audit");
    TCase *tcase = tcase_create("audit");
    tcase_add_checked_fixture(tcase, NULL, teardown);
    tcase_add_test(tcase, the_default_records_secrets_exec_writes_and_denials);
    tcase_add_test(tcase, no_level_records_a_secret_value);
    tcase_add_loop_test(tcase, a_malformed_url_is_never_allowed, 0, 4);
    tcase_add_loop_test(tcase, a_denial_by_a_handler_is_recorded, 0, 3);
    tcase_add_test(tcase, the_default_names_new_credentials_and_the_holders_of_tokens);
    tcase_add_test(tcase, levels_add_the_objects);
    tcase_add_test(tcase, a_watch_is_recorded_when_it_starts_and_when_it_ends);
    tcase_add_test(tcase, leaving_early_does_not_hide_a_write);
    tcase_add_test(tcase, the_caller_cannot_hide_behind_another_name_or_id);
    tcase_add_test(tcase, any_method_and_any_length_yields_a_short_record);
    tcase_add_loop_test(tcase, rules_match_as_in_kubernetes, 0, ARRAY_LENGTH(rules));
    tcase_add_test(tcase, a_uri_that_is_cut_off_is_marked);
    tcase_add_test(tcase, a_faulty_policy_is_rejected);
    tcase_add_test(tcase, the_documentation_shows_the_default);
    tcase_add_test(tcase, the_whole_query_decides_a_request);
    tcase_add_test(tcase, the_body_of_a_denied_request_is_skipped);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
