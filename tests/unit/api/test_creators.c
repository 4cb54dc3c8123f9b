/* Tokens end with the people who created them, and with their namespace. */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/base64.h"
#include "base/json/list.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "tests/unit/api/client.h"
#include "tests/unit/core/existing_object.h"

#define ACCESS              "/shoal/v1/access"
#define SHOP                "/api/v1/namespaces/shop"
#define TOKENS              SHOP "/serviceaccounts/default/token"
#define DAY_MS              UINT64_C(86400000)
#define ADMIN_OF_SHOP(name) "{\"name\":\"" name "\",\"role\":\"admin\",\"namespace\":\"shop\"}"
#define TOKEN_SECRET(name)                                                                         \
    "{\"metadata\":{\"name\":\"" name                                                              \
    "\",\"annotations\":{\"kubernetes.io/service-account.name\":"                                  \
    "\"default\"}},\"type\":\"kubernetes.io/service-account-token\"}"

struct token {
    char text[2048];
};

static struct rig rig;
static struct response response;
static struct token bob;

/* Sends a request as root if `user` is NULL. */
static void call(const struct token *user, const char *method, const char *url, const char *body,
                 int status)
{
    response_free(&response);
    if (user == NULL)
        ask(&rig, method, url, NULL, body, &response);
    else
        ask_as(&rig, user->text, "", method, url, body, &response);
    ck_assert_msg(response.status == status, "%s %s: %s", method, url, response.text);
    rig_turn(&rig, 10);
}

static struct token token_in_response(void)
{
    struct token token;
    buf_auto_t text = BUF_INIT;
    base64_decode(at(&response, "data.token"), &text);
    TEXT_FORMAT(token.text, "%s%s%s", buf_text(&text), at(&response, "token"),
                at(&response, "status.token"));
    ck_assert_str_ne(token.text, "");
    return token;
}

static struct token obtain(const struct token *user, const char *url, const char *body)
{
    call(user, "POST", url, body, strstr(url, "/shoal/") != NULL ? 200 : 201);
    return token_in_response();
}

static bool works(const struct token *token)
{
    return ask_as(&rig, token->text, "", "GET", "/api", NULL, &response) != 401;
}

static void create_shop(void)
{
    call(NULL, "POST", "/api/v1/namespaces", "{\"metadata\":{\"name\":\"shop\"}}", 201);
    call(NULL, "POST", "/apis/rbac.authorization.k8s.io/v1/namespaces/shop/rolebindings",
         "{\"metadata\":{\"name\":\"b\"},\"roleRef\":{\"kind\":\"ClusterRole\",\"name\":\"edit\"},"
         "\"subjects\":[{\"kind\":\"ServiceAccount\",\"name\":\"default\"}]}",
         201);
}

static void recreate_shop(void)
{
    call(NULL, "DELETE", SHOP, NULL, 200);
    rig_skip(&rig, 60000);
    create_shop();
}

static void setup(void)
{
    rig_init(&rig);
    create_shop();
    bob = obtain(NULL, ACCESS, ADMIN_OF_SHOP("bob"));
    (void)obtain(NULL, ACCESS, ADMIN_OF_SHOP("carol"));
}

static void teardown(void)
{
    response_free(&response);
    rig_fini(&rig);
}

/* The ways in which one token yields another, for a first and a second step. */
static const struct {
    const char *url, *body[2];
    bool needs_credential; /* A service account cannot take this step. */
} steps[] = {
    {ACCESS, {ADMIN_OF_SHOP("first"), ADMIN_OF_SHOP("second")}, true},
    {ACCESS "/carol/token", {"", ""}, true},
    {TOKENS, {"{}", "{}"}, false},
    {SHOP "/secrets", {TOKEN_SECRET("first"), TOKEN_SECRET("second")}, false},
    {"/shoal/v1/session", {"", ""}, false},
};
#define STEPS_COUNT ((int)ARRAY_LENGTH(steps))

START_TEST(no_chain_of_tokens_survives_its_creator)
{
    const int a = _i / STEPS_COUNT, b = _i % STEPS_COUNT;
    const bool is_session = a == STEPS_COUNT - 1;
    if (is_session ? b == a : steps[b].needs_credential && !steps[a].needs_credential)
        return;
    const struct token carol = obtain(NULL, ACCESS "/carol/token", "");
    const struct token others = obtain(&carol, TOKENS, "{}");
    const struct token first = obtain(&bob, steps[a].url, steps[a].body[0]);
    const struct token second = obtain(&first, steps[b].url, steps[b].body[1]);
    ck_assert(works(&first) && works(&second));
    call(NULL, "DELETE", ACCESS "/bob", NULL, 200);
    (void)obtain(NULL, ACCESS, ADMIN_OF_SHOP("bob")); /* Someone else with the same name. */
    ck_assert(!works(&bob) && !works(&first) && !works(&second));
    ck_assert(works(&carol) && works(&others));
}
END_TEST

