/* Tests rolling updates, also with nodes whose view is late (proto/placement.md 5). */
#include <stdlib.h>

#include "base/array.h"
#include "model/encoding/json_field.h"
#include "tests/unit/core/controllers/world.h"

#define SURGE_1       "{\"rollingUpdate\":{\"maxSurge\":1,\"maxUnavailable\":0}}"
#define UNAVAILABLE_1 "{\"rollingUpdate\":{\"maxSurge\":0,\"maxUnavailable\":1}}"
#define UNAVAILABLE_2 "{\"rollingUpdate\":{\"maxSurge\":0,\"maxUnavailable\":2}}"
#define SURGE_2       "{\"rollingUpdate\":{\"maxSurge\":2,\"maxUnavailable\":1}}"
#define BOTH_2        "{\"rollingUpdate\":{\"maxSurge\":2,\"maxUnavailable\":2}}"

static struct world world;

static void setup(void)
{
    world_init(&world, 4);
}
static void teardown(void)
{
    world_fini(&world);
}

static void apply(int image, const char *strategy)
{
    world_apply(&world, (size_t)image % 4,
                &(struct world_spec){.replicas = 10, .image = image, .strategy = strategy});
}

static void given_ten_ready(const char *strategy)
{
    apply(1, strategy);
    world_run(&world, 1000);
    ck_assert_uint_eq(world_count(&world, 1, SIZE_MAX).ready, 10);
    world_watch(&world);
}

static const struct {
    const char *strategy;
    uint32_t ready_min, pods_max;
} limits[] = {
    {SURGE_1, 10, 11}, {UNAVAILABLE_1, 9, 10}, {UNAVAILABLE_2, 8, 10},
    {BOTH_2, 8, 12},   {NULL, 8, 13}, /* The default is 25% each, with the surge rounded up. */
};

START_TEST(stays_within_surge_and_unavailable)
{
    given_ten_ready(limits[_i].strategy);
    apply(2, limits[_i].strategy);
    world_run(&world, 8000);
    ck_assert_uint_eq(world_count(&world, 2, SIZE_MAX).ready, 10);
    ck_assert_uint_eq(world_count(&world, 1, SIZE_MAX).pods, 0);
    ck_assert_uint_ge(world.ready_min, limits[_i].ready_min);
    ck_assert_uint_le(world.pods_max, limits[_i].pods_max);
}
END_TEST

/* Two pods never fit on one node. Without
 * declines_retract() each slot waits DECLINE_HOLD_MS for the node that the previous slot
 * vacated. */
START_TEST(without_local_capacity_the_new_pod_starts_elsewhere)
{
    world.grace_ms = 200;
    for (int image = 1; image <= 2; image++) {
        world_apply(&world, 0,
                    &(struct world_spec){
                        .replicas = 3, .image = image, .cpu = "2500m", .strategy = SURGE_1});
        world_run(&world, image == 1 ? 1000 : 2500);
        ck_assert_uint_eq(world_count(&world, image, SIZE_MAX).ready, 3);
        world_watch(&world);
    }
    ck_assert_uint_eq(world_count(&world, 1, SIZE_MAX).pods, 0);
    ck_assert_uint_eq(world.ready_min, 3);
}
END_TEST

/* The new pod runs on a different node, and the old pod's node has not heard that it is Ready. A
 * slot with two pods counts toward the surge even if it is updated. */
START_TEST(the_next_slot_waits_for_the_old_pod_elsewhere)
{
    struct world_spec spec = {.replicas = 3, .image = 1, .cpu = "2500m", .strategy = SURGE_1};
    size_t holder = 0;
    world_fini(&world);
    world_init(&world, 6); /* Enough capacity for the new pods of two slots. */
    world_apply(&world, 0, &spec);
    world_run(&world, 1000);
    ck_assert_ptr_nonnull(world_assignment_of_slot(&world, 0, 0, &holder));
    world_watch(&world);
    spec.image = 2;
    world_apply(&world, 0, &spec);
    for (int i = 0; i < 10000 && world_count(&world, 2, SIZE_MAX).pods == 0; i++)
        world_run(&world, 1);
    ck_assert_uint_eq(world_count(&world, 2, SIZE_MAX).pods, 1);
    ck_assert_uint_eq(world_count(&world, 2, holder).pods, 0);
    world.hold_updates[holder] = true;
    world_run(&world, 5000);
    ck_assert_uint_eq(world_count(&world, 2, SIZE_MAX).ready, 1);
    ck_assert_uint_eq(world_count(&world, 1, holder).pods, 1);
    ck_assert_uint_eq(world.pods_max, 4);
    world.hold_updates[holder] = false;
    world_run(&world, 60000);
    ck_assert_uint_eq(world_count(&world, 2, SIZE_MAX).ready, 3);
    ck_assert_uint_eq(world.pods_max, 4);
}
END_TEST

