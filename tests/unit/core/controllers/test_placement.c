/* Tests initial placement, rescheduling, and the choice between duplicate assignments
 * (proto/placement.md 3, 4, 6). */
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "src/core/controllers/queue/vacancies.h"
#include "src/core/controllers/scheduling/candidates_and_spreading.h"
#include "src/core/controllers/scheduling/scheduling.h"
#include "src/core/controllers/state/workloads.h"
#include "src/core/controllers/workloads/workload.h"
#include "tests/unit/core/controllers/world.h"

static struct world world;

static void setup(void)
{
    world_init(&world, 4);
}
static void teardown(void)
{
    world_fini(&world);
}

START_TEST(offers_fill_every_slot_once)
{
    world_apply(&world, 0, &(struct world_spec){.replicas = 12, .image = 1});
    world_watch(&world);
    world_run(&world, 200);
    ck_assert_uint_eq(world_count(&world, 1, SIZE_MAX).ready, 12);
    ck_assert_uint_eq(world.pods_started, 12);
    ck_assert_uint_eq(world.pods_max, 12);
}
END_TEST

START_TEST(a_second_reconcile_starts_nothing)
{
    const struct world_spec spec = {.replicas = 12, .image = 1};
    world_apply(&world, 0, &spec);
    world_run(&world, 500);
    world_apply(&world, 2, &spec);
    world_run(&world, 20000);
    ck_assert_uint_eq(world.pods_started, 12);
}
END_TEST

START_TEST(late_messages_in_a_congested_cluster_cause_no_duplicates)
{
    world.congestion = 10;
    for (size_t i = 0; i < world.nodes_count; i++)
        world.hold_updates[i] = i != 1;
    world_apply(&world, 0, &(struct world_spec){.replicas = 6, .image = 1});
    world_run(&world, 3000);
    memset(world.hold_updates, 0, sizeof(world.hold_updates));
    world_run(&world, 1000);
    ck_assert_uint_eq(world.pods_started, 6);
}
END_TEST

/* Returns the node of the only pod. */
static size_t run_one_pod(void)
{
    size_t holder = 0;
    world_apply(&world, 0, &(struct world_spec){.replicas = 1, .image = 1});
    world_run(&world, 500);
    ck_assert_ptr_nonnull(world_assignment_of_slot(&world, 0, 0, &holder));
    return holder;
}

/* The first successor's assignment is among the datagrams that the others have not read yet. */
START_TEST(a_node_with_a_backlog_takes_no_turn)
{
    const size_t holder = run_one_pod(), late = (holder + 1 + (size_t)_i) % world.nodes_count;
    world.hold_updates[late] = world.has_backlog[late] = true;
    world_kill(&world, holder);
    world_run(&world, 3000);
    world.hold_updates[late] = false;
    world_run(&world, 10);
    world.has_backlog[late] = false;
    world_run(&world, 3000);
    ck_assert_uint_eq(world_count(&world, 1, SIZE_MAX).ready, 1);
    ck_assert_uint_eq(world.pods_started, 2);
}
END_TEST

START_TEST(the_first_successor_starts_a_lost_pod_despite_its_backlog)
{
    world_fini(&world);
    world_init(&world, 40);
    const size_t holder = run_one_pod();
    memset(world.has_backlog, true, sizeof(world.has_backlog));
    world_kill(&world, holder);
    world_run(&world, 500);
    ck_assert_uint_eq(world_count(&world, 1, SIZE_MAX).ready, 1);
    ck_assert_uint_eq(world.pods_started, 2);
}
END_TEST

START_TEST(urgent_workloads_do_not_starve_the_others)
{
    world_fini(&world);
    world_init(&world, 1);
    struct control *control = world.nodes[0].control;
    world_crowd(&world, 0, 20, 1000); /* Together they exceed the budget of a run. */
    world_run(&world, 100);
    world_apply(&world, 0, &(struct world_spec){.replicas = 1, .image = 1});
    for (int ms = 0; ms < 100; ms++) {
        for (uint32_t i = 1; i <= 20; i++)
            workload_schedule(control,
                              workload_find(control, world_crowd_workload(&world, 0, i)->uid), 0);
        world_run(&world, 1);
    }
    ck_assert_uint_eq(world_count(&world, 1, 0).pods, 1);
}
END_TEST

/* Only node 0 will hear of the workload, so its slots stay vacant. */
static void begin_large_cluster(size_t pressed_count)
{
    world_fini(&world);
    world_init(&world, 70);
    for (size_t i = 1; i <= pressed_count; i++)
        world_press(&world, i, "disk pressure");
    world_run(&world, 5);
    for (size_t i = 1; i < world.nodes_count; i++)
        world.hold_updates[i] = true;
}

START_TEST(replicas_skip_the_queue_only_while_many_nodes_have_room)
{
    const bool is_ample = _i == 0;
    begin_large_cluster(is_ample ? 2 : 5);
    world_apply(&world, 0, &(struct world_spec){.replicas = 3, .image = 1});
    world_run(&world, 20);
    const struct control *control = world.nodes[0].control;
    ck_assert(place_queue_is_empty(control->queue) == is_ample);
    ck_assert(!workload_find(control, world.workload_uid)->vacancies[0].may_preempt);
    memset(world.hold_updates, 0, sizeof(world.hold_updates));
    world_run(&world, 20);
    ck_assert_uint_eq(world_count(&world, 1, SIZE_MAX).pods, 3);
}
END_TEST