START_TEST(no_token_survives_its_namespace)
{
    const struct token token =
        obtain(_i % 2 == 0 ? NULL : &bob, steps[_i / 2].url, steps[_i / 2].body[0]);
    recreate_shop();
    ck_assert(!works(&token) && !works(&bob));
    call(NULL, "GET", ACCESS, NULL, 200);
    ck_assert_uint_eq(json_array_size(field_at(response.json, "items")), 0);
}
END_TEST

static void copy_credential(const char *name, struct buf *body)
{
    char key[100];
    TEXT_FORMAT(key, "accesses.shoal.dev//%s", name);
    struct store_object object = existing_object(rig.core, key);
    buf_append(body, object.body.data, object.body.size_bytes);
}

/* The other side of a partition has created it, so the deletion has missed it. */
START_TEST(a_credential_that_arrives_late_is_still_bound)
{
    buf_auto_t body = BUF_INIT;
    const struct token late = obtain(&bob, ACCESS, ADMIN_OF_SHOP("late"));
    copy_credential(_i == 0 ? "late" : "bob", &body);
    if (_i == 0)
        call(NULL, "DELETE", ACCESS "/bob", NULL, 200);
    else
        recreate_shop();
    rig_store(&rig, _i == 0 ? "accesses.shoal.dev//late" : "accesses.shoal.dev//bob",
              buf_text(&body));
    ck_assert(!works(&late) && !works(&bob));
    const struct token fresh =
        obtain(NULL, ACCESS, _i == 0 ? ADMIN_OF_SHOP("late") : ADMIN_OF_SHOP("bob"));
    ck_assert(works(&fresh) && !works(&late) && !works(&bob));
}
END_TEST

START_TEST(a_credential_without_ids_works_and_is_a_creator)
{
    buf_auto_t body = BUF_INIT;
    copy_credential("bob", &body);
    json_auto_t *old = json_loads(buf_text(&body), 0, NULL);
    ck_assert(json_object_del(old, "ids") == 0 && json_object_del(old, "namespaceUID") == 0 &&
              json_object_del(json_array_get(field_at(old, "tokens"), 0), "creators") == 0);
    char *text = json_dumps(old, JSON_COMPACT | JSON_SORT_KEYS);
    rig_store(&rig, "accesses.shoal.dev//bob", text);
    free(text);
    const struct token token = obtain(&bob, TOKENS, "{}");
    ck_assert(works(&token));
    if (_i == 0)
        call(NULL, "DELETE", ACCESS "/bob", NULL, 200);
    else
        recreate_shop();
    ck_assert(!works(&token) && !works(&bob));
}
END_TEST

START_TEST(a_revocation_reports_and_closes_what_depends_on_it)
{
    struct rig_connection watch;
    buf_auto_t header = BUF_INIT;
    const struct token helper = obtain(&bob, ACCESS, ADMIN_OF_SHOP("helper"));
    (void)obtain(&bob, ACCESS, ADMIN_OF_SHOP("ci"));
    const struct token adopted = obtain(NULL, ACCESS "/ci/token", "");
    buf_printf(&header, "Authorization: Bearer %s\r\n", obtain(&helper, TOKENS, "{}").text);
    rig_connect_as(&rig, &watch, RIG_GUARDED);
    put_request(&watch, "GET", SHOP "/secrets?watch=true", buf_text(&header), "");
    call(NULL, "GET", ACCESS "/bob/dependents", NULL, 200);
    ck_assert(json_list_has(field_at(response.json, "ended"), "helper"));
    ck_assert(json_list_has(field_at(response.json, "reduced"), "ci"));
    ck_assert(works(&helper) && !watch.aborted);
    call(NULL, "DELETE", ACCESS "/bob", NULL, 200);
    ck_assert(watch.aborted && works(&adopted));
    call(NULL, "DELETE", ACCESS "/helper", NULL, 404);
    rig_hang_up(&watch);
}
END_TEST

