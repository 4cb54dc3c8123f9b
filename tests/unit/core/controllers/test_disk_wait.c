/* Tests that a pod starts only once its assignment is on disk, and that a stuck disk blocks new
 * pods but not running ones (docs/adr/0023). */
#include <stdlib.h>

#include "tests/unit/core/controllers/world.h"

#define UNAVAILABLE_1 "{\"rollingUpdate\":{\"maxSurge\":0,\"maxUnavailable\":1}}"

static struct world world;

static void setup(void)
{
    world_init(&world, 4);
}
static void teardown(void)
{
    world_fini(&world);
}

static void apply(uint32_t replicas, int image)
{
    world_apply(
        &world, 0,
        &(struct world_spec){.replicas = replicas, .image = image, .strategy = UNAVAILABLE_1});
}

static void all_disks(bool stuck)
{
    for (size_t i = 0; i < 4; i++)
        world.disk_stuck[i] = stuck;
}

/* The assignment is published immediately. The pod starts as soon as the commit completes. */
START_TEST(a_pod_starts_when_its_assignment_is_on_disk)
{
    size_t holder = 0;
    all_disks(true);
    apply(8, 1);
    world_run(&world, 500);
    ck_assert_uint_eq(world.pods_started, 0);
    for (uint32_t i = 0; i < 8; i++)
        ck_assert_ptr_nonnull(world_assignment_of_slot(&world, 3, i, &holder));
    all_disks(false);
    world_run(&world, WORLD_DISK_MS + 2);
    ck_assert_uint_eq(world.pods_started, 8);
}
END_TEST

START_TEST(slots_do_not_wait_for_a_stuck_disk)
{
    apply(8, 1);
    world_run(&world, 500);
    uint32_t before = world_count(&world, 1, 2).pods;
    ck_assert_uint_gt(before, 0);
    world.disk_stuck[2] = true;
    world_watch(&world);
    apply(24, 1);
    world_run(&world, 10000);
    ck_assert_uint_eq(world.ready_min, 8);
    ck_assert_uint_eq(world_count(&world, 1, SIZE_MAX).ready, 24);
    ck_assert_uint_eq(world_count(&world, 1, 2).ready, before);
}
END_TEST

/* A node may still stop its pod, so later slots wait, as they do for an unresponsive node. */
START_TEST(a_rollout_waits_for_a_stuck_disk_without_loss)
{
    apply(8, 1);
    world_run(&world, 500);
    world.disk_stuck[2] = true;
    world_watch(&world);
    apply(8, 2);
    world_run(&world, 20000);
    ck_assert_uint_ge(world.ready_min, 7);
    ck_assert_uint_gt(world_count(&world, 1, 2).ready, 0);
    world.disk_stuck[2] = false;
    world_run(&world, 5000);
    ck_assert_uint_ge(world.ready_min, 7);
    ck_assert_uint_eq(world_count(&world, 2, SIZE_MAX).ready, 8);
    ck_assert_uint_eq(world_count(&world, 1, SIZE_MAX).pods, 0);
}
END_TEST

START_TEST(a_rollout_stops_no_pod_until_a_node_has_space)
{
    apply(4, 1);
    world_run(&world, 500);
    for (size_t i = 0; i < 4; i++)
        world_press(&world, i, "its disk is full");
    world_run(&world, 500);
    world_watch(&world);
    apply(4, 2);
    world_run(&world, 20000);
    ck_assert_uint_eq(world.ready_min, 4);
    world_press(&world, (size_t)_i, NULL);
    world_run(&world, 20000);
    ck_assert_uint_eq(world_count(&world, 2, (size_t)_i).ready, 4);
}
END_TEST

/* With all disks stuck, no pod starts or stops. Scheduling resumes as soon as they recover. */
START_TEST(slots_declined_for_the_disk_are_accepted_when_it_recovers)
{
    apply(4, 1);
    world_run(&world, 500);
    all_disks(true);
    world_watch(&world);
    apply(8, 1);
    world_run(&world, 30000);
    ck_assert_uint_eq(world.ready_min, 4);
    ck_assert_uint_eq(world.pods_started, 4);
    all_disks(false);
    world_run(&world, 2500);
    ck_assert_uint_eq(world_count(&world, 1, SIZE_MAX).ready, 8);
}
END_TEST