/* Only node 1 hears of the workload. With one replica, it is last of 23 for the other slot. */
START_TEST(a_distant_successor_fills_the_slot_in_its_turn)
{
    const uint64_t turn_ms =
        FIRST_PLACEMENT_WAIT_MS + 22 * SUCCESSOR_STEP_MS + SUCCESSOR_CROWDED_MS;
    world_fini(&world);
    world_init(&world, 24);
    for (size_t i = 2; i < world.nodes_count; i++)
        world.hold_updates[i] = true;
    world_apply(&world, 0, &(struct world_spec){.replicas = 2, .image = 1});
    world_run(&world, 20);
    world_kill(&world, 0);
    world_run(&world, turn_ms - 100);
    ck_assert_uint_eq(world_count(&world, 1, 1).pods, 1);
    world_run(&world, SUCCESSOR_STEP_MS);
    ck_assert_uint_eq(world_count(&world, 1, 1).pods, 2);
}
END_TEST

/* Returns the most replicas of one workload on one node. Workload N, from 1 to `count`, uses image
 * N. */
static uint32_t most_together(int count)
{
    uint32_t most = 0;
    for (int image = 1; image <= count; image++)
        for (size_t i = 0; i < world.nodes_count; i++) {
            uint32_t pods = world_count(&world, image, i).pods;
            most = pods > most ? pods : most;
        }
    return most;
}

/* One node is larger and emptier than the others. It would get nearly all pods if
 * place_sort_preference_list() ignored `replicas`. */
START_TEST(replicas_are_spread_when_placed_and_rescheduled)
{
    const struct wire_resources large = {
        .cpu_milli = 64000, .memory_bytes = (uint64_t)64 << 30, .pods = 50};
    world_kill(&world, 3);
    world_restart(&world, 3, false, &large);
    world_run(&world, 100);
    for (int image = 1; image <= 6; image++)
        world_apply_other(&world, (size_t)image % 4, (uint32_t)image,
                          &(struct world_spec){.replicas = 3, .image = image});
    world_run(&world, 500);
    ck_assert_uint_eq(world_count(&world, -1, SIZE_MAX).ready, 18);
    ck_assert_uint_eq(most_together(6), 1);
    size_t dies = (size_t)_i;
    world_kill(&world, dies);
    world_run(&world, 2000);
    ck_assert_uint_eq(world_count(&world, -1, SIZE_MAX).ready, 18);
    ck_assert_uint_eq(most_together(6), 1);
}
END_TEST

static void apply_pair_without(size_t index, uint32_t number, int image, const char *cpu)
{
    world_cordon(&world, index, true);
    world_apply_other(&world, 0, number,
                      &(struct world_spec){.replicas = 2, .image = image, .cpu = cpu});
    world_run(&world, 500);
    world_cordon(&world, index, false);
}

/* Depending on the UIDs, the plan gives the rest of node 2 to the older workload. Its pod then
 * starts on node 1, which has no replica of it. */
START_TEST(a_place_that_an_earlier_pod_leaves_unused_does_not_skew_the_spread)
{
    world_fini(&world);
    world_init(&world, 3);
    apply_pair_without(1, 10 + (uint32_t)_i / 2, 1, "2");
    apply_pair_without(2, _i % 2 == 0 ? 1 : 100, 2, "1");
    world_kill(&world, 0);
    world_run(&world, 1000);
    ck_assert_uint_eq(world_count(&world, -1, SIZE_MAX).ready, 4);
    ck_assert_uint_eq(most_together(2), 1);
}
END_TEST

/* Different successors fill several slots of one workload concurrently. */
START_TEST(two_concurrent_failures_do_not_colocate_replicas)
{
    world_fini(&world);
    world_init(&world, 7);
    for (int image = 1; image <= 10; image++)
        world_apply_other(&world, 0, (uint32_t)image,
                          &(struct world_spec){.replicas = 5, .image = image});
    world_run(&world, 500);
    world_kill(&world, 2);
    world_kill(&world, 5);
    world_run(&world, 3000);
    ck_assert_uint_eq(world_count(&world, -1, SIZE_MAX).ready, 50);
    ck_assert_uint_eq(most_together(10), 1);
}
END_TEST

/* Delays one assignment until its receiver has acted on the next one. */
static bool delays_one_assignment(const struct world *in, size_t to,
                                  const struct wire_message *message)
{
    struct world_packet late = {.due_ms = in->now_ms + 7, .to = to};
    if (message->type != WIRE_MESSAGE_ASSIGNMENT)
        return false;
    wire_put_assignment(&late.payload, &message->as.assignment);
    MEM_GROW(world.packets, world.packets_count, world.packets_capacity);
    world.packets[world.packets_count++] = late;
    world.is_lost = NULL;
    return true;
}

/* A late message makes both survivors take one slot. If the pod that is about to yield counted as a
 * replica, the winner would take a further slot as well. The iterations vary the victim, the winner
 * and the workload's UID, which decides ties. */
START_TEST(a_slot_that_is_taken_twice_does_not_skew_the_spread)
{
    const size_t victim = (size_t)_i % 3;
    world_fini(&world);
    world_init(&world, 3);
    world_apply_other(&world, 0, 1 + (uint32_t)_i / 6,
                      &(struct world_spec){.replicas = 8, .image = 1});
    world_run(&world, 200);
    world.nodes[(victim + 1 + (size_t)_i / 3 % 2) % 3].behind_ms = 50;
    world.is_lost = delays_one_assignment;
    world_kill(&world, victim);
    world_run(&world, 500);
    ck_assert_uint_eq(world_count(&world, 1, SIZE_MAX).ready, 8);
    ck_assert_uint_eq(most_together(1), 4);
}
END_TEST

static void ask_why(size_t node, uint32_t ordinal, char *ret_why, size_t why_bytes_max)
{
    struct control_view view = {
        .now = {.boot_ms = 1000 + world.now_ms, .wall_ms = UINT64_C(1748736000000) + world.now_ms},
        .store = world.nodes[node].store,
        .members = world.nodes[node].members,
        .members_count = world.nodes[node].members_count,
        .disk_late_boot_ms = BOOT_MS_NEVER,
        .may_heal = true};
    (void)control_why(world.nodes[node].control, &view, world.workload_uid, ordinal, ret_why,
                      why_bytes_max);
}

