/* Tests the API features that kubectl and the client libraries use beyond plain objects: patches,
 * scale, selectors, Tables, generateName and delete options. */
#include <check.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "tests/unit/api/client.h"

#define STRATEGIC "application/strategic-merge-patch+json"
#define MERGE     "application/merge-patch+json"
#define JSON      "application/json-patch+json"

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

static void patch(const char *url, const char *type, const char *body, int status)
{
    response_free(&response);
    ask(&rig, "PATCH", url, type, body, &response);
    ck_assert_msg(response.status == status, "%s: %d\n%s", body, response.status, response.text);
}

static size_t count_of(const char *list)
{
    return json_array_size(json_object_get(response.json, list));
}

START_TEST(an_object_is_patched)
{
    again("POST", DEPLOYMENTS, DEPLOYMENT("a", 1), 201);
    char *version = mem_strdup(at(&response, "metadata.resourceVersion"));
    patch(DEPLOYMENTS "/a", MERGE, "{\"spec\":{\"replicas\":2}}", 200);
    ck_assert_int_eq(field_number(response.json, "spec.replicas", 0), 2);
    patch(DEPLOYMENTS "/a", JSON, "[{\"op\":\"replace\",\"path\":\"/spec/replicas\",\"value\":3}]",
          200);
    ck_assert_int_eq(field_number(response.json, "spec.replicas", 0), 3);
    /* As with `kubectl set image`, the container keeps the fields that the patch omits. */
    patch(
        DEPLOYMENTS "/a", STRATEGIC,
        "{\"spec\":{\"template\":{\"spec\":{\"containers\":[{\"name\":\"main\",\"image\":\"web:2\"}"
        "]}}}}",
        200);
    const json_t *container =
        json_array_get(field_at(response.json, "spec.template.spec.containers"), 0);
    ck_assert_str_eq(field_text(container, "image"), "web:2");
    ck_assert_str_eq(field_text(container, "resources.requests.cpu"), "100m");

    /* A no-op patch keeps the version. Scale to zero first, so that pods do not change the
     * status. */
    patch(DEPLOYMENTS "/a", MERGE, "{\"spec\":{\"replicas\":0}}", 200);
    rig_turn(&rig, 3000);
    again("GET", DEPLOYMENTS "/a", NULL, 200);
    char *newer = mem_strdup(at(&response, "metadata.resourceVersion"));
    patch(DEPLOYMENTS "/a", MERGE, "{\"spec\":{\"replicas\":0}}", 200);
    ck_assert_str_eq(at(&response, "metadata.resourceVersion"), newer);

    struct buf stale = BUF_INIT;
    buf_printf(&stale, "{\"metadata\":{\"resourceVersion\":\"%s\"},\"spec\":{\"replicas\":9}}",
               version);
    patch(DEPLOYMENTS "/a", MERGE, buf_text(&stale), 409);
    ck_assert_str_eq(at(&response, "reason"), "Conflict");
    buf_fini(&stale);
    mem_free(version);
    mem_free(newer);
}
END_TEST

#define APPLY "application/apply-patch+yaml"
#define MAPS  "/api/v1/namespaces/default/configmaps"
#define MAP(data)                                                                                  \
    "{\"apiVersion\":\"v1\",\"kind\":\"ConfigMap\",\"metadata\":{\"name\":\"c\"},\"data\":{" data  \
    "}}"

START_TEST(multiple_managers_can_apply)
{
    patch(MAPS "/c?fieldManager=a", APPLY, MAP("\"x\":\"1\""), 201);
    patch(MAPS "/c?fieldManager=b", APPLY, MAP("\"y\":\"1\""), 200);
    ck_assert_str_eq(at(&response, "data.x"), "1");
    patch(MAPS "/c?fieldManager=b", APPLY, MAP("\"x\":\"2\""), 409);
    ck_assert_str_eq(at(&response, "message"),
                     "Apply failed with 1 conflict: conflict with \"a\": .data.x");
    const json_t *cause = json_array_get(field_at(response.json, "details.causes"), 0);
    ck_assert_str_eq(field_text(cause, "reason"), "FieldManagerConflict");
    ck_assert_str_eq(field_text(cause, "field"), ".data.x");
    patch(MAPS "/c?fieldManager=b&force=true", APPLY, MAP("\"x\":\"2\""), 200);
    ck_assert_str_eq(at(&response, "data.x"), "2");
    /* Manager b dropped the field, and no other manager owns it. */
    ck_assert_str_eq(at(&response, "data.y"), "");
    patch(MAPS "/c", APPLY, MAP("\"x\":\"2\""), 422);
    patch(MAPS "/c?fieldManager=b", APPLY, MAP("\"x\":2"), 422);
}
END_TEST

