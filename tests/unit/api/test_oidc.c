/* Tests the tokens of an OpenID Connect provider, and how its keys are fetched. */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/base64.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "base/text.h"
#include "jwt/jwt.h"
#include "model/encoding/json_field.h"
#include "tests/unit/api/client.h"

#define OIDC         "/shoal/v1/oidc"
#define ISSUER       "https://id.example/realm"
#define WHOAMI       "/apis/authentication.k8s.io/v1/selfsubjectreviews"
#define RBAC         "/apis/rbac.authorization.k8s.io/v1"
#define HOUR_MS      UINT64_C(3600000)
#define REDIRECT(to) "HTTP/1.1 301 Moved\r\nLocation: " to "\r\nContent-Length: 0\r\n\r\n"

static struct rig rig;
static struct response response;
static struct jwt_key *keys[2];
static struct buf token;
static struct {
    size_t key_index, fetches_count;
    const char *issuer, *redirect;
    bool is_down;
} provider;

/* Parses JSON that has single quotes. */
static json_t *parse(const char *text)
{
    buf_auto_t copy = BUF_INIT;
    for (; *text != '\0'; text++)
        buf_append_byte(&copy, (uint8_t)(*text == '\'' ? '"' : *text));
    json_t *json = json_loads(buf_text(&copy), JSON_ALLOW_NUL, NULL);
    ck_assert_msg(json != NULL, "%s", buf_text(&copy));
    return json;
}

static void as_admin(const char *method, const char *url, json_t *body, int status)
{
    char *text = body != NULL ? json_dumps(body, 0) : NULL;
    response_free(&response);
    EXPECT(&rig, method, url, text, status, &response);
    free(text);
    json_decref(body);
    rig_turn(&rig, 100);
}

static void serve(const struct fake_request *request, struct fake_response *reply)
{
    if (provider.is_down) {
        reply->failure = "refused";
    } else if (string_equal(request->target, "/realm/.well-known/openid-configuration")) {
        reply->raw = provider.redirect;
    } else if (string_equal(request->target, "/moved")) {
        provider.fetches_count++;
        reply->json =
            json_pack("{s:s, s:s, s:s, s:s}", "issuer", provider.issuer, "jwks_uri",
                      "https://keys.example/keys?a=b", "token_endpoint",
                      "https://token.example:8443/a", "authorization_endpoint", "javascript:a");
    } else {
        ck_assert_str_eq(request->target, "/keys?a=b");
        reply->json = jwt_keys_publish(&(struct jwt_keys){{keys[provider.key_index]}, 1});
    }
    reply->delay_ms = 5;
}

static void configure(const char *changes, int status)
{
    json_t *settings =
        parse("{'issuerURL': '" ISSUER "', 'clientID': 'shoal', 'groupsClaim': 'groups'}");
    json_object_update_new(settings, parse(changes));
    as_admin("PUT", OIDC, settings, status);
}

static void sign(size_t key_index, const char *changes)
{
    json_auto_t *claims =
        parse("{'iss': '" ISSUER "', 'aud': 'shoal', 'sub': 'ann', 'groups': ['dev']}");
    json_object_set_new(claims, "exp",
                        json_integer((json_int_t)((rig.now.wall_ms + HOUR_MS) / 1000)));
    json_object_update_new(claims, parse(changes));
    buf_clear(&token);
    jwt_sign(keys[key_index], claims, &token);
}

static int as_user(const char *method, const char *url)
{
    return ask_as(&rig, buf_text(&token), "", method, url,
                  string_equal(method, "POST") ? "{}" : NULL, &response);
}

static void bind_group(const char *url, const char *role, const char *group)
{
    as_admin("POST", url,
             json_pack("{s:{s:s}, s:{s:s, s:s, s:s}, s:[{s:s, s:s}]}", "metadata", "name", role,
                       "roleRef", "apiGroup", "rbac.authorization.k8s.io", "kind", "ClusterRole",
                       "name", role, "subjects", "kind", "Group", "name", group),
             201);
}

static void setup(void)
{
    rig_init(&rig);
    rig.https.serve = serve;
    provider = (typeof(provider)){.issuer = ISSUER, .redirect = REDIRECT("/moved")};
    for (uint8_t i = 0; i < 2; i++)
        keys[i] = jwt_key_derive((uint8_t[JWT_SEED_BYTES]){i});
    configure("{}", 200);
    sign(0, "{}");
}

