/* Tests node restarts at arbitrary points (proto/placement.md 7). */
#include <signal.h>
#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "src/core/controllers/state/local_pods.h"
#include "src/core/controllers/state/slot_history.h"
#include "src/core/controllers/state/workloads.h"
#include "tests/unit/core/controllers/world.h"

#define SURGE_1 "{\"rollingUpdate\":{\"maxSurge\":1,\"maxUnavailable\":0}}"

static struct world world;

static void setup(void)
{
    world_init(&world, 3);
}
static void teardown(void)
{
    world_fini(&world);
}

START_TEST(adopted_pods_are_not_started_again)
{
    world_apply(&world, 0, &(struct world_spec){.replicas = 6, .image = 1});
    world_run(&world, 500);
    world_restart(&world, 1, true, NULL);
    world_run(&world, 15000);
    ck_assert_uint_eq(world.pods_started, 6);
    ck_assert_uint_eq(world_count(&world, 1, SIZE_MAX).ready, 6);
}
END_TEST

START_TEST(own_slots_are_resumed_after_a_power_cut)
{
    world_apply(&world, 0, &(struct world_spec){.replicas = 6, .image = 1});
    world_run(&world, 500);
    uint32_t own = world_count(&world, 1, 1).pods;
    world_restart(&world, 1, false, NULL);
    world_run(&world, 15000);
    ck_assert_uint_eq(world.pods_started, 6 + own);
    ck_assert_uint_eq(world_count(&world, 1, 1).ready, own);
}
END_TEST

/* The allocator reserves the running pod's resources, not those of the new template. */
START_TEST(adoption_reserves_for_the_running_version)
{
    size_t holder = 0;
    world_apply(&world, 0,
                &(struct world_spec){.replicas = 1, .image = 1, .cpu = "1", .strategy = SURGE_1});
    world_run(&world, 500);
    ck_assert_ptr_nonnull(world_assignment_of_slot(&world, 0, 0, &holder));
    world_apply(&world, 0,
                &(struct world_spec){
                    .replicas = 1, .image = 2, .cpu = "3", .strategy = SURGE_1, .paused = true});
    world_run(&world, 100);
    world_restart(&world, holder, true, NULL);
    ck_assert_uint_eq(world_allocated(&world, holder).cpu_milli, 1000);
    world_run(&world, 15000);
    ck_assert_uint_eq(world_allocated(&world, holder).cpu_milli, 1000);
}
END_TEST

/* The pod exits just before the restart. The vacant slot of a paused workload must get its previous
 * version, which only the disk records (docs/adr/0027). Deleting the workload removes that record.
 * Fails if history_persist(), control_restore_history() or history_delete() does nothing. */
START_TEST(slot_history_survives_a_restart)
{
    const struct wire_resources small = {.cpu_milli = 100, .memory_bytes = 1 << 20, .pods = 50};
    struct world_spec spec = {.replicas = 1, .image = 1, .strategy = SURGE_1};
    size_t holder = 0;
    world_restart(&world, 1, false, &small);
    world_restart(&world, 2, false, &small);
    spec.cpu = "1";
    world_apply(&world, 0, &spec);
    world_run(&world, 500);
    const struct wire_assignment *assignment = world_assignment_of_slot(&world, 0, 0, &holder);
    ck_assert_ptr_nonnull(assignment);
    ck_assert_uint_eq(holder, 0);
    spec.image = 2;
    spec.paused = true;
    world_apply(&world, 0, &spec);
    uint8_t pod_uid[16];
    memcpy(pod_uid, assignment->pod_uid, sizeof(pod_uid));
    world_run(&world, 100);
    world_pod_lost(&world, 0, pod_uid);
    world_run(&world, 5); /* A simulated disk holds only what peers have received. */
    ck_assert_uint_eq(world_count(&world, -1, SIZE_MAX).pods, 0);
    ck_assert_uint_gt(world.nodes[0].histories[0].size_bytes, 0);
    world_restart(&world, 0, false, NULL);
    world_run(&world, 20000);
    ck_assert_uint_eq(world_count(&world, 1, 0).ready, 1);
    ck_assert_uint_eq(world_count(&world, 2, SIZE_MAX).pods, 0);
    ck_assert_uint_gt(world.nodes[0].histories[0].size_bytes, 0);
    world_delete(&world, 0);
    world_run(&world, 5000);
    ck_assert_uint_eq(world_count(&world, -1, SIZE_MAX).pods, 0);
    ck_assert_uint_eq(world.nodes[0].histories[0].size_bytes, 0);
}
END_TEST