START_TEST(field_validation_follows_the_request)
{
    static const char body[] =
        "{\"metadata\":{\"name\":\"c\"},\"dada\":{},\"data\":{\"a\":\"1\",\"a\":\"2\"}}";
    again("POST", MAPS "?fieldValidation=Strict", body, 400);
    ck_assert_str_eq(at(&response, "message"),
                     "strict decoding error: unknown field \"dada\", duplicate field \"data.a\"; "
                     "did you mean data?");
    again("POST", MAPS "?fieldValidation=Loose", body, 422);
    again("POST", MAPS "?dryRun=All", body, 201);
    ck_assert_ptr_nonnull(strstr(response.head, "299 - \"unknown field \\\"dada\\\"\"\r\n"));
    ck_assert_ptr_nonnull(strstr(response.head, "299 - \"duplicate field \\\"data.a\\\"\"\r\n"));
    again("POST", MAPS "?fieldValidation=Ignore", body, 201);
    ck_assert_ptr_null(strstr(response.head, "Warning"));
    ck_assert_ptr_null(json_object_get(response.json, "dada"));
    ck_assert_str_eq(at(&response, "data.a"), "2");
}
END_TEST

START_TEST(field_validation_applies_to_patches)
{
    static const char twice[] = "{\"metadata\":{\"finalizers\":[{\"a\":1,\"a\":2}]}}";
    again("POST", MAPS, "{\"metadata\":{\"name\":\"c\"}}", 201);
    patch(MAPS "/c?fieldValidation=Strict", MERGE, twice, 422);
    ck_assert_str_eq(at(&response, "message"),
                     "strict decoding error: duplicate field \"metadata.finalizers[0].a\"");
    patch(MAPS "/c?fieldValidation=Strict", MERGE, "{\"x\":1}", 422);
    patch(MAPS "/c", MERGE, "{\"x\":1,\"data\":{\"a\":\"1\"},\"data\":{\"a\":\"2\"}}", 200);
    ck_assert_ptr_nonnull(strstr(response.head, "unknown field \\\"x\\\""));
    ck_assert_ptr_nonnull(strstr(response.head, "duplicate field \\\"data\\\""));
    patch(MAPS "/c?fieldManager=a&fieldValidation=Ignore", APPLY, "{\"x\":1}", 400);
    /* The items of a List have positions, which must belong to the value that was kept. */
    again("POST", MAPS, "{\"kind\":\"List\",\"items\":[],\"items\":[{},{}]}", 400);
}
END_TEST

START_TEST(an_unsupported_field_is_rejected_whatever_the_validation)
{
    again("POST", "/api/v1/namespaces/default/services?fieldValidation=Ignore",
          "{\"metadata\":{\"name\":\"s\"},\"spec\":{\"ports\":[{\"port\":80,\"targetPort\":0}],"
          "\"externalIPs\":[\"10.0.0.1\"]}}",
          422);
    ck_assert_uint_eq(json_array_size(field_at(response.json, "details.causes")), 1);
    ck_assert_ptr_nonnull(strstr(at(&response, "message"), "externalIPs"));
}
END_TEST

START_TEST(a_create_records_its_manager)
{
    again("POST", MAPS "?fieldManager=first", MAP("\"x\":\"1\""), 201);
    const json_t *entry = json_array_get(field_at(response.json, "metadata.managedFields"), 0);
    ck_assert_str_eq(field_text(entry, "manager"), "first");
    ck_assert_str_eq(field_text(entry, "operation"), "Update");
    patch(MAPS "/c?fieldManager=second", APPLY, MAP("\"x\":\"2\""), 409);
    ck_assert_ptr_nonnull(strstr(at(&response, "message"), "conflict with \"first\""));
}
END_TEST