START_TEST(pods_beyond_capacity_stay_pending)
{
    char why[256];
    world_apply(&world, 0, &(struct world_spec){.replicas = 6, .image = 1, .cpu = "3"});
    world_run(&world, 15000);
    ck_assert_uint_eq(world_count(&world, 1, SIZE_MAX).ready, 4);
    for (size_t i = 0; i < 4; i++)
        ck_assert_uint_eq(world_allocated(&world, i).cpu_milli, 3000);
    /* Every peer can explain why the slots are pending. */
    uint32_t waiting = 0;
    for (uint32_t i = 0; i < 6; i++) {
        ask_why(3, i, why, sizeof(why));
        waiting += strstr(why, "not enough cpu") != NULL;
    }
    ck_assert_uint_eq(waiting, 2);
    /* Capacity for one pod is freed, and is used by the time the declines expire. */
    world_apply(&world, 0, &(struct world_spec){.replicas = 5, .image = 1, .cpu = "3"});
    world_kill(&world, 3);
    world_run(&world, 20000);
    ck_assert_uint_eq(world_count(&world, 1, SIZE_MAX).ready, 3);
    world_restart(&world, 3, false, NULL);
    world_run(&world, 20000);
    ck_assert_uint_eq(world_count(&world, 1, SIZE_MAX).ready, 4);
}
END_TEST

/* Nodes that declined get a new offer when their declines expire, however often the workload is
 * reconciled before then. Fails if each reconciliation postpones the retry. */
START_TEST(declining_nodes_are_retried_despite_frequent_reconciles)
{
    char why[256];
    uint32_t waiting = 0, unanswered = 0;
    world_apply(&world, 0, &(struct world_spec){.replicas = 5, .image = 1, .cpu = "3"});
    world_run(&world, 12000); /* Wait until the writer stops sending offers. */
    for (uint32_t look = 0; look < 12; look++) {
        world_run(&world, 5000);
        for (size_t i = 0; i < 4; i++)
            control_assignments_changed(world.nodes[i].control, world.workload_uid,
                                        1000 + world.now_ms);
        for (uint32_t i = 0; i < 5; i++) {
            ask_why(3, i, why, sizeof(why));
            waiting += strstr(why, "available: not enough cpu") != NULL;
            unanswered += strstr(why, "has not responded yet") != NULL;
        }
    }
    ck_assert_msg(unanswered == 0 && waiting == 12, "%u, %u: %s", unanswered, waiting, why);
}
END_TEST

START_TEST(a_node_failure_moves_only_its_own_slots)
{
    world_apply(&world, 0, &(struct world_spec){.replicas = 12, .image = 1});
    world_run(&world, 500);
    uint32_t lost = world_count(&world, 1, 2).pods;
    uint32_t before = world.pods_started;
    ck_assert_uint_gt(lost, 0);
    world_kill(&world, 2);
    world_run(&world, 2000);
    ck_assert_uint_eq(world_count(&world, 1, SIZE_MAX).ready, 12);
    ck_assert_uint_eq(world.pods_started, before + lost);
}
END_TEST

/* Membership changes are frequent, so they must not trigger a reconciliation of thousands of
 * healthy workloads. */
START_TEST(membership_changes_do_not_reconcile_healthy_workloads)
{
    struct control *control = world.nodes[0].control;
    world_apply(&world, 0, &(struct world_spec){.replicas = 6, .image = 1});
    world_run(&world, 12000); /* Wait until the writer stops sending offers. */
    const boot_ms_t now_boot_ms = 1;
    ck_assert_uint_eq(control_deadline(control), BOOT_MS_NEVER);
    control_members_changed(control, now_boot_ms);
    /* Only a delayed check for a new node. */
    ck_assert_uint_ge(control_deadline(control), now_boot_ms + 3000);
    /* A workload with pending slots is reconciled immediately. */
    world_apply(&world, 0, &(struct world_spec){.replicas = 6, .image = 2, .cpu = "100"});
    world_run(&world, 1000);
    control_members_changed(control, now_boot_ms);
    ck_assert_uint_eq(control_deadline(control), now_boot_ms + 50);
}
END_TEST

static bool spec_is_there(size_t node)
{
    const struct control_workload *workload =
        workload_find(world.nodes[node].control, world.workload_uid);
    return workload->spec != NULL;
}

/* Thousands of workloads may be idle, and their decoded specs would use too much memory. Fails if
 * specs are never evicted, or if version_current() or workload_refresh() does not decode them
 * again. */
START_TEST(idle_specs_are_evicted_and_decoded_on_demand)
{
    const uint32_t crowd = SPECS_IDLE_MAX;
    world_apply(&world, 0, &(struct world_spec){.replicas = 12, .image = 1});
    world_run(&world, 12000); /* Wait until the writer stops sending offers. */
    world_crowd(&world, 0, crowd - 1, 0);
    world_run(&world, 1000);
    ck_assert(spec_is_there(1));
    world_crowd(&world, 0, crowd, 0);
    world_run(&world, 1000);
    for (size_t i = 0; i < 4; i++) {
        ck_assert(!spec_is_there(i));
        ck_assert_uint_eq(world.nodes[i].control->idle_count, SPECS_IDLE_MAX);
    }
    /* Explaining a pending slot requires the spec. */
    char why[256];
    ask_why(1, 12, why, sizeof(why));
    ck_assert_msg(strstr(why, "has not responded yet") != NULL, "%s", why);
    /* Rescheduling and updates still work. */
    world_kill(&world, 2);
    world_run(&world, 3000);
    ck_assert_uint_eq(world_count(&world, 1, SIZE_MAX).ready, 12);
    ck_assert(spec_is_there(1));
    world_crowd(&world, 0, crowd, 0);
    world_run(&world, 1000);
    ck_assert(!spec_is_there(1));
    world_apply(&world, 0, &(struct world_spec){.replicas = 14, .image = 2});
    world_run(&world, 30000);
    ck_assert_uint_eq(world_count(&world, 2, SIZE_MAX).ready, 14);
}
END_TEST

