/* Tests writes to the status subresource. */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/object/status_register.h"
#include "model/validation/status.h"
#include "tests/unit/api/client.h"

#define STRATEGIC "application/strategic-merge-patch+json"
#define MERGE     "application/merge-patch+json"
#define APPLY     "application/apply-patch+yaml"
#define INGRESSES "/apis/networking.k8s.io/v1/namespaces/default/ingresses"
#define RBAC      "/apis/rbac.authorization.k8s.io/v1"
#define INGRESS                                                                                    \
    "{metadata: {name: a}, spec: {ingressClassName: nginx, defaultBackend: {service: {name: s, "   \
    "port: {number: 80}}}}}"
#define POD(name, resources)                                                                       \
    "{metadata: {name: " name "}, spec: {containers: [{name: c, image: i, resources: {" resources  \
    "}}]}}"
#define NODE_ADDRESS    "10.0.0.1" /* What Shoal reports for an Ingress. */
#define CONDITION(type) "{'status':{'conditions':[{'type':'" type "','status':'True'}]}}"
#define ADDRESS(ip)     "{'status':{'loadBalancer':{'ingress':[{'ip':'" ip "'}]}}}"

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

/* Sends a patch in which ' stands for ". */
static void patch(const char *url, const char *type, const char *body, int status)
{
    char *text = strdup(body);
    for (char *c = text; *c != '\0'; c++)
        *c = *c == '\'' ? '"' : *c;
    response_free(&response);
    ask(&rig, "PATCH", url, type, text, &response);
    ck_assert_msg(response.status == status, "%s: %d\n%s", url, response.status, response.text);
    free(text);
}

static const char *address(void)
{
    return field_text(json_array_get(field_at(response.json, "status.loadBalancer.ingress"), 0),
                      "ip");
}

static uint64_t revision(void)
{
    return strtoull(at(&response, "metadata.resourceVersion"), NULL, 10);
}

static size_t stored_count(void)
{
    size_t count = 0;
    CORE_OBJECTS_FOREACH (object, rig.core, MODEL_STATUS_PREFIX)
        ++count;
    return count;
}

START_TEST(a_status_is_stored_beside_its_object)
{
    again("POST", INGRESSES, INGRESS, 201);
    uint64_t created = revision();
    patch(INGRESSES "/a/status?dryRun=All", MERGE, ADDRESS("192.0.2.9"), 200);
    ck_assert_str_eq(address(), "192.0.2.9");
    ck_assert_uint_eq(stored_count(), 0);
    patch(INGRESSES "/a/status", MERGE, ADDRESS("192.0.2.1"), 200);
    uint64_t first = revision();
    patch(INGRESSES "/a/status", MERGE, ADDRESS("192.0.2.2"), 200);
    uint64_t second = revision();
    ck_assert(created < first && first < second);
    patch(INGRESSES "/a/status", MERGE, ADDRESS("192.0.2.2"), 200);
    again("GET", INGRESSES "/a", NULL, 200);
    ck_assert_uint_eq(revision(), second);
    ck_assert_str_eq(address(), "192.0.2.2");
    ck_assert_int_eq(field_number(response.json, "metadata.generation", 0), 1);
    /* An update of the object keeps the status, and an update of the status keeps the spec. */
    patch(INGRESSES "/a", MERGE, "{'spec':{'ingressClassName':'b'},'status':null}", 200);
    ck_assert_str_eq(address(), "192.0.2.2");
    patch(INGRESSES "/a/status", MERGE, "{'spec':{'ingressClassName':'c'},'status':null}", 200);
    again("GET", INGRESSES "/a", NULL, 200);
    ck_assert_str_eq(at(&response, "spec.ingressClassName"), "b");
    ck_assert_str_eq(address(), "");
}
END_TEST

