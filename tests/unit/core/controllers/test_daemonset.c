/* Tests that a DaemonSet runs a pod on each eligible node and limits disruption during updates. */
#include <stdlib.h>

#include "base/array.h"
#include "src/core/controllers/control_internal.h"
#include "src/core/controllers/scheduling/candidates_and_spreading.h"
#include "tests/unit/core/controllers/world.h"

static struct world world;

static void setup(void)
{
    world_init(&world, 5);
}
static void teardown(void)
{
    world_fini(&world);
}

static void expect_on_each(int image, uint32_t first, uint32_t last)
{
    for (size_t i = 0; i < world.nodes_count; i++) {
        uint32_t wanted = i >= first && i <= last;
        ck_assert_msg(world_count(&world, image, i).ready == wanted &&
                          world_count(&world, -1, i).pods == wanted,
                      "node %zu has %u pods, %u ready", i, world_count(&world, -1, i).pods,
                      world_count(&world, image, i).ready);
    }
}

static json_int_t status(const char *name)
{
    const struct world_node *node = &world.nodes[4];
    const struct control_view view = {.now = {.boot_ms = world.now_ms, .wall_ms = world.now_ms},
                                      .store = node->store,
                                      .members = node->members,
                                      .members_count = node->members_count,
                                      .may_heal = true};
    json_t *json = control_status(node->control, &view, world.workload_uid);
    json_int_t value = json_integer_value(json_object_get(json, name));
    json_decref(json);
    return value;
}

START_TEST(every_node_runs_one_pod_including_returning_nodes)
{
    world_kill(&world, 3);
    world_apply_daemonset(&world, 0, 1, "", NULL);
    world_run(&world, 1000);
    ck_assert_uint_eq(world_count(&world, 1, SIZE_MAX).ready, 4);
    world_restart(&world, 3, false, NULL);
    world_run(&world, 1000);
    expect_on_each(1, 0, 4);
    ck_assert_int_eq(status("desiredNumberScheduled"), 5);
    ck_assert_int_eq(status("numberAvailable"), 5);
    ck_assert_int_eq(status("updatedNumberScheduled"), 5);
    world_kill(&world, 1); /* No other node takes over its pod. */
    world_run(&world, 5000);
    ck_assert_uint_eq(world_count(&world, 1, SIZE_MAX).pods, 4);
    /* The node waits briefly for updates before it resumes its assignment. */
    world_restart(&world, 1, false, NULL);
    world_run(&world, 3000);
    expect_on_each(1, 0, 4);
    world_delete_daemonset(&world, 2);
    world_run(&world, 1000);
    ck_assert_uint_eq(world_count(&world, -1, SIZE_MAX).pods, 0);
}
END_TEST

static const struct {
    const char *strategy;
    uint32_t ready_min;
} strategies[] = {{NULL, 4},
                  {"{\"rollingUpdate\":{\"maxUnavailable\":2}}", 3},
                  {"{\"rollingUpdate\":{\"maxUnavailable\":\"21%\"}}", 3}};

/* If `missing` did not count the old pods of earlier slots, all five would stop at once. */
START_TEST(an_update_respects_max_unavailable)
{
    world_apply_daemonset(&world, 0, 1, "", NULL);
    world_run(&world, 1000);
    world_watch(&world);
    world_apply_daemonset(&world, 1, 2, "", strategies[_i].strategy);
    world_run(&world, 3000);
    expect_on_each(2, 0, 4);
    ck_assert_uint_eq(world.ready_min, strategies[_i].ready_min);
    ck_assert_uint_eq(world.pods_max, 5);
}
END_TEST

#define SURGE "{\"rollingUpdate\":{\"maxSurge\":2,\"maxUnavailable\":0}}"

/* If earlier slots did not count toward the surge, all five would start a second pod at once. */
START_TEST(with_a_surge_no_node_is_without_a_pod)
{
    world_apply_daemonset(&world, 0, 1, "", SURGE);
    world_run(&world, 1000);
    world_watch(&world);
    world_apply_daemonset(&world, 1, 2, "", SURGE);
    world_run(&world, 3000);
    expect_on_each(2, 0, 4);
    ck_assert_uint_eq(world.ready_min, 5);
    ck_assert_uint_eq(world.pods_max, 7);
    world.broken[3] = true;
    world_apply_daemonset(&world, 2, 3, "", SURGE);
    world_run(&world, 3000);
    ck_assert_uint_eq(world_count(&world, 3, SIZE_MAX).pods, 2);
    world_apply_daemonset(&world, 3, 4, "", SURGE);
    world_run(&world, 3000);
    expect_on_each(4, 0, 4);
    ck_assert_uint_eq(world.ready_min, 5);
    ck_assert_uint_eq(world.pods_max, 7);
}
END_TEST

