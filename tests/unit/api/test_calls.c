/* Tests calls to webhooks and extension API servers with fake servers. */
#include <check.h>
#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/text.h"
#include "src/api/calls/call.h"
#include "tests/unit/api/client.h"

#define URL      "{\"url\":\"https://hook.example:8443/a b\"}"
#define OK       "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok"
#define CHUNKED  "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n"
#define SERVICES "/api/v1/namespaces/default/services"
#define SERVICE(name, port)                                                                        \
    "{\"service\":{\"namespace\":\"default\",\"name\":\"" name "\",\"port\":" #port "}}"

static struct rig rig;
static struct fake_response reply;
static char seen[1024], outcome[1200];
static size_t done_count;
static uint64_t tenant;

static void serve(const struct fake_request *request, struct fake_response *response)
{
    TEXT_FORMAT(seen, "%s via %s ca=%s: %s %s %s", request->server->authority,
                request->server->endpoint, request->server->ca_pem, request->method,
                request->target, request->body);
    *response = reply;
}

static void on_done(void *user, const struct call_result *result)
{
    done_count++;
    if (result->error != NULL)
        TEXT_COPY(outcome, result->error->message);
    else
        TEXT_FORMAT(outcome, "%u %.*s", result->status, (int)result->body.size_bytes,
                    result->body.data != NULL ? (const char *)result->body.data : "");
}

static struct call *start(const char *config)
{
    json_t *json = json_loads(config, 0, NULL);
    const struct call_request request = {.server.config = json,
                                         .suffix = "?timeout=1s",
                                         .body = bytes_of_string("{}"),
                                         .timeout_ms = 1000,
                                         .response_bytes_max = 8,
                                         .tenant = tenant};
    size_t before_count = done_count;
    struct call *call = call_start(rig.api, &request, on_done, NULL);
    ck_assert_uint_eq(done_count, before_count);
    json_decref(json);
    return call;
}

static void expect(const char *config, const char *part)
{
    size_t before_count = done_count;
    (void)start(config);
    while (done_count == before_count)
        rig_turn(&rig, 1);
    ck_assert_msg(strstr(outcome, part) != NULL, "%s", outcome);
}

static void setup(void)
{
    rig_init(&rig);
    rig.https.serve = serve;
    reply = (struct fake_response){.raw = OK};
    done_count = 0;
}

static void teardown(void)
{
    rig_fini(&rig);
    ck_assert_uint_eq(rig.https.open_count, 0);
}

static const struct {
    struct fake_response response;
    const char *outcome;
    bool is_reused;
} responses[] = {
    {{.raw = OK}, "200 ok", true},
    {{.raw = "HTTP/1.1 100 Continue\r\n\r\n" OK}, "200 ok", true},
    {{.raw = CHUNKED "2\r\nok\r\n0\r\n\r\n"}, "200 ok", true},
    {{.raw = "HTTP/1.1 302 Found\r\nLocation: /\r\nContent-Length: 0\r\n\r\n"}, "302 ", true},
    {{.raw = "HTTP/1.0 500 No\r\n\r\nbad", .closes = true}, "500 bad", false},
    {{.raw = OK OK}, "200 ok", false},
    {{.raw = CHUNKED "9\r\n123456789\r\n"}, "too large", false},
    {{.raw = CHUNKED "x\r\n"}, "malformed", false},
    {{.raw = CHUNKED "2\r\nok\r\n", .closes = true}, "unexpected EOF", false},
    {{.raw = "SSH-2.0\r\n\r\n"}, "not valid HTTP", false},
    {{.failure = "refused"}, "refused", false},
    {{.raw = CHUNKED},
     "Post \"https://hook.example:8443/a%20b?timeout=1s\": context deadline exceeded",
     false},
};

START_TEST(every_response_ends_the_call)
{
    reply = responses[_i].response;
    expect(URL, responses[_i].outcome);
    ck_assert_str_eq(seen, "hook.example:8443 via  ca=: POST /a%20b?timeout=1s {}");
    expect(URL, responses[_i].outcome);
    ck_assert_uint_eq(rig.https.opened_count, responses[_i].is_reused ? 1 : 2);
}
END_TEST

