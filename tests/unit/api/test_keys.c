/* Tests the key ring and node ban endpoints: the order of rotation steps, error reasons, and that
 * no response contains a key. Also tests the keys of service account tokens. */
#include <check.h>
#include <stdlib.h>
#include <string.h>

#include "api/token.h"
#include "base/array.h"
#include "base/base64.h"
#include "base/bytes.h"
#include "base/json_foreach.h"
#include "base/text.h"
#include "jwt/jwt.h"
#include "model/encoding/json_field.h"
#include "model/object/reseal.h"
#include "tests/unit/api/watcher.h"

#define KEYS "/shoal/v1/keys"
#define BANS "/shoal/v1/bans"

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
}

static void again(const char *method, const char *url, const char *body, int status)
{
    response_free(&response);
    EXPECT(&rig, method, url, body, status, &response);
    rig_turn(&rig, 10);
}

static const char *state_of(long long id)
{
    size_t index = 0;
    json_t *key = NULL;
    json_array_foreach(json_object_get(response.json, "keys"), index, key)
    {
        if (json_integer_value(json_object_get(key, "id")) == id)
            return json_string_value(json_object_get(key, "state"));
    }
    return "";
}

/* Asserts that the response contains no rig secret (the key ID repeated 32 times). */
static void assert_no_secret(void)
{
    static const char *const traces[] = {"secret", "0101010101", "0202020202", "AQEBAQ", "AgICAg"};
    for (size_t i = 0; i < ARRAY_LENGTH(traces); i++)
        ck_assert_ptr_null(strstr(response.text, traces[i]));
}

START_TEST(rotation_steps_are_enforced_in_order)
{
    again("GET", KEYS, NULL, 200);
    ck_assert_str_eq(state_of(1), "sealing");
    assert_no_secret();
    again("POST", KEYS, "{\"action\":\"install\"}", 200);
    ck_assert_int_eq(json_integer_value(json_object_get(response.json, "id")), 2);
    ck_assert_str_eq(state_of(2), "installed");
    assert_no_secret();
    again("POST", KEYS, "{\"action\":\"install\"}", 409);
    /* Key 1 is still the sealing key. */
    again("POST", KEYS, "{\"action\":\"remove\",\"id\":1}", 409);
    again("POST", KEYS, "{\"action\":\"use\",\"id\":2}", 200);
    ck_assert_str_eq(state_of(2), "sealing");
    ck_assert_str_eq(state_of(1), "opening");
    again("POST", KEYS, "{\"action\":\"remove\",\"id\":1,\"force\":false}", 200);
    again("GET", KEYS, NULL, 200);
    ck_assert_uint_eq(json_array_size(json_object_get(response.json, "keys")), 1);
    ck_assert(json_is_true(json_object_get(response.json, "settled")));
    again("POST", KEYS, "{\"action\":\"remove\",\"id\":1}", 404);
}
END_TEST

/* A renewal would invalidate all kubeconfig files. */
START_TEST(the_authority_is_not_renewed_without_a_reason)
{
    again("POST", KEYS, "{\"action\":\"renew\"}", 200);
    ck_assert(!json_is_true(json_object_get(response.json, "renewed")));
    assert_no_secret();
}
END_TEST

/* ---- Service account tokens */

#define ACCOUNT_TOKEN "/api/v1/namespaces/default/serviceaccounts/default/token"
#define TOKEN_BYTES   2048

static void issue(const char *body, char ret_token[static TOKEN_BYTES])
{
    again("POST", ACCOUNT_TOKEN, body, 201);
    snprintf(ret_token, TOKEN_BYTES, "%s", at(&response, "status.token"));
}

static int status_with(const char *token)
{
    return ask_as(&rig, token, "", "GET", "/apis", NULL, &response);
}