START_TEST(a_stale_resource_version_conflicts)
{
    again("POST", INGRESSES, INGRESS, 201);
    char *before_status = strdup(response.text);
    patch(INGRESSES "/a/status", MERGE, ADDRESS("192.0.2.1"), 200);
    again("PUT", INGRESSES "/a/status", before_status, 409);
    again("PUT", INGRESSES "/a", before_status, 409);
    again("GET", INGRESSES "/a", NULL, 200);
    char *before_spec = strdup(response.text);
    again("PUT", INGRESSES "/a/status?fieldValidation=Strict", before_spec, 200);
    again("PUT", INGRESSES "/a", before_spec, 200);
    ck_assert_ptr_nonnull(strstr(response.head, "Shoal-Result: unchanged"));
    rig_turn(&rig, 10);
    patch(INGRESSES "/a", MERGE, "{'spec':{'ingressClassName':'b'}}", 200);
    again("PUT", INGRESSES "/a/status", before_spec, 409);
    free(before_spec);
    free(before_status);
}
END_TEST

START_TEST(a_status_is_deleted_with_its_object)
{
    again("POST", INGRESSES, INGRESS, 201);
    patch(INGRESSES "/a/status", MERGE, ADDRESS("192.0.2.1"), 200);
    again("DELETE", INGRESSES "/a", NULL, 200);
    again("POST", INGRESSES, INGRESS, 201);
    ck_assert_str_eq(address(), NODE_ADDRESS);
    rig_turn(&rig, 2000);
    ck_assert_uint_eq(stored_count(), 0);
    patch(INGRESSES "/b/status", MERGE, ADDRESS("192.0.2.1"), 404);
}
END_TEST

START_TEST(a_watch_sees_a_status_write)
{
    struct rig_connection watch;
    again("POST", DEPLOYMENTS, DEPLOYMENT("a", 1), 201);
    rig_turn(&rig, 2000);
    rig_connect(&rig, &watch);
    put_request(&watch, "GET", DEPLOYMENTS "?watch=true", "", "");
    rig_turn(&rig, 100);
    patch(DEPLOYMENTS "/a/status", STRATEGIC, CONDITION("Checked"), 200);
    rig_turn(&rig, 100);
    ck_assert_ptr_nonnull(strstr(buf_text(&watch.output), "\"Checked\""));
    patch(DEPLOYMENTS "/a/status", MERGE, "{'status':{'readyReplicas':7}}", 200);
    rig_turn(&rig, 100);
    const char *written = strstr(buf_text(&watch.output), "\"readyReplicas\":7");
    ck_assert(written != NULL && strstr(written, "\"readyReplicas\":1") != NULL);
    rig_hang_up(&watch);
}
END_TEST

START_TEST(computed_fields_are_returned_once_and_never_stored)
{
    again("POST", PODS, POD("p", ""), 201);
    rig_turn(&rig, 2000);
    patch(PODS "/p/status", STRATEGIC,
          "{'status':{'podIP':'192.0.2.1','conditions':[{'type':'Ready','status':'False'},"
          "{'type':'example.com/gate','status':'True'}]}}",
          200);
    ck_assert_str_eq(at(&response, "status.podIP"), "192.0.2.1");
    ck_assert_str_eq(field_condition(response.json, "Ready"), "False");
    ck_assert_ptr_nonnull(strstr(response.head, "status.podIP: computed by Shoal"));
    again("GET", PODS "/p", NULL, 200);
    ck_assert_ptr_null(strstr(response.text, "192.0.2.1"));
    ck_assert_str_eq(field_condition(response.json, "Ready"), "True");
    ck_assert_str_eq(field_condition(response.json, "example.com/gate"), "True");
    char *pod = strdup(response.text);
    again("PUT", PODS "/p", pod, 200);
    free(pod);
}
END_TEST

START_TEST(an_edited_pod_shows_its_new_image_before_it_restarts)
{
    again("POST", PODS, POD("p", ""), 201);
    rig_turn(&rig, 2000);
    patch(PODS "/p", STRATEGIC, "{'spec':{'containers':[{'name':'c','image':'new'}]}}", 200);
    for (int i = 0; i < 2; i++) {
        again("GET", PODS "/p", NULL, 200);
        ck_assert_str_eq(
            field_text(json_array_get(field_at(response.json, "spec.containers"), 0), "image"),
            "new");
        ck_assert((rig.stopped_grace_ms != 0) == (i > 0));
        ck_assert_str_eq(field_condition(response.json, "Ready"), "True");
        for (int turn = 0; turn < 5; turn++)
            rig_turn(&rig, 1000);
    }
}
END_TEST

