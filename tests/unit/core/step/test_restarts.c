/* Tests that restarts and partitions neither erase nor shorten the wait for an absent node
 * (docs/adr/0306). */
#include <stdlib.h>
#include <string.h>

#include "tests/unit/core/existing_object.h"
#include "tests/unit/core/step/silence_rig.h"

static size_t home;
static uint64_t death_ms;

static void start_with_job(size_t count, const char *pod)
{
    keeps_disks = true;
    start(count);
    apply_job(1, false, pod);
    home = runner_from(0);
}

static size_t observer(size_t number)
{
    return (home + 1 + number) % c.peers_count;
}

static void kill_home(void)
{
    cluster_kill(&c, home);
    death_ms = c.now_ms;
}

/* Runs until that long after the death, when the pod must not have been replaced yet. It must be
 * within the time that detection and placement take. */
static void expect_replacement_after(uint64_t seconds)
{
    cluster_run(&c, death_ms + seconds * 1000 - c.now_ms);
    EXPECT_PODS(1, 0);
    run_s(7);
    EXPECT_PODS(2, 0);
}

enum restart_order { IN_TURN, TOGETHER, ORDERS_COUNT };

START_TEST(quick_restarts_change_no_deadline)
{
    start_with_job(3, TOLERATES(100) SMALL);
    kill_home();
    for (int round = 0; round < 4; round++) {
        run_s(13);
        if (_i == TOGETHER) {
            cluster_kill(&c, observer(0));
            restart(observer(1), 500);
            cluster_start(&c, observer(0));
        } else {
            restart(observer((size_t)round % 2), 500);
        }
    }
    expect_replacement_after(100);
}
END_TEST

START_TEST(the_survivor_of_two_nodes_keeps_its_deadline)
{
    start_with_job(2, SMALL);
    kill_home();
    run_s(30);
    restart(observer(0), 1000);
    expect_replacement_after(60);
}
END_TEST

/* The node may have been back while nobody was listening. */
START_TEST(a_long_downtime_counts_for_at_most_20_s)
{
    start_with_job(2, TOLERATES(100) SMALL);
    kill_home();
    run_s(30);
    restart(observer(0), 500000);
    run_s(50);
    EXPECT_PODS(1, 0);
    run_s(12);
    EXPECT_PODS(2, 0);
}
END_TEST

/* The restored wait is over, but the node is back. */
START_TEST(a_stored_absence_replaces_nothing_before_it_is_checked)
{
    start_with_job(3, SMALL);
    isolate(home, true);
    run_s(55);
    cluster_kill(&c, observer(0));
    cluster_kill(&c, observer(1));
    run_s(15);
    isolate(home, false);
    cluster_start(&c, observer(0));
    cluster_start(&c, observer(1));
    run_s(30);
    EXPECT_PODS(1, 0);
}
END_TEST

static void expect_no_valid_pod_of_home(const struct effects *effects)
{
    struct core *core = c.peers[c.watched].core;
    const struct store_object *deployment = core_get(core, DEPLOYMENT);
    STORE_ASSIGNMENTS_FOREACH (pod, core_store(core), .workload_uid = deployment->uid)
        ck_assert(!core_synced(core) || pod->node != c.peers[home].node);
}

enum knowledge { STORED, FROM_A_PEER, KNOWLEDGES_COUNT };

START_TEST(a_restart_does_not_revive_a_dead_node)
{
    keeps_disks = true;
    start(4);
    apply_deployment(1, SMALL);
    home = runner_from(0);
    size_t peer = observer(0);
    if (_i == FROM_A_PEER)
        cluster_kill(&c, peer);
    kill_home();
    run_s(80);
    while (c.peers[peer].pods_count > 0)
        peer = observer(1);
    c.watched = peer;
    c.step_ended = expect_no_valid_pod_of_home;
    if (_i == STORED)
        cluster_kill(&c, peer);
    cluster_start(&c, peer);
    run_s(40);
    ck_assert(core_synced(c.peers[peer].core));
}
END_TEST

START_TEST(blips_of_another_node_only_pause_a_wait)
{
    start_with_job(3, SMALL);
    kill_home();
    for (int round = 0; round < 3; round++) {
        run_s(15);
        isolate(observer(0), true);
        run_s(10);
        isolate(observer(0), false);
    }
    EXPECT_PODS(1, 0);
    run_s(20);
    EXPECT_PODS(2, 0);
}
END_TEST

/* The first observer is cut off, and does not see that the node was back. */
START_TEST(a_return_ends_the_wait_of_a_node_that_missed_it)
{
    start_with_job(5, TOLERATES(60) SMALL);
    isolate(home, true);
    run_s(50);
    isolate(observer(0), true);
    for (size_t i = 1; i < 4; i++)
        cluster_cut(&c, home, observer(i), false);
    run_s(15);
    kill_home();
    run_s(3);
    isolate(observer(0), false);
    expect_replacement_after(60);
}
END_TEST

START_TEST(a_node_that_is_gone_for_good_costs_few_writes)
{
    start_with_job(3, SMALL);
    kill_home();
    run_s(600);
    const uint64_t before = c.peers[observer(0)].records_written;
    run_s(600);
    ck_assert_uint_le(c.peers[observer(0)].records_written - before, 20);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("restarts");
    TCase *tcase = tcase_create("restarts");
    tcase_set_timeout(tcase, 120);
    tcase_add_checked_fixture(tcase, NULL, tear_down);
    tcase_add_loop_test(tcase, quick_restarts_change_no_deadline, 0, ORDERS_COUNT);
    tcase_add_test(tcase, the_survivor_of_two_nodes_keeps_its_deadline);
    tcase_add_test(tcase, a_long_downtime_counts_for_at_most_20_s);
    tcase_add_test(tcase, a_stored_absence_replaces_nothing_before_it_is_checked);
    tcase_add_loop_test(tcase, a_restart_does_not_revive_a_dead_node, 0, KNOWLEDGES_COUNT);
    tcase_add_test(tcase, blips_of_another_node_only_pause_a_wait);
    tcase_add_test(tcase, a_return_ends_the_wait_of_a_node_that_missed_it);
    tcase_add_test(tcase, a_node_that_is_gone_for_good_costs_few_writes);
    suite_add_tcase(suite, tcase);
    SRunner *tests = srunner_create(suite);
    srunner_run_all(tests, CK_NORMAL);
    int failed_count = srunner_ntests_failed(tests);
    srunner_free(tests);
    return failed_count == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
