/* Checks that reused text has the same bytes as JSON trees, and what reading it costs. */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "api/host/keys.h"
#include "base/array.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "src/api/resource/resource.h"
#include "tests/unit/api/client.h"

#define CONFIGS "/api/v1/namespaces/default/configmaps"
#define SECRETS "/api/v1/namespaces/default/secrets"
#define MERGE   "application/merge-patch+json"

static struct rig rig;
static struct response response;

static void request(const char *method, const char *url, const char *type, const char *body)
{
    response_free(&response);
    ask(&rig, method, url, type, body, &response);
    ck_assert_msg(response.status < 300, "%s", response.text);
}

static void setup(void)
{
    rig_init(&rig);
}

static void teardown(void)
{
    response_free(&response);
    rig_fini(&rig);
}

static bool collect(void *context, json_t *item)
{
    json_array_append_new(context, item);
    return true;
}

static bool count_text(void *context, struct presented item)
{
    *(size_t *)context += item.text != NULL && item.tree == NULL;
    presented_release(item);
    return true;
}

/* Compares a list with new trees. Returns how many items the next list does not build again. */
static size_t expect_same_bytes(const struct model_kind_info *kind, const char *url)
{
    const struct resource_path path = {.kind = kind, .namespace_name = "default"};
    json_auto_t *trees = json_array();
    size_t count = 0;
    request("GET", url, NULL, NULL);
    ck_assert(list_each(rig.api, &path, &(struct list_cursor){.part = 0}, collect, trees));
    for (size_t i = 0; i < json_array_size(trees); i++) {
        json_object_del(json_array_get(trees, i), "apiVersion");
        json_object_del(json_array_get(trees, i), "kind");
    }
    char *items = json_dumps(trees, JSON_COMPACT);
    ck_assert(strstr(response.text, items) != NULL);
    free(items);
    ck_assert(
        list_each_presented(rig.api, &path, &(struct list_cursor){.part = 0}, count_text, &count));
    return count;
}

static void create_pod(const char *name, const char *metadata, const char *spec)
{
    char body[512];
    TEXT_FORMAT(body, "{metadata: {name: %s, %s}, spec: {containers: [{name: c, image: i}], %s}}",
                name, metadata, spec);
    request("POST", PODS, "application/yaml", body);
}

/* Pods that share a spec are next to ones that must not share its text. */
START_TEST(pending_pods_have_the_same_bytes)
{
    static const char nowhere[] = "nodeSelector: {zone: none}";
    create_pod("a", "", nowhere);
    create_pod("b", "labels: {app: b}", nowhere);
    create_pod("c-with-status", "", nowhere);
    create_pod("d-deleted", "finalizers: [example.com/hold]", nowhere);
    create_pod("e", "", nowhere);
    create_pod("f", "", "schedulerName: other");
    create_pod("g", "", "schedulingGates: [{name: example.com/gate}]");
    create_pod("h-running", "", "");
    create_pod("i", "", "nodeSelector: {zone: other}");
    request("PATCH", PODS "/c-with-status/status", MERGE,
            "{\"status\":{\"conditions\":[{\"type\":\"Own\",\"status\":\"True\"}]}}");
    request("DELETE", PODS "/d-deleted", NULL, NULL);
    rig_turn(&rig, 2000);
    ck_assert_uint_eq(expect_same_bytes(&model_kind_pod, PODS), 9);
    ck_assert_uint_eq(json_array_size(field_at(response.json, "items")), 9);
}
END_TEST

START_TEST(stored_objects_have_the_same_bytes)
{
    request("POST", CONFIGS, NULL,
            "{\"metadata\":{\"name\":\"a\",\"annotations\":{\"uid\":\"}\"}},"
            "\"data\":{\"metadata\":\"\\\"},\\u0001\\u00e4/\"}}");
    request("POST", CONFIGS, NULL, "{\"metadata\":{\"name\":\"z\"},\"immutable\":true}");
    /* Neither of these has the usual form. */
    rig_store(&rig, "configmaps/default/b", "{\"metadata\":{\"name\":\"b\"}}");
    rig_store(&rig, "configmaps/default/c",
              "{\"apiVersion\":\"v1\",\"kind\":\"ConfigMap\",\"metadata\":{\"generation\":7}}");
    ck_assert_uint_eq(expect_same_bytes(&model_kind_configmap, CONFIGS), 2);
    request("POST", "/api/v1/namespaces/default/secrets", NULL,
            "{\"metadata\":{\"name\":\"s\"},\"data\":{\"a\":\"YQ==\"}}");
    ck_assert_uint_eq(expect_same_bytes(&model_kind_secret, SECRETS), 1);
    request("POST", DEPLOYMENTS, NULL, DEPLOYMENT("a", 1));
    rig_turn(&rig, 2000);
    ck_assert_uint_eq(expect_same_bytes(&model_kind_deployment, DEPLOYMENTS), 1);
}
END_TEST

