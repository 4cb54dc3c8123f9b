/* Tests LimitRanges and ResourceQuotas through the API of a single agent. */
#include <check.h>
#include <stdio.h>
#include <string.h>

#include "base/text.h"
#include "model/admission/limit_range.h"
#include "tests/unit/api/client.h"

#define RANGES  "/api/v1/namespaces/default/limitranges"
#define QUOTAS  "/api/v1/namespaces/default/resourcequotas"
#define SCALERS "/apis/autoscaling/v2/namespaces/default/horizontalpodautoscalers"

/* `resources` is the content of the JSON object, without braces. */
#define POD(name, resources)                                                                       \
    "{\"apiVersion\":\"v1\",\"kind\":\"Pod\",\"metadata\":{\"name\":\"" name                       \
    "\"},\"spec\":{\"containers\":[{\"name\":\"c\",\"image\":\"web:1\",\"resources\":{" resources  \
    "}}]}}"
#define RANGE(items)                                                                               \
    "{\"apiVersion\":\"v1\",\"kind\":\"LimitRange\",\"metadata\":{\"name\":\"r\"},"                \
    "\"spec\":{\"limits\":[" items "]}}"
#define QUOTA(spec)                                                                                \
    "{\"apiVersion\":\"v1\",\"kind\":\"ResourceQuota\",\"metadata\":{\"name\":\"q\"},"             \
    "\"spec\":{" spec "}}"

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

static void expect_text(const char *text)
{
    ck_assert_msg(strstr(response.text, text) != NULL, "no %s in\n%s", text, response.text);
}

START_TEST(containers_get_the_defaults_of_the_namespace)
{
    again("POST", RANGES,
          RANGE("{\"type\":\"Container\",\"max\":{\"cpu\":\"1\"},\"default\":{\"cpu\":\"500m\","
                "\"memory\":\"512Mi\"},\"defaultRequest\":{\"memory\":\"256Mi\"}}"),
          201);
    again("POST", PODS, POD("silent", ""), 201);
    expect_text("\"limits\":{\"cpu\":\"500m\",\"memory\":\"512Mi\"}");
    expect_text("\"requests\":{\"cpu\":\"500m\",\"memory\":\"256Mi\"}");
    expect_text("LimitRanger plugin set: cpu limit for container c");
    /* An explicit limit also becomes the request. */
    again("POST", PODS, POD("limited", "\"limits\":{\"memory\":\"1Gi\"}"), 201);
    expect_text("\"requests\":{\"cpu\":\"500m\",\"memory\":\"1Gi\"}");
    again("POST", DEPLOYMENTS, DEPLOYMENT("web", 2), 201);
    expect_text("\"requests\":{\"cpu\":\"100m\",\"memory\":\"256Mi\"}");
}
END_TEST

START_TEST(the_least_resources_are_admitted)
{
    static const struct {
        const char *range, *requests;
    } cases[] = {
        {RANGE("{\"type\":\"Container\",\"defaultRequest\":{\"cpu\":\"2\"}}"),
         "\"requests\":{\"cpu\":\"0\",\"memory\":\"0\"}"},
        {RANGE("{\"type\":\"Container\",\"max\":{\"cpu\":\"100m\",\"memory\":\"64Mi\"}}"),
         "\"requests\":{\"cpu\":\"0\",\"memory\":\"0\"}"},
        {RANGE("{\"type\":\"Pod\",\"min\":{\"cpu\":\"10m\",\"memory\":\"1Gi\"}}"),
         "\"requests\":{\"cpu\":\"10m\",\"memory\":\"1Gi\"}"},
        {RANGE(
             "{\"type\":\"Container\",\"maxLimitRequestRatio\":{\"cpu\":\"3\",\"memory\":\"3\"}}"),
         "\"requests\":{\"cpu\":\"334m\",\"memory\":\"89478486\"}"},
    };
    char body[512];
    json_auto_t *range = json_loads(cases[_i].range, 0, NULL);
    json_auto_t *least = model_limitrange_least(
        json_object_get(json_object_get(range, "spec"), "limits"), 1000, 256 << 20);
    char text[256] = "";
    const size_t chars = json_dumpb(least, text, sizeof(text) - 1, JSON_COMPACT);
    TEXT_FORMAT(body, POD("p", "%.*s"), (int)chars - 2, text + 1);
    again("POST", RANGES, cases[_i].range, 201);
    again("POST", PODS, body, 201);
    expect_text(cases[_i].requests);
}
END_TEST

