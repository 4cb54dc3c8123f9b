/* Tests browser sessions, and the headers with which the dashboard is served. */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/base64.h"
#include "base/bytes.h"
#include "base/text.h"
#include "tests/unit/api/client.h"

#define SESSION     "/shoal/v1/session"
#define TOKEN_BYTES 2048
#define HOUR_MS     UINT64_C(3600000)

static struct rig rig;
static struct response response;
static char credential[TOKEN_BYTES], session[TOKEN_BYTES];

static void as_admin(const char *method, const char *url, const char *body, int status)
{
    response_free(&response);
    EXPECT(&rig, method, url, body, status, &response);
    rig_turn(&rig, 10);
}

static int as(const char *token, const char *method, const char *url)
{
    return ask_as(&rig, token, "", method, url, NULL, &response);
}

static void keep(const char *field, char ret_token[static TOKEN_BYTES])
{
    snprintf(ret_token, TOKEN_BYTES, "%s", at(&response, field));
}

static void log_in(const char *token, const char *url, char ret_session[static TOKEN_BYTES])
{
    ck_assert_msg(as(token, "POST", url) == 200, "%s", response.text);
    keep("token", ret_session);
}

static void let_pass(uint64_t ms)
{
    rig.now.wall_ms += ms;
    rig_turn(&rig, 10);
}

static void setup(void)
{
    rig_init(&rig);
    as_admin("POST", "/shoal/v1/access",
             "{\"name\":\"alice\",\"role\":\"edit\",\"namespace\":\"default\"}", 200);
    keep("token", credential);
    log_in(credential, SESSION, session);
}

static void teardown(void)
{
    response_free(&response);
    rig_fini(&rig);
}

START_TEST(a_session_has_the_permissions_of_its_token)
{
    ck_assert_ptr_null(strstr(session, credential));
    ck_assert_int_eq(as(session, "GET", PODS), 200);
    ck_assert_int_eq(as(session, "GET", "/api/v1/pods"), 403);
    ck_assert_int_eq(as(session, "GET", SESSION), 200);
    ck_assert_str_eq(at(&response, "user"), "alice");
    ck_assert_ptr_null(strstr(response.head, "Set-Cookie"));
}
END_TEST

START_TEST(a_session_ends)
{
    struct rig_connection watch;
    char header[TOKEN_BYTES + 32];
    TEXT_FORMAT(header, "Authorization: Bearer %s\r\n", session);
    rig_connect_as(&rig, &watch, RIG_GUARDED);
    put_request(&watch, "GET", PODS "?watch=1", header, "");
    rig_turn(&rig, 10);
    ck_assert(!watch.aborted);
    if (_i == 0)
        ck_assert_int_eq(as(session, "DELETE", SESSION), 200);
    else if (_i == 1)
        as_admin("DELETE", "/shoal/v1/access/alice", NULL, 200);
    let_pass(_i == 2 ? 12 * HOUR_MS : 0);
    ck_assert(watch.aborted);
    rig_hang_up(&watch);
    ck_assert_int_eq(as(session, "GET", PODS), 401);
    ck_assert_int_eq(as(credential, "GET", PODS), _i == 1 ? 401 : 200);
}
END_TEST

START_TEST(a_logout_is_acknowledged_although_it_ends_its_own_token)
{
    struct rig_connection connection;
    char header[TOKEN_BYTES + 32];
    TEXT_FORMAT(header, "Authorization: Bearer %s\r\n", session);
    rig.disk_is_slow = true;
    rig_connect_as(&rig, &connection, RIG_GUARDED);
    put_request(&connection, "DELETE", SESSION, header, "");
    rig_turn(&rig, 10);
    ck_assert(!connection.aborted);
    rig_hang_up(&connection);
}
END_TEST

START_TEST(a_session_ends_with_its_service_account)
{
    static const char accounts[] = "/api/v1/namespaces/default/serviceaccounts";
    as_admin("POST", accounts, "{\"metadata\":{\"name\":\"ci\"}}", 201);
    as_admin("POST", "/api/v1/namespaces/default/serviceaccounts/ci/token", "{\"spec\":{}}", 201);
    keep("status.token", credential);
    log_in(credential, SESSION, session);
    ck_assert_int_eq(as(session, "GET", SESSION), 200);
    ck_assert_str_eq(at(&response, "user"), "system:serviceaccount:default:ci");
    if (_i == 0)
        as_admin("DELETE", "/api/v1/namespaces/default/serviceaccounts/ci", NULL, 200);
    else
        let_pass(2 * HOUR_MS);
    ck_assert_int_eq(as(session, "GET", SESSION), 401);
}
END_TEST