/* When CPU-starved nodes are declared dead, thousands of workloads are pending and are reconciled
 * on each failure. Fails if their specs are evicted down to SPECS_IDLE_MAX. */
START_TEST(short_values_cost_more_than_their_size_unless_they_are_in_a_string)
{
    const struct bytes text = bytes_of_string("[\"\\\"0,1,0,1,0,1,0,1\"]");
    ck_assert_uint_eq(parse_cost_bytes(text), text.size_bytes);
    ck_assert_uint_eq(parse_cost_bytes(bytes_of_string("[\"\",\"\",0,1]")), 36);
}
END_TEST

START_TEST(pending_workloads_keep_their_specs)
{
    const uint32_t crowd = SPECS_IDLE_MAX + 50;
    world_crowd(&world, 0, crowd, 1);
    world_run(&world, 1000);
    uint32_t with_spec = 0;
    for (uint32_t i = 1; i <= crowd; i++)
        with_spec += world_crowd_workload(&world, 1, i)->spec != NULL;
    ck_assert_uint_eq(with_spec, crowd);
    ck_assert_uint_eq(world.nodes[1].control->idle_count, 0);
    /* With nothing left to do, all workloads become idle. */
    world_crowd(&world, 0, crowd, 0);
    world_run(&world, 1000);
    ck_assert_uint_eq(world.nodes[1].control->idle_count, SPECS_IDLE_MAX);
}
END_TEST

START_TEST(scaling_down_stops_the_last_ordinals)
{
    size_t holder = 0;
    world_apply(&world, 0, &(struct world_spec){.replicas = 8, .image = 1});
    world_run(&world, 500);
    world_apply(&world, 1, &(struct world_spec){.replicas = 3, .image = 1});
    world_run(&world, 500);
    ck_assert_uint_eq(world_count(&world, 1, SIZE_MAX).pods, 3);
    for (uint32_t i = 0; i < 8; i++)
        ck_assert_int_eq(world_assignment_of_slot(&world, 2, i, &holder) != NULL, i < 3);
}
END_TEST

/* The pod's clients must learn of its termination before it stops. */
START_TEST(a_pod_with_clients_serves_until_they_are_notified)
{
    size_t holder = 0;
    world.has_clients = true;
    world_apply(&world, 0, &(struct world_spec){.replicas = 2, .image = 1});
    world_run(&world, 500);
    world_apply(&world, 1, &(struct world_spec){.replicas = 1, .image = 1});
    world_run(&world, 500);
    ck_assert_uint_eq(world_count(&world, 1, SIZE_MAX).ready, 2);
    for (size_t i = 0; i < 3; i++) {
        const struct wire_assignment *assignment = world_assignment_of_slot(&world, i, 1, &holder);
        ck_assert_ptr_nonnull(assignment);
        ck_assert_int_eq(assignment->state, WIRE_ASSIGNMENT_STATE_STOPPING);
        ck_assert(!assignment->ready && assignment->ready_wall_ms != 0);
    }
    world_run(&world, 1000);
    ck_assert_uint_eq(world_count(&world, 1, SIZE_MAX).pods, 1);
    ck_assert_ptr_null(world_assignment_of_slot(&world, 2, 1, &holder));
}
END_TEST

/* Grace periods, and how long the pod keeps serving with each. */
static const struct {
    const char *pod;
    uint64_t drain_ms;
} unconfirmed[] = {
    {"\"terminationGracePeriodSeconds\":30,", CONTROL_DRAIN_MS_MAX},
    {"\"terminationGracePeriodSeconds\":4,", 4000},
    {"\"terminationGracePeriodSeconds\":0,", 1000},
};

START_TEST(an_unconfirmed_withdrawal_delays_a_stop_for_a_limited_time)
{
    world.has_clients = world.nobody_confirms = true;
    world_apply(&world, 0, &(struct world_spec){.replicas = 2, .pod = unconfirmed[_i].pod});
    world_run(&world, 500);
    world_apply(&world, 1, &(struct world_spec){.replicas = 1, .pod = unconfirmed[_i].pod});
    world_run(&world, unconfirmed[_i].drain_ms - 100);
    ck_assert_uint_eq(world_count(&world, 0, SIZE_MAX).ready, 2);
    world_run(&world, 600);
    ck_assert_uint_eq(world_count(&world, 0, SIZE_MAX).pods, 1);
}
END_TEST

START_TEST(pods_start_elsewhere_before_their_node_leaves)
{
    size_t holder = 0;
    world_apply(&world, 0, &(struct world_spec){.replicas = 6, .image = 1});
    world_run(&world, 1000);
    ck_assert_ptr_nonnull(world_assignment_of_slot(&world, 0, 0, &holder));
    ck_assert_uint_gt(world_count(&world, 1, holder).ready, 0);
    world_watch(&world);
    world_taint_no_execute(&world, holder);
    world_run(&world, 10000);
    ck_assert_uint_eq(world_count(&world, 1, holder).pods, 0);
    ck_assert_uint_eq(world_count(&world, 1, SIZE_MAX).ready, 6);
    ck_assert_uint_ge(world.ready_min, 6);
    ck_assert_uint_eq(control_running(world.nodes[holder].control), 0);
}
END_TEST

START_TEST(a_terminated_pod_is_replaced)
{
    size_t holder = 0;
    world_apply(&world, 0, &(struct world_spec){.replicas = 3, .image = 1});
    world_run(&world, 500);
    const struct wire_assignment *assignment = world_assignment_of_slot(&world, 0, 1, &holder);
    ck_assert_ptr_nonnull(assignment);
    world_pod_lost(&world, holder, assignment->pod_uid);
    ck_assert_uint_eq(world_count(&world, 1, SIZE_MAX).ready, 2);
    world_run(&world, 15000);
    ck_assert_uint_eq(world_count(&world, 1, SIZE_MAX).ready, 3);
    ck_assert_uint_eq(world.pods_started, 4);
}
END_TEST

