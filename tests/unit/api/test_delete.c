/* Tests deletion: grace periods, preconditions, propagation policies, collections and evictions. */
#include <check.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/text.h"
#include "tests/unit/api/client.h"

#define CONFIGMAPS "/api/v1/namespaces/default/configmaps"
#define WRITTEN    CONFIGMAPS "?fieldSelector=metadata.name!=kube-root-ca.crt"
#define CONFIGMAP(name, tier)                                                                      \
    "{\"metadata\":{\"name\":\"" name "\",\"labels\":{\"tier\":\"" tier "\"}}}"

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

static size_t count(const char *url)
{
    again("GET", url, NULL, 200);
    return json_array_size(json_object_get(response.json, "items"));
}

START_TEST(collection_delete_honors_selectors)
{
    char body[200];
    for (int i = 0; i < 40; i++) { /* More than one batch. */
        TEXT_FORMAT(body, CONFIGMAP("c%d", "%s"), i, i % 4 == 0 ? "a" : "b");
        again("POST", CONFIGMAPS, body, 201);
    }
    again("DELETE", CONFIGMAPS "?labelSelector=tier%3Da&dryRun=All", NULL, 200);
    ck_assert_uint_eq(count(WRITTEN), 40);
    again("DELETE", CONFIGMAPS "?labelSelector=tier%3Da", NULL, 200);
    ck_assert_uint_eq(count(WRITTEN), 30);
    again("DELETE", CONFIGMAPS "?labelSelector=((", NULL, 400);
    again("DELETE", CONFIGMAPS, "{\"kind\":\"DeleteOptions\",\"apiVersion\":\"v1\"}", 200);
    ck_assert_uint_eq(count(WRITTEN), 0);
    again("DELETE", "/api/v1/nodes", NULL, 405);
}
END_TEST

START_TEST(delete_honors_the_requested_grace_period)
{
    static const struct {
        const char *query, *body;
        uint64_t grace_ms;
    } cases[] = {
        {"", NULL, 30000},
        {"", "{\"gracePeriodSeconds\":5}", 5000},
        {"?gracePeriodSeconds=7", NULL, 7000},
        {"", "{\"gracePeriodSeconds\":0}", 1},
    };
    char url[200];
    again("POST", DEPLOYMENTS, DEPLOYMENT("web", 1), 201);
    for (size_t i = 0; i < ARRAY_LENGTH(cases); i++) {
        rig_turn(&rig, 1000);
        ck_assert_uint_eq(count(PODS), 1);
        const json_t *pod = json_array_get(json_object_get(response.json, "items"), 0);
        TEXT_FORMAT(url, PODS "/%s%s",
                    json_string_value(json_object_get(json_object_get(pod, "metadata"), "name")),
                    cases[i].query);
        again("DELETE", url, cases[i].body, 200);
        ck_assert_uint_eq(rig.stopped_grace_ms, cases[i].grace_ms);
    }
}
END_TEST

START_TEST(wrong_options_are_rejected)
{
    static const struct {
        const char *body;
        int status;
    } cases[] = {
        {"{\"propagationPolicy\":\"Sideways\"}", 422},
        {"{\"gracePeriodSeconds\":-5}", 422},
        {"{\"gracePeriodSeconds\":\"soon\"}", 422},
        {"{\"preconditions\":{\"uid\":\"00000000-0000-4000-8000-000000000000\"}}", 409},
        {"{\"preconditions\":{\"resourceVersion\":\"1\"}}", 409},
        {"{\"dryRun\":[\"All\"]}", 200},
        {"{\"propagationPolicy\":\"Foreground\"}", 200},
    };
    again("POST", DEPLOYMENTS, DEPLOYMENT("web", 0), 201);
    for (size_t i = 0; i < ARRAY_LENGTH(cases); i++)
        again("DELETE", DEPLOYMENTS "/web", cases[i].body, cases[i].status);
    again("GET", DEPLOYMENTS "/web", NULL, 404);
    again("DELETE", "/apis/apps/v1/namespaces/default/statefulsets/db",
          "{\"orphanDependents\":true}", 404);
}
END_TEST

START_TEST(an_eviction_terminates_a_pod)
{
    static const char pod[] = "{\"metadata\":{\"name\":\"p\"},\"spec\":{\"containers\":[{\"name\":"
                              "\"main\",\"image\":\"web:1\"}]}}";
    static const char eviction[] =
        "{\"apiVersion\":\"policy/v1\",\"kind\":\"Eviction\",\"metadata\":{\"name\":\"p\"},"
        "\"deleteOptions\":{\"gracePeriodSeconds\":2}}";
    again("POST", PODS, pod, 201);
    rig_turn(&rig, 100);
    again("POST", PODS "/p/eviction", eviction, 201);
    ck_assert_str_eq(at(&response, "status"), "Success");
    ck_assert_uint_eq(rig.stopped_grace_ms, 2000);
    rig_turn(&rig, 100);
    again("GET", PODS "/p", NULL, 404);
    again("POST", PODS "/p/eviction", eviction, 404);
    again("GET", PODS "/p/eviction", NULL, 405);
}
END_TEST

/* An older version may have stored an object that is invalid today, so the rest of this write is
 * not validated. */
START_TEST(the_last_finalizer_can_be_removed_from_an_invalid_object)
{
    static const char wrong[] =
        "{\"metadata\":{\"name\":\"c\",\"annotations\":{\"shoal.dev/files\":\"7\"}}}";
    again("POST", CONFIGMAPS, "{\"metadata\":{\"name\":\"c\",\"finalizers\":[\"a.example/b\"]}}",
          201);
    again("PUT", CONFIGMAPS "/c", wrong, 422);
    again("DELETE", CONFIGMAPS "/c", NULL, 200);
    ck_assert_uint_eq(count(WRITTEN), 1);
    again("PUT", CONFIGMAPS "/c", wrong, 200);
    ck_assert_uint_eq(count(WRITTEN), 0);
}
END_TEST

START_TEST(an_object_that_owns_itself_does_not_wait_for_itself)
{
    char body[400];
    again("POST", CONFIGMAPS, CONFIGMAP("c", "a"), 201);
    TEXT_FORMAT(
        body,
        "{\"metadata\":{\"name\":\"c\",\"ownerReferences\":[{\"apiVersion\":\"v1\","
        "\"kind\":\"ConfigMap\",\"name\":\"c\",\"uid\":\"%s\"}]}}",
        json_string_value(json_object_get(json_object_get(response.json, "metadata"), "uid")));
    again("PUT", CONFIGMAPS "/c", body, 200);
    again("DELETE", CONFIGMAPS "/c?propagationPolicy=Foreground", NULL, 200);
    rig_turn(&rig, 5000);
    ck_assert_uint_eq(count(WRITTEN), 0);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("api/delete");
    TCase *tcase = tcase_create("delete");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_test(tcase, collection_delete_honors_selectors);
    tcase_add_test(tcase, delete_honors_the_requested_grace_period);
    tcase_add_test(tcase, wrong_options_are_rejected);
    tcase_add_test(tcase, an_eviction_terminates_a_pod);
    tcase_add_test(tcase, the_last_finalizer_can_be_removed_from_an_invalid_object);
    tcase_add_test(tcase, an_object_that_owns_itself_does_not_wait_for_itself);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