START_TEST(a_failed_pod_of_a_workload_is_replaced)
{
    char url[200], uid[40];
    again("POST", DEPLOYMENTS, DEPLOYMENT("a", 1), 201);
    rig_turn(&rig, 2000);
    again("GET", PODS, NULL, 200);
    const json_t *pod = json_array_get(field_at(response.json, "items"), 0);
    TEXT_FORMAT(url, PODS "/%s/status", field_text(pod, "metadata.name"));
    TEXT_COPY(uid, field_text(pod, "metadata.uid"));
    patch(url, MERGE, "{'status':{'phase':'Failed'}}", 200);
    for (int i = 0; i < 5; i++)
        rig_turn(&rig, 2000);
    again("GET", PODS, NULL, 200);
    ck_assert_ptr_null(strstr(response.text, uid));
    ck_assert_uint_eq(json_array_size(field_at(response.json, "items")), 1);
}
END_TEST

START_TEST(a_condition_is_added_to_a_pod_of_a_workload_and_deleted_with_it)
{
    char pod[200], url[220];
    again("POST", DEPLOYMENTS, DEPLOYMENT("a", 1), 201);
    rig_turn(&rig, 2000);
    again("GET", PODS, NULL, 200);
    TEXT_FORMAT(pod, PODS "/%s",
                field_text(json_array_get(field_at(response.json, "items"), 0), "metadata.name"));
    TEXT_FORMAT(url, "%s/status", pod);
    patch(url, STRATEGIC, CONDITION("Checked"), 200);
    again("GET", pod, NULL, 200);
    ck_assert_str_eq(field_condition(response.json, "Checked"), "True");
    char *read = strdup(response.text);
    again("PUT", url, read, 200);
    again("PUT", pod, read, 200);
    free(read);
    patch(pod, MERGE, "{'metadata':{'labels':{'a':'b'}}}", 200);
    again("DELETE", DEPLOYMENTS "/a", NULL, 200);
    for (int i = 0; i < 5; i++)
        rig_turn(&rig, 2000);
    ck_assert_uint_eq(stored_count(), 0);
}
END_TEST

START_TEST(the_status_of_a_deployment_does_not_change_its_labels)
{
    again("POST", DEPLOYMENTS, DEPLOYMENT("a", 1), 201);
    patch(DEPLOYMENTS "/a/status", MERGE,
          "{'metadata':{'labels':{'a':'b'},'annotations':{'c':'d'}}}", 200);
    again("GET", DEPLOYMENTS "/a", NULL, 200);
    ck_assert_ptr_null(field_at(response.json, "metadata.labels.a"));
    ck_assert_str_eq(field_text(response.json, "metadata.annotations.c"), "d");
}
END_TEST

START_TEST(values_that_typed_clients_cannot_read_are_rejected)
{
    static const char *const bodies[] = {
        "{'status':[]}",
        "{'status':{'replicas':'1'}}",
        "{'status':{'replicas':4294967296}}",
        "{'status':{'conditions':{}}}",
        "{'status':{'conditions':[null]}}",
        "{'status':{'conditions':[{'type':1}]}}",
        "{'status':{'conditions':[{'type':'A','lastUpdateTime':'2026-02-31T00:00:00Z'}]}}",
        "{'status':{'conditions':[{'type':'A','lastUpdateTime':'2026-02-01T00:00:00'}]}}",
    };
    again("POST", DEPLOYMENTS, DEPLOYMENT("a", 1), 201);
    for (size_t i = 0; i < ARRAY_LENGTH(bodies); i++)
        patch(DEPLOYMENTS "/a/status", MERGE, bodies[i], 422);
    again("POST", INGRESSES, INGRESS, 201);
    patch(INGRESSES "/a/status", MERGE, ADDRESS("nowhere"), 422);
    ck_assert_uint_eq(stored_count(), 0);
    patch(DEPLOYMENTS "/a/status", MERGE,
          "{'status':{'x':1,'conditions':[{'type':'A','lastUpdateTime':"
          "'2026-02-01T00:00:00.5+01:00'}]}}",
          200);
    ck_assert_ptr_nonnull(strstr(response.head, "unknown field \\\"status.x\\\""));
}
END_TEST

