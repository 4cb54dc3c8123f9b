/* Tests who can list and read the logs of deleted pods. */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "src/api/api_internal.h"
#include "tests/unit/api/client.h"

#define LIST      "/shoal/v1/logs?namespace=team"
#define NAMESPACE "{\"apiVersion\":\"v1\",\"kind\":\"Namespace\",\"metadata\":{\"name\":\"team\"}}"

static struct rig rig;
static char origin[300];
static struct log_source sources[3];

/* The node has one archive of the namespace, and two of an earlier one with the same name. */
static void setup(void)
{
    struct response response;
    rig_init(&rig);
    EXPECT(&rig, "POST", "/api/v1/namespaces", NAMESPACE, 201, &response);
    TEXT_FORMAT(origin,
                "{\"scope\":\"%s\",\"owners\":[\"jobs.batch/team/a\",\"cronjobs.batch/team/b\"],"
                "\"metadata\":{\"labels\":{\"app\":\"web\"}}}",
                at(&response, "metadata.uid"));
    response_free(&response);
    sources[0] = (struct log_source){.archive = "1",
                                     .namespace_name = "team",
                                     .pod_name = "new",
                                     .pod_uid = "",
                                     .origin = origin,
                                     .containers = "main ",
                                     .other_containers = "",
                                     .is_removed = true,
                                     .started_wall_ms = 1000,
                                     .archived_wall_ms = 2000};
    sources[1] = sources[2] = sources[0];
    sources[1].archive = "2";
    sources[1].pod_name = "old";
    sources[1].origin = "{\"scope\":\"other\"}";
    sources[2].archive = "3";
    sources[2].pod_name = "older";
    sources[2].origin = "";
    rig.log_sources = sources;
    rig.log_sources_count = 3;
}

static void teardown(void)
{
    rig_fini(&rig);
}

static const struct {
    const char *url;
    size_t count;
} listings[] = {
    {LIST, 1},
    {LIST "&pod=new", 1},
    {LIST "&pod=old", 0},
    {LIST "&pod=old&scope=other", 0},
    {LIST "&owner=cronjobs.batch/team/b", 1},
    {LIST "&owner=jobs.batch/team/b", 0},
    {LIST "&labelSelector=app%3Dweb", 1},
    {LIST "&labelSelector=!app", 0},
    {LIST "&sinceSeconds=60", 0},
    {LIST "&sinceSeconds=9223372036854775807", 1},
};

START_TEST(listings_are_filtered)
{
    struct response response;
    EXPECT(&rig, "GET", listings[_i].url, NULL, 200, &response);
    const json_t *page = json_array_get(field_at(response.json, "pages"), 0);
    ck_assert_uint_eq(json_array_size(field_at(page, "items")), listings[_i].count);
    response_free(&response);
}
END_TEST

/* The rig's message shows that the API tried to open an archive. */
static const struct {
    const char *url;
    bool opens;
} reads[] = {{"new/log", true},
             {"new/log?archive=1", true},
             {"new/log?archive=2", false},
             {"other/log?archive=1", false},
             {"old/log", false},
             {"old/log?archive=2&scope=other", false},
             {"older/log", false},
             {"older/log?archive=3", false},
             {"old/log?archive=2&node=22&scope=other", false}};

START_TEST(only_the_logs_of_the_named_pod_are_read)
{
    struct response response;
    char url[200];
    TEXT_FORMAT(url, "/api/v1/namespaces/team/pods/%s", reads[_i].url);
    EXPECT(&rig, "GET", url, NULL, 404, &response);
    ck_assert_int_eq(strstr(response.text, "cannot open team/") != NULL, reads[_i].opens);
    response_free(&response);
}
END_TEST

START_TEST(listing_needs_access_to_the_namespace)
{
    struct response credential, response = {.status = 0};
    EXPECT(&rig, "POST", "/shoal/v1/access",
           "{\"name\":\"alice\",\"role\":\"view\",\"namespace\":\"default\"}", 200, &credential);
    const char *token = at(&credential, "token");
    ck_assert_int_eq(ask_as(&rig, token, "", "GET", LIST, "", &response), 403);
    ck_assert_int_eq(
        ask_as(&rig, token, "", "GET", "/shoal/v1/logs?namespace=default", "", &response), 200);
    response_free(&response);
    response_free(&credential);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("api/log_history");
    TCase *tcase = tcase_create("log_history");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_loop_test(tcase, listings_are_filtered, 0, ARRAY_LENGTH(listings));
    tcase_add_loop_test(tcase, only_the_logs_of_the_named_pod_are_read, 0, ARRAY_LENGTH(reads));
    tcase_add_test(tcase, listing_needs_access_to_the_namespace);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