/* An evicted pod of a Deployment remains visible for a while, and another node runs its slot. A
 * bare Pod is not replaced. Fails if slot_is_released() always returns false. */
START_TEST(an_evicted_pod_is_replaced_elsewhere_and_stays_visible)
{
    size_t first = 0;
    size_t second = 0;
    uint8_t uid[16];
    world_apply(&world, 0, &(struct world_spec){.replicas = 1, .image = 1});
    world_run(&world, 500);
    const struct wire_assignment *assignment = world_assignment_of_slot(&world, 0, 0, &first);
    ck_assert_ptr_nonnull(assignment);
    memcpy(uid, assignment->pod_uid, sizeof(uid));
    world_pod_failed(&world, first, uid);
    world_run(&world, 5000);
    ck_assert_uint_eq(world_count(&world, 1, SIZE_MAX).ready, 1);
    ck_assert_ptr_nonnull(world_assignment_of_slot(&world, 1, 0, &second));
    ck_assert_uint_ne(first, second);
    assignment = store_assignment(world.nodes[1].store, first + 1, uid);
    ck_assert(assignment != NULL && assignment->state == WIRE_ASSIGNMENT_STATE_FAILED);
    ck_assert_uint_eq(world_allocated(&world, first).pods, 0);
    ck_assert_uint_eq(world.pods_started, 2);
    world_delete(&world, 0);
    world_run(&world, 1000);
    ck_assert_ptr_null(store_assignment(world.nodes[1].store, first + 1, uid));
}
END_TEST

/* Fails if admission ignores node pressure. */
START_TEST(a_node_under_pressure_takes_no_new_pods)
{
    char why[256];
    for (size_t i = 0; i < 4; i++)
        world_press(&world, i, i == 2 ? NULL : "its disk is full");
    world_apply(&world, 0, &(struct world_spec){.replicas = 4, .image = 1, .cpu = "2"});
    world_run(&world, 5000);
    ck_assert_uint_eq(world_count(&world, 1, 2).ready, 2);
    ck_assert_uint_eq(world_count(&world, 1, SIZE_MAX).pods, 2);
    ask_why(2, 3, why, sizeof(why));
    ck_assert_msg(strstr(why, "its disk is full") != NULL, "%s", why);
    world_press(&world, 1, NULL);
    world_run(&world, 2000);
    ck_assert_uint_eq(world_count(&world, 1, SIZE_MAX).ready, 4);
}
END_TEST

/* No node can start the pod, so its slots move with exponential backoff. Fails if the backoff in
 * rejection_move() is too short. */
START_TEST(a_pod_that_no_node_can_start_backs_off)
{
    char why[256];
    world.rejected_at[1] = 0xff;
    world_apply(&world, 0, &(struct world_spec){.replicas = 2, .image = 1});
    world_run(&world, 25000);
    ck_assert_uint_eq(world.pods_started, 2);
    ask_why(3, 1, why, sizeof(why));
    ck_assert_msg(strstr(why, "no such command") != NULL, "%s", why);
    world_run(&world, 100000);
    ck_assert_uint_le(world.pods_started, 2 * 3);
    ck_assert_uint_eq(world_count(&world, 1, SIZE_MAX).pods, 2);
    /* A new version is tried immediately on all nodes. */
    world_apply(&world, 0, &(struct world_spec){.replicas = 2, .image = 2});
    world_run(&world, 2000);
    ck_assert_uint_eq(world_count(&world, 2, SIZE_MAX).ready, 2);
}
END_TEST

/* Fails if rejection_move() does nothing. */
START_TEST(a_pod_reaches_the_only_node_that_can_start_it)
{
    world.rejected_at[1] = 0xff & ~(1U << _i);
    world_apply(&world, 0, &(struct world_spec){.replicas = 1, .image = 1});
    world_run(&world, 250000);
    ck_assert_uint_eq(world_count(&world, 1, (size_t)_i).ready, 1);
    ck_assert_uint_eq(world_count(&world, 1, SIZE_MAX).pods, 1);
}
END_TEST

/* The pods would otherwise trade nodes, and the last one could find only the node that it left. */
START_TEST(a_pod_that_cannot_start_stays_if_siblings_hold_its_host_port_everywhere)
{
    world.rejected_at[1] = _i == 0 ? 0x01 : 0xff;
    world_apply(&world, 0, &(struct world_spec){.replicas = 4, .image = 1, .has_host_port = true});
    world_run(&world, 100000);
    ck_assert_uint_eq(world.pods_started, 4);
    ck_assert_uint_eq(world_count(&world, 1, SIZE_MAX).pods, 4);
    /* With fewer replicas than nodes, the slot still moves. */
    world.rejected_at[2] = 0x07;
    world_apply(&world, 0, &(struct world_spec){.replicas = 1, .image = 2, .has_host_port = true});
    world_run(&world, 250000);
    ck_assert_uint_eq(world_count(&world, 2, 3).ready, 1);
}
END_TEST

/* Kills the node that runs the only pod, 50 ms after the pod starts. Returns the time until another
 * node runs a replacement. */
static uint64_t kill_holder(void)
{
    size_t holder = 0;
    while (world_count(&world, -1, holder).pods == 0)
        holder++;
    world_run(&world, 50);
    world_kill(&world, holder);
    uint64_t from_ms = world.now_ms;
    while (world_count(&world, -1, SIZE_MAX).pods == 0 && world.now_ms < from_ms + 400000)
        world_run(&world, 1);
    return world.now_ms - from_ms;
}