START_TEST(managers_share_the_conditions)
{
    again("POST", DEPLOYMENTS, DEPLOYMENT("a", 1), 201);
    patch(DEPLOYMENTS "/a/status?fieldManager=one", APPLY, CONDITION("A"), 200);
    patch(DEPLOYMENTS "/a/status?fieldManager=two", APPLY, CONDITION("B"), 200);
    patch(DEPLOYMENTS "/a/status?fieldManager=one", APPLY, CONDITION("C"), 200);
    patch(DEPLOYMENTS "/a/status?fieldManager=one", APPLY,
          "{'status':{'conditions':[{'type':'B','status':'False'}]}}", 409);
    again("GET", DEPLOYMENTS "/a", NULL, 200);
    ck_assert_str_eq(field_condition(response.json, "A"), "");
    ck_assert_str_eq(field_condition(response.json, "B"), "True");
    ck_assert_str_eq(field_condition(response.json, "C"), "True");
    const json_t *entries = field_at(response.json, "metadata.managedFields");
    ck_assert_str_eq(field_text(field_find(entries, "manager", "two"), "subresource"), "status");
}
END_TEST

START_TEST(metadata_needs_the_permission_to_change_the_object)
{
    static const char body[] = "{metadata: {name: a, annotations: {a: b}}, "
                               "status: {loadBalancer: {ingress: [{ip: 192.0.2.1}]}}}";
    char token[200];
    again("POST", INGRESSES, INGRESS, 201);
    again("POST", "/shoal/v1/access", "{\"name\":\"traefik\",\"role\":\"none\"}", 200);
    TEXT_COPY(token, at(&response, "token"));
    again("POST", RBAC "/clusterroles",
          "{metadata: {name: r}, rules: [{verbs: [update], apiGroups: ['*'], "
          "resources: [ingresses/status]}]}",
          201);
    again("POST", RBAC "/clusterrolebindings",
          "{metadata: {name: r}, roleRef: {kind: ClusterRole, name: r}, "
          "subjects: [{kind: User, name: traefik}]}",
          201);
    ck_assert_int_eq(ask_as(&rig, token, "", "PUT", INGRESSES "/a/status", body, &response), 200);
    ck_assert_ptr_nonnull(strstr(response.head, "annotations were not changed"));
    again("GET", INGRESSES "/a", NULL, 200);
    ck_assert_str_eq(address(), "192.0.2.1");
    ck_assert_str_eq(at(&response, "metadata.annotations.a"), "");
    patch(INGRESSES "/a/status", MERGE,
          "{'metadata':{'annotations':{'a':'b'}},'status':{'loadBalancer':{'ingress':[{'ip':"
          "'192.0.2.2'}]}}}",
          200);
    ck_assert_str_eq(at(&response, "metadata.annotations.a"), "b");
    again("GET", INGRESSES "/a", NULL, 200);
    ck_assert_str_eq(address(), "192.0.2.2");
    ck_assert_str_eq(at(&response, "metadata.annotations.a"), "b");
}
END_TEST

static const char *node_status_url(void)
{
    static char url[200];
    again("GET", "/api/v1/nodes", NULL, 200);
    TEXT_FORMAT(url, "/api/v1/nodes/%s/status",
                field_text(json_array_get(field_at(response.json, "items"), 0), "metadata.name"));
    return url;
}

