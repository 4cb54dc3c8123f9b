/* Tests temporary nodes, which count toward no majority (docs/adr/0327). */
#include <stdlib.h>
#include <string.h>

#include "shoal/coordinator.h"
#include "shoal/features.h"
#include "shoal/majority.h"
#include "shoal/problems.h"
#include "tests/unit/core/step/silence_rig.h"

#define CONFIGMAP "configmaps/default/m"
#define ON_SERVER "nodeName: p0, "

static void start_with_temporary(size_t count, unsigned mask)
{
    keeps_disks = true;
    temporary_mask = mask;
    start(count);
}

static unsigned voters_at(size_t peer)
{
    struct core_voter voters[CORE_VOTERS_MAX];
    unsigned mask = 0;
    for (size_t i = 0, count = core_voters(c.peers[peer].core, voters); i < count; i++)
        mask |= 1u << (voters[i].node - c.peers[0].node);
    return mask;
}

static bool accepts_writes(size_t peer)
{
    const uint64_t request =
        cluster_write(&c, peer, CORE_APPLY, CONFIGMAP, "{}", CORE_ACK_MAJORITY, 2000);
    run_s(3);
    return cluster_response(&c, request)->code == ERROR_NONE;
}

static void change_setting(size_t peer, bool is_temporary)
{
    c.peers[peer].is_temporary = is_temporary;
    restart(peer, 500);
    run_s(20);
}

START_TEST(a_server_works_without_its_temporary_nodes)
{
    start_with_temporary(4, 0xe);
    ck_assert_uint_eq(voters_at(0), 1);
    ck_assert_uint_eq(core_coordinator(c.peers[3].core, CONFIGMAP), c.peers[0].node);
    apply_statefulset(ON_SERVER SMALL);
    for (size_t i = 1; i < 4; i++)
        cluster_kill(&c, i);
    ck_assert(accepts_writes(0));
    apply_cronjob();
    run_s(400);
    EXPECT_PODS(2, 0);
    ck_assert(!has_problem(0, "NoMajority"));
}
END_TEST

/* With `_i`, the temporary nodes vanish while the server is off. */
START_TEST(a_server_boots_without_its_temporary_nodes)
{
    start_with_temporary(3, 0x6);
    cluster_kill(&c, _i ? 0 : 1);
    cluster_kill(&c, 2);
    run_s(30);
    cluster_kill(&c, _i ? 1 : 0);
    run_s(300);
    cluster_start(&c, 0);
    run_s(2);
    ck_assert(core_sees_majority(c.peers[0].core));
    ck_assert(accepts_writes(0));
}
END_TEST

START_TEST(temporary_nodes_are_a_minority_however_many_they_are)
{
    start_with_temporary(4, 0xe);
    apply_job(1, false, SMALL);
    const size_t home = runner_from(0);
    isolate(0, true);
    isolate(home, true);
    run_s(200);
    for (size_t i = 1; i < 4; i++) {
        ck_assert_uint_eq(c.peers[i].pods_started, i == home);
        ck_assert(!accepts_writes(i));
    }
    ck_assert_uint_eq(c.peers[0].pods_started, 1);
}
END_TEST

START_TEST(a_voter_that_becomes_temporary_hands_over_its_vote)
{
    start_with_temporary(4, 0);
    const size_t voter = (size_t)__builtin_ctz(voters_at(0));
    change_setting(voter, true);
    ck_assert_uint_eq(voters_at(0), 0xf & ~(1u << voter));
    ck_assert(!has_problem(voter, "SettingPending"));
    change_setting(voter, false);
    ck_assert_uint_eq(core_permanent_count(c.peers[voter == 0].core), 4);
}
END_TEST

START_TEST(the_last_permanent_node_stays_permanent)
{
    start_with_temporary(3, 0);
    for (size_t i = 0; i < 3; i++) {
        c.peers[i].is_temporary = true;
        restart(i, _i ? 500 : 0);
        run_s(_i ? 20 : 0);
    }
    run_s(30);
    const size_t voter = (size_t)__builtin_ctz(voters_at(0));
    ck_assert(has_problem(voter, "SettingPending"));
    ck_assert(accepts_writes(0));
}
END_TEST

