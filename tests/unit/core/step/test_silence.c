/* Tests what nodes do, and do not do, while a peer is silent (docs/adr/0306). */
#include <check.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "model/pod/mirror.h"
#include "shoal/shutdown.h"
#include "tests/unit/core/step/silence_rig.h"

/* ---- The length of a wait */

static const struct {
    size_t nodes_count;
    const char *pod;
    uint64_t age_s, wait_s;
} waits[] = {
    {3, SMALL, 0, 60},
    {2, SMALL, 0, 60},
    {3, SMALL, 120, 124},
    {3, SMALL, 400, 300},
    {3, TOLERATES(10) SMALL, 120, 10},
    {3, TOLERATES(400) SMALL, 0, 400},
};

START_TEST(a_job_waits_for_its_age_or_its_toleration)
{
    start(waits[_i].nodes_count);
    apply_job(1, false, waits[_i].pod);
    run_s(waits[_i].age_s);
    const size_t home = runner_from(0);
    cluster_kill(&c, home);
    run_s(waits[_i].wait_s);
    EXPECT_PODS(1, 0);
    expect_why(home == 0, JOB, "the pod is replaced in ");
    run_s(7);
    EXPECT_PODS(2, 0);
}
END_TEST

START_TEST(a_node_that_returns_without_the_pod_ends_the_wait)
{
    start(3);
    apply_job(1, false, SMALL);
    const size_t home = runner_from(0);
    cluster_kill(&c, home);
    run_s(10);
    cluster_start(&c, home);
    run_s(8);
    EXPECT_PODS(2, 0);
}
END_TEST

START_TEST(the_explanation_of_a_pod_names_its_wait)
{
    start(3);
    apply_job(1, false, SMALL);
    const size_t home = runner_from(0);
    struct core *core = c.peers[home == 0].core;
    isolate(home, true);
    run_s(10);
    const struct wire_assignment *pod =
        store_assignment(core_store(core), c.peers[home].node, c.peers[home].pods[0].uid);
    json_auto_t *slots = core_explain(core, pod->slot.workload_uid, pod);
    ck_assert_ptr_nonnull(
        strstr(json_string_value(json_object_get(json_array_get(slots, 0), "next")), "the wait"));
}
END_TEST

START_TEST(a_gang_survives_silence_until_a_rank_exits)
{
    start(4);
    apply_job(2, true, WHOLE_NODE);
    const size_t first = runner_from(0), second = runner_from(first + 1);
    isolate(first, true);
    run_s(45);
    isolate(first, false);
    run_s(20);
    EXPECT_PODS(2, 0);
    cluster_kill(&c, first);
    run_s(10);
    report_pod(second, (struct core_pod){.state = WIRE_ASSIGNMENT_STATE_FAILED});
    run_s(8);
    EXPECT_PODS(4, 0);
}
END_TEST

START_TEST(a_spare_preempts_after_a_minute_and_only_with_half_of_the_nodes)
{
    const bool is_minority = _i == 4;
    start((size_t)_i);
    apply("priorityclasses.scheduling.k8s.io//high",
          "{apiVersion: scheduling.k8s.io/v1, kind: PriorityClass, metadata: {name: high}, value: "
          "100}");
    apply_deployment(1, "priorityClassName: high, " WHOLE_NODE);
    const size_t home = runner_from(0);
    apply_job(_i - 1, false, WHOLE_NODE);
    cut_switch(is_minority);
    cluster_kill(&c, home);
    run_s(60);
    EXPECT_PODS(c.peers_count, 0);
    expect_why(home == 0, DEPLOYMENT, is_minority ? "is replaced in " : "may preempt others in ");
    run_s(is_minority ? 100 : 7);
    EXPECT_PODS(c.peers_count + !is_minority, !is_minority);
}
END_TEST

