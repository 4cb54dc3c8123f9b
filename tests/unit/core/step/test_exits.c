/* Tests the Deployments of Compose services: replicas that exit for good, and updates that need the
 * place of the old pod. */
#include <check.h>
#include <stdlib.h>

#include "base/array.h"
#include "base/text.h"
#include "tests/unit/core/step/silence_rig.h"

#define MAY_COMPLETE "shoal.dev/may-complete: 'true'"
#define NO_RESTART   MAY_COMPLETE ", shoal.dev/restart-limit: '0'"
#define MAKE_ROOM    "shoal.dev/make-room: 'true'"

static void apply_service(const char *annotations, const char *pod_annotations, int version,
                          const char *pod)
{
    char text[1024];
    TEXT_FORMAT(text,
                "{apiVersion: apps/v1, kind: Deployment, metadata: {name: d, annotations: {%s}}, "
                "spec: {selector: {matchLabels: {a: b}}, template: {metadata: {labels: {a: b, "
                "version: v%d}, annotations: {%s}}, spec: {%s}}}}",
                annotations, version, pod_annotations, pod);
    apply(DEPLOYMENT, text);
}

static uint64_t starts_count(void)
{
    uint64_t count = 0;
    for (size_t i = 0; i < c.peers_count; i++)
        count += c.peers[i].pods_started;
    return count;
}

/* The longest wait for a silent node is five minutes, and a failed pod is kept for less. */
START_TEST(only_a_change_repeats_a_replica_that_has_exited)
{
    start(3);
    apply_service("", NO_RESTART, 1, SMALL);
    const size_t home = runner_from(0);
    report_pod(home, (struct core_pod){.state = _i == 0 ? WIRE_ASSIGNMENT_STATE_SUCCEEDED
                                                        : WIRE_ASSIGNMENT_STATE_FAILED});
    run_s(400);
    ck_assert_uint_eq(starts_count(), 1);
    cluster_kill(&c, home);
    run_s(400);
    cluster_start(&c, home);
    run_s(60);
    ck_assert_uint_eq(starts_count(), 1);
    apply_service("", NO_RESTART, 2, SMALL);
    run_s(10);
    ck_assert_uint_eq(starts_count(), 2);
}
END_TEST

START_TEST(without_a_limit_a_failed_replica_is_replaced)
{
    start(3);
    apply_service("", MAY_COMPLETE, 1, SMALL);
    report_pod(runner_from(0), (struct core_pod){.state = WIRE_ASSIGNMENT_STATE_FAILED});
    run_s(30);
    ck_assert_uint_eq(starts_count(), 2);
}
END_TEST

START_TEST(a_replica_that_is_never_restarted_waits_for_a_silent_node)
{
    const bool waits = _i == 0;
    start(3);
    apply_service("", waits ? NO_RESTART : MAY_COMPLETE, 1, SMALL);
    cluster_kill(&c, runner_from(0));
    run_s(50);
    ck_assert_uint_eq(starts_count(), waits ? 1 : 2);
    run_s(30);
    ck_assert_uint_eq(starts_count(), 2);
}
END_TEST

#define TOO_LARGE "containers: [{name: c, image: i, resources: {requests: {cpu: 2}}}]"

static const struct {
    size_t nodes_count;
    const char *annotations, *new_pod;
    uint64_t started, stopped;
} updates[] = {
    {1, MAKE_ROOM, WHOLE_NODE, 2, 1},
    {1, "", WHOLE_NODE, 1, 0},       /* A plain Deployment keeps the rules of Kubernetes. */
    {1, MAKE_ROOM, TOO_LARGE, 1, 0}, /* Stopping the old pod would not help. */
    {1, MAKE_ROOM, "nodeSelector: {a: b}, " WHOLE_NODE, 1, 0},
};

START_TEST(an_old_pod_stops_first_only_if_that_makes_room)
{
    start(updates[_i].nodes_count);
    apply_service(updates[_i].annotations, "", 1, WHOLE_NODE);
    report_running(0);
    apply_service(updates[_i].annotations, "", 2, updates[_i].new_pod);
    run_s(30);
    EXPECT_PODS(updates[_i].started, updates[_i].stopped);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("exits");
    TCase *tcase = tcase_create("exits");
    tcase_set_timeout(tcase, 120);
    tcase_add_checked_fixture(tcase, NULL, tear_down);
    tcase_add_loop_test(tcase, only_a_change_repeats_a_replica_that_has_exited, 0, 2);
    tcase_add_test(tcase, without_a_limit_a_failed_replica_is_replaced);
    tcase_add_loop_test(tcase, a_replica_that_is_never_restarted_waits_for_a_silent_node, 0, 2);
    tcase_add_loop_test(tcase, an_old_pod_stops_first_only_if_that_makes_room, 0,
                        (int)ARRAY_LENGTH(updates));
    suite_add_tcase(suite, tcase);
    SRunner *tests = srunner_create(suite);
    srunner_run_all(tests, CK_NORMAL);
    int failed_count = srunner_ntests_failed(tests);
    srunner_free(tests);
    return failed_count == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