/* Existing pods keep their defaults, and their manifests can be applied again. */
START_TEST(pods_outlive_a_change_of_the_defaults)
{
    again("POST", RANGES, RANGE("{\"type\":\"Container\",\"default\":{\"cpu\":\"500m\"}}"), 201);
    again("POST", PODS, POD("p", ""), 201);
    again("PUT", RANGES "/r", RANGE("{\"type\":\"Container\",\"default\":{\"cpu\":\"700m\"}}"),
          200);
    again("PUT", PODS "/p", POD("p", ""), 200);
    expect_text("\"cpu\":\"500m\"");
}
END_TEST

START_TEST(a_limit_range_violation_names_its_field)
{
    again("POST", RANGES,
          RANGE("{\"type\":\"Container\",\"min\":{\"cpu\":\"200m\"},\"max\":{\"cpu\":\"800m\"}},"
                "{\"type\":\"Pod\",\"max\":{\"memory\":\"1Gi\"}}"),
          201);
    again("POST", PODS, POD("large", "\"limits\":{\"cpu\":\"1500m\",\"memory\":\"1Gi\"}"), 403);
    expect_text("spec.containers[0].resources.limits[cpu]");
    expect_text("maximum cpu usage per Container is 800m, but limit is 1500m");
    again("POST", PODS, POD("small", "\"limits\":{\"cpu\":\"100m\",\"memory\":\"1Gi\"}"), 403);
    expect_text("minimum cpu usage per Container is 200m, but request is 100m");
    again("POST", PODS, POD("heavy", "\"limits\":{\"memory\":\"2Gi\"}"), 403);
    expect_text("maximum memory usage per Pod is 1Gi, but limit is 2Gi");
    again("POST", PODS, POD("good", "\"limits\":{\"cpu\":\"800m\",\"memory\":\"1Gi\"}"), 201);
    again("POST", RANGES, RANGE("{\"type\":\"Pod\",\"default\":{\"cpu\":\"1\"}}"), 422);
    expect_text("is allowed only when type is Container");
}
END_TEST

START_TEST(a_quota_counts_desired_replicas)
{
    again("POST", QUOTAS, QUOTA("\"hard\":{\"requests.cpu\":\"500m\",\"pods\":\"4\"}"), 201);
    again("POST", PODS, POD("silent", ""), 403);
    expect_text("failed quota: q: must specify requests.cpu for: c");
    again("POST", DEPLOYMENTS, DEPLOYMENT("web", 3), 201);
    again("GET", QUOTAS "/q", NULL, 200);
    ck_assert_str_eq(at(&response, "status.used.pods"), "3");
    expect_text("\"requests.cpu\":\"300m\"");
    again("POST", DEPLOYMENTS, DEPLOYMENT("api", 2), 403);
    expect_text("exceeded quota: q: requested: pods=2, used: 3, limited: 4");
    ck_assert_ptr_nonnull(strstr(response.head, "Shoal-Cause: QuotaExceeded\r\n"));
    again("PUT", DEPLOYMENTS "/web/scale",
          "{\"apiVersion\":\"autoscaling/v1\",\"kind\":\"Scale\",\"metadata\":{\"name\":\"web\"},"
          "\"spec\":{\"replicas\":5}}",
          403);
    again("PUT", DEPLOYMENTS "/web", DEPLOYMENT("web", 5), 403);
    again("PUT", DEPLOYMENTS "/web", DEPLOYMENT("web", 4), 200);
    /* Lowering a quota stops no pods, and writes that reduce usage are allowed. */
    again("PUT", QUOTAS "/q", QUOTA("\"hard\":{\"pods\":\"2\"}"), 200);
    again("PUT", DEPLOYMENTS "/web", DEPLOYMENT("web", 3), 200);
    again("POST", PODS, POD("one", ""), 403);
    again("POST", PODS,
          "{\"metadata\":{\"name\":\"owned\",\"ownerReferences\":[{\"apiVersion\":\"apps/v1\","
          "\"kind\":\"Deployment\",\"name\":\"web\",\"controller\":true,"
          "\"uid\":\"0cf874e4-7466-4db1-b9bd-b797e7f112e5\"}]},"
          "\"spec\":{\"containers\":[{\"name\":\"c\",\"image\":\"i\"}]}}",
          403);
    again("PUT", DEPLOYMENTS "/web", DEPLOYMENT("web", 1), 200);
    again("POST", PODS, POD("one", ""), 201);
}
END_TEST