START_TEST(a_spare_preempts_once_the_node_returns_without_the_pod)
{
    start(3);
    apply_deployment(1, "priorityClassName: system-cluster-critical, " WHOLE_NODE);
    const size_t home = runner_from(0);
    apply_job(2, false, WHOLE_NODE);
    cluster_kill(&c, home);
    run_s(10);
    c.peers[home].cordoned = true;
    cluster_start(&c, home);
    run_s(10);
    EXPECT_PODS(4, 1);
}
END_TEST

START_TEST(a_standalone_pod_outlasts_its_spare)
{
    start(3);
    apply("pods/default/p", "{apiVersion: v1, kind: Pod, metadata: {name: p}, spec: {" SMALL "}}");
    const size_t home = runner_from(0);
    isolate(home, true);
    run_s(45);
    isolate(home, false);
    run_s(20);
    EXPECT_PODS(2, 1);
    ck_assert_uint_eq(runner_from(0), home);
}
END_TEST

START_TEST(a_spare_that_may_not_preempt_yet_blocks_no_other_spare)
{
    start(2);
    apply("pods/default/p", "{apiVersion: v1, kind: Pod, metadata: {name: p}, spec: {"
                            "priorityClassName: system-cluster-critical, " WHOLE_NODE "}}");
    const size_t home = runner_from(0);
    apply_job(1, false, WHOLE_NODE);
    apply_deployment(2, "containers: [{name: c, image: i, resources: {requests: {cpu: 10m}}}]");
    cluster_kill(&c, home);
    run_s(8);
    EXPECT_PODS(5, 0);
}
END_TEST

static size_t count_stale(size_t observer)
{
    size_t count = 0;
    for (size_t i = 0; i < c.peers_count; i++)
        count +=
            store_assignment_is_stale(core_store(c.peers[observer].core), c.peers[i].node, 2000);
    return count;
}

static size_t stale_count;

static void expect_one_loss_at_most(const struct effects *effects)
{
    ck_assert_uint_le(count_stale(0), stale_count + 1);
    stale_count = count_stale(0);
}

START_TEST(a_busy_agent_handles_lost_nodes_later_and_one_at_a_time)
{
    start(5);
    c.peers[0].is_busy = true;
    const size_t before = stale_count = count_stale(0);
    cluster_kill(&c, 3);
    cluster_kill(&c, 4);
    run_s(10);
    ck_assert_uint_eq(count_stale(0), before);
    c.step_ended = expect_one_loss_at_most;
    c.peers[0].is_busy = false;
    cluster_run(&c, 2);
    ck_assert_uint_eq(stale_count, before + 2);
}
END_TEST

/* ---- Sides with fewer than half of the nodes */

START_TEST(a_lost_switch_starts_and_stops_nothing)
{
    start((size_t)_i);
    apply_deployment(2, SMALL);
    apply_job(2, _i % 2, SMALL);
    cut_switch(true);
    run_s(45);
    cut_switch(false);
    run_s(60);
    EXPECT_PODS(4, 0);
}
END_TEST

START_TEST(a_node_that_cannot_send_repeats_no_job)
{
    const size_t count = (size_t)_i;
    start(count);
    apply_job((int)count, false, TOLERATES(7) SMALL);
    const uint64_t started_count = c.peers[0].pods_started;
    for (size_t i = 1; i < count; i++)
        c.cut[0][i] = true;
    run_s(70);
    isolate(0, false);
    run_s(10);
    ck_assert_uint_eq(c.peers[0].pods_started, started_count);
}
END_TEST

START_TEST(the_survivors_of_a_mass_failure_heal_only_deployments)
{
    const size_t count = 3 + 2 * (size_t)_i, lost_count = count / 2 + 1;
    start(count);
    apply_deployment((int)count, SMALL);
    apply_job((int)count, false, SMALL);
    for (size_t i = 0; i < lost_count; i++)
        cluster_kill(&c, i);
    run_s(60);
    EXPECT_PODS(2 * count, 0);
    run_s(15);
    EXPECT_PODS(2 * count + lost_count, 0);
    run_s(300);
    EXPECT_PODS(2 * count + lost_count, 0);
}
END_TEST