START_TEST(scaling_takes_the_replica_count)
{
    patch(DEPLOYMENTS "/a?fieldManager=a", APPLY, DEPLOYMENT("a", 1), 201);
    patch(DEPLOYMENTS "/a/scale?fieldManager=b", APPLY, "{spec: {replicas: 2}}", 409);
    patch(DEPLOYMENTS "/a/scale?fieldManager=b&force=true", APPLY, "{spec: {replicas: 2}}", 200);
    patch(DEPLOYMENTS "/a?fieldManager=a", APPLY, DEPLOYMENT("a", 1), 409);
    ck_assert_ptr_nonnull(strstr(at(&response, "message"), "\"b\" with subresource \"scale\""));
    patch(DEPLOYMENTS "/a/scale?force=true", MERGE, "{\"spec\":{\"replicas\":0}}", 422);
    patch(DEPLOYMENTS "/a/scale", MERGE, "{\"spec\":{\"replicas\":0}}", 200);
    patch(DEPLOYMENTS "/a?fieldManager=a", APPLY, DEPLOYMENT("a", 1), 200);
}
END_TEST

START_TEST(a_bad_patch_changes_nothing)
{
    again("POST", DEPLOYMENTS, DEPLOYMENT("a", 1), 201);
    patch(DEPLOYMENTS "/a", MERGE, "{\"spec\":{\"replicas\":-1}}", 422);
    patch(DEPLOYMENTS "/a?fieldValidation=Strict", MERGE, "{\"spec\":{\"replicass\":1}}", 422);
    patch(DEPLOYMENTS "/a", MERGE, "{\"metadata\":{\"name\":\"b\"}}", 400);
    patch(DEPLOYMENTS "/a", MERGE, "{", 400);
    patch(DEPLOYMENTS "/a", JSON, "[{\"op\":\"remove\",\"path\":\"/spec/x\"}]", 422);
    patch(DEPLOYMENTS "/a", JSON, "[{\"op\":\"test\",\"path\":\"/spec/replicas\",\"value\":7}]",
          422);
    patch(DEPLOYMENTS "/a", "text/plain", "{}", 415);
    patch(DEPLOYMENTS "/b", MERGE, "{}", 404);
    again("GET", DEPLOYMENTS "/a", NULL, 200);
    ck_assert_int_eq(field_number(response.json, "spec.replicas", 0), 1);
}
END_TEST

START_TEST(a_workload_is_scaled)
{
    again("POST", DEPLOYMENTS, DEPLOYMENT("a", 1), 201);
    again("GET", DEPLOYMENTS "/a/status", NULL, 200);
    ck_assert_str_eq(at(&response, "kind"), "Deployment");
    again("PUT", DEPLOYMENTS "/a/status", DEPLOYMENT("a", 1), 200);
    again("GET", DEPLOYMENTS "/a/scale", NULL, 200);
    ck_assert_str_eq(at(&response, "kind"), "Scale");
    ck_assert_str_eq(at(&response, "status.selector"), "app=a");
    again("PUT", DEPLOYMENTS "/a/scale",
          "{\"kind\":\"Scale\",\"apiVersion\":\"autoscaling/v1\",\"metadata\":{\"name\":\"a\"},"
          "\"spec\":{\"replicas\":4}}",
          200);
    ck_assert_int_eq(field_number(response.json, "spec.replicas", 0), 4);
    patch(DEPLOYMENTS "/a/scale", MERGE, "{\"spec\":{\"replicas\":0}}", 200);
    again("GET", DEPLOYMENTS "/a", NULL, 200);
    ck_assert_int_eq(field_number(response.json, "spec.replicas", 9), 0);
    patch(DEPLOYMENTS "/a/scale", MERGE, "{\"spec\":{\"replicas\":-4}}", 422);
    again("GET", "/api/v1/namespaces/default/scale", NULL, 404);
}
END_TEST