/* Returns the token's issuer if an anonymous client can verify it, or else "". */
static const char *verified_issuer(const char *token)
{
    static char issuer[256];
    struct jwt_keys keys;
    json_auto_t *claims = NULL;
    ck_assert_int_eq(ask_as(&rig, NULL, "", "GET", "/openid/v1/jwks", NULL, &response), 200);
    ck_assert_int_eq(jwt_keys_parse(response.json, &keys, &ERROR_INIT), 0);
    (void)jwt_verify(&keys, token, &claims);
    jwt_keys_fini(&keys);
    TEXT_COPY(issuer, field_text(claims, "iss"));
    return issuer;
}

static void name_issuer(const char *namespace_name, const char *url, int status)
{
    char path[64], body[256];
    TEXT_FORMAT(path, "/api/v1/namespaces/%s", namespace_name);
    TEXT_FORMAT(body,
                "{\"metadata\":{\"annotations\":{\"shoal.dev/service-account-issuer\":\"%s\"}}}",
                url);
    response_free(&response);
    ask(&rig, "PATCH", path, "application/merge-patch+json", body, &response);
    ck_assert_msg(response.status == status, "%s", response.text);
    rig_turn(&rig, 10);
}

START_TEST(a_new_issuer_is_published_and_earlier_tokens_stay_valid)
{
    char before[TOKEN_BYTES], after[TOKEN_BYTES];
    issue("{}", before);
    ck_assert_str_eq(verified_issuer(before), TOKEN_ISSUER);
    name_issuer("default", "https://id.example", 422);
    name_issuer("kube-system", "http://id.example", 422);
    name_issuer("kube-system", "https://id.example/?a", 422);
    name_issuer("kube-system", "https:///a", 422);
    name_issuer("kube-system", "https://id.example/a/", 200);
    issue("{}", after);
    ck_assert_str_eq(verified_issuer(after), "https://id.example/a/");
    again("GET", "/.well-known/openid-configuration", NULL, 200);
    ck_assert_str_eq(at(&response, "issuer"), "https://id.example/a/");
    ck_assert_str_eq(at(&response, "jwks_uri"), "https://id.example/a/openid/v1/jwks");
    ck_assert_int_eq(status_with(before), 200);
    ck_assert_int_eq(status_with(after), 200);
}
END_TEST

START_TEST(the_settings_of_a_namespace_cause_no_warning)
{
    again("PUT", "/api/v1/namespaces/kube-system",
          "{\"metadata\":{\"name\":\"kube-system\",\"labels\":{\"shoal.dev/user-namespaces\":"
          "\"required\",\"shoal.dev/metadata-service\":\"allow\"},\"annotations\":{"
          "\"shoal.dev/service-account-issuer\":\"https://a.example\"}}}",
          200);
    ck_assert_msg(strstr(response.head, "unknown") == NULL, "%s", response.head);
}
END_TEST

/* Installs and uses a new authority key. */
static void begin_overlap(void)
{
    char body[64];
    again("POST", KEYS, "{\"action\":\"install\"}", 200);
    TEXT_FORMAT(body, "{\"action\":\"use\",\"id\":%d}", (int)field_number(response.json, "id", 0));
    again("POST", KEYS, body, 200);
    for (int i = 0; i < 3; i++) {
        again("POST", KEYS, "{\"action\":\"overlap\"}", 200);
        ck_assert(field_true(response.json, "renewed") == (i < 2));
        assert_no_secret();
    }
}

START_TEST(old_tokens_are_valid_until_their_key_is_retired)
{
    char old[TOKEN_BYTES], new[TOKEN_BYTES];
    issue("{}", old);
    begin_overlap();
    issue("{}", new);
    ck_assert_int_eq(status_with(old), 200);
    ck_assert_int_eq(status_with(new), 200);
    ck_assert_str_eq(verified_issuer(old), TOKEN_ISSUER);
    again("GET", "/shoal/v1/problems", NULL, 200);
    ck_assert_ptr_nonnull(strstr(response.text, "RotationUnfinished"));
    again("POST", KEYS, "{\"action\":\"retire\"}", 200);
    ck_assert_int_eq(status_with(old), 401);
    ck_assert_int_eq(status_with(new), 200);
    ck_assert_str_eq(verified_issuer(old), "");
    ck_assert_str_eq(verified_issuer(new), TOKEN_ISSUER);
    again("POST", KEYS, "{\"action\":\"remove\",\"id\":1}", 200);
    again("GET", "/shoal/v1/problems", NULL, 200);
    ck_assert_ptr_null(strstr(response.text, "RotationUnfinished"));
}
END_TEST

