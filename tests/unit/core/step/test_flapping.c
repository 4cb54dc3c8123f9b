/* Tests that the history of a node or a link counts (docs/adr/0306). */
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "tests/unit/core/step/silence_rig.h"

static void flap(size_t peer, uint64_t off_s, uint64_t on_s)
{
    isolate(peer, true);
    run_s(off_s);
    isolate(peer, false);
    run_s(on_s);
}

static uint64_t started_except_on(size_t peer)
{
    uint64_t count = 0;
    for (size_t i = 0; i < c.peers_count; i++)
        count += i != peer ? c.peers[i].pods_started : 0;
    return count;
}

START_TEST(one_absence_is_never_flapping)
{
    start(3);
    flap(1, _i ? 1000 : 45, 5);
    ck_assert(!has_problem(1, "Flapping"));
}
END_TEST

/* With two nodes, each finds the other absent. With more, nobody does. */
START_TEST(a_switch_that_flaps_is_no_fault_of_a_node)
{
    start(2 + (size_t)_i);
    for (int i = 0; i < 5; i++) {
        cut_switch(true);
        run_s(30);
        cut_switch(false);
        run_s(8);
    }
    for (size_t i = 0; i < c.peers_count; i++)
        ck_assert(!has_problem(i, "Flapping"));
}
END_TEST

enum absence { CUT_OFF, ASLEEP, POWERED_OFF, ABSENCES_COUNT };

START_TEST(a_node_flaps_until_it_has_been_stable)
{
    keeps_disks = true;
    start(3);
    for (int i = 0; i < 3; i++) {
        c.peers[1].is_paused = _i == ASLEEP;
        if (_i == POWERED_OFF)
            restart(1, 30000);
        else
            flap(1, 30, 0);
        c.peers[1].is_paused = false;
        run_s(8);
    }
    ck_assert(has_problem(1, "Flapping") &&
              core_member_record(c.peers[0].core, c.peers[1].node)->flapping);
    restart(1, 500);
    run_s(60);
    ck_assert(has_problem(1, "Flapping"));
    run_s(75);
    ck_assert(!has_problem(1, "Flapping") &&
              !core_member_record(c.peers[0].core, c.peers[1].node)->flapping);
}
END_TEST

START_TEST(the_return_of_a_flapping_node_does_not_stop_its_spare)
{
    start(3);
    apply_deployment(1, SMALL);
    const size_t home = runner_from(0);
    report_running(home);
    c.pods_stay_unready = true; /* The spares are still loading. */
    for (int i = 0; i < 6; i++)
        flap(home, 18, 5);
    ck_assert_uint_le(started_except_on(home), 3);
    ck_assert_uint_eq(c.peers[(home + 1) % 3].pods_count + c.peers[(home + 2) % 3].pods_count, 1);
}
END_TEST

static const struct {
    bool is_job;
    const char *pod;
    uint64_t off_s, on_s, wait_s;
} flappers[] = {
    {true, SMALL, 40, 10, 60},
    {true, SMALL, 12, 3, 60},
    {true, TOLERATES(300) SMALL, 240, 60, 300},
    {false, TOLERATES(60) SMALL, 40, 4, 60},
    {false, TOLERATES(60) SMALL, 16, 4, 60},
    {false, TOLERATES(300) SMALL, 48, 12, 300},
};

START_TEST(a_node_that_is_mostly_absent_loses_its_work_within_three_waits)
{
    start(3);
    if (flappers[_i].is_job)
        apply_job(1, false, flappers[_i].pod);
    else
        apply_statefulset(flappers[_i].pod);
    const size_t home = runner_from(0);
    const uint64_t begin_ms = c.now_ms, wait_ms = flappers[_i].wait_s * 1000;
    const uint64_t period_s = flappers[_i].off_s + flappers[_i].on_s;
    for (uint64_t s = 0; started_except_on(home) == 0; s++) {
        isolate(home, s % period_s < flappers[_i].off_s);
        run_s(1);
        ck_assert_uint_le(c.now_ms - begin_ms, 3 * wait_ms);
    }
    ck_assert_uint_ge(c.now_ms - begin_ms, wait_ms);
    ck_assert_uint_eq(c.peers[home].pods_count, 0);
}
END_TEST