START_TEST(lists_honor_selectors)
{
    again("POST", DEPLOYMENTS, DEPLOYMENT("a", 1), 201);
    again("POST", DEPLOYMENTS, DEPLOYMENT("b", 2), 201);
    rig_turn(&rig, 3000);
    again("GET", PODS, NULL, 200);
    ck_assert_uint_eq(count_of("items"), 3);
    again("GET", PODS "?labelSelector=app%3Db", NULL, 200);
    ck_assert_uint_eq(count_of("items"), 2);
    again("GET", PODS "?labelSelector=app+notin+(b)&fieldSelector=status.phase%3DRunning", NULL,
          200);
    ck_assert_uint_eq(count_of("items"), 1);
    again("GET", DEPLOYMENTS "?fieldSelector=metadata.name%3Db", NULL, 200);
    ck_assert_uint_eq(count_of("items"), 1);
    again("GET", PODS "?labelSelector=app%3D%3D%3D", NULL, 400);
    again("GET", PODS "?fieldSelector=spec.color%3Dred", NULL, 400);
}
END_TEST

static void get_as_table(const char *url)
{
    struct rig_connection connection;
    struct buf request = BUF_INIT;
    response_free(&response);
    buf_printf(&request,
               "GET %s HTTP/1.1\r\nHost: x\r\nAccept: application/json;as=Table;v=v1;g=meta.k8s.io,"
               "application/json;as=Table;v=v1beta1;g=meta.k8s.io,application/json\r\n\r\n",
               url);
    rig_connect(&rig, &connection);
    rig_put(&connection, request.data, request.size_bytes);
    take_response(&connection, &response);
    rig_hang_up(&connection);
    buf_fini(&request);
}

START_TEST(lists_are_tables_for_kubectl)
{
    again("POST", DEPLOYMENTS, DEPLOYMENT("a", 1), 201);
    rig_turn(&rig, 3000);
    get_as_table(DEPLOYMENTS);
    ck_assert_str_eq(at(&response, "kind"), "Table");
    const json_t *columns = json_object_get(response.json, "columnDefinitions");
    const json_t *row = json_array_get(json_object_get(response.json, "rows"), 0);
    const json_t *cells = json_object_get(row, "cells");
    ck_assert_uint_eq(json_array_size(columns), json_array_size(cells));
    ck_assert_str_eq(field_text(json_array_get(columns, 1), "name"), "Ready");
    ck_assert_str_eq(json_string_value(json_array_get(cells, 0)), "a");
    ck_assert_str_eq(json_string_value(json_array_get(cells, 1)), "1/1");
    ck_assert_int_eq(json_integer_value(json_array_get(cells, 2)), 1);
    ck_assert_str_eq(field_text(row, "object.kind"), "PartialObjectMetadata");
    ck_assert_str_eq(field_text(row, "object.metadata.name"), "a");
    get_as_table(DEPLOYMENTS "/a?includeObject=Object");
    row = json_array_get(json_object_get(response.json, "rows"), 0);
    ck_assert_str_eq(field_text(row, "object.kind"), "Deployment");
}
END_TEST

/* client-go sends neither kind nor apiVersion, and may use generateName. */
START_TEST(the_body_may_omit_fields_given_by_the_url)
{
    again("POST", "/api/v1/namespaces", "{\"metadata\":{\"name\":\"lab\"}}", 201);
    ck_assert_str_eq(at(&response, "kind"), "Namespace");
    again("POST", "/api/v1/namespaces", "{\"metadata\":{\"generateName\":\"lab-\"}}", 201);
    ck_assert_str_eq(at(&response, "metadata.generateName"), "lab-");
    char *first = mem_strdup(at(&response, "metadata.name"));
    ck_assert_uint_eq(strlen(first), strlen("lab-") + 5);
    again("POST", "/api/v1/namespaces", "{\"metadata\":{\"generateName\":\"lab-\"}}", 201);
    ck_assert_str_ne(at(&response, "metadata.name"), first);
    again("POST", "/api/v1/namespaces", "{\"kind\":\"Pod\",\"metadata\":{\"name\":\"x\"}}", 400);
    mem_free(first);
}
END_TEST