START_TEST(a_quota_counts_claim_templates)
{
#define SETS "/apis/apps/v1/namespaces/default/statefulsets"
#define SET(replicas)                                                                              \
    "{\"metadata\":{\"name\":\"db\"},\"spec\":{\"replicas\":" #replicas ",\"selector\":{"          \
    "\"matchLabels\":{\"a\":\"b\"}},\"template\":{\"metadata\":{\"labels\":{\"a\":\"b\"}},"        \
    "\"spec\":{\"containers\":[{\"name\":\"c\",\"image\":\"i\"}]}},\"volumeClaimTemplates\":"      \
    "[" CLAIM("data") "]}}"
#define CLAIM(name)                                                                                \
    "{\"metadata\":{\"name\":\"" name "\"},\"spec\":{\"accessModes\":[\"ReadWriteOnce\"],"         \
    "\"resources\":{\"requests\":{\"storage\":\"1Mi\"}}}}"
    again("POST", QUOTAS, QUOTA("\"hard\":{\"requests.storage\":\"2Mi\"}"), 201);
    again("POST", SETS, SET(3), 403);
    expect_text("requested: requests.storage=3Mi, used: 0, limited: 2Mi");
    /* An existing claim counts only once. */
    again("POST", "/api/v1/namespaces/default/persistentvolumeclaims", CLAIM("data-db-0"), 201);
    again("POST", SETS, SET(2), 201);
    again("PUT", SETS "/db", SET(3), 403);
}
END_TEST

/* An autoscaler's maximum counts up front, because a later scale-up has no client to reject. */
START_TEST(a_quota_counts_the_autoscaler_maximum)
{
#define SCALER(most)                                                                               \
    "{\"apiVersion\":\"autoscaling/v2\",\"kind\":\"HorizontalPodAutoscaler\",\"metadata\":{"       \
    "\"name\":\"h\"},\"spec\":{\"scaleTargetRef\":{\"apiVersion\":\"apps/v1\",\"kind\":"           \
    "\"Deployment\",\"name\":\"web\"},\"maxReplicas\":" #most "}}"
    again("POST", QUOTAS, QUOTA("\"hard\":{\"pods\":\"4\"}"), 201);
    again("POST", DEPLOYMENTS, DEPLOYMENT("web", 1), 201);
    again("POST", SCALERS, SCALER(5), 403);
    expect_text("requested: pods=4, used: 1, limited: 4");
    again("POST", SCALERS, SCALER(4), 201);
    again("POST", PODS, POD("one", ""), 403);
}
END_TEST