/* Nobody removes the dead nodes, and the living ones take over their votes. */
START_TEST(nodes_that_died_long_ago_do_not_outnumber_the_voters)
{
    start(9);
    for (size_t i = 4; i < 9; i++) {
        cluster_kill(&c, i);
        run_s(320);
    }
    apply("cronjobs.batch/default/c",
          "{apiVersion: batch/v1, kind: CronJob, metadata: {name: c}, spec: {schedule: "
          "'* * * * *', jobTemplate: {spec: {template: {spec: {restartPolicy: Never, " SMALL
          "}}}}}}");
    run_s(60);
    EXPECT_PODS(1, 0);
    cut_switch(true);
    run_s(1000);
    EXPECT_PODS(1, 0);
}
END_TEST

START_TEST(a_wait_runs_only_with_the_majority)
{
    start(3);
    apply_job(1, false, SMALL);
    cut_switch(true);
    cluster_kill(&c, runner_from(0));
    run_s(100);
    cut_switch(false);
    run_s(60);
    EXPECT_PODS(1, 0);
    run_s(10);
    EXPECT_PODS(2, 0);
}
END_TEST

START_TEST(a_run_that_is_due_during_an_outage_starts_once)
{
    start(3);
    apply_cronjob();
    cut_switch(true);
    run_s(45);
    EXPECT_PODS(0, 0);
    cut_switch(false);
    run_s(30);
    EXPECT_PODS(1, 0);
}
END_TEST

START_TEST(a_minority_runs_a_job_that_was_submitted_to_it)
{
    start(3);
    isolate(0, true);
    run_s(20);
    apply_job(1, false, SMALL);
    EXPECT_PODS(1, 0);
}
END_TEST

/* ---- Returning nodes */

enum fate { KEEPS_RUNNING, CRASHES, RESTARTS, FATES_COUNT };

START_TEST(the_pod_that_has_really_run_longest_stays)
{
    start(3);
    apply_deployment(1, SMALL);
    const size_t home = runner_from(0);
    report_running(home);
    run_s(1);
    isolate(home, true);
    run_s(15);
    const size_t spare = runner_from(runner_from(0) == home ? home + 1 : 0);
    report_running(spare);
    run_s(1);
    if (_i == CRASHES)
        report_pod(home, (struct core_pod){.state = WIRE_ASSIGNMENT_STATE_RUNNING});
    else if (_i == RESTARTS)
        report_running(home);
    run_s(25);
    isolate(home, false);
    run_s(20);
    EXPECT_PODS(2, 1);
    ck_assert_uint_eq(runner_from(0), _i == KEEPS_RUNNING ? home : spare);
}
END_TEST

/* ---- Outdated views */

START_TEST(a_paused_agent_repeats_no_scheduled_run)
{
    start(3);
    apply_cronjob();
    c.peers[_i].is_paused = true;
    run_s(45);
    EXPECT_PODS(1, 0);
    isolate((size_t)_i, true); /* The first responses are slow. */
    c.peers[_i].is_paused = false;
    run_s(2);
    isolate((size_t)_i, false);
    run_s(30);
    EXPECT_PODS(1, 0);
}
END_TEST

/* A laptop loses its network before it sleeps. */
START_TEST(a_pause_does_not_count_toward_a_wait)
{
    start(2);
    apply_job(1, false, SMALL);
    const size_t sleeper = 1 - runner_from(0);
    isolate(sleeper, true);
    run_s(10);
    c.peers[sleeper].is_paused = true;
    run_s(100);
    c.peers[sleeper].is_paused = false;
    run_s(5);
    isolate(sleeper, false);
    run_s(20);
    EXPECT_PODS(1, 0);
}
END_TEST

START_TEST(two_halves_start_a_scheduled_run_once)
{
    const size_t count = 2 * (size_t)_i;
    start(count);
    apply_cronjob();
    for (size_t i = 0; i < count * count; i++)
        c.cut[i / count][i % count] = (i / count + i % count) % 2 == 1;
    run_s(45);
    EXPECT_PODS(1, 0);
    cut_switch(false);
    run_s(30);
    EXPECT_PODS(1, 0);
}
END_TEST

