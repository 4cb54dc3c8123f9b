/* Tests the order in which StatefulSet pods start, update and stop, and that each name runs at most
 * once. */
#include <stdlib.h>
#include <string.h>

#include "controllers/lease_stops.h"
#include "src/core/controllers/control_internal.h"
#include "store/loops.h"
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

/* Bit i of `there` is set if ordinal i has a pod, and bit i of `ready` if that pod is Ready. */
struct members {
    const struct wire_assignment *assignments[WORLD_PODS_MAX];
    uint32_t there, ready;
};

static struct members members(void)
{
    struct members members = {.there = 0};
    size_t at = 0;
    while (!world.nodes[at].on)
        at++;
    STORE_ASSIGNMENTS_FOREACH (assignment, world.nodes[at].store,
                               .workload_uid = world.workload_uid) {
        ck_assert_uint_lt(assignment->slot.ordinal, 32);
        members.there |= 1U << assignment->slot.ordinal;
        members.ready |= (uint32_t)assignment->ready << assignment->slot.ordinal;
        members.assignments[assignment->slot.ordinal] =
            store_assignment(world.nodes[at].store, assignment->node, assignment->pod_uid);
    }
    return members;
}

static void await(uint32_t ready, uint64_t ms)
{
    for (uint64_t i = 0; i < ms && (members().ready != ready || members().there != ready); i++)
        world_run(&world, 1);
    ck_assert_msg(members().ready == ready && members().there == ready, "there %x, ready %x",
                  members().there, members().ready);
}

START_TEST(pods_start_in_order_or_in_parallel)
{
    world_apply_statefulset(&world, 0, 1, 4,
                            _i == 0 ? "" : "\"podManagementPolicy\":\"Parallel\",");
    bool at_once = false;
    while (members().ready != 0xf && world.now_ms < 5000) {
        struct members now = members();
        at_once = at_once || now.there >> 1 > now.ready;
        world_run(&world, 1);
    }
    ck_assert_int_eq(at_once, _i == 1);
    ck_assert_uint_eq(members().ready, 0xf);
    ck_assert_int_eq(memcmp(members().assignments[3]->pod_name.data, "s-3", 3), 0);
}
END_TEST

START_TEST(the_highest_ordinal_stops_first)
{
    world.grace_ms = 100;
    world_apply_statefulset(&world, 0, 1, 4, "");
    await(0xf, 5000);
    world_apply_statefulset(&world, 1, 1, 1, "");
    uint32_t seen = 0xf;
    for (; members().there != 1 && world.now_ms < 9000; world_run(&world, 1)) {
        uint32_t there = members().there;
        ck_assert_msg(there == 0xf || there == 7 || there == 3, "%x", there);
        seen &= there;
    }
    ck_assert_uint_eq(seen, 3);
    await(1, 1000);
}
END_TEST

/* A surplus pod that is not Ready stops only if it is the first such pod. */
START_TEST(scaling_down_waits_for_earlier_pods)
{
    struct slot_assignments slots[3] = {{.count = 1}, {.count = 1}, {.count = 1}};
    const struct model_workload spec = {.name = "s", .in_order = true};
    const struct workload_view view = {.spec = &spec, .slots = slots, .slots_count = 3};
    struct slot_action actions[3] = {{.stop = NULL}};
    for (int i = 0; i < 3; i++)
        slots[i].available = (_i >> i & 1) != 0;
    (void)controller_statefulset.decide(&view, actions);
    ck_assert_int_eq(actions[2].stop != NULL, _i >= 3);
    ck_assert(actions[0].stop == NULL && actions[1].stop == NULL);
}
END_TEST

START_TEST(ordinals_honor_the_configured_start)
{
    world_apply_statefulset(&world, 0, 1, 4, "");
    await(0xf, 5000);
    uint8_t uid[16];
    memcpy(uid, members().assignments[2]->pod_uid, sizeof(uid));
    /* Ordinals 2 and 3 keep running. */
    world_apply_statefulset(&world, 0, 1, 4, "\"ordinals\":{\"start\":2},");
    await(0x3c, 9000);
    ck_assert_mem_eq(uid, members().assignments[2]->pod_uid, sizeof(uid));
}
END_TEST