static void teardown(void)
{
    response_free(&response);
    rig_fini(&rig);
    buf_fini(&token);
    jwt_key_free(keys[0]);
    jwt_key_free(keys[1]);
}

#define BARE  "{'usernamePrefix': '-'}"
#define EMAIL "{'usernameClaim': 'email'}"

/* The expected user and groups, or NULL if the token must be rejected. */
static const struct {
    const char *settings, *claims, *user;
} mappings[] = {
    {"{}", "{}", ISSUER "#ann dev"},
    {"{'usernamePrefix': 'a:', 'groupsPrefix': 'b:'}", "{'groups': 'one'}", "a:ann b:one"},
    {BARE, "{'aud': ['other', 'shoal'], 'groups': null, 'exp': 1e300}", "ann"},
    {BARE, "{'groups': ['system:masters', 'shoal:a', ' b', 'c\\r\\nd', '', 'e, f']}", "ann e, f"},
    {"{'usernamePrefix': '-', 'groupsPrefix': 'sys'}", "{'groups': ['tem:masters']}", "ann"},
    {"{'usernamePrefix': '-', 'groupsClaim': ''}", "{'': ['a']}", "ann"},
    {EMAIL, "{'email': 'a@b', 'email_verified': true}", "a@b dev"},
    {EMAIL, "{'email': 'a@b'}", "a@b dev"},
    {EMAIL, "{'email': 'a@b', 'email_verified': false}", NULL},
    {EMAIL, "{'email': 'a@b', 'email_verified': 'true'}", NULL},
    {EMAIL, "{}", NULL},
    {"{'requiredClaims': {'hd': 'a'}}", "{'hd': 'a'}", ISSUER "#ann dev"},
    {"{'requiredClaims': {'hd': 'a'}}", "{'hd': 'b'}", NULL},
    {"{'requiredClaims': {'hd': 'a'}}", "{}", NULL},
    {BARE, "{'sub': 'system:serviceaccount:default:default'}", NULL},
    {BARE, "{'sub': 'shoal:namespace:a:b'}", NULL},
    {BARE, "{'sub': 'root'}", NULL},
    {BARE, "{'sub': ' root'}", NULL},
    {BARE, "{'sub': 'a\\u0000b'}", NULL},
    {"{'usernamePrefix': 'sys'}", "{'sub': 'tem:a'}", NULL},
    {"{}", "{'iss': '" ISSUER "/'}", NULL},
    {"{}", "{'aud': 'other'}", NULL},
    {"{}", "{'aud': []}", NULL},
    {"{}", "{'exp': 1}", NULL},
    {"{}", "{'exp': null}", NULL},
    {"{}", "{'nbf': 4000000000}", NULL},
    {"{}", "{'sub': 1}", NULL},
    {"{}", "{'groups': [1]}", NULL},
};

START_TEST(claims_are_mapped_to_a_user)
{
    buf_auto_t user = BUF_INIT;
    configure(mappings[_i].settings, 200);
    sign(0, mappings[_i].claims);
    ck_assert_int_eq(as_user("POST", WHOAMI), mappings[_i].user != NULL ? 201 : 401);
    const json_t *groups = json_object_get(
        json_object_get(json_object_get(response.json, "status"), "userInfo"), "groups");
    buf_append_text(&user, at(&response, "status.userInfo.username"));
    for (size_t i = 1; i + 1 < json_array_size(groups);
         i++) /* Without those that all users have. */
        buf_printf(&user, " %s", json_string_value(json_array_get(groups, i)));
    ck_assert_str_eq(buf_text(&user), mappings[_i].user != NULL ? mappings[_i].user : "");
}
END_TEST

START_TEST(too_many_groups_are_rejected)
{
    for (int count = 127; count <= 128; count++) {
        buf_auto_t claims = BUF_INIT;
        for (int i = 0; i < count; i++)
            buf_printf(&claims, "%s'%d'", i == 0 ? "{'groups': [" : ",", i);
        buf_append_text(&claims, "]}");
        sign(0, buf_text(&claims));
        ck_assert_int_eq(as_user("GET", PODS), count == 127 ? 403 : 401);
    }
    ck_assert_ptr_nonnull(strstr(response.text, "128 groups"));
}
END_TEST

