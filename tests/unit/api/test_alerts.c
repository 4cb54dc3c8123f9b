/* Tests /shoal/v1/alerts, and the way from a problem to a request, on a single agent. */
#include <check.h>
#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/bytes.h"
#include "tests/unit/api/client.h"
#include "tests/unit/core/existing_object.h"

#define ALERTS  "/shoal/v1/alerts"
#define HOOK    ALERTS "/hook"
#define SECRET  "https://chat.example/hooks/s3cret"
#define GENERIC "{\"url\":\"" SECRET "\"}"

static struct rig rig;
static struct response response;
static struct buf posted; /* The URL and the body of each request. */
static const struct error *outcome;

static void post(void *context, const char *url, struct bytes body,
                 void (*done)(void *user, const struct error *error), void *user)
{
    buf_printf(&posted, "%s %.*s\n", url, (int)body.size_bytes, (const char *)body.data);
    done(user, outcome);
}

static void again(const char *method, const char *url, const char *body, int status)
{
    response_free(&response);
    EXPECT(&rig, method, url, body, status, &response);
    ck_assert_ptr_null(strstr(response.text, "s3cret"));
    rig_turn(&rig, 10);
}

static void run(int seconds)
{
    while (seconds-- > 0)
        rig_turn(&rig, 1000);
}

static void setup(void)
{
    rig_init(&rig);
    rig.host.post = post;
    outcome = NULL;
}

static void teardown(void)
{
    response_free(&response);
    buf_fini(&posted);
    rig_fini(&rig);
}

#define EXPECT_HAS(text, part) ck_assert_msg(strstr(text, part) != NULL, "no %s in %s", part, text)

static const char *const invalid[] = {
    "{\"url\":\"chat.example/s3cret\"}",
    "{\"url\":\"https:///s3cret\"}",
    "{\"url\":\"https://user:s3cret@chat.example/\"}",
    "{\"url\":\"https://chat.example/s3cret\\r\\nHost: other\"}",
    "{\"url\":\"" SECRET "\",\"format\":\"mail\"}",
    "s3cret",
};

START_TEST(an_invalid_receiver_is_rejected)
{
    again("PUT", HOOK, invalid[_i], 422);
}
END_TEST

/* The URL is SECRET. */
#define VALUE "\"value\":{\"data\":{\"url\":\"aHR0cHM6Ly9jaGF0LmV4YW1wbGUvaG9va3MvczNjcmV0\"}}"
#define SAVED "\"cluster\":\"ffffffff\"," VALUE

START_TEST(a_cluster_does_not_restore_a_receiver_that_it_has_removed)
{
    again("POST", HOOK "/restore", "{\"cluster\":\"01234567\",\"overwrite\":true," VALUE "}", 200);
    EXPECT_HAS(response.text, "omitted");
    again("DELETE", HOOK, NULL, 404);
    again("POST", HOOK "/restore", "{" SAVED "}", 200);
    again("DELETE", HOOK, NULL, 200);
    again("POST", HOOK "/restore", "{" SAVED "}", 200);
    EXPECT_HAS(response.text, "omitted");
    again("DELETE", HOOK, NULL, 404);
}
END_TEST

START_TEST(a_restore_replaces_a_receiver_only_on_request)
{
    again("POST", HOOK "/restore", "{\"value\":{}}", 422);
    again("POST", HOOK "/restore", "{\"dryRun\":true," SAVED "}", 200);
    again("PUT", HOOK, "{\"url\":\"https://chat.example/other\"}", 200);
    again("POST", HOOK "/restore", "{" SAVED "}", 200);
    EXPECT_HAS(response.text, "skipped");
    again("POST", HOOK "/restore", "{\"overwrite\":true," SAVED "}", 200);
    again("POST", HOOK "/restore", "{" SAVED "}", 200);
    EXPECT_HAS(response.text, "unchanged");
    again("POST", HOOK "/test", NULL, 200);
    EXPECT_HAS(buf_text(&posted), SECRET " {");
}
END_TEST