/* Capacity frees up next to the old pod before its node learns of the replacement that started
 * elsewhere. Fails if offers_send() does not call offer_is_outstanding(). */
START_TEST(capacity_freed_during_an_offer_starts_no_second_pod)
{
    struct world_spec spec = {.replicas = 11, .image = 1, .cpu = "1300m", .strategy = SURGE_1};
    size_t holder = 0;
    world_apply(&world, 0, &spec);
    world_run(&world, 1000);
    ck_assert_ptr_nonnull(world_assignment_of_slot(&world, 0, 0, &holder));
    ck_assert_uint_eq(world_count(&world, 1, holder).pods, 3);
    world.hold_updates[holder] = true;
    spec.image = 2;
    spec.replicas = 1;
    world_apply(&world, holder, &spec);
    world_run(&world, 250);
    ck_assert_uint_eq(world_count(&world, 1, holder).pods, 1);
    ck_assert_uint_eq(world_count(&world, 2, SIZE_MAX).pods, 1);
    ck_assert_uint_eq(world_count(&world, 2, holder).pods, 0);
    world.hold_updates[holder] = false;
    world_run(&world, 5000);
    ck_assert_uint_eq(world_count(&world, 2, SIZE_MAX).ready, 1);
    ck_assert_uint_eq(world_count(&world, -1, SIZE_MAX).pods, 1);
}
END_TEST

static bool is_end(const struct world *unused, size_t to, const struct wire_message *message)
{
    return message->type == WIRE_MESSAGE_ASSIGNMENT &&
           (message->as.assignment.state == WIRE_ASSIGNMENT_STATE_STOPPING ||
            message->as.assignment.state == WIRE_ASSIGNMENT_STATE_RELEASED);
}

/* Each assignment is a separate record, so the update that reports the old pod's termination may be
 * the only one lost. */
START_TEST(a_replaced_pod_counts_as_stopped_without_its_update)
{
    given_ten_ready(UNAVAILABLE_2);
    world.is_lost = is_end;
    apply(2, UNAVAILABLE_2);
    world_run(&world, 8000);
    ck_assert_uint_eq(world_count(&world, 2, SIZE_MAX).ready, 10);
    ck_assert_uint_ge(world.ready_min, 8);
}
END_TEST

static bool is_of_later_slots_elsewhere(const struct world *unused, size_t to,
                                        const struct wire_message *message)
{
    return to == world.judged && message->type == WIRE_MESSAGE_ASSIGNMENT &&
           message->as.assignment.slot.ordinal >= 1;
}

/* Returns a pod of image 2 on a node that has no pod of image 1. */
static struct world_pod *pod_beside_none(void)
{
    for (size_t i = 0; i < world.nodes_count; i++)
        if (world_count(&world, 1, i).pods == 0 && world_count(&world, 2, i).pods > 0)
            for (size_t k = 0; k < WORLD_PODS_MAX; k++)
                if (world.nodes[i].pods[k].there && world.nodes[i].pods[k].image == 2)
                    return &world.nodes[i].pods[k];
    return NULL;
}

/* The node of one old pod misses the updates of two slots, and some new pods are slow. No two nodes
 * may each count on the other's pod. */