START_TEST(either_of_two_nodes_takes_over_the_schedule)
{
    start(2);
    apply_cronjob();
    cluster_kill(&c, (size_t)_i);
    run_s(70);
    EXPECT_PODS(1, 0);
}
END_TEST

enum outage { BEGAN_BEFORE, BEGINS_AT_FIRST_CONTACT, OF_TCP, OUTAGES_COUNT };

/* The assignments of other nodes are not on disk. */
START_TEST(an_agent_that_restarts_during_an_outage_repeats_no_job)
{
    const enum outage outage = (enum outage)(_i % OUTAGES_COUNT);
    keeps_disks = true;
    start(2 + (size_t)_i / OUTAGES_COUNT);
    apply_job(1, false, SMALL);
    const size_t other = runner_from(0) == 0;
    cluster_kill(&c, other);
    isolate(other, outage == BEGAN_BEFORE);
    c.peers[other].blocks_tcp = outage != BEGAN_BEFORE;
    run_s(1);
    cluster_start(&c, other);
    cluster_run(&c, 500);
    isolate(other, outage != OF_TCP);
    run_s(45);
    isolate(other, false);
    c.peers[other].blocks_tcp = false;
    run_s(40);
    EXPECT_PODS(1, 0);
}
END_TEST

START_TEST(a_new_node_takes_the_job_of_a_node_that_died_long_ago)
{
    start(3);
    apply_job(3, false, WHOLE_NODE);
    run_s(300);
    cluster_kill(&c, 2);
    run_s(400);
    add_node();
    run_s(10);
    EXPECT_PODS(4, 0);
}
END_TEST

/* With `_i`, the peer that reports the death was a minority for most of the time. */
START_TEST(a_new_node_continues_the_wait_of_its_peers)
{
    start(3);
    apply_job(3, false, TOLERATES(100) WHOLE_NODE);
    cut_switch(_i);
    cluster_kill(&c, 2);
    run_s(_i ? 200 : 0);
    cut_switch(false);
    run_s(50);
    add_node();
    run_s(45);
    EXPECT_PODS(3, 0);
    run_s(15);
    EXPECT_PODS(4, 0);
}
END_TEST

/* ---- Leases (docs/adr/0307) */

/* Of four nodes, the last replaces the dead voter shortly before the longest leases expire. */
static const struct {
    const char *pod;
    uint64_t age_s, outage_s, lease_s;
} leases[] = {
    {SMALL, 0, 45, 60},
    {SMALL, 300, 240, 300},
    {TOLERATES(0) SMALL, 300, 5, 15},
    {TOLERATES(400) SMALL, 0, 380, 400},
};

START_TEST(a_lease_outlasts_a_lost_switch_and_expires_with_the_wait)
{
    start(4);
    apply_statefulset(leases[_i].pod);
    run_s(leases[_i].age_s);
    cut_switch(true);
    run_s(leases[_i].outage_s);
    cut_switch(false);
    run_s(12);
    EXPECT_PODS(1, 0);
    isolate(runner_from(0), true);
    run_s(leases[_i].lease_s - 2);
    EXPECT_PODS(1, 1);
    run_s(12);
    EXPECT_PODS(2, 1);
}
END_TEST

/* The first releases reach no voter. */
START_TEST(a_deleted_pod_keeps_its_lease_until_its_node_releases_it)
{
    start(3);
    apply_statefulset(SMALL);
    run_s(300);
    const size_t runner = runner_from(0);
    isolate(runner, true);
    run_s(10);
    cluster_write(&c, runner == 0, CORE_DELETE, "pods/default/s-0", "", CORE_ACK_LOCAL, 0);
    run_s(100);
    EXPECT_PODS(1, 0);
    cluster_write(&c, runner, CORE_DELETE, "pods/default/s-0", "", CORE_ACK_LOCAL, 0);
    run_s(30);
    EXPECT_PODS(1, 1);
    isolate(runner, false);
    run_s(15);
    EXPECT_PODS(2, 1);
}
END_TEST