START_TEST(a_deletion_has_preconditions)
{
    again("POST", DEPLOYMENTS, DEPLOYMENT("a", 1), 201);
    struct buf body = BUF_INIT;
    buf_printf(&body, "{\"preconditions\":{\"uid\":\"%s\"}}", at(&response, "metadata.uid"));
    again("DELETE", DEPLOYMENTS "/a",
          "{\"preconditions\":{\"uid\":\"00000000-0000-0000-0000-000000000001\"}}", 409);
    again("DELETE", DEPLOYMENTS "/a", "{\"preconditions\":{\"resourceVersion\":\"1\"}}", 409);
    again("DELETE", DEPLOYMENTS "/a", "{\"dryRun\":[\"All\"]}", 200);
    again("DELETE", DEPLOYMENTS "/a", buf_text(&body), 200);
    again("GET", DEPLOYMENTS "/a", NULL, 404);
    buf_fini(&body);
}
END_TEST

/* ---- nodes */

START_TEST(nodes_allow_only_label_and_taint_changes)
{
    static const struct {
        const char *method, *url, *body;
        int status;
    } cases[] = {
        {"PATCH", "/api/v1/nodes/n1", "{\"spec\":{\"unschedulable\":true}}", 200},
        {"PATCH", "/api/v1/nodes/n1", "{\"metadata\":{\"labels\":{\"disk\":\"ssd\"}}}", 200},
        {"PATCH", "/api/v1/nodes/n1?dryRun=All", "{\"metadata\":{\"labels\":{\"a\":\"b\"}}}", 200},
        {"PATCH", "/api/v1/nodes/n1", "{\"metadata\":{\"labels\":{\"disk\":\"a b\"}}}", 422},
        {"PATCH", "/api/v1/nodes/n1", "{\"metadata\":{\"labels\":{\"disk\":5}}}", 422},
        {"PATCH", "/api/v1/nodes/n1",
         "{\"spec\":{\"taints\":[{\"key\":\"a\",\"effect\":\"Never\"}]}}", 422},
        {"PATCH", "/api/v1/nodes/n1", "{\"metadata\":{\"annotations\":{\"a\":5}}}", 422},
        {"PATCH", "/api/v1/nodes/n1", "{\"metadata\":{\"annotations\":{\"a b\":\"\"}}}", 422},
        {"PATCH", "/api/v1/nodes/none", "{}", 404},
        {"POST", "/api/v1/nodes", "{}", 405},
        {"DELETE", "/api/v1/nodes/n1", NULL, 409},
    };
    for (size_t i = 0; i < ARRAY_LENGTH(cases); i++) {
        response_free(&response);
        ask(&rig, cases[i].method, cases[i].url,
            string_equal(cases[i].method, "PATCH") ? MERGE : NULL, cases[i].body, &response);
        ck_assert_msg(response.status == cases[i].status, "%zu: %d %s", i, response.status,
                      response.text);
    }
    const json_t *labels = json_object_get(json_object_get(rig.marked, "metadata"), "labels");
    ck_assert_str_eq(json_string_value(json_object_get(labels, "disk")), "ssd");
    ck_assert_ptr_null(json_object_get(labels, "a"));
}
END_TEST

START_TEST(the_metadata_of_a_node_fits_its_member_record)
{
    const int excess_labels = _i == 1, excess_bytes = _i == 2;
    buf_auto_t body = BUF_INIT;
    buf_printf(&body, "{\"metadata\":{\"name\":\"n1\",\"annotations\":{\"a\":\"%*s\"},\"labels\":{",
               (int)(WIRE_MEMBER_ANNOTATIONS_BYTES_MAX - strlen("{'a':''}")) + excess_bytes, "");
    for (int i = 0; i < (int)WIRE_MEMBER_LABELS_COUNT_MAX + excess_labels; i++)
        buf_printf(&body, "%s\"feature.node.kubernetes.io/cpu-cpuid.F%d\":\"true\"",
                   i > 0 ? "," : "", i);
    buf_append_text(&body, "}}}");
    ask(&rig, "PUT", "/api/v1/nodes/n1", NULL, buf_text(&body), &response);
    ck_assert_int_eq(response.status, _i == 0 ? 200 : 422);
}
END_TEST