static struct control_workload *workload_at(size_t index)
{
    return workload_find(world.nodes[index].control, world.workload_uid);
}

/* Users scale to zero so that the old version never meets the new data. */
START_TEST(a_removed_slot_does_not_bring_its_template_back)
{
    struct world_spec spec = {.replicas = 4, .image = 1, .strategy = SURGE_1};
    world_apply(&world, 0, &spec);
    world_run(&world, 500);
    spec.replicas = 0;
    world_apply(&world, 0, &spec);
    world_run(&world, 500);
    spec.image = _i < 2 ? 1 : 2; /* The edit may also come before the scale-up. */
    world_apply(&world, 0, &spec);
    world_run(&world, 500);
    world.broken[2] = true;
    world_apply(&world, 0, &(struct world_spec){.replicas = 4, .image = 2, .strategy = SURGE_1});
    world_run(&world, 3000);
    for (size_t i = 0; i < world.nodes_count; i++)
        world_restart(&world, i, _i % 2 == 1, NULL);
    world_run(&world, 15000);
    ck_assert_uint_eq(world_count(&world, 1, SIZE_MAX).pods, 0);
    ck_assert_uint_eq(world_count(&world, 2, SIZE_MAX).pods, 4);
}
END_TEST

static void store_history(void *context, const struct wire_slot *slot,
                          const struct wire_assignment *history)
{
    struct wire_assignment *disk = context;
    *disk = history != NULL ? *history : (struct wire_assignment){.template_hash = 0};
}

/* Recovery reads assignments and histories in no particular order. */
START_TEST(a_release_during_recovery_keeps_the_stored_history)
{
    struct wire_assignment disk;
    const struct control_view view = {.store = world.nodes[0].store};
    const struct control_output output = {.context = &disk, .persist_history = store_history};
    const struct reconcile_context ctx = {world.nodes[0].control, &view, &output};
    world_apply(&world, 0, &(struct world_spec){.replicas = 0, .image = 1});
    world_run(&world, 100);
    struct wire_assignment older = {.object_generation = 1, .template_hash = 1};
    memcpy(older.slot.workload_uid, world.workload_uid, sizeof(world.workload_uid));
    struct wire_assignment newer = older;
    newer.object_generation = newer.template_hash = newer.admission = 2;
    newer.ready = true;
    history_note(workload_at(0), &older);
    history_persist(&ctx, workload_at(0), &older);
    ck_assert_uint_eq(disk.admission, 0);
    control_restore_history(ctx.control, &view, &newer, &output);
    ck_assert_uint_eq(disk.object_generation, 2);
    ck_assert_uint_eq(disk.template_hash, 2);
    ck_assert_uint_ne(disk.admission, 0);
}
END_TEST

START_TEST(the_history_of_a_lost_workload_waits_for_the_peers)
{
    struct wire_assignment disk = {.template_hash = 7};
    const struct control_view view = {.store = world.nodes[0].store, .is_synced = _i == 1};
    const struct control_output output = {.context = &disk, .persist_history = store_history};
    const struct wire_assignment lost = {.slot = {.workload_uid = {9}},
                                         .workload_key = bytes_of_string("deployments.apps/a/b"),
                                         .object_generation = 1,
                                         .template_hash = 7};
    control_restore_history(world.nodes[0].control, &view, &lost, &output);
    ck_assert_uint_eq(disk.template_hash, view.is_synced ? 0 : 7);
}
END_TEST

/* A resumed assignment runs its original version with its original reservation, even if the
 * template has changed. */
START_TEST(a_resumed_assignment_starts_its_own_version)
{
    size_t holder = 0;
    world_apply(&world, 0,
                &(struct world_spec){.replicas = 1, .image = 1, .cpu = "1", .strategy = SURGE_1});
    world_run(&world, 500);
    ck_assert_ptr_nonnull(world_assignment_of_slot(&world, 0, 0, &holder));
    world_apply(&world, 0,
                &(struct world_spec){
                    .replicas = 1, .image = 2, .cpu = "3", .strategy = SURGE_1, .paused = true});
    world_run(&world, 100);
    world_restart(&world, holder, false, NULL);
    world_run(&world, 15000);
    ck_assert_uint_eq(world_count(&world, 1, holder).ready, 1);
    ck_assert_uint_eq(world_count(&world, 2, SIZE_MAX).pods, 0);
    ck_assert_uint_eq(world_allocated(&world, holder).cpu_milli, 1000);
}
END_TEST