/* Fails if the backoff after a node death is always 0. */
START_TEST(a_pod_that_kills_its_nodes_backs_off_everywhere)
{
    char why[256];
    world_fini(&world);
    world_init(&world, 8);
    world_apply(&world, 0, &(struct world_spec){.replicas = 1, .image = 1});
    world_run(&world, 100);
    ck_assert_uint_lt(kill_holder(), 1000);
    uint64_t second_ms = kill_holder();
    ck_assert(second_ms >= 10000 && second_ms < 12000);
    uint64_t third_ms = kill_holder();
    ck_assert(third_ms >= 20000 && third_ms < 22000);
    /* The pod has run long enough that the next node failure is not attributed to it. */
    world_run(&world, 70000);
    ck_assert_uint_lt(kill_holder(), 1000);
    /* A new version is tried immediately. */
    ck_assert_uint_lt(kill_holder(), 50000);
    size_t last = 0;
    while (!world.nodes[last].on || world_count(&world, 1, last).pods == 0)
        last++;
    world_run(&world, 50);
    world_kill(&world, last);
    world_run(&world, 1000);
    size_t alive = last == 0 ? 1 : 0;
    while (!world.nodes[alive].on)
        alive++;
    ask_why(alive, 0, why, sizeof(why));
    ck_assert_msg(strstr(why, "died in a row") != NULL, "%s", why);
    world_apply(&world, alive, &(struct world_spec){.replicas = 1, .image = 2});
    world_run(&world, 2000);
    ck_assert_uint_eq(world_count(&world, 2, SIZE_MAX).ready, 1);
}
END_TEST

/* In a power outage, the second failure is not caused by pods from the first. */
START_TEST(simultaneous_node_failures_do_not_delay_rescheduling)
{
    world_fini(&world);
    world_init(&world, 8);
    world_apply(&world, 7, &(struct world_spec){.replicas = 8, .image = 1});
    world_run(&world, 200);
    for (size_t i = 0; i < 4; i++)
        world_kill(&world, i);
    world_run(&world, 2500);
    ck_assert_uint_eq(world_count(&world, 1, SIZE_MAX).ready, 8);
}
END_TEST

/* The Pod is deleted and recreated while the first one is still terminating. Fails if
 * workload_awaits_predecessor() always returns false. */
START_TEST(a_recreated_pod_waits_for_its_predecessor_to_terminate)
{
    world_apply_pod(&world, 0, 1);
    world_run(&world, 500);
    ck_assert_uint_eq(world_count(&world, 1, SIZE_MAX).ready, 1);
    world.grace_ms = 20000; /* Longer than the writer sends offers. */
    world_delete_pod(&world, 1);
    world_run(&world, 100);
    ck_assert_uint_eq(world_count(&world, -1, SIZE_MAX).pods, 0);
    world_apply_pod(&world, 2, 2);
    world_run(&world, 19800);
    ck_assert_uint_eq(world_count(&world, -1, SIZE_MAX).pods, 0);
    ck_assert_uint_eq(world.pods_started, 1);
    world_run(&world, 2500);
    ck_assert_uint_eq(world_count(&world, 2, SIZE_MAX).ready, 1);
    ck_assert_uint_eq(world.pods_started, 2);
}
END_TEST

/* The node failed while the first pod was terminating, so there is nothing to wait for. */
START_TEST(a_recreated_pod_does_not_wait_for_a_dead_node)
{
    size_t holder = 0;
    world_apply_pod(&world, 0, 1);
    world_run(&world, 500);
    while (world_count(&world, 1, holder).pods == 0)
        holder++;
    world.grace_ms = 20000;
    world_delete_pod(&world, holder == 0);
    world_run(&world, 100);
    world_apply_pod(&world, holder == 0, 2);
    world_run(&world, 100);
    ck_assert_uint_eq(world.pods_started, 1);
    world_kill(&world, holder);
    world_run(&world, 2500);
    ck_assert_uint_eq(world_count(&world, 2, SIZE_MAX).ready, 1);
}
END_TEST

/* A rollout has filled the quota with a terminating pod. Then another node dies, or restarts before
 * its peers replace its pods. */
START_TEST(terminating_pods_in_a_full_quota_do_not_delay_healing)
{
    world_apply_quota(&world, 0, 4);
    world_apply(&world, 0, &(struct world_spec){.replicas = 4, .image = 1});
    world_run(&world, 500);
    world.grace_ms = 60000;
    const char *surge = "{\"rollingUpdate\":{\"maxSurge\":1,\"maxUnavailable\":0}}";
    world_apply(&world, 0, &(struct world_spec){.replicas = 4, .image = 2, .strategy = surge});
    world_run(&world, 2500);
    ck_assert_uint_eq(world.pods_started, 5);
    size_t fails = 0;
    ck_assert_ptr_nonnull(world_assignment_of_slot(&world, 0, 3, &fails));
    ck_assert_uint_eq(world_count(&world, -1, fails).pods, 1);
    if (_i == 1) /* Otherwise the rollout replaces the pod before it starts again. */
        world_apply(&world, 0, &(struct world_spec){.replicas = 4, .image = 2, .paused = true});
    world_run(&world, 10);
    world_kill(&world, fails);
    if (_i == 1)
        world_restart(&world, fails, false, NULL);
    world_run(&world, 2500);
    ck_assert_uint_eq(world.pods_started, 6);
}
END_TEST

/* Both sides of a partition run the same slots. After the merge, each slot has one pod, and no slot
 * was ever without a Ready pod. */
START_TEST(duplicate_pods_yield_to_a_ready_winner)
{
    world_apply(&world, 0, &(struct world_spec){.replicas = 8, .image = 1});
    world_run(&world, 500);
    world.hold_updates[3] = true; /* Node 4 receives nothing and is declared dead. */
    for (size_t i = 0; i < 3; i++) {
        store_set_node_stale(world.nodes[i].store, 4, 1);
        control_node_changed(world.nodes[i].control, world.nodes[i].store, 4, 1000 + world.now_ms);
        control_members_changed(world.nodes[i].control, 1000 + world.now_ms);
    }
    world_run(&world, 3000);
    uint32_t extra = world_count(&world, 1, 3).pods;
    ck_assert_uint_gt(extra, 0);
    ck_assert_uint_eq(world_count(&world, 1, SIZE_MAX).ready, 8 + extra);
    world.hold_updates[3] = false;
    for (size_t i = 0; i < 3; i++) {
        store_set_node_stale(world.nodes[i].store, 4, 0);
        control_assignments_changed(world.nodes[i].control, world.workload_uid,
                                    1000 + world.now_ms);
    }
    world_watch(&world);
    world_run(&world, 2000);
    ck_assert_uint_eq(world_count(&world, 1, SIZE_MAX).pods, 8);
    ck_assert_uint_eq(world.ready_min, 8);
}
END_TEST

