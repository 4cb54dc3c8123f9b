/* Tests that Secrets are stored sealed, transparently to clients. */
#include <check.h>
#include <string.h>

#include "api/vault.h"
#include "base/base64.h"
#include "base/json/dump.h"
#include "base/memory.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/encoding/json_writer.h"
#include "tests/unit/api/watcher.h"
#include "tests/unit/core/existing_object.h"

#define SECRETS "/api/v1/namespaces/default/secrets"
#define APPLIED "kubectl.kubernetes.io/last-applied-configuration"
/* Base64 of "open-sesame". */
#define VALUE "b3Blbi1zZXNhbWU="
#define SECRET(more)                                                                               \
    "{\"apiVersion\":\"v1\",\"kind\":\"Secret\",\"metadata\":{\"name\":\"db\",\"annotations\":{"   \
    "\"" APPLIED "\":\"has " VALUE "\"}},\"data\":{\"password\":\"" VALUE "\"" more "}}"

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
}

static const char *value_of(const char *key)
{
    const char *value =
        json_string_value(json_object_get(json_object_get(response.json, "data"), key));
    return value != NULL ? value : "";
}

static const char *applied(void)
{
    json_t *annotations =
        json_object_get(json_object_get(response.json, "metadata"), "annotations");
    return json_string_value(json_object_get(annotations, APPLIED));
}

static void expect_sealed(void)
{
    struct store_object object = existing_object(rig.core, "secrets/default/db");
    ck_assert_ptr_null(memmem(object.body.data, object.body.size_bytes, VALUE, strlen(VALUE)));
    ck_assert_ptr_nonnull(memmem(object.body.data, object.body.size_bytes, "password", 8));
}

START_TEST(values_are_stored_sealed_and_returned_plain)
{
    again("POST", SECRETS, SECRET(""), 201);
    ck_assert_str_eq(value_of("password"), VALUE);
    expect_sealed();
    again("GET", SECRETS "/db", NULL, 200);
    ck_assert_str_eq(value_of("password"), VALUE);
    ck_assert_str_eq(applied(), "has " VALUE);
    ck_assert_str_eq(at(&response, "type"), "Opaque");
    again("GET", SECRETS, NULL, 200);
    ck_assert_ptr_nonnull(strstr(response.text, VALUE));
}
END_TEST

START_TEST(an_unchanged_write_keeps_the_version)
{
    again("POST", SECRETS, SECRET(""), 201);
    char *version = mem_strdup(at(&response, "metadata.resourceVersion"));
    again("PUT", SECRETS "/db", SECRET(""), 200);
    ck_assert_str_eq(at(&response, "metadata.resourceVersion"), version);
    again("PUT", SECRETS "/db", SECRET(",\"user\":\"YQ==\""), 200);
    ck_assert_str_ne(at(&response, "metadata.resourceVersion"), version);
    mem_free(version);
}
END_TEST

START_TEST(server_side_apply_compares_plain_values)
{
    const char *config =
        "{\"apiVersion\":\"v1\",\"kind\":\"Secret\",\"metadata\":{\"name\":\"db\"},"
        "\"data\":{\"password\":\"" VALUE "\"}}";
    again("POST", SECRETS, SECRET(""), 201);
    response_free(&response);
    ask(&rig, "PATCH", SECRETS "/db?fieldManager=me", "application/apply-patch+yaml", config,
        &response);
    ck_assert_int_eq(response.status, 200); /* Comparing sealed values would report a conflict. */
    expect_sealed();
    char *version = mem_strdup(at(&response, "metadata.resourceVersion"));
    response_free(&response);
    ask(&rig, "PATCH", SECRETS "/db?fieldManager=me", "application/apply-patch+yaml", config,
        &response);
    ck_assert_str_eq(at(&response, "metadata.resourceVersion"), version);
    mem_free(version);
}
END_TEST

START_TEST(patches_see_the_plain_object)
{
    again("POST", SECRETS, SECRET(""), 201);
    response_free(&response);
    ask(&rig, "PATCH", SECRETS "/db", "application/merge-patch+json",
        "{\"stringData\":{\"user\":\"a\"},\"immutable\":true}", &response);
    ck_assert_int_eq(response.status, 200);
    ck_assert_str_eq(value_of("user"), "YQ==");
    ck_assert_str_eq(value_of("password"), VALUE);
    expect_sealed();
    /* An immutable Secret accepts an identical write, even with a new sealing key, but rejects a
     * change. */
    rig.data_key++;
    again("PUT", SECRETS "/db",
          "{\"apiVersion\":\"v1\",\"kind\":\"Secret\",\"metadata\":{\"name\":\"db\"},"
          "\"immutable\":true,\"data\":{\"password\":\"" VALUE "\",\"user\":\"YQ==\"}}",
          200);
    again("PUT", SECRETS "/db", SECRET(""), 422);
}
END_TEST