START_TEST(the_url_is_stored_sealed)
{
    again("PUT", ALERTS "/Not.A.Label", GENERIC, 422);
    again("PUT", HOOK, GENERIC, 200);
    EXPECT_HAS(response.text, "\"origin\":\"https://chat.example\"");
    struct store_object object = existing_object(rig.core, "alerts.shoal.dev//receiver.hook");
    ck_assert(bytes_have_prefix(object.body, "{\"data\":{\"url\":\"!"));
    again("POST", HOOK "/test", NULL, 200);
    EXPECT_HAS(buf_text(&posted), SECRET " {");
    again("PUT", HOOK, "{\"url\":\"http://am:9093/\",\"format\":\"alertmanager\"}", 200);
    again("POST", HOOK "/test", NULL, 200);
    EXPECT_HAS(buf_text(&posted), "http://am:9093/api/v2/alerts [{");
    again("DELETE", HOOK, NULL, 200);
    again("POST", HOOK "/test", NULL, 404);
}
END_TEST

START_TEST(a_failing_receiver_is_a_problem)
{
    outcome = &(struct error){.code = ERROR_UNAVAILABLE, .message = "HTTP status 503"};
    again("PUT", HOOK, GENERIC, 200);
    rig_event(&rig, &(struct event){.kind = EVENT_PRESSURE, .payload = bytes_of_string("full")});
    run(70);
    EXPECT_HAS(buf_text(&posted), "/DiskPressure\",\"status\":\"firing\"");
    again("GET", "/shoal/v1/problems", NULL, 200);
    EXPECT_HAS(response.text, "alert receiver hook: alerts are not delivered: HTTP status 503");
    outcome = NULL;
    run(30);
    again("GET", ALERTS, NULL, 200);
    EXPECT_HAS(response.text, "\"firing\":1,\"pending\":0,\"error\":\"\",\"lastDeliveryTime\"");
}
END_TEST

START_TEST(a_pod_has_five_minutes_to_start)
{
    rig.pods_become = &(struct core_pod){.state = WIRE_ASSIGNMENT_STATE_STARTING};
    again("PUT", HOOK, GENERIC, 200);
    again("POST", DEPLOYMENTS, DEPLOYMENT("web", 2), 201);
    run(300);
    ck_assert_str_eq(buf_text(&posted), "");
    run(80);
    EXPECT_HAS(buf_text(&posted), "namespace/default/deployment/web/PodsNotReady");
    run(400);
    ck_assert_ptr_null(strstr(buf_text(&posted), "RolloutFailed"));
}
END_TEST

/* Announces the node n2 or n3, which then never responds. */
static void announce(uint8_t number, uint32_t incarnation)
{
    buf_auto_t payload = BUF_INIT;
    struct wire_member member;
    wire_member_init(&member);
    member.node = number;
    member.generation = 1;
    member.incarnation = incarnation;
    member.name = bytes_of_string(number == 2 ? "n2" : "n3");
    member.address =
        (struct wire_address){.ip = {[10] = 0xff, 0xff, 10, 0, 0, number}, .port = 7600};
    wire_put_member(&payload, &member);
    rig_datagram(&rig, member.node, bytes_of_buf(&payload));
}

/* Runs with two nodes, and with three, of which this one is then a minority. */
START_TEST(only_a_lasting_silence_causes_an_alert)
{
    again("PUT", HOOK, GENERIC, 200);
    for (uint32_t blip = 0; blip < 3; blip++) {
        for (uint8_t number = 2; number <= _i; number++)
            announce(number, blip);
        rig_skip(&rig, 50000);
    }
    ck_assert_str_eq(buf_text(&posted), "");
    rig_skip(&rig, 40000);
    EXPECT_HAS(buf_text(&posted), _i == 2 ? "n2/NodeDown" : "reaches only 1 of 3 nodes");
    ck_assert_ptr_null(strstr(buf_text(&posted), _i == 2 ? "FailoverPaused" : "NodeDown"));
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("api/alerts");
    TCase *tcase = tcase_create("api");
    tcase_set_timeout(tcase, 60);
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_loop_test(tcase, an_invalid_receiver_is_rejected, 0, ARRAY_LENGTH(invalid));
    tcase_add_test(tcase, a_restore_replaces_a_receiver_only_on_request);
    tcase_add_test(tcase, a_cluster_does_not_restore_a_receiver_that_it_has_removed);
    tcase_add_test(tcase, the_url_is_stored_sealed);
    tcase_add_test(tcase, a_failing_receiver_is_a_problem);
    tcase_add_test(tcase, a_pod_has_five_minutes_to_start);
    tcase_add_loop_test(tcase, only_a_lasting_silence_causes_an_alert, 2, 4);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
