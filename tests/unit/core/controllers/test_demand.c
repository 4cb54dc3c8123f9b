/* Tests which pods a workload has while its rollout cannot finish (proto/placement.md 5). */
#include <stdlib.h>

#include "base/array.h"
#include "tests/unit/core/controllers/world.h"

#define SURGE_1 "{\"rollingUpdate\":{\"maxSurge\":1,\"maxUnavailable\":0}}"

static struct world world;

/* The ways in which a rollout from image 1 can be held. */
static const struct world_spec held[] = {
    {.replicas = 2, .image = 2, .strategy = SURGE_1},
    {.replicas = 2, .image = 3, .strategy = SURGE_1, .cpu = "64"},
    {.replicas = 2, .image = 3, .strategy = SURGE_1, .pod = "\"nodeSelector\":{\"a\":\"b\"},"},
    {.replicas = 2, .image = 3, .strategy = SURGE_1, .paused = true},
    {.replicas = 2, .image = 3, .strategy = "{\"type\":\"Recreate\"}", .paused = true},
};

static void setup(void)
{
    world_init(&world, 2);
    world.broken[2] = true;
}

static void teardown(void)
{
    world_fini(&world);
}

static void apply(struct world_spec spec, uint64_t run_ms)
{
    world_apply(&world, 0, &spec);
    world_run(&world, run_ms);
}

static void given_held(int way)
{
    apply((struct world_spec){.replicas = 2, .image = 1, .strategy = SURGE_1}, 500);
    apply(held[way], 500);
    ck_assert_uint_eq(world_count(&world, 3, SIZE_MAX).pods, 0);
}

static void lose_pods(int image)
{
    for (size_t i = 0; i < world.nodes_count; i++)
        for (size_t k = 0; k < WORLD_PODS_MAX; k++)
            if (world.nodes[i].pods[k].there && world.nodes[i].pods[k].image == image)
                world_pod_lost(&world, i, world.nodes[i].pods[k].uid);
}

START_TEST(lost_old_pods_return)
{
    given_held(_i);
    lose_pods(1);
    world_run(&world, 4500);
    ck_assert_uint_eq(world_count(&world, 1, SIZE_MAX).ready, 2);
    ck_assert_uint_le(world_count(&world, -1, SIZE_MAX).pods, 3);
}
END_TEST

START_TEST(old_pods_leave_a_node)
{
    given_held(_i);
    world_watch(&world);
    world_taint_no_execute(&world, 1);
    world_run(&world, 3000);
    ck_assert_uint_eq(world_count(&world, 1, 0).ready, 2);
    ck_assert_uint_eq(world_count(&world, -1, 1).pods, 0);
    ck_assert_uint_eq(world.ready_min, _i < 4 ? 2 : 1);
}
END_TEST

/* As in Kubernetes, a template that has pods gets its share, even if they are not Ready. */
START_TEST(added_replicas_are_divided_in_proportion)
{
    struct world_spec spec = held[_i];
    given_held(_i);
    spec.replicas = 6;
    apply(spec, 20000);
    ck_assert_uint_eq(world_count(&world, 1, SIZE_MAX).ready, spec.paused ? 6 : 5);
    ck_assert_uint_eq(world_count(&world, 2, SIZE_MAX).pods, spec.image == 2 ? 2 : 0);
}
END_TEST

/* Whoever scales the workload may have been allowed only the new template. */
START_TEST(scaling_gains_no_privilege_identity_or_quota)
{
    static const struct world_spec restricted[] = {
        {.replicas = 1, .image = 1, .pod = "\"hostPID\":true,"},
        {.replicas = 1, .image = 1, .pod = "\"serviceAccountName\":\"admin\","},
        {.replicas = 1, .image = 1, .cpu = "1"},
    };
    if (restricted[_i].cpu != NULL)
        world_apply_quota(&world, 0, 100);
    apply(restricted[_i], 500);
    apply((struct world_spec){.replicas = 4, .image = 2, .strategy = SURGE_1}, 4500);
    ck_assert_uint_eq(world_count(&world, 1, SIZE_MAX).pods, 1);
}
END_TEST

START_TEST(a_finished_rollout_is_not_reversed)
{
    apply((struct world_spec){.replicas = 2, .image = 1, .strategy = SURGE_1}, 500);
    apply((struct world_spec){.replicas = 2, .image = 3, .cpu = "3", .strategy = SURGE_1}, 3000);
    ck_assert_uint_eq(world_count(&world, 3, SIZE_MAX).ready, 2);
    world_kill(&world, 1);
    world_run(&world, 15000);
    ck_assert_uint_eq(world_count(&world, 1, SIZE_MAX).pods, 0);
}
END_TEST

START_TEST(an_updated_replica_that_fits_nowhere_stays_updated)
{
    apply((struct world_spec){.replicas = 3, .image = 1, .strategy = SURGE_1}, 500);
    apply((struct world_spec){.replicas = 3, .image = 3, .cpu = "3", .strategy = SURGE_1}, 3000);
    ck_assert_uint_eq(world_count(&world, 3, SIZE_MAX).ready, 2);
    world_kill(&world, 1);
    world_run(&world, 15000);
    ck_assert_uint_eq(world_count(&world, 1, 0).ready, 1);
    ck_assert_uint_eq(world_count(&world, 3, 0).ready, 1);
}
END_TEST