START_TEST(an_old_pod_that_may_stop_at_any_time_counts_as_unavailable)
{
    struct world_spec spec = {.replicas = 3, .image = 1, .cpu = "2500m", .strategy = SURGE_2};
    world_fini(&world);
    world_init(&world, 6);
    world_apply(&world, 0, &spec);
    world_run(&world, 1000);
    ck_assert_ptr_nonnull(world_assignment_of_slot(&world, 0, 1, &world.judged));
    world_watch(&world);
    world.is_lost = is_of_later_slots_elsewhere;
    spec.image = 2;
    world_apply(&world, 0, &spec);
    struct world_pod *elsewhere = NULL;
    for (int i = 0; i < 100 && elsewhere == NULL; i++) {
        world_run(&world, 1);
        elsewhere = pod_beside_none();
    }
    ck_assert_ptr_nonnull(elsewhere);
    elsewhere->due_ms += 2000; /* This pod and the later ones are slow to become Ready. */
    for (int i = 0; i < 200 && world_count(&world, 2, SIZE_MAX).ready == 0; i++)
        world_run(&world, 1);
    ck_assert_uint_eq(world_count(&world, 2, SIZE_MAX).ready, 1);
    world.broken[2] = true;
    world_run(&world, 1000);
    ck_assert_uint_eq(world_count(&world, 1, world.judged).pods, 0);
    ck_assert_uint_eq(world.ready_min, 2);
    world.broken[2] = false;
    world_run(&world, 40000);
    ck_assert_uint_eq(world.ready_min, 2);
    ck_assert_uint_eq(world_count(&world, 1, SIZE_MAX).pods, 0);
    /* The node that never learns of the later slots' pods starts one of them again. */
    ck_assert_uint_eq(
        world_count(&world, 2, SIZE_MAX).ready - world_count(&world, 2, world.judged).ready, 3);
}
END_TEST

/* No node fits two pods, and a broken template occupies the only free node. */
START_TEST(a_broken_rollout_is_repaired_by_the_next)
{
    static const struct {
        const char *strategy;
        uint32_t ready_min, pods_max;
    } strategies[] = {
        {SURGE_1, 3, 4}, {UNAVAILABLE_1, 2, 3}, {SURGE_2, 2, 5}, {BOTH_2, 1, 5}, {NULL, 3, 4}};
    const size_t strategy = (size_t)_i / 4;
    const int last = 2 + _i % 4;
    for (int image = 1; image <= last; image++) {
        world.broken[image] = image > 1 && image < last;
        world_apply(&world, 0,
                    &(struct world_spec){.replicas = 3,
                                         .image = image,
                                         .cpu = "2500m",
                                         .strategy = strategies[strategy].strategy});
        world_run(&world, image == 1 ? 1000 : image == last ? 6000 : 2000);
        if (image == 1)
            world_watch(&world);
    }
    ck_assert_uint_eq(world_count(&world, last, SIZE_MAX).ready, 3);
    ck_assert_uint_eq(world_count(&world, -1, SIZE_MAX).pods, 3);
    ck_assert_uint_ge(world.ready_min, strategies[strategy].ready_min);
    ck_assert_uint_le(world.pods_max, strategies[strategy].pods_max);
}
END_TEST

START_TEST(without_capacity_the_old_pods_keep_serving)
{
    for (int image = 1; image <= 2; image++) {
        world_apply(&world, 0,
                    &(struct world_spec){
                        .replicas = 4, .image = image, .cpu = "2500m", .strategy = SURGE_1});
        world_run(&world, image == 1 ? 1000 : 40000);
        ck_assert_uint_eq(world_count(&world, 1, SIZE_MAX).ready, 4);
        world_watch(&world);
    }
    world_apply(
        &world, 0,
        &(struct world_spec){.replicas = 3, .image = 2, .cpu = "2500m", .strategy = SURGE_1});
    world_run(&world, 60000);
    ck_assert_uint_eq(world_count(&world, 2, SIZE_MAX).ready, 3);
    ck_assert_uint_eq(world_count(&world, 1, SIZE_MAX).pods, 0);
}
END_TEST

/* A stop-first update counts pods that are unavailable for other reasons, in any slot. Here the
 * last slot is down, so no other pod may stop. */
START_TEST(already_unavailable_pods_are_counted)
{
    size_t holder = 0;
    given_ten_ready(UNAVAILABLE_1);
    const struct wire_assignment *assignment = world_assignment_of_slot(&world, 0, 9, &holder);
    world.broken[2] = true; /* The replacement never becomes Ready. */
    world_pod_lost(&world, holder, assignment->pod_uid);
    world_watch(&world);
    apply(2, UNAVAILABLE_1);
    world_run(&world, 20000);
    ck_assert_uint_eq(world.ready_min, 9);
    ck_assert_uint_eq(world_count(&world, 1, SIZE_MAX).ready, 9);
}
END_TEST

