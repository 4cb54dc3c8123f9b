/* Tests the OpenAPI definitions. tests/compat/differential/openapi.py compares all of them with
 * those of Kubernetes. */
#include <check.h>
#include <string.h>

#include "base/array.h"
#include "model/encoding/json_field.h"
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

int main(void)
{
    Suite *suite = suite_create("api/openapi");
    TCase *tcase = tcase_create("openapi");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_loop_test(tcase, every_reference_is_defined, 0, ARRAY_LENGTH(documents));
    tcase_add_test(tcase, definitions_are_those_of_kubernetes);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
