/* Checks that lists written directly as text have the same bytes as those built from JSON trees. */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client.h"
#include "model/encoding/json_field.h"
#include "resource/resource.h"

#define CONFIGS "/api/v1/namespaces/default/configmaps"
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

static bool count_text(void *context, json_t *item)
{
    *(size_t *)context += json_is_string(item);
    json_decref(item);
    return true;
}

/* Compares a list with one that has a selector, which needs trees, and with jansson's output.
 * Returns how many items were written as text. */
static size_t expect_same_bytes(const struct model_kind_info *kind, const char *url)
{
    struct response trees;
    struct list_cursor cursor = {.takes_text = true, .memo = json_object()};
    char selecting[256];
    size_t count = 0;
    (void)snprintf(selecting, sizeof(selecting), "%s?labelSelector=!absent", url);
    EXPECT(&rig, "GET", selecting, NULL, 200, &trees);
    request("GET", url, NULL, NULL);
    char *items = json_dumps(field_at(trees.json, "items"), JSON_COMPACT);
    ck_assert_ptr_nonnull(strstr(trees.text, items));
    ck_assert_ptr_nonnull(strstr(response.text, items));
    ck_assert(list_each(rig.api, &(struct resource_path){.kind = kind, .namespace_name = "default"},
                        &cursor, count_text, &count));
    json_decref(cursor.memo);
    free(items);
    response_free(&trees);
    return count;
}

static void create_pod(const char *name, const char *metadata, const char *spec)
{
    char body[512];
    (void)snprintf(body, sizeof(body),
                   "{metadata: {name: %s, %s}, spec: {containers: [{name: c, image: i}], %s}}",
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
    ck_assert_uint_eq(expect_same_bytes(&model_kind_pod, PODS), 6);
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
    (void)expect_same_bytes(&model_kind_secret, "/api/v1/namespaces/default/secrets");
    request("POST", DEPLOYMENTS, NULL, DEPLOYMENT("a", 1));
    rig_turn(&rig, 2000);
    (void)expect_same_bytes(&model_kind_deployment, DEPLOYMENTS);
}
END_TEST

static bool collect(void *context, json_t *item)
{
    return json_array_append_new(context, item) == 0;
}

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
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