START_TEST(groups_get_their_roles_from_bindings)
{
    ck_assert_int_eq(as_user("GET", PODS), 403);
    bind_group(RBAC "/namespaces/default/rolebindings", "view", "dev");
    ck_assert_int_eq(as_user("GET", PODS), 200);
    ck_assert_int_eq(as_user("GET", "/api/v1/namespaces/kube-system/pods"), 403);
    ck_assert_int_eq(as_user("DELETE", OIDC), 403);
    bind_group(RBAC "/clusterrolebindings", "cluster-admin", "ops");
    sign(0, "{'groups': ['ops']}");
    ck_assert_int_eq(as_user("GET", "/shoal/v1/access"), 200);
}
END_TEST

START_TEST(a_peer_passes_the_groups_on)
{
    struct rig_connection connection;
    bind_group(RBAC "/namespaces/default/rolebindings", "view", "a, b");
    rig_connect_as(&rig, &connection, RIG_PEER);
    put_request(&connection, "GET", PODS, "Shoal-User: none * ann\r\nShoal-Groups: c,a%2C%20b\r\n",
                "");
    rig_turn(&rig, 10);
    response_free(&response);
    take_response(&connection, &response);
    ck_assert_int_eq(response.status, 200);
    rig_hang_up(&connection);
    ck_assert_int_eq(
        ask_as(&rig, buf_text(&token), "Shoal-Groups: a%2C%20b\r\n", "GET", PODS, NULL, &response),
        403);
}
END_TEST

static bool review_allows(const char *groups)
{
    json_t *review = parse("{'spec': {'user': 'ann', 'resourceAttributes': {'verb': 'list', "
                           "'resource': 'pods', 'namespace': 'default'}}}");
    json_object_set_new(json_object_get(review, "spec"), "groups", parse(groups));
    as_admin("POST", "/apis/authorization.k8s.io/v1/subjectaccessreviews", review, 201);
    return json_is_true(json_object_get(json_object_get(response.json, "status"), "allowed"));
}

START_TEST(a_user_does_not_get_the_role_of_a_credential_with_the_same_name)
{
    configure(BARE, 200);
    as_admin("POST", "/shoal/v1/access", parse("{'name': 'ann', 'role': 'admin'}"), 200);
    bind_group(RBAC "/namespaces/default/rolebindings", "view", "ops");
    ck_assert_int_eq(as_user("GET", PODS), 403);
    ck_assert(review_allows("[]"));
    ck_assert(!review_allows("['shoal:oidc', 'dev']"));
    ck_assert(review_allows("['shoal:oidc', 'ops']"));
}
END_TEST

/* The first round follows the node's own fetch at once. */
START_TEST(an_unknown_key_causes_one_fetch)
{
    rig_skip(&rig, _i == 0 ? 0 : 10000);
    provider.key_index = 1;
    sign(1, "{}");
    ck_assert_int_eq(as_user("POST", WHOAMI), 503);
    ck_assert_ptr_nonnull(strstr(response.head, "Retry-After"));
    rig_turn(&rig, 100);
    ck_assert_int_eq(as_user("POST", WHOAMI), 201);
    sign(0, "{}");
    for (int i = 0; i < 9; i++, rig_skip(&rig, 1000))
        ck_assert_int_eq(as_user("POST", WHOAMI), 401);
    ck_assert_uint_eq(provider.fetches_count, 2);
}
END_TEST

START_TEST(keys_outlast_an_outage_but_not_their_withdrawal)
{
    struct rig_connection watch;
    buf_auto_t header = BUF_INIT;
    bind_group(RBAC "/namespaces/default/rolebindings", "view", "dev");
    provider.is_down = true;
    rig_skip(&rig, HOUR_MS / 6 - 1000);
    rig_turn(&rig, 1100);
    ck_assert_int_eq(as_user("GET", PODS), 200);
    as_admin("GET", OIDC, NULL, 200);
    ck_assert_ptr_nonnull(strstr(at(&response, "error"), "refused"));
    buf_printf(&header, "Authorization: Bearer %s\r\n", buf_text(&token));
    rig_connect_as(&rig, &watch, RIG_GUARDED);
    put_request(&watch, "GET", PODS "?watch=true", buf_text(&header), "");
    rig_turn(&rig, 10);
    ck_assert(!watch.close_asked && !watch.aborted);
    provider.is_down = false;
    provider.key_index = 1;
    rig_skip(&rig, 9000);
    rig_turn(&rig, 2000);
    ck_assert(watch.close_asked || watch.aborted);
    ck_assert_int_eq(as_user("GET", PODS), 401);
    rig_hang_up(&watch);
}
END_TEST