#define CONDITION "{\"status\":{\"conditions\":[{\"type\":\"Own\",\"status\":\"True\"}]}}"

/* Most of these change a pod or a Deployment without a new version of it. */
static const struct {
    const char *method, *url, *body;
} other_inputs[] = {
    {"PATCH", "/api/v1/namespaces/default/serviceaccounts/default",
     "{\"automountServiceAccountToken\":false}"},
    {"POST", "/apis/scheduling.k8s.io/v1/priorityclasses",
     "{\"metadata\":{\"name\":\"p\"},\"value\":7,\"globalDefault\":true}"},
    {"PATCH", PODS "/p/status", CONDITION},
    {"PATCH", PODS "/p", "{\"metadata\":{\"labels\":{\"a\":\"b\"}}}"},
    {"PATCH", DEPLOYMENTS "/a/status", CONDITION},
    {"PATCH", DEPLOYMENTS "/a", "{\"spec\":{\"replicas\":1}}"},
    {"DELETE", DEPLOYMENTS "/a", NULL},
};

START_TEST(text_follows_every_input)
{
    request("POST", DEPLOYMENTS, NULL, DEPLOYMENT("a", 2));
    create_pod("p", "", "");
    for (int turn = 0; turn < 6; turn++) {
        if (turn == 3)
            request(other_inputs[_i].method, other_inputs[_i].url,
                    other_inputs[_i].method[1] == 'A' ? MERGE : NULL, other_inputs[_i].body);
        ck_assert_uint_gt(expect_same_bytes(&model_kind_pod, PODS), 0);
        (void)expect_same_bytes(&model_kind_deployment, DEPLOYMENTS);
        rig_turn(&rig, 1000);
    }
}
END_TEST

START_TEST(the_cache_is_bounded_and_forgets)
{
    enum { VALUE_BYTES = 1 << 20, FITTING_COUNT = RENDERED_BYTES_MAX / VALUE_BYTES - 1 };
    json_auto_t *tree = json_pack("{s:o}", "a", json_sprintf("%*s", VALUE_BYTES, ""));
    (void)work_has_budget(rig.api); /* As a list does. */
    for (int round = 0; round < 3; round++) {
        for (int i = 0; i < FITTING_COUNT + 2; i++) {
            const char key[] = {(char)('a' + i), '\0'};
            const struct presented item =
                rendered_add(rig.api, &model_kind_pod, key, (struct bytes){(const uint8_t *)key, 1},
                             "", json_incref(tree));
            ck_assert_int_eq(item.tree == NULL, round == 1 && i < FITTING_COUNT);
            presented_release(item);
        }
        rig.now.boot_ms += round == 1 ? RENDERED_KEEP_MS : 0;
        api_tick(rig.api);
    }
}
END_TEST

static const struct api_host_keys *real_keys;
static size_t decryptions_count;
static bool lacks_key;

static bool find_counting(void *context, enum wire_key_purpose purpose, uint64_t fingerprint,
                          struct wire_ring_key *ret_key)
{
    decryptions_count += purpose == WIRE_KEY_PURPOSE_DATA && fingerprint != 0;
    return !lacks_key && real_keys->find(context, purpose, fingerprint, ret_key);
}

static void create_secrets(void)
{
    static const struct api_host_keys counting = {.find = find_counting};
    request("POST", SECRETS, "application/yaml", "{metadata: {name: a}, data: {k: YQ==}}");
    request("POST", SECRETS, "application/yaml",
            "{metadata: {name: b, labels: {x: b}}, data: {k: Yg==}}");
    request("POST", SECRETS, "application/yaml", "{metadata: {name: c}, type: t, data: {k: Yw==}}");
    real_keys = rig.api->host.keys;
    rig.api->host.keys = &counting;
    decryptions_count = 0;
    lacks_key = false;
}