/* Gives the host and the core's ring the same new key. */
static void install_data_key(void)
{
    struct wire_ring_key key;
    rig.data_key++;
    rig_turn(&rig, 10);
    ck_assert(rig_key_secret(&rig, WIRE_KEY_PURPOSE_DATA, 0, &key));
    key.created_wall_ms = rig.now.wall_ms;
    const struct core_request request = {.verb = CORE_KEY_INSTALL, .ring_key = &key, .force = true};
    rig_submit(&rig, &request);
}

/* Of the latest version of a Secret on the disk. A version that is no reissue has none. */
static uint64_t original_hlc;

static void note_original(const struct effect *effect)
{
    struct wire_object object;
    struct wire_arena arena;
    if (effect->table != EFFECT_TABLE_OBJECT || !bytes_have_prefix(effect->key, "secrets/"))
        return;
    wire_arena_init(&arena, 1);
    ck_assert_int_eq(wire_object_decode(effect->payload, &arena, &object), WIRE_OK);
    original_hlc = object.has_original ? object.original.hlc : 0;
    wire_arena_fini(&arena);
}

/* As a reissue, it also loses to an update on a node that was cut off before the rotation. */
START_TEST(a_secret_keeps_the_version_of_its_last_change)
{
    static const char key[] = "secrets/default/s", url[] = "/api/v1/namespaces/default/secrets/s";
    static const char body[] = "{\"metadata\":{\"name\":\"s\"},\"data\":{\"k\":\"AAAA\"}}";
    struct model_reseal change;
    rig.on_persist = note_original;
    install_data_key();
    again("POST", "/api/v1/namespaces/default/secrets", body, 201);
    const struct store_object *stored = core_get(rig.core, key);
    ck_assert(stored != NULL);
    const uint64_t written_hlc = stored->version.hlc;
    for (int i = 0; i < 2; i++) {
        const uint64_t before_hlc = stored->version.hlc;
        install_data_key();
        again("POST", KEYS, "{\"action\":\"reseal\"}", 200);
        again("POST", KEYS, "{\"action\":\"reseal\"}", 200);
        again("PUT", url, body, 200); /* It changes nothing. */
        ck_assert_ptr_null(json_object_get(response.json, "shoal"));
        ck_assert((stored = core_get(rig.core, key)) != NULL && stored->version.hlc > before_hlc);
        ck_assert(model_reseal_read(stored->body, &change) && change.hlc == written_hlc);
        ck_assert_uint_eq(original_hlc, written_hlc);
    }
    response_free(&response);
    ask(&rig, "PATCH", "/api/v1/namespaces/default/secrets/s?fieldManager=m&fieldValidation=Strict",
        "application/apply-patch+yaml",
        "{apiVersion: v1, kind: Secret, metadata: {name: s}, data: {other: BBBB}}", &response);
    ck_assert_msg(response.status == 200 && strstr(response.head, "Warning") == NULL, "%s%s",
                  response.head, response.text);
    ck_assert((stored = core_get(rig.core, key)) != NULL &&
              !model_reseal_read(stored->body, &change));
    ck_assert_uint_eq(original_hlc, 0);
}
END_TEST