/* `kubectl autoscale` and older manifests use autoscaling/v1. */
START_TEST(an_older_version_is_translated)
{
    static const char v1[] = "/apis/autoscaling/v1/namespaces/default/horizontalpodautoscalers";
    static const char v2[] = "/apis/autoscaling/v2/namespaces/default/horizontalpodautoscalers/web";
    static const char body[] =
        "{\"apiVersion\":\"autoscaling/v1\",\"kind\":\"HorizontalPodAutoscaler\",\"metadata\":{"
        "\"name\":\"web\"},\"spec\":{\"maxReplicas\":5,\"scaleTargetRef\":{\"apiVersion\":"
        "\"apps/v1\",\"kind\":\"Deployment\",\"name\":\"web\"},"
        "\"targetCPUUtilizationPercentage\":60}}";
    static const char behavior[] =
        "{\"spec\":{\"behavior\":{\"scaleDown\":{\"stabilizationWindowSeconds\":7}}}}";
    struct response told;
    char url[128];
    TEXT_FORMAT(url, "%s/web", v1);
    EXPECT(&rig, "POST", v1, body, 201, &told);
    ck_assert_str_eq(at(&told, "apiVersion"), "autoscaling/v1");
    ck_assert_ptr_nonnull(strstr(told.text, "\"targetCPUUtilizationPercentage\":60"));
    response_free(&told);
    EXPECT(&rig, "GET", v2, NULL, 200, &told);
    ck_assert_ptr_nonnull(strstr(told.text, "\"averageUtilization\":60"));
    response_free(&told);
    ask(&rig, "PATCH", v2, "application/merge-patch+json", behavior, &told);
    ck_assert_int_eq(told.status, 200);
    response_free(&told);
    /* Fields that v1 lacks survive a replace through v1. */
    EXPECT(&rig, "GET", url, NULL, 200, &told);
    ck_assert_ptr_null(strstr(told.text, "\"behavior\":{"));
    struct response replaced;
    EXPECT(&rig, "PUT", url, told.text, 200, &replaced);
    response_free(&replaced);
    response_free(&told);
    EXPECT(&rig, "GET", v2, NULL, 200, &told);
    ck_assert_ptr_nonnull(strstr(told.text, "\"stabilizationWindowSeconds\":7"));
    ck_assert_ptr_null(strstr(told.text, "autoscaling.alpha"));
    response_free(&told);
    EXPECT(&rig, "GET", v1, NULL, 200, &told);
    ck_assert_str_eq(at(&told, "apiVersion"), "autoscaling/v1");
    response_free(&told);
}
END_TEST

#define SERVICES "/api/v1/namespaces/default/services"
#define SERVICE(name, address)                                                                     \
    "{\"apiVersion\":\"v1\",\"kind\":\"Service\",\"metadata\":{\"name\":\"" name "\"},"            \
    "\"spec\":{" address "\"ports\":[{\"port\":443}]}}"

START_TEST(the_name_and_address_of_the_api_are_rejected)
{
    again("POST", SERVICES, SERVICE("a", "\"clusterIP\":\"10.96.0.1\","), 422);
    ck_assert_ptr_nonnull(strstr(response.text, "10.96.0.1 is used by Service default/kubernetes"));
    again("POST", SERVICES, SERVICE("a", "\"clusterIPs\":[\"10.96.0.1\"],"), 422);
    again("POST", SERVICES, SERVICE("a", "\"clusterIP\":\"::ffff:10.96.0.1\","), 422);
    again("POST", SERVICES, SERVICE("a", "\"clusterIP\":\"10.96.0.2\","), 201);
    again("POST", SERVICES, SERVICE("b", "\"clusterIPs\":[\"10.96.0.2\"],"), 422);
    again("POST", SERVICES, SERVICE("b", "\"clusterIP\":\"10.112.0.2\","), 422);
    ck_assert_ptr_nonnull(strstr(response.text, "is not in the Service range 10.96.0.0/12"));
    again("POST", SERVICES, SERVICE("kubernetes", ""), 409);
    ck_assert_ptr_nonnull(strstr(response.text, "is built in"));
    again("POST", "/api/v1/namespaces/kube-system/services", SERVICE("kubernetes", ""), 201);
}
END_TEST

