/* Tests that writes get the verdicts, causes and warnings of kube-apiserver. */
#include <check.h>
#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "tests/unit/api/client.h"

#define CORE(resource)        "/api/v1/namespaces/default/" resource
#define IN(version, resource) "/apis/" version "/namespaces/default/" resource
#define RBAC                  "rbac.authorization.k8s.io/v1"
#define SLICES                IN("discovery.k8s.io/v1", "endpointslices")
#define EVENTS                IN("events.k8s.io/v1", "events")
#define VOLUMES               "/api/v1/persistentvolumes"
#define REVIEWS               "/apis/authorization.k8s.io/v1/subjectaccessreviews"

#define NAMED(rest)      "{'metadata':{'name':'a'}," rest "}"
#define METADATA(fields) "{'metadata':{'name':'a'," fields "}}"
#define SLICE(type, address, port)                                                                 \
    NAMED("'addressType':'" type "','endpoints':[{'addresses':['" address "']}],'ports':[" port "]")
#define VOLUME(source)                                                                             \
    NAMED("'spec':{'capacity':{'storage':'1Gi'},'accessModes':['ReadWriteMany']," source "}")
#define NFS(server, path) "'nfs':{'server':'" server "','path':'" path "'}"

static struct rig rig;
static struct response response;

/* Sends a request whose body has single quotes for double quotes. */
static void call(const char *method, const char *url, const char *text, int status)
{
    char body[1000] = "";
    for (size_t i = 0; text != NULL && text[i] != '\0'; i++)
        body[i] = text[i] == '\'' ? '"' : text[i];
    response_free(&response);
    EXPECT(&rig, method, url, text != NULL ? body : NULL, status, &response);
    rig_turn(&rig, 50);
}