START_TEST(a_session_cannot_be_extended_forged_or_sent_to_a_pod)
{
    char forged[TOKEN_BYTES];
    ck_assert_int_eq(as(session, "POST", SESSION), 400);
    ck_assert_int_eq(as(session, "POST", SESSION "?link=true"), 400);
    ck_assert_int_eq(as(credential, "GET", PODS "/web/proxy/"), 404);
    ck_assert_int_eq(as(session, "GET", PODS "/web/proxy/"), 401);
    for (size_t i = 0; session[i] != '\0'; i++) {
        memcpy(forged, session, sizeof(forged));
        forged[i] = '\0';
        ck_assert_int_eq(as(forged, "GET", PODS), 401);
    }
    memcpy(forged, session, sizeof(forged));
    forged[strlen(forged) / 2] ^= 1;
    ck_assert_int_eq(as(forged, "GET", PODS), 401);
}
END_TEST

START_TEST(a_link_starts_one_session_and_nothing_else)
{
    char link[TOKEN_BYTES];
    as_admin("POST", SESSION "?link=true", NULL, 200);
    keep("token", link);
    ck_assert_int_eq(as(link, "GET", PODS), 401);
    ck_assert_int_eq(as(link, "POST", SESSION "?link=true"), 400);
    log_in(link, SESSION, session);
    ck_assert_int_eq(as(link, "POST", SESSION), 401);
    ck_assert_int_eq(as(session, "GET", "/api/v1/nodes"), 200);
    log_in(credential, SESSION "?link=true", link);
    log_in(link, SESSION, session);
    ck_assert_int_eq(as(session, "GET", "/api/v1/nodes"), 403);
    log_in(credential, SESSION "?link=true", link);
    let_pass(HOUR_MS / 12);
    ck_assert_int_eq(as(link, "POST", SESSION), 401);
}
END_TEST

/* Whoever has the old key could otherwise forge a session for any open slot. Fails without
 * issuer_follow_keys() in credentials_on_step(). */
START_TEST(a_session_ends_with_its_authority_key)
{
    static const char *const steps[] = {"install\"", "use\",\"id\":2", "overlap\"", "overlap\""};
    struct rig_connection watch;
    char later[TOKEN_BYTES], header[TOKEN_BYTES + 32], body[64];
    TEXT_FORMAT(header, "Authorization: Bearer %s\r\n", session);
    rig_connect_as(&rig, &watch, RIG_GUARDED);
    put_request(&watch, "GET", PODS "?watch=1", header, "");
    for (size_t i = 0; i < ARRAY_LENGTH(steps); i++) {
        TEXT_FORMAT(body, "{\"action\":\"%s}", steps[i]);
        as_admin("POST", "/shoal/v1/keys", body, 200);
        ck_assert_int_eq(as(session, "GET", PODS), 200);
    }
    ck_assert(!watch.aborted);
    log_in(credential, SESSION, later);
    as_admin("POST", "/shoal/v1/keys", "{\"action\":\"retire\"}", 200);
    ck_assert_int_eq(as(session, "GET", PODS), 401);
    ck_assert(watch.aborted);
    rig_hang_up(&watch);
    ck_assert_int_eq(as(later, "GET", PODS), 200);
}
END_TEST

START_TEST(logins_replace_the_oldest_session_of_their_user)
{
    char latest[TOKEN_BYTES];
    size_t slots_count = 0;
    for (int i = 0; i < 20; i++) {
        ck_assert_int_eq(as(session, "GET", PODS), i < 8 ? 200 : 401);
        let_pass(2000);
        log_in(credential, SESSION, latest);
    }
    CORE_OBJECTS_FOREACH (object, rig.core, "sessions.shoal.dev/")
        ++slots_count;
    ck_assert_uint_eq(slots_count, 8);
}
END_TEST

/* Even a pod's default token may log in, and every login is a write to all nodes. */
START_TEST(logins_are_throttled)
{
    static const char *const urls[] = {SESSION, SESSION "?link=true", SESSION};
    char latest[TOKEN_BYTES];
    for (int i = 1; i < 8; i++) {
        log_in(credential, urls[_i], latest);
        if (_i == 2)
            ck_assert_int_eq(as(latest, "DELETE", SESSION), 200);
    }
    ck_assert_int_eq(as(credential, "POST", urls[_i]), 429);
    ck_assert_int_eq(as(session, "GET", PODS), 200);
    as_admin("POST", SESSION, NULL, 200);
    let_pass(10000);
    log_in(credential, urls[_i], latest);
}
END_TEST

