/* Tests the objects that exist without being stored, and field selectors. */
#include <check.h>
#include <string.h>

#include "base/array.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "tests/unit/api/client.h"

#define CORE        "/api/v1/namespaces/default"
#define SHOP        "/api/v1/namespaces/shop"
#define SLICES      "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices"
#define MANAGED_BY  "endpointslice.kubernetes.io/managed-by="
#define ROOT_CA     "/configmaps/kube-root-ca.crt"
#define NAMED(name) "{\"metadata\":{\"name\":\"" name "\"}}"
#define SERVICE(name)                                                                              \
    "{\"metadata\":{\"name\":\"" name "\"},\"spec\":{\"selector\":{\"a\":\"b\"},"                  \
    "\"ports\":[{\"port\":80}]}}"

static struct rig rig;
static struct response response;
static struct buf names;

static void again(const char *method, const char *url, const char *body, int status)
{
    response_free(&response);
    EXPECT(&rig, method, url, body, status, &response);
}

static void setup(void)
{
    rig_init(&rig);
    again("POST", "/api/v1/namespaces", NAMED("shop"), 201);
}

static void teardown(void)
{
    buf_fini(&names);
    response_free(&response);
    rig_fini(&rig);
}

/* Lists `url`, one item per page, and returns "namespace/name " for each. */
static const char *listed(const char *url)
{
    struct buf page = BUF_INIT;
    buf_clear(&names);
    response_free(&response);
    do {
        buf_clear(&page);
        buf_printf(&page, "%s%climit=1&continue=", url, strchr(url, '?') != NULL ? '&' : '?');
        for (const char *c = at(&response, "metadata.continue"); *c != '\0'; c++)
            buf_append_byte(&page, *c == ' ' ? '+' : (uint8_t)*c);
        again("GET", buf_text(&page), NULL, 200);
        const json_t *item = json_array_get(json_object_get(response.json, "items"), 0);
        if (item != NULL)
            buf_printf(&names, "%s/%s ", field_text(item, "metadata.namespace"),
                       field_text(item, "metadata.name"));
    } while (at(&response, "metadata.continue")[0] != '\0');
    buf_fini(&page);
    return buf_text(&names);
}

static const char *certificate(void)
{
    const char *text =
        json_string_value(json_object_get(json_object_get(response.json, "data"), "ca.crt"));
    return text != NULL ? text : "";
}

START_TEST(the_api_has_a_service_with_endpoints)
{
    again("GET", CORE "/services/kubernetes", NULL, 200);
    ck_assert_str_eq(at(&response, "spec.clusterIP"), "10.96.0.1");
    ck_assert_str_ne(at(&response, "metadata.creationTimestamp"), "");
    ck_assert_ptr_nonnull(strstr(response.text, "\"port\":443,\"targetPort\":6443"));
    again("GET", CORE "/endpoints/kubernetes", NULL, 200);
    ck_assert_ptr_nonnull(strstr(response.text, "\"addresses\":[{\"ip\":\"10.0.0.1\"}]"));
    again("GET", SLICES "/kubernetes", NULL, 200);
    ck_assert_ptr_nonnull(strstr(response.text, "\"name\":\"https\",\"port\":6443"));
    again("GET", SLICES "/kubernetes-0", NULL, 404);
    again("GET", SHOP "/services/kubernetes", NULL, 404);
    again("POST", CORE "/services", SERVICE("a"), 201);
    again("POST", CORE "/services", SERVICE("z"), 201);
    ck_assert_str_eq(listed("/api/v1/services"),
                     "default/a default/kubernetes default/z kube-system/kube-dns ");
    ck_assert_str_eq(listed("/api/v1/endpoints"), "default/a default/kubernetes default/z ");
    ck_assert_str_eq(listed(SLICES), "default/a-0 default/kubernetes default/z-0 ");
    ck_assert_str_eq(listed(SHOP "/endpoints"), "");
}
END_TEST

START_TEST(the_service_of_the_api_cannot_be_redirected)
{
    again("PUT", CORE "/services/kubernetes", SERVICE("kubernetes"), 403);
    again("POST", CORE "/endpoints", NAMED("kubernetes"), 403);
    again("DELETE", CORE "/services/kubernetes", NULL, 200);
    rig_store(&rig, "services/default/kubernetes", SERVICE("kubernetes"));
    ck_assert_str_eq(listed(CORE "/services?labelSelector=component"), "default/kubernetes ");
    ck_assert_str_eq(listed(CORE "/services?labelSelector=!component"), "");
}
END_TEST