START_TEST(an_extended_resource_of_a_node_is_schedulable)
{
    const char *url = node_status_url();
    again("POST", PODS, POD("p", "limits: {example.com/foo: 2}"), 201);
    rig_turn(&rig, 2000);
    patch(url, STRATEGIC, "{'status':{'capacity':{'example.com/foo':'1.5'}}}", 422);
    patch(url, STRATEGIC, "{'status':{'capacity':{'example.com/foo':'3','cpu':'999'}}}", 200);
    again("POST", PODS, POD("q", "limits: {example.com/foo: 2}"), 201);
    for (int i = 0; i < 5; i++)
        rig_turn(&rig, 2000);
    again("GET", PODS "?fieldSelector=status.phase%3DRunning", NULL, 200);
    ck_assert_uint_eq(json_array_size(field_at(response.json, "items")), 1);
    again("GET", url, NULL, 200);
    ck_assert_str_ne(at(&response, "status.capacity.cpu"), "999");
    ck_assert_ptr_nonnull(
        json_object_get(field_at(response.json, "status.allocatable"), "example.com/foo"));
    patch(url, STRATEGIC, "{'status':{'capacity':{'example.com/foo':null}}}", 200);
    patch(url, STRATEGIC, CONDITION("Checked"), 200);
    again("GET", url, NULL, 200);
    ck_assert_ptr_null(
        json_object_get(field_at(response.json, "status.capacity"), "example.com/foo"));
    ck_assert_str_eq(field_condition(response.json, "Checked"), "True");
}
END_TEST

START_TEST(an_implicit_namespace_is_stored_for_its_status)
{
    patch("/api/v1/namespaces/default/status", MERGE, CONDITION("Checked"), 200);
    again("GET", "/api/v1/namespaces/default", NULL, 200);
    ck_assert_str_eq(field_condition(response.json, "Checked"), "True");
    ck_assert_str_eq(at(&response, "status.phase"), "Active");
}
END_TEST

/* Compares discovery with proto/kubernetes.schema, which says which kinds have a status. */
START_TEST(every_kind_with_a_status_has_the_subresource)
{
    for (int i = 0; i < MODEL_NAMED_KINDS_COUNT; i++) {
        const struct model_kind_info *kind = model_kind_info((enum model_kind)i);
        char url[200], name[200];
        struct model_issues issues;
        json_decref(
            model_status_check(kind->api_version, kind->name, NULL, MODEL_UNKNOWN_WARNED, &issues));
        bool has_status = issues.errors_count == 0;
        model_issues_fini(&issues);
        TEXT_FORMAT(url, "/api%s/%s", kind->group[0] != '\0' ? "s" : "", kind->api_version);
        TEXT_FORMAT(name, "%s/status", kind->plural);
        again("GET", url, NULL, 200);
        const json_t *found = field_find(field_at(response.json, "resources"), "name", name);
        ck_assert_msg((found != NULL) == has_status, "%s", name);
        ck_assert(found == NULL || string_equal(field_text(found, "kind"), kind->name));
    }
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("api/status");
    TCase *tcase = tcase_create("status");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_test(tcase, a_status_is_stored_beside_its_object);
    tcase_add_test(tcase, a_stale_resource_version_conflicts);
    tcase_add_test(tcase, a_status_is_deleted_with_its_object);
    tcase_add_test(tcase, a_watch_sees_a_status_write);
    tcase_add_test(tcase, computed_fields_are_returned_once_and_never_stored);
    tcase_add_test(tcase, an_edited_pod_shows_its_new_image_before_it_restarts);
    tcase_add_test(tcase, a_failed_pod_of_a_workload_is_replaced);
    tcase_add_test(tcase, a_condition_is_added_to_a_pod_of_a_workload_and_deleted_with_it);
    tcase_add_test(tcase, values_that_typed_clients_cannot_read_are_rejected);
    tcase_add_test(tcase, managers_share_the_conditions);
    tcase_add_test(tcase, metadata_needs_the_permission_to_change_the_object);
    tcase_add_test(tcase, an_extended_resource_of_a_node_is_schedulable);
    tcase_add_test(tcase, an_implicit_namespace_is_stored_for_its_status);
    tcase_add_test(tcase, every_kind_with_a_status_has_the_subresource);
    tcase_add_test(tcase, the_status_of_a_deployment_does_not_change_its_labels);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed_count = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed_count == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