START_TEST(a_broken_template_stalls_the_rollout)
{
    given_ten_ready(BOTH_2);
    world.broken[2] = true;
    apply(2, BOTH_2);
    world_run(&world, 20000);
    ck_assert_uint_eq(world.ready_min, 8);
    ck_assert_uint_le(world_count(&world, 2, SIZE_MAX).pods, 4);
    /* A rollback is a new version with the old template. */
    apply(1, BOTH_2);
    world_run(&world, 8000);
    ck_assert_uint_eq(world_count(&world, 1, SIZE_MAX).ready, 10);
    ck_assert_uint_eq(world_count(&world, 2, SIZE_MAX).pods, 0);
    ck_assert_uint_ge(world.ready_min, 8);
}
END_TEST

/* A stuck rollout does not spread through failures. Pods from a failed node are rescheduled with
 * the template that they ran. */
START_TEST(rescheduling_in_a_stuck_rollout_keeps_the_template)
{
    given_ten_ready(SURGE_1);
    world.broken[2] = true;
    apply(2, SURGE_1);
    world_run(&world, 15000);
    uint32_t lost = world_count(&world, 1, 3).pods;
    uint32_t broken = world_count(&world, 2, SIZE_MAX).pods;
    ck_assert_uint_gt(lost, 0);
    ck_assert_uint_eq(broken, 1);
    world_kill(&world, 3);
    world_run(&world, 20000);
    ck_assert_uint_eq(world_count(&world, 1, SIZE_MAX).ready, 10);
    ck_assert_uint_eq(world_count(&world, 2, SIZE_MAX).pods, 1);
    /* Once the template works, the rollout completes. */
    world.broken[2] = false;
    world_run(&world, 20000);
    ck_assert_uint_eq(world_count(&world, 2, SIZE_MAX).ready, 10);
    ck_assert_uint_eq(world_count(&world, 1, SIZE_MAX).pods, 0);
}
END_TEST

/* Rescheduling uses the newest version that has the old template. */
START_TEST(rescheduling_uses_the_newest_version_of_the_old_template)
{
    size_t holders[10], holder = 0;
    given_ten_ready(SURGE_1);
    const struct wire_assignment *assignment = world_assignment_of_slot(&world, 0, 0, &holders[0]);
    ck_assert_ptr_nonnull(assignment);
    uint64_t first_generation = assignment->object_generation;
    uint32_t healed_count = 0;
    world_apply(&world, 0, &(struct world_spec){.replicas = 11, .image = 1, .strategy = SURGE_1});
    world_run(&world, 1000);
    world.broken[2] = true;
    world_apply(&world, 0, &(struct world_spec){.replicas = 11, .image = 2, .strategy = SURGE_1});
    world_run(&world, 15000);
    for (uint32_t i = 0; i < 10; i++)
        ck_assert_ptr_nonnull(world_assignment_of_slot(&world, 0, i, &holders[i]));
    world_kill(&world, 3);
    world_run(&world, 20000);
    for (uint32_t i = 0; i < 10; i++) {
        assignment = world_assignment_of_slot(&world, 0, i, &holder);
        if (holders[i] != 3 || assignment == NULL)
            continue;
        healed_count++;
        ck_assert_uint_gt(assignment->object_generation, first_generation);
    }
    ck_assert_uint_gt(healed_count, 1);
}
END_TEST

/* Old pods that are not Ready are replaced first, because that costs no availability. */
START_TEST(unready_pods_are_updated_first)
{
    world.broken[1] = true;
    apply(1, UNAVAILABLE_1);
    world_run(&world, 1000);
    ck_assert_uint_eq(world_count(&world, 1, SIZE_MAX).ready, 0);
    apply(2, UNAVAILABLE_1);
    world_run(&world, 20000);
    ck_assert_uint_eq(world_count(&world, 2, SIZE_MAX).ready, 10);
    ck_assert_uint_eq(world_count(&world, 1, SIZE_MAX).pods, 0);
}
END_TEST