START_TEST(quotas_count_objects_and_honor_scopes)
{
    again("POST", QUOTAS,
          QUOTA("\"hard\":{\"configmaps\":\"2\",\"count/deployments.apps\":\"1\",\"pods\":\"0\"},"
                "\"scopes\":[\"BestEffort\"]"),
          201);
    again("POST", DEPLOYMENTS, DEPLOYMENT("web", 2), 201); /* Requests CPU. */
    again("POST", DEPLOYMENTS, DEPLOYMENT("api", 1), 403);
    expect_text("count/deployments.apps=1");
    again("POST", PODS, POD("silent", ""), 403);
    again("POST", "/api/v1/namespaces/default/configmaps",
          "{\"apiVersion\":\"v1\",\"kind\":\"ConfigMap\",\"metadata\":{\"name\":\"a\"}}", 201);
    again("POST", "/api/v1/namespaces/default/configmaps",
          "{\"apiVersion\":\"v1\",\"kind\":\"ConfigMap\",\"metadata\":{\"name\":\"b\"}}", 403);
    again("PUT", QUOTAS "/q", QUOTA("\"hard\":{\"unicorns\":\"1\"}"), 422);
    expect_text("is not a supported quota resource");
}
END_TEST

START_TEST(each_quota_has_its_own_usage)
{
    again("POST", QUOTAS,
          "{\"metadata\":{\"name\":\"a\"},\"spec\":{\"hard\":{\"pods\":\"0\"},"
          "\"scopes\":[\"BestEffort\"]}}",
          201);
    again("POST", QUOTAS, QUOTA("\"hard\":{\"pods\":\"3\"}"), 201);
    again("POST", DEPLOYMENTS, DEPLOYMENT("web", 2), 201);
    again("POST", DEPLOYMENTS, DEPLOYMENT("api", 2), 403);
    expect_text("exceeded quota: q: requested: pods=2, used: 2, limited: 3");
    again("POST", PODS, POD("silent", ""), 403);
    expect_text("exceeded quota: a: requested: pods=1, used: 0, limited: 0");
}
END_TEST

/* Creates a Service with `ports_count` node ports, and returns the status. */
static int create_node_ports(const char *namespace_name, int number, int ports_count)
{
    char url[64];
    struct buf body = BUF_INIT;
    TEXT_FORMAT(url, "/api/v1/namespaces/%s/services", namespace_name);
    buf_printf(&body,
               "{\"metadata\":{\"name\":\"s%d\"},\"spec\":{\"type\":\"NodePort\",\"ports\":[",
               number);
    for (int i = 1; i <= ports_count; i++)
        buf_printf(&body, "{\"name\":\"p%d\",\"port\":%d}%s", i, i, i < ports_count ? "," : "]}}");
    response_free(&response);
    ask(&rig, "POST", url, NULL, buf_text(&body), &response);
    buf_fini(&body);
    return response.status;
}

START_TEST(a_namespace_cannot_use_up_the_node_ports)
{
    int count = 0;
    again("POST", "/api/v1/namespaces", "{\"metadata\":{\"name\":\"other\"}}", 201);
    while (count < 28 && create_node_ports("default", count, 100) == 201)
        count++;
    ck_assert_int_eq(count, 22);
    expect_text("node ports");
    ck_assert_int_eq(create_node_ports("other", 0, 100), 201);
    expect_text("\"nodePort\"");
}
END_TEST

START_TEST(an_oversized_namespace_accepts_only_deletions)
{
    char key[64];
    struct buf body = BUF_INIT;
    again("POST", QUOTAS, QUOTA("\"hard\":{\"pods\":\"10\"}"), 201);
    buf_printf(&body, "{\"spec\":{\"volumeName\":\"%0500000d\"}}", 0);
    for (int i = 0; i < 68; i++) {
        TEXT_FORMAT(key, "persistentvolumeclaims/default/c%d", i);
        rig_store(&rig, key, buf_text(&body));
    }
    buf_fini(&body);
    again("POST", PODS, POD("p", ""), 403);
    expect_text("32 MiB");
    again("GET", QUOTAS "/q", NULL, 200);
    again("DELETE", "/api/v1/namespaces/default/persistentvolumeclaims/c0", NULL, 200);
    again("POST", PODS, POD("p", ""), 201);
}
END_TEST