static void expect_causes(const char *expected)
{
    const json_t *causes = field_at(response.json, "details.causes");
    struct buf text = BUF_INIT;
    for (size_t i = 0; i < json_array_size(causes); i++)
        buf_printf(&text, "%s%s:%s", i > 0 ? " " : "",
                   field_text(json_array_get(causes, i), "field"),
                   field_text(json_array_get(causes, i), "reason") + strlen("FieldValue"));
    ck_assert_str_eq(buf_text(&text), expected);
    buf_fini(&text);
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

static const struct {
    const char *url, *body;
    int status;
    const char *causes;
} creates[] = {
    {CORE("secrets"), NAMED("'data':{'a':'!'}"), 400, ""},
    {CORE("resourcequotas"), NAMED("'spec':{'hard':{'pods':'many'}}"), 400, ""},
    {CORE("resourcequotas"), NAMED("'spec':{'hard':{'pods':'-1'}}"), 422,
     "spec.hard[pods]:Invalid"},
    {CORE("resourcequotas"), NAMED("'spec':{}"), 201, ""},
    {CORE("limitranges"), "{}", 201, ""},
    {CORE("configmaps"), METADATA("'finalizers':['a b']"), 422,
     "metadata.finalizers:Invalid metadata.finalizers[0]:Invalid"},
    {CORE("configmaps"),
     METADATA("'ownerReferences':[{'apiVersion':'v1','kind':'A','name':'A:b'}]"), 422,
     "metadata.ownerReferences.uid:Invalid"},
    {CORE("persistentvolumeclaims"), NAMED("'spec':null"), 422,
     "spec.accessModes:Required spec.resources[storage]:Required"},
    {IN(RBAC, "rolebindings"),
     NAMED("'roleRef':{'kind':'ClusterRole','name':'view'},'subjects':[{'kind':'ServiceAccount','"
           "name':'a:b'}]"),
     422, "subjects[0].name:Invalid"},
    {SLICES, SLICE("IPv6", "2001:db8::1", "{'port':80}"), 201, ""},
    /* Read as IPv4, these would be addresses of the node itself. */
    {SLICES, SLICE("IPv6", "::ffff:7f00:1", ""), 422, "endpoints[0].addresses:Invalid"},
    {SLICES, SLICE("FQDN", "169.254.169.254", ""), 422, "endpoints[0].addresses[0]:Invalid"},
    {REVIEWS, "{'spec':{'user':'a'}}", 422, "spec.resourceAttributes:Invalid"},
    {"/apis/authentication.k8s.io/v1/tokenreviews", "{}", 400, ""},
};

START_TEST(a_create_gets_the_verdict_of_kubernetes)
{
    call("POST", creates[_i].url, creates[_i].body, creates[_i].status);
    expect_causes(creates[_i].causes);
}
END_TEST

static const struct {
    const char *url, *body;
} dubious[] = {
    {VOLUMES, VOLUME(NFS("a b", "/a"))},
    {VOLUMES, VOLUME(NFS("a", "/a") ",'mountOptions':['hard,addr=192.0.2.1']")},
    {SLICES, SLICE("IPv4", "192.0.2.1", "{'port':65616}")},
    {SLICES, SLICE("IPv4", "10.96.0.1", "{'port':80}")},
    {IN("policy/v1", "poddisruptionbudgets"), "{'metadata':{'name':'A'}}"},
    {IN("batch/v1", "jobs"),
     "{'metadata':{'name':'a'},'spec':{'template':{'metadata':{'ownerReferences':[{'kind':'A'}]},"
     "'spec':{'restartPolicy':'Never','containers':[{'name':'a','image':'a:1'}]}}}}"},
};

START_TEST(a_value_that_cannot_work_is_accepted_with_a_warning)
{
    call("POST", dubious[_i].url, dubious[_i].body, 201);
    ck_assert_ptr_nonnull(strstr(response.head, "Warning: 299"));
}
END_TEST

START_TEST(a_new_rule_spares_the_objects_that_already_break_it)
{
    rig_store(
        &rig, "configmaps/default/a",
        "{\"apiVersion\":\"v1\",\"kind\":\"ConfigMap\",\"metadata\":{\"finalizers\":[\"x\",\"y\"],"
        "\"name\":\"a\",\"namespace\":\"default\"}}");
    call("PUT", CORE("configmaps/a"), METADATA("'finalizers':['x']"), 200);
    call("PUT", CORE("configmaps/a"), METADATA("'finalizers':[]"), 200);
    call("PUT", CORE("configmaps/a"), METADATA("'finalizers':['x']"), 422);
}
END_TEST

START_TEST(the_source_of_a_volume_is_immutable)
{
    call("POST", VOLUMES, VOLUME(NFS("a", "/a")), 201);
    call("PUT", VOLUMES "/a", VOLUME(NFS("a", "/b")), 422);
    expect_causes("spec.persistentvolumesource:Forbidden");
}
END_TEST

START_TEST(names_that_are_longer_than_a_key_stay_distinct)
{
    char body[400], url[400];
    for (int i = 1; i <= 2; i++) {
        TEXT_FORMAT(body, "{'metadata':{'name':'%0300d'}}", i);
        call("POST", IN(RBAC, "roles"), body, 201);
    }
    TEXT_FORMAT(url, IN(RBAC, "roles/%0300d"), 2);
    call("PUT", url, body, 200);
    ck_assert_str_eq(at(&response, "metadata.name"), strrchr(url, '/') + 1);
    call("DELETE", url, NULL, 200);
    call("GET", IN(RBAC, "roles"), NULL, 200);
    ck_assert_uint_eq(json_array_size(field_at(response.json, "items")), 1);
    call("POST", CORE("configmaps"), body, 422);
}
END_TEST

START_TEST(an_error_names_the_requested_resource)
{
    call("GET", EVENTS "/a", NULL, 404);
    ck_assert_str_eq(at(&response, "message"), "events.events.k8s.io \"a\" not found");
    call("POST", DEPLOYMENTS, DEPLOYMENT("web", 0), 201);
    call("PUT", DEPLOYMENTS "/web/scale", "{'spec':{'replicas':-1}}", 422);
    ck_assert_str_eq(at(&response, "details.kind"), "Scale");
}
END_TEST

START_TEST(some_warnings_need_strict_validation)
{
    static const char class[] = NAMED("'provisioner':'a','parameters':{'a':'b'}");
    call("POST", "/apis/storage.k8s.io/v1/storageclasses?dryRun=All", class, 201);
    ck_assert_ptr_null(strstr(response.head, "Warning:"));
    call("POST", "/apis/storage.k8s.io/v1/storageclasses?fieldValidation=Strict", class, 201);
    ck_assert_ptr_nonnull(strstr(response.head, "parameters: ignored"));
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("api/validation");
    TCase *tcase = tcase_create("validation");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_loop_test(tcase, a_create_gets_the_verdict_of_kubernetes, 0, ARRAY_LENGTH(creates));
    tcase_add_loop_test(tcase, a_value_that_cannot_work_is_accepted_with_a_warning, 0,
                        ARRAY_LENGTH(dubious));
    tcase_add_test(tcase, a_new_rule_spares_the_objects_that_already_break_it);
    tcase_add_test(tcase, the_source_of_a_volume_is_immutable);
    tcase_add_test(tcase, names_that_are_longer_than_a_key_stay_distinct);
    tcase_add_test(tcase, an_error_names_the_requested_resource);
    tcase_add_test(tcase, some_warnings_need_strict_validation);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