START_TEST(a_failing_fetch_is_a_problem)
{
    for (int i = 0; i < 3; i++) {
        provider.is_down = i == 1;
        rig_skip(&rig, HOUR_MS / 6);
        rig_turn(&rig, 1100);
        as_admin("GET", "/shoal/v1/problems", NULL, 200);
        ck_assert((strstr(response.text, "ProviderUnreachable") != NULL) == provider.is_down);
    }
}
END_TEST

START_TEST(a_session_ends_with_the_provider)
{
    ck_assert_int_eq(as_user("POST", "/shoal/v1/session"), 200);
    ck_assert_ptr_nonnull(
        strstr(response.text, "session~_oidc.")); /* Not an administrators' slot. */
    buf_clear(&token);
    buf_append_text(&token, at(&response, "token"));
    ck_assert_int_eq(as_user("POST", WHOAMI), 201);
    ck_assert_ptr_nonnull(strstr(response.text, "\"dev\""));
    as_admin("DELETE", OIDC, NULL, 200);
    ck_assert_int_eq(as_user("POST", WHOAMI), 401);
}
END_TEST

START_TEST(the_metadata_is_not_trusted)
{
    ck_assert_int_eq(ask_as(&rig, NULL, "", "GET", OIDC, NULL, &response), 200);
    ck_assert_str_eq(at(&response, "login.clientID"), "shoal");
    ck_assert(strstr(response.text, "javascript") == NULL &&
              strstr(response.text, "settings") == NULL);
    ck_assert_int_eq(ask_as(&rig, NULL, "", "GET", "/dashboard", NULL, &response), 200);
    ck_assert_ptr_nonnull(
        strstr(response.head, "connect-src 'self' https://token.example:8443\r\n"));
    as_admin("DELETE", OIDC, NULL, 200);
    provider.issuer = "https://other.example";
    configure("{}", 200);
    ck_assert_int_eq(as_user("POST", WHOAMI), 401);
}
END_TEST

START_TEST(redirects_are_limited_and_need_https)
{
    provider.redirect = _i == 0 ? REDIRECT("http://id.example/moved")
                                : REDIRECT(ISSUER "/.well-known/openid-configuration");
    configure("{}", 200);
    as_admin("GET", OIDC, NULL, 200);
    ck_assert_ptr_nonnull(strstr(at(&response, "error"), "status 301"));
}
END_TEST

/* ---- What users create */

#define ACCESS   "/shoal/v1/access"
#define ACCOUNTS "/api/v1/namespaces/default/serviceaccounts"
#define ANN      "{'email': 'ann@b', 'groups': ['ops']}"
#define TOKEN_SECRET                                                                               \
    "{'metadata': {'name': 's', 'annotations': {'kubernetes.io/service-account.name': 'robot'}}, " \
    "'type': 'kubernetes.io/service-account-token'}"

static void post(const struct buf *as, const char *url, const char *body, struct buf *ret_token)
{
    json_auto_t *json = parse(body);
    MEM_AUTO char *text = json_dumps(json, 0);
    ck_assert_msg(ask_as(&rig, buf_text(as), "", "POST", url, text, &response) / 100 == 2, "%s",
                  response.text);
    buf_printf(ret_token, "%s%s", at(&response, "token"), at(&response, "status.token"));
    base64_decode(at(&response, "data.token"), ret_token);
}

static bool is_valid(const struct buf *as)
{
    return ask_as(&rig, buf_text(as), "", "POST", WHOAMI, "{}", &response) == 201;
}