START_TEST(the_service_of_the_dns_server_yields_only_to_a_stored_one)
{
    static const char path[] = "/api/v1/namespaces/kube-system/services/kube-dns";
    again("GET", path, NULL, 200);
    ck_assert_str_eq(at(&response, "spec.clusterIP"), "10.96.0.10");
    again("PUT", path, SERVICE("kube-dns"), 403);
    again("POST", CORE "/services",
          "{\"metadata\":{\"name\":\"a\"},\"spec\":{\"clusterIP\":\"10.96.0.10\",\"ports\":[{"
          "\"port\":53}]}}",
          422);
    ck_assert_ptr_nonnull(strstr(response.text, "kube-system/kube-dns"));
    rig_store(&rig, "services/kube-system/kube-dns", SERVICE("kube-dns"));
    ck_assert_str_eq(listed("/api/v1/services?labelSelector=k8s-app"), "");
}
END_TEST

START_TEST(every_namespace_has_the_root_ca)
{
    again("POST", "/api/v1/namespaces", NAMED("shop-b"), 201);
    again("POST", SHOP "/configmaps", NAMED("a"), 201);
    again("POST", SHOP "/configmaps", NAMED("z"), 201);
    ck_assert_str_eq(listed("/api/v1/configmaps"),
                     "default/kube-root-ca.crt kube-node-lease/kube-root-ca.crt "
                     "kube-public/kube-root-ca.crt kube-system/extension-apiserver-authentication "
                     "kube-system/kube-root-ca.crt "
                     "shop-b/kube-root-ca.crt shop/a shop/kube-root-ca.crt shop/z ");
    ck_assert_str_eq(listed("/api/v1/namespaces/none/configmaps"), "");
    again("GET", "/api/v1/namespaces/none" ROOT_CA, NULL, 404);
    again("POST", SHOP "/configmaps", NAMED("kube-root-ca.crt"), 409);
}
END_TEST

START_TEST(the_root_ca_is_restored)
{
    again("DELETE", SHOP ROOT_CA, NULL, 200);
    again("GET", SHOP ROOT_CA, NULL, 200);
    ck_assert_str_eq(certificate(), "PEM");
    json_object_set_new(response.json, "data", json_pack("{s:s}", "ca.crt", "forged"));
    json_object_set_new(json_object_get(response.json, "metadata"), "labels",
                        json_pack("{s:s}", "a", "b"));
    char body[1000] = "";
    (void)json_dumpb(response.json, body, sizeof(body) - 1, 0);
    again("PUT", SHOP ROOT_CA, body, 200);
    ck_assert_ptr_nonnull(strstr(response.head, "was restored"));
    ck_assert_str_eq(listed(SHOP "/configmaps"), "shop/kube-root-ca.crt ");
    again("GET", SHOP ROOT_CA, NULL, 200);
    ck_assert_str_eq(certificate(), "PEM");
    ck_assert_str_eq(at(&response, "metadata.labels.a"), "b");
    again("DELETE", SHOP ROOT_CA, NULL, 200);
    again("GET", SHOP ROOT_CA, NULL, 200);
    ck_assert_str_eq(at(&response, "metadata.labels.a"), "");
}
END_TEST

START_TEST(an_update_creates_no_other_object)
{
    again("PUT", SHOP "/configmaps/a", NAMED("a"), 404);
    again("PUT", SHOP "/serviceaccounts/a", NAMED("a"), 404);
    again("PUT", "/api/v1/namespaces/a", NAMED("a"), 404);
}
END_TEST

START_TEST(a_quota_counts_what_a_list_shows)
{
    again("POST", SHOP "/resourcequotas",
          "{\"metadata\":{\"name\":\"q\"},\"spec\":{\"hard\":{\"configmaps\":\"2\"}}}", 201);
    ck_assert_str_eq(at(&response, "status.used.configmaps"), "1");
    again("POST", SHOP "/configmaps", NAMED("a"), 201);
    again("PUT", SHOP ROOT_CA, NAMED("kube-root-ca.crt"), 200);
    again("POST", SHOP "/configmaps", NAMED("b"), 403);
}
END_TEST