START_TEST(large_secrets_are_resealed_a_few_at_a_time)
{
    install_data_key();
    for (int i = 0; i < 6; i++) {
        buf_auto_t body = BUF_INIT;
        buf_printf(&body, "{\"metadata\":{\"name\":\"s%d\"},\"data\":{\"k\":\"%0900000d\"}}", i, 0);
        again("POST", "/api/v1/namespaces/default/secrets", buf_text(&body), 201);
    }
    for (int rotation = 0; rotation < 2; rotation++) {
        int steps_count = 0;
        install_data_key();
        for (int i = 0; i < 5; i++) {
            again("POST", KEYS, "{\"action\":\"reseal\"}", 200);
            steps_count += field_true(response.json, "progressed");
        }
        ck_assert_int_eq(steps_count, 2);
    }
}
END_TEST

START_TEST(a_value_that_cannot_be_decrypted_does_not_take_the_others_with_it)
{
    install_data_key();
    again("POST", "/api/v1/namespaces/default/secrets",
          "{\"data\":{\"k\":\"AAAA\"},\"metadata\":{\"name\":\"s\",\"annotations\":"
          "{\"kubectl.kubernetes.io/last-applied-configuration\":\"!x\"}}}",
          201);
    install_data_key();
    for (int i = 0; i < 3; i++)
        again("POST", KEYS, "{\"action\":\"reseal\"}", 200);
    ck_assert(json_is_false(json_object_get(response.json, "hasOldDataKey")));
    rig.data_key_first = rig.data_key;
    again("GET", "/api/v1/namespaces/default/secrets/s", NULL, 200);
    ck_assert_str_eq(at(&response, "data.k"), "AAAA");
}
END_TEST

START_TEST(an_old_data_key_is_a_problem)
{
    install_data_key();
    install_data_key();
    again("GET", "/shoal/v1/problems", NULL, 200);
    ck_assert_ptr_nonnull(strstr(response.text, "an old key may still encrypt Secrets"));
}
END_TEST

START_TEST(an_old_cluster_key_is_a_problem)
{
    char body[64];
    again("POST", KEYS, "{\"action\":\"install\"}", 200);
    TEXT_FORMAT(body, "{\"action\":\"use\",\"id\":%d}", (int)field_number(response.json, "id", 0));
    again("POST", KEYS, body, 200);
    again("GET", "/shoal/v1/problems", NULL, 200);
    ck_assert_ptr_nonnull(strstr(response.text, "an old cluster key is still accepted"));
}
END_TEST

START_TEST(a_pod_of_the_implicit_account_has_its_uid)
{
    buf_auto_t token = BUF_INIT;
    const struct token_claims claims = {
        .namespace_name = "default", .account = "default", .account_uid = ""};
    again("GET", "/api/v1/namespaces/default/serviceaccounts/default", NULL, 200);
    ck_assert(token_issue(rig.api, &claims, "", &token));
    json_auto_t *payload = jwt_peek(buf_text(&token));
    ck_assert_str_eq(field_text(json_object_get(payload, "kubernetes.io"), "serviceaccount.uid"),
                     at(&response, "metadata.uid"));
}
END_TEST

/* Otherwise every change of a ConfigMap would rewrite the token files of all pods. */
START_TEST(a_token_is_reused_until_its_claims_or_its_key_change)
{
    struct token_claims claims = {.namespace_name = "default", .account = "a", .account_uid = ""};
    buf_auto_t first = BUF_INIT, same = BUF_INIT, rotated = BUF_INIT, later = BUF_INIT;
    ck_assert(token_issue(rig.api, &claims, "", &first));
    ck_assert(token_issue(rig.api, &claims, buf_text(&first), &same));
    ck_assert_str_eq(buf_text(&same), buf_text(&first));
    begin_overlap();
    ck_assert(token_issue(rig.api, &claims, buf_text(&first), &rotated));
    ck_assert_str_ne(buf_text(&rotated), buf_text(&first));
    claims.expires_wall_s++;
    ck_assert(token_issue(rig.api, &claims, buf_text(&rotated), &later));
    ck_assert_str_ne(buf_text(&later), buf_text(&rotated));
}
END_TEST