static void log_in_later(void)
{
    char claims[128];
    rig_skip(&rig, 62000);
    TEXT_FORMAT(claims, "{'email': 'ann@b', 'groups': ['ops'], 'iat': %llu}",
                (unsigned long long)rig.now.wall_ms / 1000);
    sign(0, claims);
}

static void admit_ann(void)
{
    configure("{'usernameClaim': 'email', 'usernamePrefix': 'oidc:'}", 200);
    bind_group(RBAC "/clusterrolebindings", "cluster-admin", "ops");
    as_admin("POST", ACCOUNTS, parse("{'metadata': {'name': 'robot'}}"), 201);
    sign(0, ANN);
}

START_TEST(a_revocation_ends_what_the_user_has_created)
{
    struct buf made[3][4] = {0};
    buf_auto_t other = BUF_INIT;
    admit_ann();
    sign(0, "{'email': 'bob@b', 'groups': ['ops']}");
    post(&token, ACCOUNTS "/robot/token", "{}", &other);
    for (int round = 0; round < 3; round++) {
        log_in_later();
        post(&token, ACCOUNTS "/robot/token", "{}", &made[round][0]);
        post(&token, "/api/v1/namespaces/default/secrets", TOKEN_SECRET, &made[round][1]);
        post(&token, ACCESS, "{'name': 'ci', 'role': 'admin'}", &made[round][2]);
        post(&made[round][2], ACCOUNTS "/robot/token", "{}", &made[round][3]);
        for (int i = 0; i < 4 * (round + 1); i++)
            ck_assert(is_valid(&made[i / 4][i % 4]) == (i / 4 == round));
        /* A namespace's administrator could create this credential, to shield the user. */
        if (round == 2)
            as_admin("POST", ACCESS, parse("{'name': 'ann@b', 'role': 'view'}"), 200);
        as_admin("DELETE", round == 0 ? ACCESS "/oidc:ann@b" : ACCESS "/ann@b", NULL, 200);
        ck_assert_str_eq(at(&response, "user"), "oidc:ann@b");
        ck_assert_ptr_nonnull(strstr(response.text, "\"ended\":[\"ci\"]"));
        for (int i = 0; i < 4 * (round + 1); i++)
            ck_assert(!is_valid(&made[i / 4][i % 4]));
        ck_assert(!is_valid(&token) && is_valid(&other));
        as_admin("DELETE", "/api/v1/namespaces/default/secrets/s", NULL, 200);
    }
    as_admin("GET", ACCESS, NULL, 200);
    ck_assert_ptr_nonnull(strstr(response.text, "\"items\":[]"));
    for (int i = 0; i < 12; i++)
        buf_fini(&made[i / 4][i % 4]);
}
END_TEST

START_TEST(only_a_cluster_administrator_revokes_a_user)
{
    buf_auto_t tenant = BUF_INIT;
    admit_ann();
    post(&token, ACCESS, "{'name': 'tenant', 'role': 'admin', 'namespace': 'default'}", &tenant);
    ck_assert_int_eq(ask_as(&rig, buf_text(&tenant), "", "DELETE", ACCESS "/ann@b", "", &response),
                     404);
    as_admin("DELETE", ACCESS "/misspelled", NULL, 404);
    ck_assert(is_valid(&token));
}
END_TEST

START_TEST(a_name_with_slashes_can_be_revoked)
{
    as_admin("DELETE", ACCESS "/-?name=https:%2F%2Fid.example%2Frealm%23ann", NULL, 200);
    ck_assert(!is_valid(&token));
}
END_TEST

START_TEST(a_borrowed_account_is_not_a_trusted_operator)
{
    buf_auto_t borrowed = BUF_INIT, ignored = BUF_INIT;
    admit_ann();
    bind_group(RBAC "/clusterrolebindings", "edit", "system:serviceaccounts:default");
    post(&token, ACCOUNTS "/robot/token", "{}", &borrowed);
    post(&borrowed, DEPLOYMENTS,
         "{'metadata': {'name': 'web'}, 'spec': {'selector': {'matchLabels': {'a': 'b'}}, "
         "'template': {'metadata': {'labels': {'a': 'b'}}, 'spec': {'containers': [{'name': 'a', "
         "'image': 'i'}]}}}}",
         &ignored);
    json_auto_t *author = json_incref(
        json_object_get(field_at(response.json, "metadata.annotations"), "shoal.dev/written-by"));
    ck_assert_ptr_nonnull(author);
    as_admin("GET", ACCESS "/ann@b/dependents", NULL, 200);
    ck_assert(json_equal(author, field_at(response.json, "alias")));
}
END_TEST