START_TEST(a_watch_sees_the_objects_of_a_new_namespace)
{
    struct rig_connection watch;
    rig_connect(&rig, &watch);
    put_request(&watch, "GET", "/api/v1/configmaps?watch=1", "", "");
    rig_turn(&rig, 50);
    buf_clear(&watch.output);
    again("POST", "/api/v1/namespaces", NAMED("new"), 201);
    rig_turn(&rig, 50);
    ck_assert_ptr_nonnull(strstr(buf_text(&watch.output), "\"ADDED\""));
    ck_assert_ptr_nonnull(strstr(buf_text(&watch.output), "\"namespace\":\"new\""));
    rig_hang_up(&watch);
}
END_TEST

static const struct {
    const char *url, *names; /* NULL if the selector is rejected. */
} selections[] = {
    {"/api/v1/nodes?fieldSelector=spec.unschedulable=false", "/n1 "},
    {"/api/v1/nodes?fieldSelector=spec.unschedulable==true", ""},
    {"/api/v1/nodes?fieldSelector=metadata.namespace=", NULL},
    {"/api/v1/namespaces?fieldSelector=status.phase=Active,,metadata.name=shop,", "/shop "},
    {CORE "/services?fieldSelector=spec.type!=NodePort", "default/kubernetes "},
    {CORE "/services?fieldSelector=spec.clusterIP=10.96.0.1", "default/kubernetes "},
    {CORE "/pods?fieldSelector=spec.hostNetwork=false,spec.host=n1", "default/p "},
    {CORE "/pods?fieldSelector=status.nominatedNodeName=", "default/p "},
    {CORE "/pods?fieldSelector=metadata.name!=a+(b)\\,c\\=", "default/p "},
    {CORE "/pods?fieldSelector=metadata.name=a=b", NULL},
    {CORE "/pods?fieldSelector=metadata.name=a\\", NULL},
    {CORE "/pods?fieldSelector=metadata.name+in+(p)", NULL},
    {CORE "/pods?fieldSelector=metadata.name", NULL},
    {CORE "/pods?fieldSelector==", NULL},
    {CORE "/configmaps?fieldSelector=spec.type=a", NULL},
    {"/api/v1/replicationcontrollers?fieldSelector=status.replicas=0", ""},
    {"/apis/apps/v1/replicasets?fieldSelector=status.replicas=0", NULL},
    {"/apis/batch/v1/jobs?fieldSelector=status.successful=0", "default/j "},
    {"/apis/batch/v1/jobs?fieldSelector=status.successful=1", ""},
};

#define CONTAINERS "\"containers\":[{\"name\":\"main\",\"image\":\"web:1\"}]"

START_TEST(fields_select_as_in_kubernetes)
{
    again("POST", CORE "/pods", "{\"metadata\":{\"name\":\"p\"},\"spec\":{" CONTAINERS "}}", 201);
    again("POST", "/apis/batch/v1/namespaces/default/jobs",
          "{\"metadata\":{\"name\":\"j\"},\"spec\":{\"suspend\":true,\"template\":{\"spec\":{"
          "\"restartPolicy\":\"Never\"," CONTAINERS "}}}}",
          201);
    rig_turn(&rig, 100);
    if (selections[_i].names == NULL)
        again("GET", selections[_i].url, NULL, 400);
    else
        ck_assert_str_eq(listed(selections[_i].url), selections[_i].names);
}
END_TEST

START_TEST(the_uid_of_kube_system_identifies_the_cluster)
{
    char uid[64];
    again("GET", "/api/v1/namespaces/kube-system", NULL, 200);
    TEXT_COPY(uid, at(&response, "metadata.uid"));
    ck_assert_uint_eq(strlen(uid), 36);
    again("GET", CORE, NULL, 200);
    ck_assert_str_ne(at(&response, "metadata.uid"), uid);
    again("GET", "/api/v1/namespaces", NULL, 200);
    ck_assert_ptr_nonnull(strstr(response.text, uid));
}
END_TEST