START_TEST(a_paused_rollout_reschedules_with_the_old_template)
{
    given_ten_ready(SURGE_1);
    world_apply(
        &world, 1,
        &(struct world_spec){.replicas = 10, .image = 2, .strategy = SURGE_1, .paused = true});
    world_run(&world, 12000);
    ck_assert_uint_eq(world_count(&world, 1, SIZE_MAX).ready, 10);
    world_kill(&world, 3);
    world_run(&world, 15000);
    ck_assert_uint_eq(world_count(&world, 1, SIZE_MAX).ready, 10);
    ck_assert_uint_eq(world_count(&world, 2, SIZE_MAX).pods, 0);
}
END_TEST

START_TEST(recreate_never_mixes_templates)
{
    given_ten_ready("{\"type\":\"Recreate\"}");
    apply(2, "{\"type\":\"Recreate\"}");
    for (int i = 0; i < 8000; i++) {
        world_run(&world, 1);
        ck_assert(world_count(&world, 1, SIZE_MAX).ready == 0 ||
                  world_count(&world, 2, SIZE_MAX).pods == 0);
    }
    ck_assert_uint_eq(world_count(&world, 2, SIZE_MAX).ready, 10);
}
END_TEST

/* A node that receives updates late waits instead of exceeding the limits. */
START_TEST(late_updates_do_not_exceed_the_limits)
{
    given_ten_ready(limits[_i].strategy);
    apply(2, limits[_i].strategy);
    for (int i = 0; i < 400; i++) {
        world.hold_updates[i % 4] = true;
        world_run(&world, 25);
        world.hold_updates[i % 4] = false;
    }
    ck_assert_uint_eq(world_count(&world, 2, SIZE_MAX).ready, 10);
    ck_assert_uint_ge(world.ready_min, limits[_i].ready_min);
    ck_assert_uint_le(world.pods_max, limits[_i].pods_max);
}
END_TEST

/* Two writes can have the same timestamp. The writer's ID breaks the tie, and nodes that saw the
 * loser first must switch to the winner. */
START_TEST(all_nodes_agree_on_writes_with_equal_timestamps)
{
    given_ten_ready(NULL);
    for (size_t i = 0; i < 4; i++)
        world.hold_updates[i] = true;
    world_apply(&world, 0, &(struct world_spec){.replicas = 8, .image = 1});
    world_apply(&world, 3, &(struct world_spec){.replicas = 2, .image = 1});
    world_run(&world, 1000);
    for (size_t i = 0; i < 4; i++)
        world.hold_updates[i] = false;
    world_run(&world, 8000);
    ck_assert_uint_eq(world_count(&world, 1, SIZE_MAX).pods, 2);
}
END_TEST

static const char *const strategies[] = {SURGE_1, UNAVAILABLE_1, "{\"type\":\"Recreate\"}"};

static void complete_slot(uint32_t ordinal)
{
    size_t index = 0;
    uint8_t uid[16];
    memcpy(uid, world_assignment_of_slot(&world, 0, ordinal, &index)->pod_uid, sizeof(uid));
    world_pod_exited(&world, index, uid, 0);
}

static void expect_completed(int64_t count)
{
    json_t *status = world_status(&world, 0);
    const json_t *conditions = json_object_get(status, "conditions");
    ck_assert_int_eq(field_number(status, "completedReplicas", 0), count);
    ck_assert_int_eq(field_number(status, "readyReplicas", 0), 10 - count);
    /* What `kubectl rollout status` waits for. */
    ck_assert_int_eq(field_number(status, "replicas", 0), 10);
    ck_assert_int_eq(field_number(status, "updatedReplicas", 0), 10);
    ck_assert_int_eq(field_number(status, "availableReplicas", 0), 10);
    ck_assert_int_eq(field_number(status, "unavailableReplicas", 0), 0);
    ck_assert_ptr_nonnull(field_find(conditions, "reason", "NewReplicaSetAvailable"));
    ck_assert_ptr_nonnull(field_find(conditions, "reason", "MinimumReplicasAvailable"));
    json_decref(status);
}