static void restore(const char *name, const char *cluster, const char *value, const char *result)
{
    buf_auto_t url = BUF_INIT;
    buf_printf(&url, OIDC "/%s/restore", name);
    as_admin("POST", buf_text(&url),
             json_pack("{s:s, s:o}", "cluster", cluster, "value", parse(value)), 200);
    ck_assert_msg(string_has_prefix(at(&response, "result"), result), "%s", response.text);
}

START_TEST(a_backup_restores_the_provider_once_and_its_revocations)
{
    static const char saved[] = "{'issuerURL': '" ISSUER "', 'clientID': 'shoal'}";
    buf_auto_t name = BUF_INIT;
    restore("oidc", "fedcba98", saved, "skipped");
    as_admin("GET", ACCESS "/-/dependents?name=" ISSUER "%23ann", NULL, 200);
    buf_printf(&name, "user.%s", strrchr(at(&response, "alias"), ':') + 1);
    as_admin("DELETE", OIDC, NULL, 200);
    restore("oidc", "", saved, "omitted");
    restore("oidc", "fedcba98", saved, "restored");
    restore("oidc", "fedcba98", saved, "unchanged");
    ck_assert(is_valid(&token));
    restore(buf_text(&name), "fedcba98", "{'id': '1', 'revoked': 1}", "restored");
    ck_assert(!is_valid(&token));
    restore(buf_text(&name), "89abcdef", "{'id': '2', 'revoked': 1}", "unchanged");
    as_admin("DELETE", OIDC, NULL, 200);
    restore("oidc", "fedcba98", saved, "omitted");
    as_admin("POST", OIDC "/oidc/restore", parse("{'value': {'typo': 1}}"), 422);
    as_admin("POST", OIDC "/other/restore", parse("{'value': {}}"), 422);
}
END_TEST

static const char *const invalid[] = {"{'issuerURL': 'http://id.example'}",
                                      "{'issuerURL': 'https://a@id.example'}",
                                      "{'issuerURL': 'https://id.example/?a'}",
                                      "{'clientID': ''}",
                                      "{'groupsPrefix': 'system:'}",
                                      "{'requiredClaims': {'a': 1}}",
                                      "{'caBundle': '?'}",
                                      "{'typo': ''}"};

START_TEST(invalid_settings_are_rejected)
{
    configure(invalid[_i], 422);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("api/oidc");
    TCase *tcase = tcase_create("oidc");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_loop_test(tcase, claims_are_mapped_to_a_user, 0, ARRAY_LENGTH(mappings));
    tcase_add_test(tcase, too_many_groups_are_rejected);
    tcase_add_test(tcase, groups_get_their_roles_from_bindings);
    tcase_add_test(tcase, a_peer_passes_the_groups_on);
    tcase_add_test(tcase, a_user_does_not_get_the_role_of_a_credential_with_the_same_name);
    tcase_add_loop_test(tcase, an_unknown_key_causes_one_fetch, 0, 2);
    tcase_add_test(tcase, keys_outlast_an_outage_but_not_their_withdrawal);
    tcase_add_test(tcase, a_session_ends_with_the_provider);
    tcase_add_test(tcase, the_metadata_is_not_trusted);
    tcase_add_loop_test(tcase, redirects_are_limited_and_need_https, 0, 2);
    tcase_add_loop_test(tcase, invalid_settings_are_rejected, 0, ARRAY_LENGTH(invalid));
    tcase_add_test(tcase, a_revocation_ends_what_the_user_has_created);
    tcase_add_test(tcase, only_a_cluster_administrator_revokes_a_user);
    tcase_add_test(tcase, a_name_with_slashes_can_be_revoked);
    tcase_add_test(tcase, a_borrowed_account_is_not_a_trusted_operator);
    tcase_add_test(tcase, a_failing_fetch_is_a_problem);
    tcase_add_test(tcase, a_backup_restores_the_provider_once_and_its_revocations);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
