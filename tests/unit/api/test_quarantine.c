/* Tests quarantined objects through the API of a single agent. */
#include <check.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/text.h"
#include "model/encoding/json_field.h"
#include "shoal/quarantine.h"
#include "tests/unit/api/client.h"
#include "tests/unit/core/existing_object.h"

#define CONFIGMAPS  "/api/v1/namespaces/default/configmaps"
#define QUOTAS      "/api/v1/namespaces/default/resourcequotas"
#define BINDINGS    "/apis/rbac.authorization.k8s.io/v1/namespaces/default/rolebindings"
#define BUDGETS     "/apis/policy/v1/namespaces/default/poddisruptionbudgets"
#define SERVICES    "/api/v1/namespaces/default/services"
#define QUARANTINES "/shoal/v1/quarantines"
#define CONFIGMAP   "{\"metadata\":{\"name\":\"c\"},\"data\":{\"kept\":\"yes\"}}"

static struct rig rig;
static struct response response;
static char token[65];

static void again(const char *method, const char *url, const char *body, int status)
{
    response_free(&response);
    EXPECT(&rig, method, url, body, status, &response);
    rig_turn(&rig, 10);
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

static void given_user(const char *request)
{
    again("POST", "/shoal/v1/access", request, 200);
    TEXT_COPY(token, at(&response, "token"));
}

static int as_user(const char *method, const char *url, const char *body)
{
    return ask_as(&rig, token, "", method, url, body, &response);
}

/* Writes the record that a peer would send. Returns its URL. */
static const char *quarantine_version(const char *key, struct wire_version version)
{
    static char url[128];
    char record[CORE_QUARANTINE_KEY_BYTES], body[512];
    TEXT_FORMAT(record, CORE_QUARANTINE_PREFIX "%016" PRIx64 "-%016" PRIx64, version.hlc,
                version.node);
    TEXT_FORMAT(body, "{\"key\":\"%s\"}", key);
    rig_store(&rig, record, body);
    TEXT_FORMAT(url, QUARANTINES "/%s", record + strlen(CORE_QUARANTINE_PREFIX));
    return url;
}

static const char *quarantine(const char *key)
{
    struct store_object object = existing_object(rig.core, key);
    return quarantine_version(key, object.version);
}

START_TEST(a_quarantined_object_is_shown_with_a_warning)
{
    again("POST", DEPLOYMENTS, DEPLOYMENT("web", 1), 201);
    (void)quarantine("deployments.apps/default/web");
    again("GET", DEPLOYMENTS "/web", NULL, 200);
    ck_assert_ptr_nonnull(strstr(response.head, "quarantined"));
    ck_assert_ptr_null(json_object_get(response.json, "status"));
    again("GET", DEPLOYMENTS, NULL, 200);
    ck_assert_ptr_nonnull(strstr(response.text, "\"quarantined\":true"));
    again("POST", DEPLOYMENTS, DEPLOYMENT("web", 1), 409);
    again("GET", QUARANTINES, NULL, 200);
    ck_assert_ptr_nonnull(strstr(response.text, "\"current\":true"));
    again("DELETE", DEPLOYMENTS "/web", NULL, 200);
    again("GET", DEPLOYMENTS "/web", NULL, 404);
    again("GET", QUARANTINES, NULL, 200);
    ck_assert_ptr_nonnull(strstr(response.text, "\"current\":false"));
}
END_TEST

START_TEST(a_patch_keeps_its_other_fields_and_ends_the_quarantine)
{
    again("POST", CONFIGMAPS, CONFIGMAP, 201);
    (void)quarantine("configmaps/default/c");
    response_free(&response);
    ask(&rig, "PATCH", CONFIGMAPS "/c", "application/merge-patch+json", "{\"data\":{\"a\":\"b\"}}",
        &response);
    ck_assert_str_eq(at(&response, "data.kept"), "yes");
    ck_assert(!core_is_quarantined(rig.core, "configmaps/default/c"));
}
END_TEST

START_TEST(a_binding_grants_nothing)
{
    given_user("{\"name\":\"joe\",\"role\":\"none\"}");
    again("POST", BINDINGS,
          "{\"metadata\":{\"name\":\"b\"},\"subjects\":[{\"kind\":\"User\",\"name\":\"joe\"}],"
          "\"roleRef\":{\"kind\":\"ClusterRole\",\"name\":\"view\"}}",
          201);
    ck_assert_int_eq(as_user("GET", CONFIGMAPS, NULL), 200);
    const char *record = quarantine("rolebindings.rbac.authorization.k8s.io/default/b");
    ck_assert_int_eq(as_user("GET", CONFIGMAPS, NULL), 403);
    again("DELETE", record, NULL, 200);
    ck_assert_int_eq(as_user("GET", CONFIGMAPS, NULL), 200);
}
END_TEST

START_TEST(a_quota_fails_closed)
{
    given_user("{\"name\":\"joe\",\"role\":\"edit\",\"namespace\":\"default\"}");
    again("POST", QUOTAS, "{\"metadata\":{\"name\":\"q\"},\"spec\":{\"hard\":{\"pods\":\"1\"}}}",
          201);
    (void)quarantine("resourcequotas/default/q");
    ck_assert_int_eq(as_user("POST", DEPLOYMENTS, DEPLOYMENT("web", 5)), 403);
    again("DELETE", QUOTAS "/q", NULL, 200);
    ck_assert_int_eq(as_user("POST", DEPLOYMENTS, DEPLOYMENT("web", 5)), 201);
}
END_TEST

START_TEST(a_blocked_namespace_accepts_only_deletions)
{
    const char *record = NULL;
    given_user("{\"name\":\"joe\",\"role\":\"admin\",\"namespace\":\"default\"}");
    again("POST", CONFIGMAPS, CONFIGMAP, 201);
    for (uint64_t i = 1; i <= CORE_QUARANTINES_BLOCKING; i++)
        record =
            quarantine_version("pods/default/gone", (struct wire_version){.hlc = i, .node = 1});
    ck_assert_int_eq(as_user("DELETE", CONFIGMAPS "/c", NULL), 200);
    ck_assert_int_eq(as_user("POST", CONFIGMAPS, CONFIGMAP), 403);
    ck_assert_int_eq(as_user("DELETE", record, NULL), 403);
    again("DELETE", record, NULL, 200);
    ck_assert_int_eq(as_user("POST", CONFIGMAPS, CONFIGMAP), 201);
}
END_TEST

START_TEST(a_disruption_budget_fails_closed)
{
    static const char eviction[] = "{\"apiVersion\":\"policy/v1\",\"kind\":\"Eviction\"}";
    char url[256];
    again("POST", DEPLOYMENTS, DEPLOYMENT("web", 1), 201);
    again("POST", BUDGETS,
          "{\"metadata\":{\"name\":\"b\"},\"spec\":{\"minAvailable\":1,\"selector\":{}}}", 201);
    rig_turn(&rig, 5000);
    (void)quarantine("poddisruptionbudgets.policy/default/b");
    again("GET", PODS, NULL, 200);
    TEXT_FORMAT(
        url, PODS "/%s/eviction",
        field_text(json_array_get(json_object_get(response.json, "items"), 0), "metadata.name"));
    again("POST", url, eviction, 429);
    again("DELETE", BUDGETS "/b", NULL, 200);
    again("POST", url, eviction, 201);
}
END_TEST

START_TEST(a_service_can_be_edited_in_safe_mode)
{
    static const char service[] = "{\"metadata\":{\"name\":\"s\"},\"spec\":{\"type\":\"NodePort\","
                                  "\"ports\":[{\"port\":80}]}}";
    rig_fini(&rig);
    rig_init_in_safe_mode(&rig);
    again("POST", SERVICES, service, 201);
    json_t *spec = json_incref(json_object_get(response.json, "spec"));
    again("PUT", SERVICES "/s", service, 200);
    ck_assert(json_equal(spec, json_object_get(response.json, "spec")));
    json_decref(spec);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("api/quarantine");
    TCase *tcase = tcase_create("api");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_test(tcase, a_quarantined_object_is_shown_with_a_warning);
    tcase_add_test(tcase, a_patch_keeps_its_other_fields_and_ends_the_quarantine);
    tcase_add_test(tcase, a_binding_grants_nothing);
    tcase_add_test(tcase, a_quota_fails_closed);
    tcase_add_test(tcase, a_blocked_namespace_accepts_only_deletions);
    tcase_add_test(tcase, a_disruption_budget_fails_closed);
    tcase_add_test(tcase, a_service_can_be_edited_in_safe_mode);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