/* An older workload waits for the room that the rollout frees. */
START_TEST(a_replacement_goes_first_unless_it_has_grown)
{
    const char *recreate = "{\"type\":\"Recreate\"}";
    world_cordon(&world, 1, true);
    world_apply_other(&world, 0, 1, &(struct world_spec){.replicas = 0, .image = 4, .cpu = "4"});
    world_run(&world, 100);
    apply((struct world_spec){.replicas = 1, .image = 1, .cpu = "1", .strategy = recreate}, 500);
    world_apply_other(&world, 0, 1, &(struct world_spec){.replicas = 1, .image = 4, .cpu = "4"});
    apply(
        (struct world_spec){.replicas = 1, .image = 3, .cpu = _i ? "3" : "2", .strategy = recreate},
        3000);
    ck_assert_uint_eq(world_count(&world, _i ? 4 : 3, SIZE_MAX).ready, 1);
}
END_TEST

START_TEST(a_failing_pod_makes_room_for_its_repair)
{
    apply((struct world_spec){.replicas = 2, .image = 2, .cpu = "3", .strategy = SURGE_1}, 500);
    apply((struct world_spec){.replicas = 2, .image = 3, .cpu = "3", .strategy = SURGE_1}, 3000);
    ck_assert_uint_eq(world_count(&world, 3, SIZE_MAX).ready, 2);
}
END_TEST

/* Stalls the rollout of image 2 at the last of three replicas. */
static void given_stalled_set(const char *members)
{
    world_apply_statefulset(&world, 0, 1, 3, members);
    world_run(&world, 3000);
    world_apply_statefulset(&world, 0, 2, 3, members);
    world_run(&world, 3000);
    ck_assert_uint_eq(world_count(&world, 1, SIZE_MAX).ready, 2);
}

static const char *const policies[] = {"", "\"podManagementPolicy\":\"Parallel\","};

/* Its new pod may have converted data, even outside of the cluster. */
START_TEST(a_statefulset_never_returns_to_an_old_template)
{
    given_stalled_set(policies[_i]);
    world_apply_statefulset(&world, 0, 2, 5, policies[_i]);
    world_run(&world, 60000);
    ck_assert_uint_eq(world_count(&world, 1, SIZE_MAX).pods, 2);
    ck_assert_uint_eq(world_count(&world, 2, SIZE_MAX).pods, _i == 0 ? 1 : 3);
    lose_pods(1);
    world_run(&world, 60000);
    ck_assert_uint_eq(world_count(&world, 1, SIZE_MAX).pods, 0);
}
END_TEST

/* In the end, all pods are broken and some are surplus. Kubernetes would wait for deletions. */
START_TEST(a_fixed_template_repairs_a_statefulset)
{
    const char *policy = policies[_i % 2];
    const uint32_t replicas = 1 + (uint32_t)_i / 2;
    given_stalled_set(policy);
    lose_pods(1);
    world_run(&world, 10000);
    world_apply_statefulset(&world, 0, 2, replicas, policy);
    world_run(&world, 10000);
    world_apply_statefulset(&world, 0, 3, replicas, policy);
    world_run(&world, 10000);
    ck_assert_uint_eq(world_count(&world, 3, SIZE_MAX).ready, replicas);
    ck_assert_uint_eq(world_count(&world, -1, SIZE_MAX).pods, replicas);
}
END_TEST

/* The record of the stable template outlives its last pod. */
START_TEST(a_lost_pod_below_the_partition_gets_the_stable_template)
{
    given_stalled_set("\"updateStrategy\":{\"rollingUpdate\":{\"partition\":2}},");
    lose_pods(1);
    world_run(&world, 10000);
    ck_assert_uint_eq(world_count(&world, 1, SIZE_MAX).ready, 2);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("core/controllers/demand");
    TCase *tcase = tcase_create("demand");
    const int count = (int)ARRAY_LENGTH(held);
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_loop_test(tcase, lost_old_pods_return, 0, count);
    tcase_add_loop_test(tcase, old_pods_leave_a_node, 0, count);
    tcase_add_loop_test(tcase, added_replicas_are_divided_in_proportion, 0, count);
    tcase_add_loop_test(tcase, scaling_gains_no_privilege_identity_or_quota, 0, 3);
    tcase_add_test(tcase, a_finished_rollout_is_not_reversed);
    tcase_add_test(tcase, an_updated_replica_that_fits_nowhere_stays_updated);
    tcase_add_loop_test(tcase, a_replacement_goes_first_unless_it_has_grown, 0, 2);
    tcase_add_test(tcase, a_failing_pod_makes_room_for_its_repair);
    tcase_add_loop_test(tcase, a_statefulset_never_returns_to_an_old_template, 0, 2);
    tcase_add_loop_test(tcase, a_fixed_template_repairs_a_statefulset, 0, 6);
    tcase_add_test(tcase, a_lost_pod_below_the_partition_gets_the_stable_template);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