/* A node declines slots because of its disk. The disk recovers, and the nodes that took the slots
 * fail before the declines expire. The node must take the slots immediately. Fails if such declines
 * are never treated as outdated. */
START_TEST(slots_declined_for_the_disk_are_rescheduled_when_it_recovers)
{
    for (size_t i = 1; i < 4; i++)
        world_kill(&world, i);
    world_restart(&world, 1, false, NULL);
    world_run(&world, 100);
    world.disk_stuck[0] = true;
    apply(1, 1); /* Issue a write, so that the disk is detected as stuck. */
    world_run(&world, 2 * WORLD_DISK_LATE_MS);
    apply(8, 1);
    world_run(&world, 3000);
    ck_assert_uint_eq(world_count(&world, 1, 1).ready, 8);
    world.disk_stuck[0] = false;
    world_run(&world, 100);
    world_kill(&world, 1);
    world_run(&world, 2500);
    ck_assert_uint_eq(world_count(&world, 1, 0).ready, 8);
}
END_TEST

START_TEST(scaling_down_and_stopping_need_no_disk)
{
    apply(8, 1);
    world_run(&world, 500);
    all_disks(true);
    apply(3, 1);
    world_run(&world, 500);
    ck_assert_uint_eq(world_count(&world, 1, SIZE_MAX).pods, 3);
}
END_TEST

/* Node 0 has one slot of a gang on disk and another waiting for its stuck disk, when node 1 takes
 * the last slot. Node 0 releases the waiting slot, so it must not start the other. */
START_TEST(a_gang_does_not_start_while_a_slot_is_released_for_the_disk)
{
    size_t holder = 0;
    world_fini(&world);
    world_init(&world, 2);
    world_cordon(&world, 1, true);
    world_apply_other(&world, 0, 1, &(struct world_spec){.replicas = 1, .image = 1, .cpu = "2"});
    world_run(&world, 200);
    /* The gang has room, but the second node is cordoned before it gets its offers. */
    world_cordon(&world, 1, false);
    world.hold_updates[1] = true;
    world_apply_gang(&world, 0, 2, 3, "");
    world_run(&world, 50);
    world_cordon(&world, 1, true);
    world.hold_updates[1] = false;
    world_run(&world, 1500);
    world.disk_stuck[0] = true;
    world_apply_other(&world, 0, 1, &(struct world_spec){.replicas = 0, .image = 1});
    world_run(&world, 1500);
    ck_assert_ptr_nonnull(world_assignment_of_slot(&world, 0, 1, &holder));
    world_cordon(&world, 1, false);
    for (int ms = 0; ms < 5000 && world_count(&world, 2, 0).pods == 0; ms++)
        world_run(&world, 1);
    ck_assert_uint_eq(world_count(&world, 2, 0).pods, 1);
    for (uint32_t i = 0; i < 3; i++)
        ck_assert_ptr_nonnull(world_assignment_of_slot(&world, 0, i, &holder));
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("core/controllers/disk_wait");
    TCase *tcase = tcase_create("disk_wait");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_test(tcase, a_pod_starts_when_its_assignment_is_on_disk);
    tcase_add_test(tcase, slots_do_not_wait_for_a_stuck_disk);
    tcase_add_test(tcase, a_rollout_waits_for_a_stuck_disk_without_loss);
    tcase_add_test(tcase, slots_declined_for_the_disk_are_accepted_when_it_recovers);
    tcase_add_test(tcase, slots_declined_for_the_disk_are_rescheduled_when_it_recovers);
    tcase_add_loop_test(tcase, a_rollout_stops_no_pod_until_a_node_has_space, 0, 4);
    tcase_add_test(tcase, scaling_down_and_stopping_need_no_disk);
    tcase_add_test(tcase, a_gang_does_not_start_while_a_slot_is_released_for_the_disk);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