START_TEST(generated_endpoints_name_their_controller_and_survive_deletion)
{
    again("POST", CORE "/services", SERVICE("a"), 201);
    again("DELETE", SLICES "/a-0", NULL, 200);
    again("DELETE", CORE "/endpoints/a", NULL, 200);
    again("DELETE", SLICES "/a-1", NULL, 404);
    again("DELETE", SLICES, NULL, 200);
    ck_assert_str_eq(listed(SLICES "?labelSelector=" MANAGED_BY "endpointslice-controller.k8s.io"),
                     "default/a-0 ");
    ck_assert_str_eq(
        listed(CORE
               "/endpoints?labelSelector=endpoints.kubernetes.io/managed-by=endpoint-controller"),
        "default/a ");
}
END_TEST

START_TEST(a_mirrored_slice_keeps_ports_that_its_service_lacks)
{
    static const char mirrored[] =
        SLICES "?labelSelector=" MANAGED_BY "endpointslicemirroring-controller.k8s.io";
    again("POST", CORE "/services",
          "{\"metadata\":{\"name\":\"m\"},\"spec\":{\"ports\":[{\"name\":\"x\",\"port\":80}]}}",
          201);
    again("POST", CORE "/endpoints",
          "{\"metadata\":{\"name\":\"m\",\"labels\":{\"k\":\"v\"}},\"subsets\":[{"
          "\"notReadyAddresses\":[{\"ip\":\"192.0.2.3\"}],\"ports\":[{\"port\":81}]}]}",
          201);
    ck_assert_str_eq(listed(mirrored), "default/m-0 ");
    again("GET", SLICES "/m-0", NULL, 200);
    const json_t *slice = response.json, *owners = field_at(slice, "metadata.ownerReferences");
    const json_t *port = field_find(json_object_get(slice, "ports"), "protocol", "TCP");
    const json_t *endpoint = json_array_get(json_object_get(slice, "endpoints"), 0);
    ck_assert_int_eq(field_number(port, "port", 0), 81);
    ck_assert(json_is_false(field_at(endpoint, "conditions.ready")));
    ck_assert_ptr_nonnull(field_find(owners, "kind", "Endpoints"));
    ck_assert_str_eq(at(&response, "metadata.labels.k"), "v");
    struct rig_connection watch;
    api_services_changed(rig.api);
    rig_connect(&rig, &watch);
    put_request(&watch, "GET", SLICES "?watch=1", "", "");
    rig_turn(&rig, 50);
    again("PUT", CORE "/endpoints/m",
          "{\"metadata\":{\"name\":\"m\"},\"subsets\":[{"
          "\"notReadyAddresses\":[{\"ip\":\"192.0.2.3\"}],\"ports\":[{\"port\":82}]}]}",
          200);
    rig_turn(&rig, 50);
    ck_assert_ptr_nonnull(strstr(buf_text(&watch.output), "\"port\":82"));
    again("DELETE", CORE "/endpoints/m", NULL, 200);
    rig_turn(&rig, 50);
    ck_assert_ptr_nonnull(strstr(buf_text(&watch.output), "\"DELETED\""));
    rig_hang_up(&watch);
    ck_assert_str_eq(listed(mirrored), "");
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("api/implicit");
    TCase *tcase = tcase_create("implicit");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_test(tcase, the_api_has_a_service_with_endpoints);
    tcase_add_test(tcase, the_service_of_the_api_cannot_be_redirected);
    tcase_add_test(tcase, the_service_of_the_dns_server_yields_only_to_a_stored_one);
    tcase_add_test(tcase, generated_endpoints_name_their_controller_and_survive_deletion);
    tcase_add_test(tcase, a_mirrored_slice_keeps_ports_that_its_service_lacks);
    tcase_add_test(tcase, every_namespace_has_the_root_ca);
    tcase_add_test(tcase, the_root_ca_is_restored);
    tcase_add_test(tcase, the_uid_of_kube_system_identifies_the_cluster);
    tcase_add_test(tcase, an_update_creates_no_other_object);
    tcase_add_test(tcase, a_quota_counts_what_a_list_shows);
    tcase_add_test(tcase, a_watch_sees_the_objects_of_a_new_namespace);
    tcase_add_loop_test(tcase, fields_select_as_in_kubernetes, 0, ARRAY_LENGTH(selections));
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