START_TEST(a_forwarded_request_keeps_its_creators)
{
    struct rig_connection tunnel;
    rig_connect_as(&rig, &tunnel, RIG_PEER);
    put_request(&tunnel, "POST", SHOP "/secrets",
                "Shoal-User: edit shop x\r\nShoal-Creators: 12ab\r\n", TOKEN_SECRET("t"));
    rig_turn(&rig, 10);
    rig_hang_up(&tunnel);
    call(NULL, "GET", SHOP "/secrets/t", NULL, 200);
    const struct token token = token_in_response();
    ck_assert(!works(&token));
}
END_TEST

START_TEST(a_chain_cannot_outgrow_its_record)
{
    struct token last = bob;
    char body[100];
    for (int i = 1; i <= 8; i++) {
        TEXT_FORMAT(body, ADMIN_OF_SHOP("u%d"), i);
        call(&last, "POST", ACCESS, body, i < 8 ? 200 : 403);
        last = i < 8 ? token_in_response() : last;
    }
    call(&last, "POST", ACCESS "/u7/token", "", 200);
    call(NULL, "DELETE", ACCESS "/bob", NULL, 200);
    ck_assert(!works(&last));
}
END_TEST

START_TEST(what_an_expired_credential_has_created_keeps_working)
{
    const struct token ci =
        obtain(&bob, ACCESS,
               "{\"name\":\"ci\",\"role\":\"view\",\"namespace\":\"shop\",\"ttlSeconds\":9000000}");
    rig.now.wall_ms += 60 * DAY_MS;
    (void)obtain(NULL, ACCESS, ADMIN_OF_SHOP("new")); /* Removes the expired credentials. */
    call(NULL, "DELETE", ACCESS "/carol", NULL, 404);
    ck_assert(works(&ci) && !works(&bob));
    const struct token neighbor =
        obtain(NULL, ACCESS, "{\"name\":\"eve\",\"role\":\"admin\",\"namespace\":\"default\"}");
    call(&neighbor, "POST", ACCESS,
         "{\"name\":\"bob\",\"role\":\"view\",\"namespace\":\"default\"}", 409);
    (void)obtain(NULL, ACCESS, ADMIN_OF_SHOP("bob"));
    ck_assert(works(&ci));
}
END_TEST

START_TEST(a_restore_keeps_the_chain_and_follows_the_namespace)
{
    static const char *const names[] = {"ci", "bob"};
    struct buf saved[2] = {BUF_INIT, BUF_INIT};
    const struct token old_bob = bob, ci = obtain(&bob, ACCESS, ADMIN_OF_SHOP("ci"));
    for (size_t i = 0; i < 2; i++) {
        buf_append_text(&saved[i], "{\"cluster\":\"ffffffff\",\"value\":");
        copy_credential(names[i], &saved[i]);
        buf_append_text(&saved[i], "}");
    }
    recreate_shop();
    bob = obtain(NULL, ACCESS, ADMIN_OF_SHOP("bob"));
    const struct token recent = obtain(&bob, TOKENS, "{}");
    call(NULL, "POST", ACCESS "/ci/restore", buf_text(&saved[0]), 200);
    call(NULL, "POST", ACCESS "/bob/restore", buf_text(&saved[1]), 200);
    ck_assert(works(&ci) && works(&old_bob) && works(&recent));
    call(NULL, "DELETE", ACCESS "/bob", NULL, 200);
    ck_assert(!works(&ci) && !works(&recent));
    buf_fini(&saved[0]);
    buf_fini(&saved[1]);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("api/creators");
    TCase *tcase = tcase_create("creators");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_loop_test(tcase, no_chain_of_tokens_survives_its_creator, 0,
                        STEPS_COUNT * STEPS_COUNT);
    tcase_add_loop_test(tcase, no_token_survives_its_namespace, 0, 2 * (STEPS_COUNT - 1));
    tcase_add_loop_test(tcase, a_credential_that_arrives_late_is_still_bound, 0, 2);
    tcase_add_loop_test(tcase, a_credential_without_ids_works_and_is_a_creator, 0, 2);
    tcase_add_test(tcase, a_revocation_reports_and_closes_what_depends_on_it);
    tcase_add_test(tcase, a_forwarded_request_keeps_its_creators);
    tcase_add_test(tcase, a_chain_cannot_outgrow_its_record);
    tcase_add_test(tcase, what_an_expired_credential_has_created_keeps_working);
    tcase_add_test(tcase, a_restore_keeps_the_chain_and_follows_the_namespace);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
