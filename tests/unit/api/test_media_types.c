/* Tests how the Accept header selects protobuf and aggregated discovery. */
#include <check.h>
#include <string.h>

#include "base/array.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "tests/unit/api/client.h"

#define PROTOBUF   "application/vnd.kubernetes.protobuf"
#define JSON       "application/json"
#define AGGREGATED JSON ";g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList"

static struct rig rig;
static struct response response;

static void setup(void)
{
    rig_init(&rig);
    EXPECT(&rig, "POST", DEPLOYMENTS, DEPLOYMENT("d", 1), 201, &response);
}

static void teardown(void)
{
    response_free(&response);
    rig_fini(&rig);
}

static void get(const char *url, const char *accept)
{
    struct rig_connection connection;
    struct buf header = BUF_INIT;
    buf_printf(&header, "Accept: %s\r\n", accept);
    response_free(&response);
    rig_connect(&rig, &connection);
    put_request(&connection, "GET", url, buf_text(&header), "");
    rig_turn(&rig, 50);
    take_response(&connection, &response);
    rig_hang_up(&connection);
    buf_fini(&header);
}

static const struct {
    const char *url, *accept, *type;
} choices[] = {
    {DEPLOYMENTS "/d", PROTOBUF ", " JSON, PROTOBUF},
    {DEPLOYMENTS "/d/scale", PROTOBUF, PROTOBUF},
    {DEPLOYMENTS "/d", JSON "," PROTOBUF, JSON},
    {DEPLOYMENTS "/d", PROTOBUF ";as=PartialObjectMetadata;g=meta.k8s.io;v=v1", JSON},
    {DEPLOYMENTS, PROTOBUF "," JSON, JSON},
    {"/version", PROTOBUF "," JSON, JSON},
    {"/api", AGGREGATED "," JSON, AGGREGATED},
    {"/apis", PROTOBUF ", " AGGREGATED, AGGREGATED},
    {"/apis", JSON "," AGGREGATED, JSON},
    {"/apis", JSON ";g=apidiscovery.k8s.io;v=v2beta1;as=APIGroupDiscoveryList," JSON, JSON},
};

START_TEST(the_first_available_type_is_chosen)
{
    struct buf line = BUF_INIT;
    get(choices[_i].url, choices[_i].accept);
    buf_printf(&line, "Content-Type: %s\r\n", choices[_i].type);
    ck_assert_int_eq(response.status, 200);
    ck_assert_msg(strstr(response.head, buf_text(&line)) != NULL, "%s", response.head);
    buf_fini(&line);
}
END_TEST

static const json_t *find(const json_t *list, const char *path, const char *text)
{
    for (size_t i = 0; i < json_array_size(list); i++)
        if (string_equal(field_text(json_array_get(list, i), path), text))
            return json_array_get(list, i);
    ck_abort_msg("no item has %s = %s", path, text);
    return NULL;
}

START_TEST(aggregated_discovery_nests_subresources)
{
    get("/apis", AGGREGATED);
    const json_t *group = find(field_at(response.json, "items"), "metadata.name", "apps");
    const json_t *version = find(field_at(group, "versions"), "version", "v1");
    const json_t *resource = find(field_at(version, "resources"), "resource", "deployments");
    const json_t *scale = find(field_at(resource, "subresources"), "subresource", "scale");
    ck_assert_str_eq(field_text(resource, "scope"), "Namespaced");
    ck_assert_str_eq(field_text(resource, "responseKind.kind"), "Deployment");
    ck_assert_str_eq(field_text(scale, "responseKind.group"), "autoscaling");
    ck_assert_uint_eq(json_array_size(field_at(scale, "verbs")), 3);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("api/media_types");
    TCase *tcase = tcase_create("media_types");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_loop_test(tcase, the_first_available_type_is_chosen, 0, ARRAY_LENGTH(choices));
    tcase_add_test(tcase, aggregated_discovery_nests_subresources);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