/* A node that failed with both the old and the new pod of a slot resumes both, and then finishes.
 */
START_TEST(of_two_resumed_assignments_the_current_one_stays)
{
    size_t holder = 0;
    world_apply(&world, 0, &(struct world_spec){.replicas = 1, .image = 1, .strategy = SURGE_1});
    world_run(&world, 500);
    ck_assert_ptr_nonnull(world_assignment_of_slot(&world, 0, 0, &holder));
    world.broken[2] = true;
    world_apply(&world, 0, &(struct world_spec){.replicas = 1, .image = 2, .strategy = SURGE_1});
    world_run(&world, 500);
    ck_assert_uint_eq(world_count(&world, -1, holder).pods, 2);
    world.broken[2] = false;
    uint32_t started = world.pods_started;
    world_restart(&world, holder, false, NULL);
    world_run(&world, 15000);
    ck_assert_uint_eq(world.pods_started, started + 2);
    ck_assert_uint_eq(world_count(&world, 2, holder).ready, 1);
    ck_assert_uint_eq(world_count(&world, -1, SIZE_MAX).pods, 1);
}
END_TEST

/* A rollout was stuck, and has been paused with a third template. */
START_TEST(two_resumed_templates_keep_their_pods)
{
    size_t holder = 0;
    world_apply(&world, 0, &(struct world_spec){.replicas = 1, .image = 1, .strategy = SURGE_1});
    world_run(&world, 500);
    world.broken[2] = true;
    world_apply(&world, 0, &(struct world_spec){.replicas = 1, .image = 2, .strategy = SURGE_1});
    world_run(&world, 500);
    world_apply(
        &world, 0,
        &(struct world_spec){.replicas = 1, .image = 3, .strategy = SURGE_1, .paused = true});
    world_run(&world, 100);
    ck_assert_ptr_nonnull(world_assignment_of_slot(&world, 0, 0, &holder));
    ck_assert_uint_eq(world_count(&world, -1, holder).pods, 2);
    world_restart(&world, holder, false, NULL);
    for (int i = 0; i < 5; i++) {
        world_run(&world, 5000);
        ck_assert_uint_eq(world_count(&world, 1, SIZE_MAX).ready, 1);
        ck_assert_uint_eq(world_count(&world, 2, SIZE_MAX).pods, 1);
        size_t at = 0;
        const struct wire_assignment *assignment = world_assignment_of_slot(&world, holder, 0, &at);
        ck_assert_ptr_nonnull(assignment);
        world_pod_lost(&world, at, assignment->pod_uid);
    }
}
END_TEST

/* A slot never regresses. While the node was down, its slot moved to the new template elsewhere. */
START_TEST(a_resumed_assignment_yields_to_the_current_template_elsewhere)
{
    size_t holder = 0;
    size_t successor = 0;
    world_apply(&world, 0, &(struct world_spec){.replicas = 1, .image = 1, .strategy = SURGE_1});
    world_run(&world, 500);
    ck_assert_ptr_nonnull(world_assignment_of_slot(&world, 0, 0, &holder));
    world_kill(&world, holder);
    world.broken[2] = true;
    world_apply(&world, (holder + 1) % 3,
                &(struct world_spec){.replicas = 1, .image = 2, .strategy = SURGE_1});
    world_run(&world, 3000);
    ck_assert_ptr_nonnull(world_assignment_of_slot(&world, (holder + 1) % 3, 0, &successor));
    ck_assert_uint_eq(world_count(&world, 2, successor).pods, 1);
    uint32_t started = world.pods_started;
    world_restart(&world, holder, false, NULL);
    world_run(&world, 15000);
    ck_assert_uint_eq(world.pods_started, started);
}
END_TEST

/* If no history has its version anymore, the slot gets the current version and its reservation. */
START_TEST(an_unknown_version_is_replaced_by_the_current_one)
{
    size_t holder = 0;
    world_apply(&world, 0, &(struct world_spec){.replicas = 1, .image = 1, .cpu = "1"});
    world_run(&world, 500);
    ck_assert_ptr_nonnull(world_assignment_of_slot(&world, 0, 0, &holder));
    for (int image = 2; image < 20; image++) {
        world_apply(
            &world, 0,
            &(struct world_spec){.replicas = 1, .image = image, .cpu = "2", .paused = image < 19});
        world_run(&world, image < 19 ? 20 : 2);
    }
    world_restart(&world, holder, false, NULL);
    world_run(&world, 15000);
    ck_assert_uint_eq(world_count(&world, 19, SIZE_MAX).ready, 1);
    ck_assert_uint_eq(world_count(&world, -1, SIZE_MAX).pods, 1);
}
END_TEST