#define PODS_URL "/api/v1/namespaces/default/pods"
#define PAGES    "\"limits\":{\"cpu\":\"1m\",\"hugepages-2Mi\":\"4Mi\"}"

START_TEST(a_quota_counts_huge_pages_in_bytes)
{
    again("POST", QUOTAS, QUOTA("\"hard\":{\"hugepages-2Mi\":\"6Mi\"}"), 201);
    again("POST", PODS_URL, POD("a", PAGES), 201);
    again("POST", PODS_URL, POD("b", PAGES), 403);
    expect_text("hugepages-2Mi=4Mi");
}
END_TEST

START_TEST(a_limit_of_zero_is_no_limit)
{
    if (_i == 0)
        again("POST", QUOTAS, QUOTA("\"hard\":{\"limits.memory\":\"1Gi\"}"), 201);
    else
        again("POST", RANGES, RANGE("{\"type\":\"Pod\",\"max\":{\"memory\":\"1Gi\"}}"), 201);
    again("POST", PODS, POD("zero", "\"limits\":{\"memory\":\"0\"}"), 403);
    again("POST", PODS,
          "{\"metadata\":{\"name\":\"a\"},\"spec\":{\"resources\":{\"limits\":{\"memory\":\"0\"}},"
          "\"containers\":[{\"name\":\"c\",\"image\":\"web:1\"}]}}",
          403);
    expect_text(_i == 0 ? "must specify limits.memory" : "no limit is set");
    again("POST", PODS, POD("good", "\"limits\":{\"cpu\":\"0\",\"memory\":\"1Gi\"}"), 201);
}
END_TEST

START_TEST(a_huge_quantity_does_not_count_as_zero)
{
    again("POST", QUOTAS,
          QUOTA("\"hard\":{\"requests.storage\":\"1Gi\",\"limits.memory\":\"1Ei\"}"), 201);
    again("POST", "/api/v1/namespaces/default/persistentvolumeclaims",
          "{\"metadata\":{\"name\":\"a\"},\"spec\":{\"accessModes\":[\"ReadWriteOnce\"],"
          "\"resources\":{\"requests\":{\"storage\":\"1Ei\"}}}}",
          403);
    again("POST", PODS, POD("good", "\"limits\":{\"memory\":\"1Gi\"}"), 201);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("api/quotas");
    TCase *c = tcase_create("quotas");
    tcase_set_timeout(c, 60);
    tcase_add_checked_fixture(c, setup, teardown);
    tcase_add_test(c, containers_get_the_defaults_of_the_namespace);
    tcase_add_loop_test(c, the_least_resources_are_admitted, 0, 4);
    tcase_add_test(c, pods_outlive_a_change_of_the_defaults);
    tcase_add_test(c, a_limit_range_violation_names_its_field);
    tcase_add_test(c, a_quota_counts_desired_replicas);
    tcase_add_test(c, a_quota_counts_the_autoscaler_maximum);
    tcase_add_test(c, a_quota_counts_claim_templates);
    tcase_add_test(c, quotas_count_objects_and_honor_scopes);
    tcase_add_test(c, each_quota_has_its_own_usage);
    tcase_add_test(c, a_namespace_cannot_use_up_the_node_ports);
    tcase_add_test(c, an_oversized_namespace_accepts_only_deletions);
    tcase_add_test(c, a_quota_counts_huge_pages_in_bytes);
    tcase_add_loop_test(c, a_limit_of_zero_is_no_limit, 0, 2);
    tcase_add_test(c, a_huge_quantity_does_not_count_as_zero);
    suite_add_tcase(suite, c);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