START_TEST(without_a_key_nothing_is_written_or_shown)
{
    rig.data_key = 0;
    again("POST", SECRETS, SECRET(""), 503);
    again("GET", SECRETS "/db", NULL, 404);
    rig.data_key = 1;
    again("POST", SECRETS, SECRET(""), 201);
    rig.data_key = rig.data_key_first = 2;
    again("GET", SECRETS "/db", NULL, 503);
    ck_assert_ptr_nonnull(strstr(at(&response, "message"), "password is encrypted with key"));
    rig.data_key_first = 1;
    again("GET", SECRETS "/db", NULL, 200);
    ck_assert_str_eq(value_of("password"), VALUE);
}
END_TEST

START_TEST(a_corrupt_value_is_an_internal_error)
{
    rig_store(&rig, "secrets/default/db",
              "{\"apiVersion\":\"v1\",\"data\":{\"password\":\"!AAAA\"},\"kind\":\"Secret\","
              "\"metadata\":{\"name\":\"db\",\"namespace\":\"default\"}}");
    again("GET", SECRETS "/db", NULL, 500);
    ck_assert_ptr_nonnull(strstr(at(&response, "message"), "password is corrupt"));
}
END_TEST

/* A patch keeps the annotation. Pods, Ingresses and backups read the Secret through vault_open().
 */
START_TEST(a_secret_is_usable_again_once_its_values_are_replaced)
{
    again("POST", SECRETS, SECRET(""), 201);
    rig.data_key = rig.data_key_first = 2;
    response_free(&response);
    ask(&rig, "PATCH", SECRETS "/db", "application/merge-patch+json",
        "{\"data\":{\"password\":\"AAAA\"}}", &response);
    ck_assert_int_eq(response.status, 200);
    const struct api_host host = {.context = &rig, .keys = &rig.host.keys};
    ck_assert_int_eq(applied()[0], '!');
    json_auto_t *stored = model_body_parse(existing_object(rig.core, "secrets/default/db").body);
    ck_assert_int_eq(vault_open(&host, "secrets/default/db", stored, &ERROR_INIT), 0);
    ck_assert_str_eq(field_text(stored, "data.password"), "AAAA");
}
END_TEST

#define UNREADABLE "Secret db in namespace default: password is encrypted with key"

/* Stores readable Secrets that precede "db" in a list, and fill more than its first chunk. */
static void add_large_secrets(void)
{
    for (int i = 0; i < 3; i++) {
        buf_auto_t text = BUF_INIT;
        buf_printf(&text, "{\"metadata\":{\"name\":\"a%d\"},\"stringData\":{\"a\":\"%050000d\"}}",
                   i, 0);
        again("POST", SECRETS, buf_text(&text), 201);
    }
}

START_TEST(a_list_fails_and_names_the_unreadable_secret)
{
    again("POST", SECRETS, SECRET(""), 201);
    rig.data_key = rig.data_key_first = 2;
    if (_i == 1)
        add_large_secrets();
    again("GET", SECRETS, NULL, 503);
    ck_assert_ptr_nonnull(strstr(at(&response, "message"), UNREADABLE));
    again("GET", SECRETS "?fieldSelector=metadata.name!%3Ddb", NULL, 200);
    rig.data_key_first = 1;
    again("GET", SECRETS, NULL, 200);
    ck_assert_uint_eq(json_array_size(field_at(response.json, "items")), _i == 1 ? 4 : 1);
}
END_TEST

START_TEST(a_list_fails_for_a_corrupt_value)
{
    again("POST", SECRETS, SECRET(""), 201);
    json_auto_t *stored = model_body_parse(existing_object(rig.core, "secrets/default/db").body);
    json_t *data = json_object_get(stored, "data");
    json_object_set(data, "copy", json_object_get(data, "password")); /* It is bound to its name. */
    MEM_AUTO char *text = json_dump_text(stored, JSON_COMPACT | JSON_SORT_KEYS);
    rig_store(&rig, "secrets/default/db", text);
    again("GET", SECRETS, NULL, 500);
    ck_assert_ptr_nonnull(strstr(at(&response, "message"), "copy is corrupt"));
}
END_TEST