START_TEST(a_service_that_lost_its_node_port_can_be_changed)
{
    again("POST", SERVICES, SERVICE("older", "\"type\":\"LoadBalancer\","), 201);
    rig_turn(&rig, 10);
    again("POST", SERVICES, SERVICE("b", "\"type\":\"NodePort\","), 201);
    patch(SERVICES "/b", MERGE, "{\"spec\":{\"ports\":[{\"port\":443,\"nodePort\":30080}]}}", 200);
    /* An earlier request for the port arrives from another node. */
    rig_store(&rig, "services/default/older",
              "{\"apiVersion\":\"v1\",\"kind\":\"Service\",\"metadata\":{\"name\":\"older\","
              "\"namespace\":\"default\"},\"spec\":{\"ports\":[{\"port\":30080}],"
              "\"type\":\"LoadBalancer\"}}");
    patch(SERVICES "/b", MERGE, "{\"metadata\":{\"labels\":{\"a\":\"b\"}}}", 200);
    ck_assert_int_ne(
        field_number(json_array_get(field_at(response.json, "spec.ports"), 0), "nodePort", 30080),
        30080);
}
END_TEST

START_TEST(the_version_names_the_commit)
{
    struct response version;
    EXPECT(&rig, "GET", "/version", NULL, 200, &version);
    ck_assert_str_eq(at(&version, "gitCommit"), "0123abcd");
    ck_assert_str_eq(at(&version, "gitTreeState"), "dirty");
    response_free(&version);
}
END_TEST

START_TEST(a_review_cannot_be_shown_as_a_table)
{
    static const char *const accepts[] = {
        "Accept: application/json;as=Table;v=v1;g=meta.k8s.io\r\n",
        "Accept: application/json;as=Table;v=v1;g=meta.k8s.io,application/json\r\n"};
    struct rig_connection client;
    struct response review;
    rig_connect(&rig, &client);
    put_request(&client, "POST", "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews",
                accepts[_i], "{\"spec\":{\"resourceAttributes\":{}}}");
    take_response(&client, &review);
    ck_assert_int_eq(review.status, _i == 0 ? 406 : 201);
    response_free(&review);
    rig_hang_up(&client);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("api/kubernetes");
    TCase *tcase = tcase_create("clients");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_test(tcase, an_object_is_patched);
    tcase_add_test(tcase, nodes_allow_only_label_and_taint_changes);
    tcase_add_loop_test(tcase, the_metadata_of_a_node_fits_its_member_record, 0, 3);
    tcase_add_test(tcase, a_bad_patch_changes_nothing);
    tcase_add_test(tcase, multiple_managers_can_apply);
    tcase_add_test(tcase, scaling_takes_the_replica_count);
    tcase_add_test(tcase, field_validation_follows_the_request);
    tcase_add_test(tcase, field_validation_applies_to_patches);
    tcase_add_test(tcase, an_unsupported_field_is_rejected_whatever_the_validation);
    tcase_add_test(tcase, a_create_records_its_manager);
    tcase_add_test(tcase, a_workload_is_scaled);
    tcase_add_test(tcase, lists_honor_selectors);
    tcase_add_test(tcase, lists_are_tables_for_kubectl);
    tcase_add_test(tcase, the_body_may_omit_fields_given_by_the_url);
    tcase_add_test(tcase, a_deletion_has_preconditions);
    tcase_add_test(tcase, an_older_version_is_translated);
    tcase_add_test(tcase, the_name_and_address_of_the_api_are_rejected);
    tcase_add_test(tcase, a_service_that_lost_its_node_port_can_be_changed);
    tcase_add_test(tcase, the_version_names_the_commit);
    tcase_add_loop_test(tcase, a_review_cannot_be_shown_as_a_table, 0, 2);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