/* If advance() did not increment `stopping`, all four pods would stop at once. */
START_TEST(an_update_proceeds_in_reverse_order)
{
    world_apply_statefulset(&world, 0, 1, 4, "");
    await(0xf, 5000);
    world_watch(&world);
    world.broken[2] = true;
    world_apply_statefulset(&world, 1, 2, 4, "");
    world_run(&world, 3000);
    ck_assert_uint_eq(members().ready, 7); /* The new version is broken, so the update stalls. */
    world_apply_statefulset(&world, 1, 3, 4, "");
    world_run(&world, 5000);
    ck_assert_uint_eq(world_count(&world, 3, SIZE_MAX).ready, 4);
    ck_assert_uint_eq(world.ready_min, 3);
    ck_assert_uint_eq(world.pods_max, 4);
}
END_TEST

START_TEST(an_update_waits_for_a_scale_down)
{
    world.grace_ms = 100;
    world_apply_statefulset(&world, 0, 1, 4, "");
    await(0xf, 5000);
    world_apply_statefulset(&world, 1, 2, 2, "");
    for (; members().there > 3 && world.now_ms < 9000; world_run(&world, 1))
        ck_assert_uint_eq(members().ready & 3, 3);
    world_run(&world, 5000);
    ck_assert_uint_eq(members().there, 3);
    ck_assert_uint_eq(world_count(&world, 2, SIZE_MAX).ready, 2);
}
END_TEST

static const struct {
    const char *members;
    uint32_t updated, ready_min;
} updates[] = {
    {"\"updateStrategy\":{\"rollingUpdate\":{\"partition\":3}},", 1, 3},
    {"\"updateStrategy\":{\"rollingUpdate\":{\"maxUnavailable\":2}},", 4, 2},
    {"\"updateStrategy\":{\"type\":\"OnDelete\"},", 0, 4},
};

START_TEST(an_update_honors_its_strategy)
{
    world_apply_statefulset(&world, 0, 1, 4, "");
    await(0xf, 5000);
    world_watch(&world);
    world_apply_statefulset(&world, 1, 2, 4, updates[_i].members);
    world_run(&world, 5000);
    ck_assert_uint_eq(world_count(&world, 2, SIZE_MAX).ready, updates[_i].updated);
    ck_assert_uint_eq(world.ready_min, updates[_i].ready_min);
    /* A recreated pod gets the template that the update strategy prescribes. */
    size_t holder = 0;
    const struct wire_assignment *assignment = world_assignment_of_slot(&world, 0, 0, &holder);
    world_pod_lost(&world, holder, assignment->pod_uid);
    world_run(&world, 5);
    await(0xf, 3000);
    uint32_t on_delete = _i == 2;
    ck_assert_uint_eq(world_count(&world, 2, SIZE_MAX).ready, updates[_i].updated + on_delete);
}
END_TEST

/* Fails if lease_allows() always returns true. */
START_TEST(the_successor_waits_until_the_name_is_free)
{
    char why[512];
    size_t holder = 0;
    world_apply_statefulset(&world, 0, 1, 1, "");
    await(1, 3000);
    (void)world_assignment_of_slot(&world, 0, 0, &holder);
    world_kill(&world, holder);
    size_t at = holder == 0 ? 1 : 0;
    world_run(&world, 55000);
    ck_assert_uint_eq(world_count(&world, -1, at).pods, 0);
    ck_assert_uint_eq(members().there, 1);
    ck_assert_uint_eq(members().ready, 0);
    struct world_node *node = &world.nodes[at];
    const struct control_view view = {.store = node->store,
                                      .members = node->members,
                                      .members_count = node->members_count,
                                      .may_heal = true};
    ck_assert_ptr_nonnull(
        strstr(control_why(node->control, &view, world.workload_uid, 0, why, sizeof(why)),
               "s-0 may still be running on"));
    await(1, 8000);
}
END_TEST

/* Otherwise the shim would stop the pod, and nothing would restart it. */
START_TEST(an_old_version_pod_keeps_its_lease_when_the_agent_restarts)
{
    static const char with_data[] =
        "\"updateStrategy\":{\"type\":\"OnDelete\"},\"volumeClaimTemplates\":[{\"metadata\":{"
        "\"name\":\"v\"},\"spec\":{\"accessModes\":[\"ReadWriteOnce\"],\"resources\":{"
        "\"requests\":{\"storage\":\"1Gi\"}}}}],";
    size_t holder = 0;
    world_apply_statefulset(&world, 0, 1, 1, "");
    await(1, 3000);
    (void)world_assignment_of_slot(&world, 0, 0, &holder);
    world_apply_statefulset(&world, 0, 2, 1, with_data);
    world_run(&world, 1000);
    world_restart(&world, holder, true, NULL);
    world_run(&world, 30000);
    ck_assert_uint_eq(world_count(&world, 1, holder).ready, 1);
    ck_assert_uint_gt(world.leases[0].until_ms, world.now_ms);
}
END_TEST

