/* Tests the OpenAPI definitions. tests/compat/differential/openapi.py compares all of them with
 * those of Kubernetes. */
#include <check.h>
#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/custom/definition.h"
#include "model/encoding/json_field.h"
#include "src/api/lookup/rendered.h"
#include "tests/unit/api/client.h"

#define META "io.k8s.apimachinery.pkg."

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

/* Asserts that each name that follows `prefix` in the response is defined. Returns their number. */
static size_t count_references(const json_t *definitions, const char *prefix)
{
    size_t count = 0;
    for (const char *name = response.text; (name = strstr(name, prefix)) != NULL; count++) {
        name += strlen(prefix);
        ck_assert_msg(json_object_getn(definitions, name, strcspn(name, "\"")) != NULL, "%.80s",
                      name);
    }
    return count;
}

static const char *const documents[] = {
    "/openapi/v2", "/openapi/v3/api/v1", "/openapi/v3/apis/apps/v1",
    "/openapi/v3/apis/autoscaling/v1", "/openapi/v3/apis/shoal.dev/v1"};

START_TEST(every_reference_is_defined)
{
    EXPECT(&rig, "GET", documents[_i], NULL, 200, &response);
    const json_t *definitions =
        field_at(response.json, _i == 0 ? "definitions" : "components.schemas");
    ck_assert_uint_gt(
        count_references(definitions, _i == 0 ? "#/definitions/" : "#/components/schemas/"), 0);
    (void)count_references(definitions, "\"x-shoal-schema\":\"");
}
END_TEST

static const struct {
    const char *type, *path, *value;
} facts[] = {
    {"io.k8s.api.core.v1.PodTemplateSpec", "properties.metadata.$ref",
     "#/definitions/" META "apis.meta.v1.ObjectMeta"},
    {META "apis.meta.v1.ObjectMeta", "properties.finalizers.x-kubernetes-list-type", "set"},
    {META "util.intstr.IntOrString", "format", "int-or-string"},
    {"io.k8s.api.apps.v1.DeploymentStatus", "properties.replicas.format", "int32"},
    {"io.k8s.api.apps.v1.DeploymentList", "properties.items.items.$ref",
     "#/definitions/io.k8s.api.apps.v1.Deployment"},
    {"io.k8s.api.core.v1.Volume", "properties.configMap.$ref",
     "#/definitions/io.k8s.api.core.v1.ConfigMapVolumeSource"},
    {"io.k8s.api.events.v1.Event", "properties.note.type", "string"},
    {"dev.shoal.v1.Pipeline", "type", "object"},
};

START_TEST(definitions_are_those_of_kubernetes)
{
    EXPECT(&rig, "GET", "/openapi/v2", NULL, 200, &response);
    for (size_t i = 0; i < ARRAY_LENGTH(facts); i++) {
        const json_t *type = json_object_get(field_at(response.json, "definitions"), facts[i].type);
        ck_assert_str_eq(field_text(type, facts[i].path), facts[i].value);
    }
}
END_TEST

/* ---- Reuse */

static size_t schemas_count;
typeof(model_definition_schema) __wrap_model_definition_schema, __real_model_definition_schema;

struct bytes __wrap_model_definition_schema(struct bytes body, const char *version)
{
    schemas_count++;
    return __real_model_definition_schema(body, version);
}

/* `word` becomes a field and a short name. NULL deletes the definition. */
static void define(const char *name, const char *word)
{
    char url[200], body[500];
    TEXT_FORMAT(url,
                "/apis/apiextensions.k8s.io/v1/customresourcedefinitions/%ss.x.io?fieldManager=a",
                name);
    if (word != NULL)
        TEXT_FORMAT(
            body,
            "spec: {group: x.io, scope: Cluster, names: {plural: %ss, kind: K%s, shortNames: "
            "[%s]}, versions: [{name: v1, served: true, storage: true, schema: "
            "{openAPIV3Schema: {type: object, properties: {%s: {type: string}}}}}]}",
            name, name, word, word);
    response_free(&response);
    ask(&rig, word != NULL ? "PATCH" : "DELETE", url, "application/apply-patch+yaml",
        word != NULL ? body : NULL, &response);
    ck_assert_msg(response.status < 300, "%s", response.text);
    for (int i = 0; i < 30; i++)
        rig_turn(&rig, 200);
}

static const struct {
    const char *url, *accept;
    size_t schemas_count; /* That one changed definition costs. */
} reused[] = {
    {"/openapi/v2", "application/json", 1},
    {"/openapi/v3/apis/x.io/v1", "application/json", 1},
    {"/apis/x.io/v1", "application/json", 0},
    {"/apis", "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList", 0},
};

/* Replaces `tag` with that of the response. */
static int fetch(int index, char tag[static 32])
{
    struct rig_connection connection;
    char headers[200];
    TEXT_FORMAT(headers, "Accept: %s\r\nIf-None-Match: %s\r\n", reused[index].accept, tag);
    rig_connect(&rig, &connection);
    put_request(&connection, "GET", reused[index].url, headers, "");
    rig_turn(&rig, 10);
    response_free(&response);
    take_response(&connection, &response);
    rig_hang_up(&connection);
    ck_assert_int_eq(sscanf(strstr(response.head, "ETag: "), "ETag: %31s", tag), 1);
    return response.status;
}

START_TEST(a_reused_document_equals_a_new_one)
{
    static const char *const changes[][2] = {
        {"b", "two"}, {"a", "three"}, {"b", "four"}, {"a", NULL}};
    char tag[32] = "";
    define("a", "one");
    ck_assert_int_eq(fetch(_i, tag), 200);
    for (size_t i = 0; i < ARRAY_LENGTH(changes); i++) {
        define(changes[i][0], changes[i][1]);
        schemas_count = 0;
        ck_assert_int_eq(fetch(_i, tag), 200);
#ifndef __SANITIZE_ADDRESS__
        ck_assert_uint_eq(schemas_count, changes[i][1] != NULL ? reused[_i].schemas_count : 0);
#endif
        MEM_AUTO char *text = mem_strdup(response.text);
        ck_assert_int_eq(fetch(_i, tag), 304);
        rendered_cache_free(rig.api);
        tag[0] = '\0';
        ck_assert_int_eq(fetch(_i, tag), 200);
        ck_assert(response.json != NULL && string_equal(response.text, text));
    }
    if (_i == 1)
        ck_assert(count_references(field_at(response.json, "components.schemas"),
                                   "\"x-shoal-schema\":\"") > 0);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("api/openapi");
    TCase *tcase = tcase_create("openapi");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_loop_test(tcase, every_reference_is_defined, 0, ARRAY_LENGTH(documents));
    tcase_add_test(tcase, definitions_are_those_of_kubernetes);
    suite_add_tcase(suite, tcase);
    tcase = tcase_create("reuse");
    tcase_set_timeout(tcase, 60);
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_loop_test(tcase, a_reused_document_equals_a_new_one, 0, ARRAY_LENGTH(reused));
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