START_TEST(an_absence_from_before_a_pod_does_not_count_against_it)
{
    start(3);
    flap(1, 85, 5);
    apply_job(3, false, SMALL);
    const uint64_t pods_count = c.peers[1].pods_count;
    ck_assert_uint_gt(pods_count, 0);
    run_s(40);
    flap(1, 30, 10);
    ck_assert(has_problem(1, "Flapping"));
    ck_assert_uint_eq(c.peers[1].pods_count, pods_count);
}
END_TEST

START_TEST(a_flapping_node_keeps_work_that_fits_nowhere_else)
{
    start(3);
    apply_job(3, false, WHOLE_NODE);
    for (int i = 0; i < 6; i++)
        flap(1, 40, 10);
    EXPECT_PODS(3, 0);
}
END_TEST

/* The first pod has worked for 3 s, and its duplicate for half a minute. */
START_TEST(sleep_does_not_count_as_work)
{
    const bool sleeps = _i == 1;
    start(3);
    apply_job(1, false, SMALL);
    const size_t home = runner_from(0);
    report_running(home);
    run_s(3);
    c.peers[home].is_paused = sleeps;
    isolate(home, true);
    run_s(70);
    const size_t other = runner_from(runner_from(0) == home ? home + 1 : 0);
    report_running(other);
    run_s(30);
    c.peers[home].is_paused = false;
    isolate(home, false);
    run_s(20);
    EXPECT_PODS(2, 1);
    ck_assert_uint_eq(runner_from(0), sleeps ? other : home);
}
END_TEST

/* ---- Links */

START_TEST(a_link_that_keeps_losing_packets_is_reported_until_it_recovers)
{
    start(3);
    c.loss_percent = 25;
    run_s(30);
    ck_assert(has_problem(0, "LinkLossy") && has_problem(1, "LinkLossy"));
    ck_assert(!has_problem(2, "LinkLossy"));
    c.loss_percent = 0;
    run_s(60);
    ck_assert(!has_problem(0, "LinkLossy") && !has_problem(1, "LinkLossy"));
}
END_TEST

static void expect_no_lossy_link(const struct effects *effects)
{
    ck_assert(!has_problem(0, "LinkLossy"));
}

START_TEST(neither_an_outage_nor_a_little_loss_makes_a_link_lossy)
{
    start(3);
    c.step_ended = expect_no_lossy_link;
    c.loss_percent = 1;
    run_s(300);
    cluster_cut(&c, 0, 1, true);
    run_s(30);
    cluster_cut(&c, 0, 1, false);
    run_s(30);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("flapping");
    TCase *tcase = tcase_create("flapping");
    tcase_set_timeout(tcase, 120);
    tcase_add_checked_fixture(tcase, NULL, tear_down);
    tcase_add_loop_test(tcase, one_absence_is_never_flapping, 0, 2);
    tcase_add_loop_test(tcase, a_switch_that_flaps_is_no_fault_of_a_node, 0, 3);
    tcase_add_loop_test(tcase, a_node_flaps_until_it_has_been_stable, 0, ABSENCES_COUNT);
    tcase_add_test(tcase, the_return_of_a_flapping_node_does_not_stop_its_spare);
    tcase_add_loop_test(tcase, a_node_that_is_mostly_absent_loses_its_work_within_three_waits, 0,
                        (int)ARRAY_LENGTH(flappers));
    tcase_add_test(tcase, an_absence_from_before_a_pod_does_not_count_against_it);
    tcase_add_test(tcase, a_flapping_node_keeps_work_that_fits_nowhere_else);
    tcase_add_loop_test(tcase, sleep_does_not_count_as_work, 0, 2);
    tcase_add_test(tcase, a_link_that_keeps_losing_packets_is_reported_until_it_recovers);
    tcase_add_test(tcase, neither_an_outage_nor_a_little_loss_makes_a_link_lossy);
    suite_add_tcase(suite, tcase);
    SRunner *tests = srunner_create(suite);
    srunner_run_all(tests, CK_NORMAL);
    int failed_count = srunner_ntests_failed(tests);
    srunner_free(tests);
    return failed_count == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