/* A node that restarts with less capacity releases what no longer fits, so that other nodes can
 * take it. */
START_TEST(an_assignment_that_no_longer_fits_is_released)
{
    const struct wire_resources less = {
        .cpu_milli = 500, .memory_bytes = (uint64_t)8 << 30, .pods = 50};
    size_t holder = 0;
    world_apply(&world, 0, &(struct world_spec){.replicas = 1, .image = 1, .cpu = "1"});
    world_run(&world, 500);
    const struct wire_assignment *assignment = world_assignment_of_slot(&world, 0, 0, &holder);
    uint8_t uid[16];
    memcpy(uid, assignment->pod_uid, sizeof(uid));
    size_t shrunk = holder;
    world_restart(&world, shrunk, false, &less);
    ck_assert_ptr_null(store_assignment(world.nodes[shrunk].store, shrunk + 1, uid));
    ck_assert_uint_eq(world.assignments_erased, 1);
    world_run(&world, 20000);
    ck_assert_uint_eq(world_count(&world, 1, SIZE_MAX).ready, 1);
    ck_assert_uint_eq(world_count(&world, 1, shrunk).pods, 0);
}
END_TEST

/* Assignments record their devices, so that the devices are reserved even if the version is
 * unknown. */
START_TEST(assignments_carry_devices)
{
    static struct wire_device_count device = {.name = {(const uint8_t *)"example.com/gpu", 15},
                                              .count = 2};
    const struct wire_resources with = {.cpu_milli = 4000,
                                        .memory_bytes = (uint64_t)8 << 30,
                                        .pods = 50,
                                        .devices = &device,
                                        .devices_count = 1};
    size_t holder = 0;
    world_restart(&world, 1, false, &with);
    world_apply(&world, 0,
                &(struct world_spec){.replicas = 3, .image = 1, .devices = "example.com/gpu"});
    world_run(&world, 20000);
    ck_assert_uint_eq(world_count(&world, 1, SIZE_MAX).ready, 2);
    uint32_t with_devices = 0;
    for (uint32_t i = 0; i < 3; i++) {
        const struct wire_assignment *assignment = world_assignment_of_slot(&world, 0, i, &holder);
        with_devices += assignment != NULL && assignment->requests.devices_count == 1 &&
                        assignment->requests.devices[0].count == 1;
    }
    ck_assert_uint_eq(with_devices, 2);
}
END_TEST

START_TEST(a_pod_that_has_ended_never_starts_again)
{
    const enum control_pod_state ended[] = {POD_FINISHED, POD_STOPPING, POD_REMOVING};
    struct control_pod pod = {.state = ended[_i]};
    pod_set_state(&pod, POD_STARTED);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("core/controllers/restart");
    TCase *tcase = tcase_create("restart");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_test(tcase, adopted_pods_are_not_started_again);
    tcase_add_test(tcase, own_slots_are_resumed_after_a_power_cut);
    tcase_add_test(tcase, adoption_reserves_for_the_running_version);
    tcase_add_test(tcase, slot_history_survives_a_restart);
    tcase_add_loop_test(tcase, a_removed_slot_does_not_bring_its_template_back, 0, 4);
    tcase_add_test(tcase, a_release_during_recovery_keeps_the_stored_history);
    tcase_add_loop_test(tcase, the_history_of_a_lost_workload_waits_for_the_peers, 0, 2);
    tcase_add_test(tcase, a_resumed_assignment_starts_its_own_version);
    tcase_add_test(tcase, of_two_resumed_assignments_the_current_one_stays);
    tcase_add_test(tcase, two_resumed_templates_keep_their_pods);
    tcase_add_test(tcase, a_resumed_assignment_yields_to_the_current_template_elsewhere);
    tcase_add_test(tcase, an_unknown_version_is_replaced_by_the_current_one);
    tcase_add_test(tcase, an_assignment_that_no_longer_fits_is_released);
    tcase_add_test(tcase, assignments_carry_devices);
    tcase_add_loop_test_raise_signal(tcase, a_pod_that_has_ended_never_starts_again, SIGABRT, 0, 3);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