/* Peers 3 to 6 would be four of seven permanent nodes. */
START_TEST(the_setting_regains_no_majority)
{
    start_with_temporary(7, 0x78);
    for (size_t i = 0; i < 3; i++)
        isolate(i, true);
    run_s(10);
    for (size_t i = 3; i < 7; i++)
        change_setting(i, false);
    ck_assert_uint_eq(core_permanent_count(c.peers[3].core), 3);
    ck_assert(has_problem(3, "SettingPending"));
    cut_switch(false);
    run_s(30);
    ck_assert_uint_eq(core_permanent_count(c.peers[0].core), 7);
}
END_TEST

START_TEST(the_setting_waits_for_the_upgrade)
{
    start_with_temporary(3, 0);
    c.peers[1].schema = CORE_FEATURE_TEMPORARY_NODES - 1;
    restart(1, 500);
    change_setting(2, true);
    ck_assert_uint_eq(voters_at(0), 0x7);
    ck_assert_ptr_nonnull(strstr(core_problem(c.peers[2].core, "SettingPending").message, "p1"));
    c.peers[1].schema = 0;
    restart(1, 500);
    run_s(20);
    ck_assert_uint_eq(voters_at(0) & 0x4, 0);
}
END_TEST

static void take_over(size_t peer, const char *off)
{
    const struct core_register_request reset = {.verb = CORE_ROSTER_RESET};
    const struct event event = {.kind = EVENT_REQUEST,
                                .request = {.id = ++c.requests,
                                            .verb = CORE_REGISTER,
                                            .key = "",
                                            .body = {(const uint8_t *)off, strlen(off)},
                                            .strong = &reset}};
    cluster_step(&c, peer, &event);
    run_s(1);
    ck_assert_int_eq(cluster_response(&c, c.requests)->code, ERROR_NONE);
}

static void expect_no_vote_alone(const struct effects *effects)
{
    ck_assert(voters_at(0) != 1 || !core_sees_majority(c.peers[0].core));
}

START_TEST(a_temporary_node_takes_over_and_gives_the_vote_back)
{
    start_with_temporary(3, 0x6);
    cluster_kill(&c, 0);
    run_s(20);
    take_over(1, "p0");
    run_s(20);
    ck_assert_uint_eq(voters_at(2), 0x2);
    ck_assert(core_sees_majority(c.peers[2].core));
    c.step_ended = expect_no_vote_alone;
    cluster_start(&c, 0);
    run_s(3);
    c.step_ended = NULL;
    run_s(60);
    ck_assert_uint_eq(voters_at(2), 0x1);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("temporary");
    TCase *tcase = tcase_create("temporary");
    tcase_set_timeout(tcase, 120);
    tcase_add_checked_fixture(tcase, NULL, tear_down);
    tcase_add_test(tcase, a_server_works_without_its_temporary_nodes);
    tcase_add_loop_test(tcase, a_server_boots_without_its_temporary_nodes, 0, 2);
    tcase_add_test(tcase, temporary_nodes_are_a_minority_however_many_they_are);
    tcase_add_test(tcase, a_voter_that_becomes_temporary_hands_over_its_vote);
    tcase_add_loop_test(tcase, the_last_permanent_node_stays_permanent, 0, 2);
    tcase_add_test(tcase, the_setting_regains_no_majority);
    tcase_add_test(tcase, the_setting_waits_for_the_upgrade);
    tcase_add_test(tcase, a_temporary_node_takes_over_and_gives_the_vote_back);
    suite_add_tcase(suite, tcase);
    SRunner *tests = srunner_create(suite);
    srunner_run_all(tests, CK_NORMAL);
    int failed_count = srunner_ntests_failed(tests);
    srunner_free(tests);
    return failed_count == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
