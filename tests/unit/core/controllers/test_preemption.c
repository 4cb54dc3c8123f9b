/* Tests that high-priority pods preempt lower-priority pods (proto/placement.md 10). */
#include <stdlib.h>

#include "world.h"

#define HIGH "\"priorityClassName\":\"system-cluster-critical\","

static struct world world;

static void setup(void)
{
    world_init(&world, 4);
}
static void teardown(void)
{
    world_fini(&world);
}

/* Each node has capacity for one pod. */
START_TEST(preemption_evicts_only_as_needed_and_victims_return)
{
    world_apply_other(&world, 0, 1, &(struct world_spec){.replicas = 4, .image = 1, .cpu = "3"});
    world_run(&world, 1000);
    ck_assert_uint_eq(world_count(&world, 1, SIZE_MAX).ready, 4);
    world_apply(&world, 2,
                &(struct world_spec){.replicas = 2, .image = 2, .cpu = "3", .pod = HIGH});
    world_run(&world, 10000);
    ck_assert_uint_eq(world_count(&world, 2, SIZE_MAX).ready, 2);
    ck_assert_uint_eq(world_count(&world, 1, SIZE_MAX).ready, 2);
    ck_assert_uint_eq(world.pods_started, 6); /* No pod was preempted needlessly. */
    world_delete(&world, 3);
    world_run(&world, 20000);
    ck_assert_uint_eq(world_count(&world, 1, SIZE_MAX).ready, 4);
}
END_TEST

START_TEST(no_preemption_at_equal_priority_or_with_free_capacity)
{
    const char *pod = _i == 0 ? NULL : HIGH;
    world_apply_other(&world, 0, 1,
                      &(struct world_spec){.replicas = 4, .image = 1, .cpu = "3", .pod = pod});
    world_run(&world, 1000);
    world_apply(
        &world, 2,
        &(struct world_spec){.replicas = 2, .image = 2, .cpu = _i == 0 ? "1" : "3", .pod = HIGH});
    world_run(&world, 20000);
    ck_assert_uint_eq(world_count(&world, 1, SIZE_MAX).ready, 4);
    ck_assert_uint_eq(world_count(&world, 2, SIZE_MAX).ready, _i == 0 ? 2 : 0);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("core/controllers/preemption");
    TCase *tcase = tcase_create("priorities");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_set_timeout(tcase, 60);
    tcase_add_test(tcase, preemption_evicts_only_as_needed_and_victims_return);
    tcase_add_loop_test(tcase, no_preemption_at_equal_priority_or_with_free_capacity, 0, 2);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