/* Runs until a live node has a pod, and returns the index of that node. */
static size_t first_successor(void)
{
    size_t successor = SIZE_MAX;
    while (successor == SIZE_MAX) {
        world_run(&world, 1);
        for (size_t i = 0; i < world.nodes_count; i++)
            if (world.nodes[i].on && world_count(&world, 1, i).pods > 0)
                successor = i;
    }
    return successor;
}

/* The second successor has a slow disk, has not heard from the first, and has a slow clock, so its
 * assignment appears older. It learns of the first before its pod starts. If pod_info_is_better()
 * did not prefer a started pod, a second pod would start and the first would be stopped. */
START_TEST(a_started_pod_does_not_yield_to_an_unstarted_one)
{
    size_t holder = 0;
    world.broken[1] = true; /* Readiness would break the tie. */
    world_apply(&world, 0, &(struct world_spec){.replicas = 1, .image = 1});
    world_run(&world, 500);
    ck_assert_ptr_nonnull(world_assignment_of_slot(&world, 0, 0, &holder));
    for (size_t i = 0; i < world.nodes_count; i++)
        world.hold_updates[i] = true;
    world_kill(&world, holder);
    size_t first = first_successor();
    for (size_t i = 0; i < world.nodes_count; i++) {
        world.disk_stuck[i] = i != first;
        world.nodes[i].behind_ms = i != first ? 10000 : 0;
    }
    world_run(&world, 700); /* All successors have had their turn. */
    for (size_t i = 0; i < world.nodes_count; i++)
        world.hold_updates[i] = false;
    world_run(&world, 50);
    for (size_t i = 0; i < world.nodes_count; i++)
        world.disk_stuck[i] = false;
    world_run(&world, 2000);
    ck_assert_uint_eq(world_count(&world, 1, SIZE_MAX).pods, 1);
    ck_assert_uint_eq(world_count(&world, 1, first).pods, 1);
    ck_assert_uint_eq(world.pods_started, 2);
}
END_TEST

START_TEST(generated_pod_names_are_valid_host_names)
{
    static const struct {
        const struct controller *controller;
        const char *name, *made;
    } rows[] = {
        {&controller_pod, "a.b", "a.b"},
        {&controller_deployment, "web", "web-bbbbbbbbb-bbbbb"},
        {&controller_deployment, "a234567890b234567890c234567890d234567890e234567",
         "a234567890b234567890c234567890d234567890e234567-bbbbbbbbb-bbbbb"},
        {&controller_deployment, "a234567890b234567890c234567890d234567890e2345.-8",
         "a234567890b234567890c234567890d234567890e2345-bbbbbbbbb-bbbbb"},
    };
    static const uint8_t uid[16] = {0};
    for (size_t i = 0; i < ARRAY_LENGTH(rows); i++) {
        struct buf name = BUF_INIT;
        const struct model_workload spec = {.name = rows[i].name};
        rows[i].controller->name_pod(&spec, 0, uid, &name);
        ck_assert_str_eq(buf_text(&name), rows[i].made);
        buf_fini(&name);
    }
}
END_TEST

START_TEST(an_edit_keeps_a_waiting_workload_in_the_queue)
{
    begin_large_cluster(69);
    world_press(&world, 0, "disk pressure");
    world_apply(&world, 0, &(struct world_spec){.replicas = 1, .image = 1});
    world_run(&world, 20);
    for (size_t i = 1; i < world.nodes_count; i++)
        world_press(&world, i, NULL);
    world_run(&world, 20);
    world_apply(&world, 0, &(struct world_spec){.replicas = 1, .image = 2});
    world_run(&world, 20);
    ck_assert(!place_queue_is_empty(world.nodes[0].control->queue));
}
END_TEST

START_TEST(a_replica_enters_the_queue_when_the_room_vanishes)
{
    begin_large_cluster(0);
    world_press(&world, 0, "disk pressure");
    world_apply(&world, 0, &(struct world_spec){.replicas = 1, .image = 1});
    world_run(&world, 20);
    const struct control *control = world.nodes[0].control;
    ck_assert(place_queue_is_empty(control->queue));
    for (size_t i = 1; i < world.nodes_count; i++)
        world_press(&world, i, "disk pressure");
    for (int i = 0; i < 100 && place_queue_is_empty(control->queue); i++)
        world_run(&world, 10);
    ck_assert(!place_queue_is_empty(control->queue));
    ck_assert(workload_find(control, world.workload_uid)->vacancies[0].may_preempt);
}
END_TEST