START_TEST(a_taint_keeps_a_pod_that_waits_for_its_replacement)
{
    static struct wire_taint taint = {.name = {(const uint8_t *)"t", 1},
                                      .effect = {(const uint8_t *)"NoSchedule", 10}};
    world_fini(&world);
    world_init(&world, 1);
    world.broken[2] = true;
    world_apply_daemonset(&world, 0, 1, "", SURGE);
    world_run(&world, 1000);
    world_apply_daemonset(&world, 0, 2, "", SURGE);
    world_run(&world, 3000);
    world.nodes[0].record.taints = &taint;
    world.nodes[0].record.taints_count = 1;
    control_members_changed(world.nodes[0].control, 0);
    world_run(&world, 10000);
    ck_assert_uint_eq(world_count(&world, 1, 0).ready, 1);
    ck_assert_uint_eq(world_count(&world, 2, 0).pods, 1);
    world_taint_no_execute(&world, 0);
    world_run(&world, 3000);
    ck_assert_uint_eq(world_count(&world, -1, 0).pods, 0);
}
END_TEST

START_TEST(a_bad_version_stops_one_pod_and_is_replaced_at_once)
{
    world.broken[2] = true;
    world_apply_daemonset(&world, 0, 1, "", NULL);
    world_run(&world, 1000);
    world_watch(&world);
    world_apply_daemonset(&world, 1, 2, "", NULL);
    world_run(&world, 5000);
    ck_assert_uint_eq(world_count(&world, 1, SIZE_MAX).ready, 4);
    ck_assert_uint_eq(world_count(&world, 2, SIZE_MAX).pods, 1);
    world_apply_daemonset(&world, 1, 3, "", NULL);
    world_run(&world, 3000);
    expect_on_each(3, 0, 4);
    ck_assert_uint_eq(world.ready_min, 4);
}
END_TEST

START_TEST(an_ineligible_node_reports_why_and_is_not_replaced)
{
    world_press(&world, 2, "the disk is nearly full");
    world_apply_daemonset(&world, 0, 1, "", NULL);
    world_run(&world, 1000);
    ck_assert_uint_eq(world_count(&world, 1, SIZE_MAX).ready, 4);
    ck_assert_int_eq(status("desiredNumberScheduled"), 5);
    world_press(&world, 2, NULL);
    world_run(&world, DECLINE_HOLD_MS + 1000);
    expect_on_each(1, 0, 4);
}
END_TEST

START_TEST(a_cordoned_node_keeps_its_pod_and_one_that_leaves_does_not)
{
    world.nodes[0].record.unschedulable = true;
    world_apply_daemonset(&world, 1, 1, "\"tolerations\":[{\"operator\":\"Exists\"}],", NULL);
    world_run(&world, 1000);
    expect_on_each(1, 0, 4);
    world_taint_no_execute(&world, 4);
    world_run(&world, 1000);
    expect_on_each(1, 0, 3);
}
END_TEST

START_TEST(labels_that_no_longer_match_stop_the_pod)
{
    static struct wire_label label = {.name = {(const uint8_t *)"disk", 4},
                                      .value = {(const uint8_t *)"fast", 4}};
    for (size_t i = 1; i < 4; i++) {
        world.nodes[i].record.labels = &label;
        world.nodes[i].record.labels_count = 1;
    }
    world_apply_daemonset(&world, 0, 1, "\"nodeSelector\":{\"disk\":\"fast\"},", NULL);
    world_run(&world, 1000);
    expect_on_each(1, 1, 3);
    world.nodes[3].record.labels_count = 0;
    control_members_changed(world.nodes[3].control, 0);
    world_run(&world, 1000);
    expect_on_each(1, 1, 2);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("core/controllers/daemonset");
    TCase *tcase = tcase_create("daemonset");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_test(tcase, every_node_runs_one_pod_including_returning_nodes);
    tcase_add_loop_test(tcase, an_update_respects_max_unavailable, 0, ARRAY_LENGTH(strategies));
    tcase_add_test(tcase, with_a_surge_no_node_is_without_a_pod);
    tcase_add_test(tcase, a_taint_keeps_a_pod_that_waits_for_its_replacement);
    tcase_add_test(tcase, a_bad_version_stops_one_pod_and_is_replaced_at_once);
    tcase_add_test(tcase, an_ineligible_node_reports_why_and_is_not_replaced);
    tcase_add_test(tcase, a_cordoned_node_keeps_its_pod_and_one_that_leaves_does_not);
    tcase_add_test(tcase, labels_that_no_longer_match_stop_the_pod);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