START_TEST(a_node_releases_its_leases_before_it_shuts_down)
{
    start(3);
    apply_statefulset(SMALL);
    const size_t runner = runner_from(0);
    for (size_t i = 0; i < 3; i++)
        c.peers[i].disk_extra_ms = 200;
    cluster_step(&c, runner, &(struct event){.kind = EVENT_SHUTDOWN});
    while (!core_shutdown_is_done(c.peers[runner].core))
        cluster_run(&c, 1);
    cluster_kill(&c, runner);
    run_s(10);
    EXPECT_PODS(2, 1);
}
END_TEST

static void apply_parallel_cronjob(void)
{
    apply("cronjobs.batch/default/c",
          "{apiVersion: batch/v1, kind: CronJob, metadata: {name: c}, spec: {schedule: '* * * * "
          "*', concurrencyPolicy: Forbid, jobTemplate: {spec: {completions: 3, parallelism: 3, "
          "template: {spec: {restartPolicy: Never, " WHOLE_NODE "}}}}}}");
}

START_TEST(a_shared_lease_does_not_delay_a_shutdown)
{
    start(3);
    apply_parallel_cronjob();
    run_s(30);
    EXPECT_PODS(3, 0);
    cluster_step(&c, 1, &(struct event){.kind = EVENT_SHUTDOWN});
    run_s(5);
    ck_assert(core_shutdown_is_done(c.peers[1].core));
}
END_TEST

START_TEST(a_finished_run_frees_the_lease_that_its_pods_shared)
{
    start(3);
    apply_parallel_cronjob();
    run_s(400);
    cut_switch(true);
    run_s(240);
    cut_switch(false);
    run_s(15);
    EXPECT_PODS(3, 0);
    for (size_t i = 0; i < 3; i++)
        report_pod(i, (struct core_pod){.state = WIRE_ASSIGNMENT_STATE_SUCCEEDED});
    run_s(65);
    for (size_t i = 0; i < 3; i++)
        ck_assert_uint_eq(c.peers[i].pods_started, 2);
}
END_TEST

static size_t deadlines_count;

static void count_deadlines(const struct effects *effects)
{
    for (size_t i = 0; i < effects->count; i++)
        deadlines_count += effects->items[i].kind == EFFECT_POD_UNTIL;
}

#define POD_ON_FIRST_NODE(metadata)                                                                \
    "{apiVersion: v1, kind: Pod, metadata: {name: s-0" metadata "}, spec: {nodeName: p0, " SMALL   \
    "}}"

/* If the agent hangs before a majority has granted the lease, only the shim can stop the pod. */
START_TEST(a_running_pod_gets_a_deadline_as_soon_as_it_needs_a_lease)
{
    start(3);
    c.step_ended = count_deadlines;
    deadlines_count = 0;
    apply("pods/default/s-0", POD_ON_FIRST_NODE(""));
    report_running(0);
    isolate(0, true);
    run_s(10);
    ck_assert_uint_eq(deadlines_count, 0);
    apply("pods/default/s-0",
          POD_ON_FIRST_NODE(", annotations: {" MODEL_ANNOTATION_LEASED_NAME ": 'true'}"));
    EXPECT_PODS(1, 0);
    ck_assert_uint_eq(deadlines_count, 1);
}
END_TEST

