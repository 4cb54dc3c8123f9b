/* Tests the administrator's view of objects that a node has set aside. */
#include <check.h>
#include <string.h>

#include "model/encoding/json_field.h"
#include "tests/unit/api/client.h"

#define CONFIGMAPS "/api/v1/namespaces/default/configmaps"
#define SET_ASIDE  "/shoal/v1/set-aside"
#define KEY_A      SET_ASIDE "?key=configmaps%2Fdefault%2Fa"

static struct rig rig;
static struct response response;

static void again(const char *method, const char *url, const char *body, int status)
{
    response_free(&response);
    EXPECT(&rig, method, url, body, status, &response);
    rig_turn(&rig, 10);
}

static size_t problems_count(void)
{
    const struct core_member_details self = core_member_details(rig.core, RIG_NODE);
    return self.problems_count;
}

/* Delivers a peer's report that everything this node has created so far was deleted. */
static void learn_of_deletions(void)
{
    struct core_member self;
    struct buf payload = BUF_INIT;
    ck_assert(core_member(rig.core, RIG_NODE, &self));
    struct wire_serial_range range = {.epoch = self.record->generation, .last = UINT64_MAX};
    wire_put_deleted_serials(&payload,
                             &(struct wire_deleted_serials){.ranges = &range, .ranges_count = 1});
    rig_datagram(&rig, 7, (struct bytes){payload.data, payload.size_bytes});
    buf_fini(&payload);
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

START_TEST(objects_are_listed_reported_and_discarded)
{
    again("POST", CONFIGMAPS, "{\"metadata\":{\"name\":\"a\"}}", 201);
    again("POST", CONFIGMAPS, "{\"metadata\":{\"name\":\"b\"}}", 201);
    learn_of_deletions();
    again("GET", CONFIGMAPS "/a", NULL, 404);
    again("GET", SET_ASIDE, NULL, 200);
    ck_assert_ptr_nonnull(strstr(response.text, "configmaps/default/b"));
    ck_assert_uint_eq(problems_count(), 1);
    again("DELETE", KEY_A, NULL, 200);
    again("DELETE", KEY_A, NULL, 404);
    again("POST", KEY_A, NULL, 404);
    again("POST", SET_ASIDE, NULL, 422);
    again("DELETE", SET_ASIDE "?key=", NULL, 422);
    ck_assert_uint_eq(problems_count(), 1);
    again("DELETE", SET_ASIDE, NULL, 200);
    ck_assert_uint_eq(problems_count(), 0);
}
END_TEST

START_TEST(a_restore_that_fails_keeps_the_copy)
{
    again("POST", CONFIGMAPS, "{\"metadata\":{\"name\":\"a\"},\"data\":{\"x\":\"old\"}}", 201);
    learn_of_deletions();
    again("POST", CONFIGMAPS, "{\"metadata\":{\"name\":\"a\"}}", 201);
    again("POST", KEY_A, NULL, 409);
    again("POST", SET_ASIDE "?key=configmaps%2Fgone%2Fa", NULL, 404);
    again("DELETE", CONFIGMAPS "/a", NULL, 200);
    again("POST", KEY_A, NULL, 200);
    again("GET", CONFIGMAPS "/a", NULL, 200);
    ck_assert_str_eq(at(&response, "data.x"), "old");
    ck_assert_uint_eq(problems_count(), 0);
}
END_TEST

START_TEST(the_pods_of_a_workload_stop)
{
    again("POST", DEPLOYMENTS, DEPLOYMENT("web", 2), 201);
    rig_turn(&rig, 1000);
    again("GET", "/api/v1/namespaces/default/pods", NULL, 200);
    ck_assert_uint_eq(json_array_size(json_object_get(response.json, "items")), 2);
    learn_of_deletions();
    again("DELETE", SET_ASIDE, NULL, 200);
    for (int i = 0; i < 10; i++)
        rig_turn(&rig, 1000);
    again("GET", "/api/v1/namespaces/default/pods", NULL, 200);
    ck_assert_uint_eq(json_array_size(json_object_get(response.json, "items")), 0);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("api/set_aside");
    TCase *tcase = tcase_create("api");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_test(tcase, objects_are_listed_reported_and_discarded);
    tcase_add_test(tcase, a_restore_that_fails_keeps_the_copy);
    tcase_add_test(tcase, the_pods_of_a_workload_stop);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