START_TEST(impersonation_does_not_outlive_the_session)
{
    struct rig_connection watch;
    char header[TOKEN_BYTES + 64];
    as_admin("POST", SESSION, NULL, 200);
    TEXT_FORMAT(header, "Authorization: Bearer %s\r\nImpersonate-User: alice\r\n",
                at(&response, "token"));
    rig_connect_as(&rig, &watch, RIG_GUARDED);
    put_request(&watch, "GET", PODS "?watch=1", header, "");
    rig_turn(&rig, 10);
    ck_assert(!watch.aborted);
    let_pass(12 * HOUR_MS);
    ck_assert(watch.aborted);
    rig_hang_up(&watch);
}
END_TEST

START_TEST(a_websocket_offers_its_token_as_a_subprotocol)
{
    struct buf headers = BUF_INIT;
    buf_append_text(&headers, "Sec-WebSocket-Key: x\r\nSec-WebSocket-Protocol: "
                              "base64url.bearer.authorization.k8s.io.");
    base64url_encode(bytes_of_string(session), &headers);
    buf_append_text(&headers, ", v4.channel.k8s.io\r\n");
    ck_assert_int_eq(ask_as(&rig, NULL, buf_text(&headers), "GET", PODS, NULL, &response), 200);
    buf_fini(&headers);
}
END_TEST

START_TEST(users_learn_only_their_own_namespaces)
{
    static const char *const names[] = {"lab", "shop"}, *const users[] = {"alice", "bob"};
    char url[100], body[300];
    for (size_t i = 0; i < 2; i++) {
        TEXT_FORMAT(body, "{\"metadata\":{\"name\":\"%s\"}}", names[i]);
        as_admin("POST", "/api/v1/namespaces", body, 201);
        TEXT_FORMAT(url, "/apis/rbac.authorization.k8s.io/v1/namespaces/%s/rolebindings", names[i]);
        TEXT_FORMAT(body,
                    "{\"metadata\":{\"name\":\"x\"},\"subjects\":[{\"kind\":\"User\",\"name\":"
                    "\"%s\"}],\"roleRef\":{\"kind\":\"ClusterRole\",\"name\":\"view\"}}",
                    users[i]);
        as_admin("POST", url, body, 201);
    }
    ck_assert_int_eq(as(session, "GET", SESSION), 200); /* Alice is confined to her namespace. */
    ck_assert_ptr_nonnull(strstr(response.text, "\"namespaces\":[\"default\"]"));
    as_admin("POST", "/shoal/v1/access", "{\"name\":\"bob\",\"role\":\"none\"}", 200);
    keep("token", credential);
    ck_assert_int_eq(as(credential, "GET", SESSION), 200);
    ck_assert_ptr_nonnull(strstr(response.text, "\"namespaces\":[\"shop\"]"));
}
END_TEST

START_TEST(the_page_is_public_and_confined)
{
    ck_assert_int_eq(as(NULL, "GET", "/dashboard/"), 200);
    ck_assert_ptr_nonnull(strstr(response.head, "script-src 'self';"));
    ck_assert_ptr_nonnull(strstr(response.head, "frame-ancestors 'none'"));
    ck_assert_int_eq(as(NULL, "GET", "/dashboard/app.js"), 200);
    ck_assert_int_eq(as(NULL, "GET", "/dashboard/other.js"), 404);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("api/sessions");
    TCase *tcase = tcase_create("sessions");
    tcase_set_timeout(tcase, 60);
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_test(tcase, a_session_has_the_permissions_of_its_token);
    tcase_add_loop_test(tcase, a_session_ends, 0, 3);
    tcase_add_test(tcase, a_logout_is_acknowledged_although_it_ends_its_own_token);
    tcase_add_loop_test(tcase, a_session_ends_with_its_service_account, 0, 2);
    tcase_add_test(tcase, a_session_cannot_be_extended_forged_or_sent_to_a_pod);
    tcase_add_test(tcase, a_link_starts_one_session_and_nothing_else);
    tcase_add_test(tcase, a_session_ends_with_its_authority_key);
    tcase_add_test(tcase, logins_replace_the_oldest_session_of_their_user);
    tcase_add_loop_test(tcase, logins_are_throttled, 0, 3);
    tcase_add_test(tcase, impersonation_does_not_outlive_the_session);
    tcase_add_test(tcase, a_websocket_offers_its_token_as_a_subprotocol);
    tcase_add_test(tcase, users_learn_only_their_own_namespaces);
    tcase_add_test(tcase, the_page_is_public_and_confined);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