START_TEST(a_pod_gets_a_deadline_when_a_second_node_joins)
{
    start(1);
    c.step_ended = count_deadlines;
    deadlines_count = 0;
    apply_statefulset(SMALL);
    c.now_ms += 900000; /* The agent hangs. */
    run_s(10);
    ck_assert_uint_eq(deadlines_count, 0);
    add_node();
    run_s(2);
    ck_assert_uint_gt(deadlines_count, 0);
    EXPECT_PODS(1, 0);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("silence");
    TCase *tcase = tcase_create("silence");
    tcase_set_timeout(tcase, 120);
    tcase_add_checked_fixture(tcase, NULL, tear_down);
    tcase_add_loop_test(tcase, a_job_waits_for_its_age_or_its_toleration, 0,
                        (int)ARRAY_LENGTH(waits));
    tcase_add_test(tcase, a_node_that_returns_without_the_pod_ends_the_wait);
    tcase_add_test(tcase, the_explanation_of_a_pod_names_its_wait);
    tcase_add_test(tcase, a_gang_survives_silence_until_a_rank_exits);
    tcase_add_loop_test(tcase, a_spare_preempts_after_a_minute_and_only_with_half_of_the_nodes, 2,
                        5);
    tcase_add_test(tcase, a_spare_preempts_once_the_node_returns_without_the_pod);
    tcase_add_test(tcase, a_standalone_pod_outlasts_its_spare);
    tcase_add_test(tcase, a_busy_agent_handles_lost_nodes_later_and_one_at_a_time);
    tcase_add_test(tcase, a_spare_that_may_not_preempt_yet_blocks_no_other_spare);
    tcase_add_loop_test(tcase, a_lost_switch_starts_and_stops_nothing, 3, 9);
    tcase_add_loop_test(tcase, a_node_that_cannot_send_repeats_no_job, 3, 9);
    tcase_add_loop_test(tcase, the_survivors_of_a_mass_failure_heal_only_deployments, 0, 2);
    tcase_add_test(tcase, nodes_that_died_long_ago_do_not_outnumber_the_voters);
    tcase_add_test(tcase, a_wait_runs_only_with_the_majority);
    tcase_add_test(tcase, a_run_that_is_due_during_an_outage_starts_once);
    tcase_add_test(tcase, a_minority_runs_a_job_that_was_submitted_to_it);
    tcase_add_loop_test(tcase, the_pod_that_has_really_run_longest_stays, 0, FATES_COUNT);
    tcase_add_loop_test(tcase, a_lease_outlasts_a_lost_switch_and_expires_with_the_wait, 0,
                        (int)ARRAY_LENGTH(leases));
    tcase_add_test(tcase, a_deleted_pod_keeps_its_lease_until_its_node_releases_it);
    tcase_add_test(tcase, a_running_pod_gets_a_deadline_as_soon_as_it_needs_a_lease);
    tcase_add_test(tcase, a_pod_gets_a_deadline_when_a_second_node_joins);
    tcase_add_test(tcase, a_node_releases_its_leases_before_it_shuts_down);
    tcase_add_test(tcase, a_shared_lease_does_not_delay_a_shutdown);
    tcase_add_test(tcase, a_finished_run_frees_the_lease_that_its_pods_shared);
    suite_add_tcase(suite, tcase);
    tcase = tcase_create("views");
    tcase_set_timeout(tcase, 120);
    tcase_add_checked_fixture(tcase, NULL, tear_down);
    tcase_add_loop_test(tcase, a_paused_agent_repeats_no_scheduled_run, 0, 3);
    tcase_add_test(tcase, a_pause_does_not_count_toward_a_wait);
    tcase_add_loop_test(tcase, two_halves_start_a_scheduled_run_once, 1, 3);
    tcase_add_loop_test(tcase, either_of_two_nodes_takes_over_the_schedule, 0, 2);
    tcase_add_loop_test(tcase, an_agent_that_restarts_during_an_outage_repeats_no_job, 0,
                        2 * OUTAGES_COUNT);
    tcase_add_test(tcase, a_new_node_takes_the_job_of_a_node_that_died_long_ago);
    tcase_add_loop_test(tcase, a_new_node_continues_the_wait_of_its_peers, 0, 2);
    suite_add_tcase(suite, tcase);
    SRunner *tests = srunner_create(suite);
    srunner_run_all(tests, CK_NORMAL);
    int failed_count = srunner_ntests_failed(tests);
    srunner_free(tests);
    return failed_count == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