static const struct {
    const char *line, *form, *shown;
    size_t decryptions_count;
} secret_reads[] = {
    {"GET " SECRETS, "", "Yw==", 3},
    {"GET " SECRETS "/a", "", "YQ==", 1},
    {"GET " SECRETS "?labelSelector=x", "", "Yg==", 1},
    {"GET " SECRETS "?fieldSelector=type%3Dt", "", "Yw==", 1},
    {"GET " SECRETS "?limit=1", "", "\"remainingItemCount\":2", 1},
    {"GET " SECRETS "?watch=1&labelSelector=x", "", "Yg==", 1},
    {"GET " SECRETS, ";as=Table;v=v1", "[\"c\",\"t\",1,", 0},
    {"GET " SECRETS "?includeObject=Object", ";as=Table;v=v1", "Yw==", 3},
    {"GET " SECRETS, ";as=PartialObjectMetadataList;v=v1", "{\"x\":\"b\"}", 0},
    {"DELETE " SECRETS "?labelSelector=absent", "", "\"items\":[]", 0},
};

START_TEST(only_the_values_in_a_response_are_decrypted)
{
    struct rig_connection connection;
    buf_auto_t text = BUF_INIT;
    create_secrets();
    buf_printf(&text, "%s HTTP/1.1\r\nHost: h\r\nAccept: application/json%s\r\n\r\n",
               secret_reads[_i].line, secret_reads[_i].form);
    rig_connect(&rig, &connection);
    rig_put(&connection, buf_text(&text), text.size_bytes);
    rig_turn(&rig, 5);
    ck_assert_ptr_nonnull(strstr(buf_text(&connection.output), secret_reads[_i].shown));
    ck_assert_uint_eq(decryptions_count, secret_reads[_i].decryptions_count);
    rig_hang_up(&connection);
}
END_TEST

START_TEST(a_later_page_outlives_its_secrets_and_their_key)
{
    char url[512];
    create_secrets();
    request("GET", SECRETS "?limit=1", NULL, NULL);
    TEXT_FORMAT(url, SECRETS "?continue=%s", at(&response, "metadata.continue"));
    request("DELETE", SECRETS, NULL, NULL);
    rig_turn(&rig, 1000);
    request("GET", url, NULL, NULL);
    ck_assert_ptr_nonnull(strstr(response.text, "Yg=="));
    lacks_key = true;
    request("GET", url, NULL, NULL);
    ck_assert_ptr_nonnull(strstr(response.text, "Yg=="));
}
END_TEST

/* A caller may keep the items, which share most of their template. */
START_TEST(replicas_do_not_share_their_annotations)
{
    json_auto_t *pods = json_array();
    request("POST", DEPLOYMENTS, "application/yaml",
            "{metadata: {name: d}, spec: {replicas: 2, selector: {matchLabels: {a: b}}, template: {"
            "metadata: {labels: {a: b}, annotations: {c: d}}, "
            "spec: {containers: [{name: c, image: i}]}}}}");
    rig_turn(&rig, 1000);
    ck_assert(list_each(
        rig.api, &(struct resource_path){.kind = &model_kind_pod, .namespace_name = "default"},
        &(struct list_cursor){.part = 0}, collect, pods));
    ck_assert_uint_eq(json_array_size(pods), 2);
    ck_assert(!json_equal(field_at(json_array_get(pods, 0), "metadata.annotations"),
                          field_at(json_array_get(pods, 1), "metadata.annotations")));
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("api/list_text");
    TCase *tcase = tcase_create("text");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_set_timeout(tcase, 30);
    tcase_add_test(tcase, pending_pods_have_the_same_bytes);
    tcase_add_test(tcase, stored_objects_have_the_same_bytes);
    tcase_add_test(tcase, replicas_do_not_share_their_annotations);
    tcase_add_loop_test(tcase, text_follows_every_input, 0, ARRAY_LENGTH(other_inputs));
    tcase_add_test(tcase, the_cache_is_bounded_and_forgets);
    tcase_add_loop_test(tcase, only_the_values_in_a_response_are_decrypted, 0,
                        ARRAY_LENGTH(secret_reads));
    tcase_add_test(tcase, a_later_page_outlives_its_secrets_and_their_key);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