static void expect_clients(const char *expected)
{
    buf_auto_t text = BUF_INIT;
    again("GET", KEYS "/clients", NULL, 200);
    JSON_ARRAY_FOREACH (item, field_at(response.json, "items"))
        buf_printf(&text, "%s %s %.4s;", field_text(item, "kind"), field_text(item, "name"),
                   field_text(item, "reason"));
    ck_assert_str_eq(buf_text(&text), expected);
    ck_assert(field_true(response.json, "complete"));
}

#define TOKEN_SECRET(name)                                                                         \
    "{\"metadata\":{\"name\":\"" name "\",\"annotations\":{\"kubernetes.io/"                       \
    "service-account.name\":\"default\"}},\"type\":\"kubernetes.io/service-account-token\"}"
#define OF_POD "{\"spec\":{\"boundObjectRef\":{\"kind\":\"Pod\",\"name\":\"web\"}}}"

START_TEST(the_clients_of_the_old_keys_are_listed)
{
    static const char secrets[] = "/api/v1/namespaces/default/secrets";
    char token[TOKEN_BYTES], unbound[TOKEN_BYTES];
    issue("{}", unbound);
    again("POST", "/shoal/v1/access", "{\"name\":\"ann\",\"role\":\"view\"}", 200);
    again("POST", secrets, TOKEN_SECRET("ci"), 201);
    again("POST", PODS,
          "{\"metadata\":{\"name\":\"web\"},\"spec\":{\"containers\":[{\"name\":\"c\",\"image\":"
          "\"web:1\"}]}}",
          201);
    issue(OF_POD, token);
    expect_clients("");
    begin_overlap();
    rig_turn(&rig, 1000);
    again("POST", "/shoal/v1/access", "{\"name\":\"bob\",\"role\":\"view\"}", 200);
    again("POST", secrets, TOKEN_SECRET("later"), 201);
    expect_clients("Credential ann 1 of;Secret ci hold;");
    ck_assert(status_with(token) == 200 && status_with(unbound) == 200);
    expect_clients("Credential ann 1 of;Secret ci hold;Pod web used;ServiceAccount default used;");
    issue(OF_POD, token);
    ck_assert_int_eq(status_with(token), 200);
    expect_clients("Credential ann 1 of;Secret ci hold;Pod web is o;ServiceAccount default used;");
    again("POST", KEYS, "{\"action\":\"retire\"}", 200);
    expect_clients("");
}
END_TEST

static bool other_authority(void *context, struct buf *text)
{
    buf_append_text(text, "TkVX");
    return true;
}

static size_t authorities_count;

static bool counted_authorities(void *context, struct buf *text)
{
    buf_auto_t pem = BUF_INIT;
    for (size_t i = 0; i < authorities_count; i++)
        buf_append_text(&pem, "-----BEGIN CERTIFICATE-----\n-----END CERTIFICATE-----\n");
    base64_encode(bytes_of_buf(&pem), text);
    return true;
}

/* A client that lists again after a broken watch compares only the resourceVersion. */
START_TEST(new_authorities_raise_the_resource_version)
{
    const char *url = _i < 2 ? "/api/v1/namespaces/default/configmaps/kube-root-ca.crt"
                             : "/api/v1/namespaces/kube-system/configmaps/"
                               "extension-apiserver-authentication";
    unsigned long long before = 0;
    rig.host.node.authority = counted_authorities;
    if (_i == 1)
        again("PUT", url, "{\"metadata\":{\"name\":\"kube-root-ca.crt\"}}", 200);
    for (int step = 0; step < 5; step++) {
        rig_skip(&rig, 1000);
        if (step % 2 == 1)
            begin_overlap();
        else if (step > 0)
            again("POST", KEYS, "{\"action\":\"retire\"}", 200);
        authorities_count = 1 + (size_t)step % 2;
        again("GET", url, NULL, 200);
        ck_assert_uint_gt(strtoull(at(&response, "metadata.resourceVersion"), NULL, 10), before);
        before = strtoull(at(&response, "metadata.resourceVersion"), NULL, 10);
    }
    char body[200];
    TEXT_FORMAT(body, "{\"metadata\":{\"name\":\"kube-root-ca.crt\",\"resourceVersion\":\"%llu\"}}",
                before);
    if (_i < 2)
        again("PUT", url, body, 200);
}
END_TEST