/* The Secret either exists when the watch begins, or arrives later. */
START_TEST(a_watch_ends_with_an_error_at_an_unreadable_secret)
{
    struct rig_connection watch;
    bool has_ended = false;
    again("POST", SECRETS, SECRET(""), 201);
    const struct bytes body = existing_object(rig.core, "secrets/default/db").body;
    MEM_AUTO char *stored = mem_strndup((const char *)body.data, body.size_bytes);
    if (_i == 1)
        again("DELETE", SECRETS "/db", NULL, 200);
    rig.data_key = rig.data_key_first = 2;
    watcher_open(&rig, &watch, SECRETS, "", "");
    rig_turn(&rig, 100);
    if (_i == 1)
        rig_store(&rig, "secrets/default/db", stored);
    rig_turn(&rig, 100);
    json_auto_t *events = watcher_take(&watch, &has_ended);
    ck_assert(has_ended);
    ck_assert_uint_eq(json_array_size(events), 1);
    const json_t *event = json_array_get(events, 0);
    ck_assert_str_eq(field_text(event, "type"), "ERROR");
    ck_assert_ptr_nonnull(strstr(field_text(event, "object.message"), UNREADABLE));
    rig_hang_up(&watch);
}
END_TEST

START_TEST(an_unreadable_secret_can_be_replaced_or_deleted)
{
    again("POST", SECRETS, SECRET(""), 201);
    rig.data_key = rig.data_key_first = 2;
    again("PUT", SECRETS "/db", SECRET(""), 200);
    again("GET", SECRETS "/db", NULL, 200);
    ck_assert_str_eq(value_of("password"), VALUE);
    rig.data_key = rig.data_key_first = 3;
    again("DELETE", SECRETS "/db", NULL, 200);
    again("GET", SECRETS "/db", NULL, 404);
}
END_TEST

/* The token authenticates as the service account, and is revoked when its Secret is deleted. */
START_TEST(a_secret_may_hold_a_token_of_an_account)
{
    static const char secret[] = "{\"apiVersion\":\"v1\",\"kind\":\"Secret\",\"metadata\":{"
                                 "\"name\":\"robot\",\"annotations\":"
                                 "{\"kubernetes.io/service-account.name\":\"robot\"}},\"type\":"
                                 "\"kubernetes.io/service-account-token\"}";
    struct buf token = BUF_INIT;
    again("POST", SECRETS, secret, 422);
    ck_assert_ptr_nonnull(strstr(response.text, "ServiceAccount \\\"robot\\\" not found"));
    again("POST", "/api/v1/namespaces/default/serviceaccounts",
          "{\"apiVersion\":\"v1\",\"kind\":\"ServiceAccount\",\"metadata\":{\"name\":\"robot\"}}",
          201);
    again("POST", SECRETS, secret, 201);
    ck_assert_str_eq(value_of("namespace"), "ZGVmYXVsdA==");
    ck_assert_str_ne(value_of("ca.crt"), "");
    base64_decode(value_of("token"), &token);
    char *version = mem_strdup(at(&response, "metadata.resourceVersion"));
    again("PUT", SECRETS "/robot", secret, 200);
    ck_assert_str_eq(at(&response, "metadata.resourceVersion"), version);
    mem_free(version);
    ck_assert_int_eq(ask_as(&rig, buf_text(&token), "", "GET", PODS, NULL, &response), 403);
    ck_assert_ptr_nonnull(strstr(response.text, "system:serviceaccount:default:robot"));
    again("DELETE", SECRETS "/robot", NULL, 200);
    ck_assert_int_eq(ask_as(&rig, buf_text(&token), "", "GET", PODS, NULL, &response), 401);
    rig_skip(&rig, 1000);
    again("POST", SECRETS, secret, 201);
    ck_assert_int_eq(ask_as(&rig, buf_text(&token), "", "GET", PODS, NULL, &response), 401);
    buf_fini(&token);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("api/secrets");
    TCase *tcase = tcase_create("all");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_test(tcase, values_are_stored_sealed_and_returned_plain);
    tcase_add_test(tcase, an_unchanged_write_keeps_the_version);
    tcase_add_test(tcase, server_side_apply_compares_plain_values);
    tcase_add_test(tcase, patches_see_the_plain_object);
    tcase_add_test(tcase, without_a_key_nothing_is_written_or_shown);
    tcase_add_test(tcase, a_secret_is_usable_again_once_its_values_are_replaced);
    tcase_add_test(tcase, a_corrupt_value_is_an_internal_error);
    tcase_add_loop_test(tcase, a_list_fails_and_names_the_unreadable_secret, 0, 2);
    tcase_add_test(tcase, a_list_fails_for_a_corrupt_value);
    tcase_add_loop_test(tcase, a_watch_ends_with_an_error_at_an_unreadable_secret, 0, 2);
    tcase_add_test(tcase, an_unreadable_secret_can_be_replaced_or_deleted);
    tcase_add_test(tcase, a_secret_may_hold_a_token_of_an_account);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