START_TEST(a_sample_never_delays_a_node_whose_turn_is_near)
{
    enum { COUNT = 400, AHEAD = 16 };
    static struct wire_member records[COUNT];
    static struct control_member many[COUNT];
    static const char body[] =
        "{\"apiVersion\":\"apps/v1\",\"kind\":\"Deployment\",\"metadata\":{\"name\":\"w\","
        "\"namespace\":\"default\"},\"spec\":{\"replicas\":0,\"template\":{\"spec\":{"
        "\"containers\":[{\"image\":\"i\",\"name\":\"c\"}]}}}}";
    const struct store_request request = {.verb = STORE_CREATE,
                                          .key = "deployments.apps/default/w",
                                          .body = bytes_of_string(body),
                                          .new_uid = {1}};
    const uint64_t self = _i == 0 ? 1 : COUNT; /* Inside or outside the sample. */
    for (uint64_t i = 0; i < COUNT; i++) {
        records[i] = (struct wire_member){
            .node = i + 1,
            .generation = 1,
            .capacity = {.cpu_milli = 8000, .memory_bytes = 1 << 30, .pods = 250}};
        many[i] = (struct control_member){.node = i + 1, .record = &records[i]};
    }
    struct store *store = store_new(&(struct store_config){.node = self, .generation = 1});
    const struct control_view view = {.now = {.boot_ms = 1000, .wall_ms = 1748736000000},
                                      .store = store,
                                      .members = many,
                                      .members_count = COUNT};
    const struct reconcile_context ctx = {
        .control = control_new(&(struct control_config){.node = self, .generation = 1}),
        .view = &view};
    struct model_workload spec;
    ck_assert_int_eq(model_workload_decode(request.body, &spec, &ERROR_INIT), 0);
    control_object_changed(ctx.control, request.new_uid, request.key, view.now.boot_ms);
    struct control_workload *workload = workload_find(ctx.control, request.new_uid);
    struct candidates candidates = {.found = false};
    size_t far_count = 0;
    candidates_find(&ctx, workload, &spec, &candidates);
    for (uint32_t ordinal = 0; ordinal < 200; ordinal++) {
        preferences_auto_t list = slot_preference_list(&ctx, workload, &candidates, ordinal);
        const bool is_far = slot_is_far_behind(&ctx, workload, &candidates, ordinal, AHEAD);
        for (size_t i = 0; is_far && i < AHEAD; i++)
            ck_assert_uint_ne(list.nodes[i].node, self);
        far_count += is_far;
    }
    ck_assert_uint_gt(far_count, 150);
    candidates_fini(&candidates);
    model_workload_fini(&spec);
    control_free(ctx.control);
    store_free(store);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("core/controllers/placement");
    TCase *tcase = tcase_create("placement");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_test(tcase, offers_fill_every_slot_once);
    tcase_add_test(tcase, a_second_reconcile_starts_nothing);
    tcase_add_loop_test(tcase, replicas_are_spread_when_placed_and_rescheduled, 0, 4);
    tcase_add_test(tcase, two_concurrent_failures_do_not_colocate_replicas);
    tcase_add_loop_test(tcase, a_slot_that_is_taken_twice_does_not_skew_the_spread, 0, 30);
    tcase_add_test(tcase, pods_beyond_capacity_stay_pending);
    tcase_add_test(tcase, declining_nodes_are_retried_despite_frequent_reconciles);
    tcase_add_test(tcase, a_node_failure_moves_only_its_own_slots);
    tcase_add_test(tcase, membership_changes_do_not_reconcile_healthy_workloads);
    tcase_add_test(tcase, short_values_cost_more_than_their_size_unless_they_are_in_a_string);
    tcase_add_test(tcase, pending_workloads_keep_their_specs);
    tcase_add_test(tcase, idle_specs_are_evicted_and_decoded_on_demand);
    tcase_add_test(tcase, scaling_down_stops_the_last_ordinals);
    tcase_add_test(tcase, a_pod_with_clients_serves_until_they_are_notified);
    tcase_add_loop_test(tcase, an_unconfirmed_withdrawal_delays_a_stop_for_a_limited_time, 0,
                        ARRAY_LENGTH(unconfirmed));
    tcase_add_test(tcase, pods_start_elsewhere_before_their_node_leaves);
    tcase_add_test(tcase, a_terminated_pod_is_replaced);
    tcase_add_test(tcase, an_evicted_pod_is_replaced_elsewhere_and_stays_visible);
    tcase_add_test(tcase, a_node_under_pressure_takes_no_new_pods);
    tcase_add_test(tcase, a_pod_that_no_node_can_start_backs_off);
    tcase_add_loop_test(tcase, a_pod_reaches_the_only_node_that_can_start_it, 0, 4);
    tcase_add_loop_test(
        tcase, a_pod_that_cannot_start_stays_if_siblings_hold_its_host_port_everywhere, 0, 2);
    tcase_add_test(tcase, a_pod_that_kills_its_nodes_backs_off_everywhere);
    tcase_add_test(tcase, simultaneous_node_failures_do_not_delay_rescheduling);
    tcase_add_test(tcase, a_recreated_pod_waits_for_its_predecessor_to_terminate);
    tcase_add_test(tcase, a_recreated_pod_does_not_wait_for_a_dead_node);
    tcase_add_loop_test(tcase, terminating_pods_in_a_full_quota_do_not_delay_healing, 0, 2);
    tcase_add_test(tcase, duplicate_pods_yield_to_a_ready_winner);
    tcase_add_test(tcase, a_started_pod_does_not_yield_to_an_unstarted_one);
    tcase_add_test(tcase, generated_pod_names_are_valid_host_names);
    tcase_add_test(tcase, late_messages_in_a_congested_cluster_cause_no_duplicates);
    tcase_add_loop_test(tcase, a_node_with_a_backlog_takes_no_turn, 0, 3);
    tcase_add_test(tcase, the_first_successor_starts_a_lost_pod_despite_its_backlog);
    tcase_add_test(tcase, urgent_workloads_do_not_starve_the_others);
    tcase_add_test(tcase, a_distant_successor_fills_the_slot_in_its_turn);
    tcase_add_loop_test(tcase, replicas_skip_the_queue_only_while_many_nodes_have_room, 0, 2);
    tcase_add_test(tcase, an_edit_keeps_a_waiting_workload_in_the_queue);
    tcase_add_test(tcase, a_replica_enters_the_queue_when_the_room_vanishes);
    tcase_add_loop_test(tcase, a_sample_never_delays_a_node_whose_turn_is_near, 0, 2);
    tcase_add_loop_test(tcase, a_place_that_an_earlier_pod_leaves_unused_does_not_skew_the_spread,
                        0, 12);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