START_TEST(a_watch_reports_new_authorities)
{
    struct rig_connection watch;
    watcher_open(&rig, &watch, "/api/v1/namespaces/default/configmaps", "", "");
    rig_turn(&rig, 10);
    json_decref(watcher_take(&watch, NULL));
    rig.host.node.authority = other_authority;
    api_authority_changed(rig.api);
    rig_turn(&rig, 10);
    json_auto_t *events = watcher_take(&watch, NULL);
    ck_assert_uint_eq(json_array_size(events), 1);
    ck_assert_str_eq(field_text(json_array_get(events, 0), "type"), "MODIFIED");
    ck_assert_str_eq(json_string_value(json_object_get(
                         field_at(json_array_get(events, 0), "object.data"), "ca.crt")),
                     "NEW");
    rig_hang_up(&watch);
}
END_TEST

/* ---- Other requests */

static const char *const nonsense[] = {
    "",
    "{}",
    "[]",
    "{\"action\":\"print\"}",
    "{\"action\":7}",
    "{\"action\":\"use\",\"id\":256}",
    "{\"action\":\"use\",\"id\":-1}",
    "{\"action\":\"use\",\"id\":\"1\"}",
    "{\"action\":\"remove\",\"id\":1,\"force\":1}",
};

START_TEST(invalid_requests_are_rejected)
{
    again("POST", KEYS, nonsense[_i], 400);
    again("GET", KEYS, NULL, 200);
    ck_assert_uint_eq(json_array_size(json_object_get(response.json, "keys")), 1);
}
END_TEST

START_TEST(bans_require_a_known_node)
{
    again("GET", BANS, NULL, 200);
    ck_assert_uint_eq(json_array_size(json_object_get(response.json, "items")), 0);
    again("PUT", "/shoal/v1/nodes/nobody/ban", NULL, 404);
    again("PUT", "/shoal/v1/nodes/0123456789abcdef/ban", NULL, 404);
    /* A node cannot ban itself. */
    again("PUT", "/shoal/v1/nodes/000000000000005a/ban?reason=x", NULL, 409);
    again("DELETE", "/shoal/v1/nodes/000000000000005a/ban", NULL, 404);
    again("GET", "/shoal/v1/nodes/000000000000005a/ban", NULL, 405);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("api/keys");
    TCase *tcase = tcase_create("keys");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_test(tcase, rotation_steps_are_enforced_in_order);
    tcase_add_test(tcase, the_authority_is_not_renewed_without_a_reason);
    tcase_add_test(tcase, a_new_issuer_is_published_and_earlier_tokens_stay_valid);
    tcase_add_test(tcase, old_tokens_are_valid_until_their_key_is_retired);
    tcase_add_test(tcase, a_token_is_reused_until_its_claims_or_its_key_change);
    tcase_add_test(tcase, the_clients_of_the_old_keys_are_listed);
    tcase_add_test(tcase, a_watch_reports_new_authorities);
    tcase_add_test(tcase, a_value_that_cannot_be_decrypted_does_not_take_the_others_with_it);
    tcase_add_test(tcase, an_old_data_key_is_a_problem);
    tcase_add_test(tcase, an_old_cluster_key_is_a_problem);
    tcase_add_test(tcase, the_settings_of_a_namespace_cause_no_warning);
    tcase_add_test(tcase, large_secrets_are_resealed_a_few_at_a_time);
    tcase_add_test(tcase, a_secret_keeps_the_version_of_its_last_change);
    tcase_add_test(tcase, a_pod_of_the_implicit_account_has_its_uid);
    tcase_add_loop_test(tcase, new_authorities_raise_the_resource_version, 0, 3);
    tcase_add_loop_test(tcase, invalid_requests_are_rejected, 0, ARRAY_LENGTH(nonsense));
    tcase_add_test(tcase, bans_require_a_known_node);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