START_TEST(a_connection_is_reused_only_with_the_same_trust)
{
    expect(URL, "200 ok");
    expect("{\"url\":\"https://hook.example:8443\",\"caBundle\":\"Q0E=\"}", "200 ok");
    ck_assert_str_eq(seen, "hook.example:8443 via  ca=CA: POST /?timeout=1s {}");
    expect("{\"url\":\"https://hook.example:8443\",\"caBundle\":\"AAAA\"}", "no valid certificate");
    ck_assert_uint_eq(rig.https.open_count, 2);
    reply = (struct fake_response){.closes = true};
    expect(URL, "unexpected EOF");
    ck_assert_uint_eq(rig.https.requests_count, 4); /* It was sent again on a new connection. */
    rig.now.boot_ms += 30000;
    rig_turn(&rig, 1);
    ck_assert_uint_eq(rig.https.open_count, 0);
}
END_TEST

START_TEST(a_service_resolves_to_a_ready_endpoint)
{
    static const char *const objects[][2] = {
        {SERVICES, "{\"metadata\":{\"name\":\"a\"},\"spec\":{\"ports\":[{\"port\":443}]}}"},
        {SERVICES, "{\"metadata\":{\"name\":\"b\"},\"spec\":{\"ports\":[{\"port\":443}]}}"},
        {SERVICES, "{\"metadata\":{\"name\":\"c\"},\"spec\":{\"type\":\"ExternalName\","
                   "\"externalName\":\"far.example\"}}"},
        {"/api/v1/namespaces/default/endpoints",
         "{\"metadata\":{\"name\":\"a\"},\"subsets\":[{\"addresses\":[{\"ip\":\"10.0.0.1\"}],"
         "\"notReadyAddresses\":[{\"ip\":\"10.0.0.2\"}],\"ports\":[{\"port\":9443}]}]}"},
    };
    for (size_t i = 0; i < ARRAY_LENGTH(objects); i++) {
        struct response response;
        EXPECT(&rig, "POST", objects[i][0], objects[i][1], 201, &response);
        response_free(&response);
    }
    rig_turn(&rig, 200);
    expect(SERVICE("a", 443), "200 ok");
    ck_assert_str_eq(seen, "a.default.svc:443 via 10.0.0.1:9443 ca=: POST /?timeout=1s {}");
    expect(SERVICE("c", 8), "200 ok");
    ck_assert_str_eq(seen, "c.default.svc:8 via far.example:8 ca=: POST /?timeout=1s {}");
    expect(SERVICE("a", 80), "no service port 80 found for service \"a\"");
    expect(SERVICE("b", 443), "no endpoints available for service \"b\"");
    expect(SERVICE("d", 443), "service \"d\" not found");
}
END_TEST

START_TEST(a_server_that_hangs_does_not_delay_others)
{
    reply = (struct fake_response){.raw = NULL};
    struct call *first = start(URL);
    for (int i = 0; i < CALLS_ACTIVE_PER_SERVER_MAX + 1; i++)
        (void)start(URL);
    rig_turn(&rig, 2);
    ck_assert_uint_eq(rig.https.open_count, CALLS_ACTIVE_PER_SERVER_MAX);
    reply.raw = OK;
    /* Its name and that of the first server have the same last byte in `hash64`. */
    expect("{\"url\":\"https://h845.example\"}", "200 ok");
    call_cancel(first);
    rig_turn(&rig, 5);
    ck_assert_uint_eq(done_count, 3); /* The two that waited. */
    reply.raw = NULL;
    for (int i = CALLS_ACTIVE_PER_SERVER_MAX - 1; i < CALLS_MAX; i++)
        (void)start(URL);
    expect(URL, "too many calls");
}
END_TEST

START_TEST(tenants_leave_connections_to_a_server_for_each_other)
{
    reply = (struct fake_response){.raw = NULL};
    for (tenant = 1; tenant <= 4; tenant++)
        for (int i = 0; i < CALLS_ACTIVE_PER_SERVER_MAX; i++)
            (void)start(URL);
    rig_turn(&rig, 2);
    reply.raw = OK;
    expect(URL, "200 ok");
    tenant = 0;
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("calls");
    TCase *tcase = tcase_create("calls");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_set_timeout(tcase, 60);
    tcase_add_loop_test(tcase, every_response_ends_the_call, 0, ARRAY_LENGTH(responses));
    tcase_add_test(tcase, a_connection_is_reused_only_with_the_same_trust);
    tcase_add_test(tcase, a_service_resolves_to_a_ready_endpoint);
    tcase_add_test(tcase, a_server_that_hangs_does_not_delay_others);
    tcase_add_test(tcase, tenants_leave_connections_to_a_server_for_each_other);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed_count = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed_count == 0 ? 0 : 1;
}