START_TEST(a_completed_replica_runs_again_only_with_a_new_template)
{
    given_ten_ready(strategies[_i]);
    complete_slot(0);
    complete_slot(7);
    world_run(&world, 2000);
    ck_assert_uint_eq(world.pods_started, 10);
    expect_completed(2);
    apply(2, strategies[_i]);
    world_run(&world, 8000);
    ck_assert_uint_eq(world_count(&world, 1, SIZE_MAX).pods, 0);
    expect_completed(0);
}
END_TEST

/* An agent that has just restarted sees the assignments of a dead node until it detects that. */
START_TEST(a_scale_up_revives_no_template_from_before_a_finished_rollout)
{
    given_ten_ready(SURGE_1);
    world_kill(&world, 3);
    world_apply(&world, 0, &(struct world_spec){.replicas = 2, .image = 2});
    world_run(&world, 5000);
    ck_assert_uint_eq(world_count(&world, 2, SIZE_MAX).ready, 2);
    ck_assert_uint_eq(world_count(&world, 1, SIZE_MAX).pods, 0);

    for (size_t i = 0; i < 3; i++)
        store_set_node_stale(world.nodes[i].store, world.nodes[3].id, 0);
    world.broken[3] = true;
    world_apply(&world, 0, &(struct world_spec){.replicas = 20, .image = 3});
    world_run(&world, 1000);
    world_kill(&world, 3);
    world_run(&world, 5000);
    ck_assert_uint_gt(world_count(&world, 3, SIZE_MAX).pods, 0);
    ck_assert_uint_eq(world_count(&world, 1, SIZE_MAX).pods, 0);
}
END_TEST

START_TEST(a_completed_replica_of_a_lost_node_does_not_block_a_rollout)
{
    size_t index = 0;
    uint32_t ordinal = 0;
    given_ten_ready(strategies[_i]);
    while (world_assignment_of_slot(&world, 0, ordinal, &index) != NULL && index == 0)
        ordinal++;
    complete_slot(ordinal);
    world_run(&world, 100);
    world_kill(&world, index);
    world_run(&world, 8000);
    expect_completed(1);
    apply(4, strategies[_i]);
    world_run(&world, 8000);
    ck_assert_uint_eq(world_count(&world, 4, SIZE_MAX).ready, 10);
    expect_completed(0);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("core/controllers/rollout");
    TCase *tcase = tcase_create("rollout");
    const int count = (int)ARRAY_LENGTH(limits);
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_loop_test(tcase, stays_within_surge_and_unavailable, 0, count);
    tcase_add_test(tcase, without_local_capacity_the_new_pod_starts_elsewhere);
    tcase_add_test(tcase, the_next_slot_waits_for_the_old_pod_elsewhere);
    tcase_add_test(tcase, capacity_freed_during_an_offer_starts_no_second_pod);
    tcase_add_test(tcase, a_replaced_pod_counts_as_stopped_without_its_update);
    tcase_add_test(tcase, an_old_pod_that_may_stop_at_any_time_counts_as_unavailable);
    tcase_add_loop_test(tcase, a_broken_rollout_is_repaired_by_the_next, 0, 20);
    tcase_add_test(tcase, without_capacity_the_old_pods_keep_serving);
    tcase_add_loop_test(tcase, late_updates_do_not_exceed_the_limits, 0, count);
    tcase_add_test(tcase, already_unavailable_pods_are_counted);
    tcase_add_test(tcase, a_broken_template_stalls_the_rollout);
    tcase_add_test(tcase, rescheduling_in_a_stuck_rollout_keeps_the_template);
    tcase_add_test(tcase, rescheduling_uses_the_newest_version_of_the_old_template);
    tcase_add_test(tcase, unready_pods_are_updated_first);
    tcase_add_test(tcase, a_paused_rollout_reschedules_with_the_old_template);
    tcase_add_test(tcase, a_scale_up_revives_no_template_from_before_a_finished_rollout);
    tcase_add_test(tcase, recreate_never_mixes_templates);
    tcase_add_test(tcase, all_nodes_agree_on_writes_with_equal_timestamps);
    tcase_add_loop_test(tcase, a_completed_replica_runs_again_only_with_a_new_template, 0, 3);
    tcase_add_loop_test(tcase, a_completed_replica_of_a_lost_node_does_not_block_a_rollout, 0, 3);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