/* The pod was stopping, so its replacement is another holder. */
START_TEST(a_rebooted_node_releases_the_lease_of_a_pod_that_is_gone)
{
    size_t holder = 0;
    world.grace_ms = 20000;
    world_apply_statefulset(&world, 0, 1, 1, "");
    await(1, 3000);
    (void)world_assignment_of_slot(&world, 0, 0, &holder);
    world_apply_statefulset(&world, 0, 2, 1, "");
    world_run(&world, 3000);
    ck_assert_uint_eq(members().ready, 0);
    world_restart(&world, holder, false, NULL);
    await(1, 5000);
}
END_TEST

START_TEST(a_lease_is_renewed_despite_a_backlog)
{
    world_apply_statefulset(&world, 0, 1, 1, "");
    await(1, 3000);
    memset(world.has_backlog, true, sizeof(world.has_backlog));
    world_run(&world, 20000);
    ck_assert_uint_gt(world.leases[0].until_ms, world.now_ms + 5000);
    ck_assert_uint_eq(members().ready, 1);
}
END_TEST

START_TEST(without_a_majority_a_pod_stops_in_time)
{
    world_apply_statefulset(&world, 0, 1, 1, "");
    await(1, 3000);
    world.no_majority = true;
    world_run(&world, 50000); /* A short partition is harmless. */
    ck_assert_uint_eq(members().ready, 1);
    world_run(&world, 9000);
    ck_assert_uint_eq(world_count(&world, -1, SIZE_MAX).pods, 0);
    world.no_majority = false;
    await(1, 3000);
}
END_TEST

/* The voters might receive them, and no other node would ever get the lease. */
START_TEST(unanswered_extensions_end_with_the_lease)
{
    world.extends_leases = true;
    world.grace_ms = 120000; /* The pod's exit is not reported, so it keeps its lease. */
    world_apply_statefulset(&world, 0, 1, 1, "");
    await(1, 3000);
    world.no_majority = true;
    const uint64_t cut_ms = world.now_ms;
    world_run(&world, 75000);
    ck_assert_uint_gt(world.extended_ms, cut_ms + 55000);
    ck_assert_uint_le(world.extended_ms, cut_ms + 60000);
}
END_TEST

static uint32_t reporting_nodes(uint64_t in_ms)
{
    uint32_t count = 0;
    for (size_t i = 0; i < 5; i++)
        count += control_lease_stops(world.nodes[i].control, world.now_ms + in_ms)[0] != '\0';
    return count;
}

START_TEST(a_stop_for_the_lease_is_counted_and_reported)
{
    world_apply_statefulset(&world, 0, 1, 1, "");
    await(1, 3000);
    ck_assert_uint_eq(reporting_nodes(0), 0);
    for (uint32_t count = 1; count <= 2; count++) {
        world.no_majority = true;
        world_run(&world, 59000);
        world.no_majority = false;
        await(1, 3000);
        ck_assert_uint_eq(members().assignments[0]->lease_stops, count);
    }
    ck_assert_uint_gt(reporting_nodes(3500000), 0);
    ck_assert_uint_eq(reporting_nodes(3700000), 0);
    world_apply_statefulset(&world, 0, 2, 1, "");
    world_run(&world, 5000);
    await(1, 3000);
    ck_assert_uint_eq(members().assignments[0]->lease_stops, 0);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("core/controllers/statefulset");
    TCase *tcase = tcase_create("statefulset");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_loop_test(tcase, pods_start_in_order_or_in_parallel, 0, 2);
    tcase_add_test(tcase, the_highest_ordinal_stops_first);
    tcase_add_test(tcase, ordinals_honor_the_configured_start);
    tcase_add_loop_test(tcase, scaling_down_waits_for_earlier_pods, 0, 8);
    tcase_add_test(tcase, an_update_proceeds_in_reverse_order);
    tcase_add_test(tcase, an_update_waits_for_a_scale_down);
    tcase_add_loop_test(tcase, an_update_honors_its_strategy, 0, 3);
    tcase_add_test(tcase, the_successor_waits_until_the_name_is_free);
    tcase_add_test(tcase, an_old_version_pod_keeps_its_lease_when_the_agent_restarts);
    tcase_add_test(tcase, a_lease_is_renewed_despite_a_backlog);
    tcase_add_test(tcase, without_a_majority_a_pod_stops_in_time);
    tcase_add_test(tcase, unanswered_extensions_end_with_the_lease);
    tcase_add_test(tcase, a_stop_for_the_lease_is_counted_and_reported);
    tcase_add_test(tcase, a_rebooted_node_releases_the_lease_of_a_pod_that_is_gone);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
