/* Tests that a node with a wrong clock uses the cluster's time and reports the problem
 * (proto/state.md 2). */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/text.h"
#include "tests/unit/core/existing_object.h"
#include "tests/unit/core/step/cluster.h"

#define KEY     "configmaps/default/x"
#define DAY_MS  INT64_C(86400000)
#define YEAR_MS (365 * DAY_MS)

static struct cluster c;

static void start(size_t count, uint64_t start_ms)
{
    cluster_init(&c, count, start_ms);
}

static void join_all(void)
{
    for (size_t i = 0; i < c.peers_count; i++)
        cluster_start(&c, i);
    cluster_agree(&c, 10000);
    cluster_run(&c, 8000); /* Let the nodes sample enough peer clocks. */
}

static void end(void)
{
    cluster_fini(&c);
}

static const struct response *write_at(size_t peer)
{
    uint64_t request = cluster_write(&c, peer, CORE_APPLY, KEY, "{}", CORE_ACK_LOCAL, 0);
    cluster_run(&c, 10);
    ck_assert_ptr_nonnull(cluster_response(&c, request));
    return cluster_response(&c, request);
}

static struct core_clocks clocks_of(size_t peer)
{
    struct core_clocks clocks;
    core_clocks(c.peers[peer].core, &clocks);
    return clocks;
}

/* Returns the offset of the peer's effective time from the true time. */
static int64_t error_ms(size_t peer)
{
    return clocks_of(peer).base_ms - (int64_t)WALL_0;
}

static void expect_time(size_t peer, int64_t expected_ms)
{
    ck_assert_msg(llabs(error_ms(peer) - expected_ms) <= 10, "p%zu is %lld ms off, not %lld", peer,
                  (long long)error_ms(peer), (long long)expected_ms);
}

/* Returns the first problem of `peer` as `observer` sees it, or "" if there is none. */
static const char *problem(size_t observer, size_t peer)
{
    static char text[512];
    ck_assert_ptr_nonnull(core_member_record(c.peers[observer].core, c.peers[peer].node));
    const struct core_member_details member =
        core_member_details(c.peers[observer].core, c.peers[peer].node);
    if (member.problems_count == 0)
        return "";
    const struct wire_problem *first = &member.problems[0];
    TEXT_FORMAT(text, "%.*s: %.*s", (int)first->reason.size_bytes, (const char *)first->reason.data,
                (int)first->message.size_bytes, (const char *)first->message.data);
    return text;
}

static const struct {
    size_t nodes;
    int64_t error_ms;
    const char *report;
} errors[] = {
    {4, 3000, "3 seconds ahead of"}, {3, -3 * 3600000, "3 hours behind"},
    {3, YEAR_MS, "365 days ahead"},  {3, -(int64_t)WALL_0, "days behind"},
    {2, YEAR_MS, "365 days ahead"},  {2, -YEAR_MS, "365 days behind"},
    {2, 65 * YEAR_MS, "days ahead"}, {2, 300 * YEAR_MS, "days ahead"},
};

/* In even iterations the clock changes while the node runs. In odd iterations the node starts with
 * it. */
START_TEST(a_wrong_clock_is_overridden_and_reported_until_corrected)
{
    size_t row = (size_t)_i / 2;
    start(errors[row].nodes, 1000);
    join_all();
    c.peers[1].wall_ahead_ms = errors[row].error_ms;
    if (_i % 2 == 1) {
        cluster_kill(&c, 1);
        cluster_start(&c, 1);
        cluster_agree(&c, 10000);
        cluster_run(&c, 1000); /* Without a disk, the node synchronizes first. */
    }
    ck_assert_int_eq(write_at(1)->code, ERROR_NONE);
    ck_assert_uint_le(core_hlc(c.peers[1].core) >> 16, WALL_0 + c.now_ms + 10);
    cluster_run(&c, 30000);
    for (size_t i = 0; i < c.peers_count; i++)
        expect_time(i, 0);
    ck_assert(cluster_has(&c, 0, KEY));
    ck_assert_msg(strstr(problem(0, 1), errors[row].report) != NULL, "%s", problem(0, 1));
    ck_assert_str_eq(problem(1, 0), "");
    c.peers[1].wall_ahead_ms = 0;
    cluster_run(&c, 2000);
    ck_assert_str_eq(problem(0, 1), "");
}
END_TEST

START_TEST(clocks_that_jump_one_after_the_other_are_followed)
{
    start((size_t)_i, 1000);
    join_all();
    for (size_t i = 0; i < c.peers_count; i++) {
        c.peers[i].wall_ahead_ms = 3 * DAY_MS;
        ck_assert_int_eq(write_at(i)->code, ERROR_NONE);
        cluster_run(&c, 200);
    }
    cluster_run(&c, 1500);
    for (size_t i = 0; i < c.peers_count; i++) {
        expect_time(i, 3 * DAY_MS);
        ck_assert_str_eq(problem(0, i), "");
    }
}
END_TEST

/* The clocks were wrong together, and are then corrected by hand, so that no two of them agree. */
START_TEST(clocks_that_are_corrected_imprecisely_are_followed)
{
    const bool was_behind = _i % 2 == 0;
    start(2 + (size_t)_i / 2, 1000);
    join_all();
    for (size_t i = 0; i < c.peers_count; i++)
        c.peers[i].wall_ahead_ms = was_behind ? -300000 : 300000;
    cluster_run(&c, 10000);
    for (size_t i = 0; i < c.peers_count; i++)
        c.peers[i].wall_ahead_ms = 2000 * (int64_t)i;
    cluster_run(&c, 15000);
    for (size_t i = 0; i < c.peers_count; i++) {
        ck_assert_int_ge(error_ms(i), -10);
        ck_assert_int_le(error_ms(i), c.peers[c.peers_count - 1].wall_ahead_ms + 10);
        expect_time(i, error_ms(0));
    }
}
END_TEST

START_TEST(one_correct_clock_keeps_the_time_if_the_others_disagree)
{
    start((size_t)_i, 1000);
    join_all();
    for (size_t i = 1; i < c.peers_count; i++)
        c.peers[i].wall_ahead_ms = (int64_t)i * DAY_MS;
    for (int step = 0; step < 1500; step++) {
        cluster_run(&c, 10);
        for (size_t i = 0; i < c.peers_count; i++)
            expect_time(i, 0);
    }
}
END_TEST

START_TEST(a_jump_of_days_is_followed_when_the_only_peer_is_off)
{
    start(2, 1000);
    join_all();
    cluster_kill(&c, 1);
    c.peers[0].wall_ahead_ms = 2 * DAY_MS;
    ck_assert_int_eq(write_at(0)->code, ERROR_NONE);
    cluster_run(&c, 7000);
    expect_time(0, 2 * DAY_MS);
}
END_TEST

START_TEST(a_lone_node_accepts_a_jump_of_years_only_if_it_persists)
{
    start(1, 1000);
    join_all();
    c.peers[0].wall_ahead_ms = YEAR_MS;
    cluster_run(&c, 10000);
    expect_time(0, 0);
    cluster_run(&c, 10000);
    expect_time(0, YEAR_MS);
    ck_assert_int_eq(write_at(0)->code, ERROR_NONE);
    c.peers[0].wall_ahead_ms = 0;
    cluster_write(&c, 0, CORE_APPLY, KEY "2", "{}", CORE_ACK_LOCAL, 0);
    struct store_object object = existing_object(c.peers[0].core, KEY "2");
    ck_assert_uint_eq(object.created_wall_ms, WALL_0 + c.now_ms);
    static const char claim[] = "persistentvolumeclaims/default/data";
    cluster_write(&c, 0, CORE_APPLY, claim, "{}", CORE_ACK_LOCAL, 0);
    object = existing_object(c.peers[0].core, claim);
    ck_assert_uint_eq(object.created_wall_ms, object.version.hlc >> 16);
}
END_TEST

START_TEST(a_refuted_clock_is_not_trusted_when_the_peers_are_gone)
{
    start(2, 1000);
    join_all();
    c.peers[1].wall_ahead_ms = 2 * DAY_MS;
    cluster_run(&c, 1000);
    cluster_kill(&c, 0);
    cluster_run(&c, 60000);
    expect_time(1, 0);
}
END_TEST

START_TEST(a_lone_node_reports_a_clock_that_was_never_set)
{
    start(1, 1000);
    c.peers[0].wall_ahead_ms = -(int64_t)WALL_0;
    join_all();
    ck_assert_int_eq(write_at(0)->code, ERROR_NONE);
    ck_assert_ptr_nonnull(strstr(problem(0, 0), "ClockNotSet"));
    c.peers[0].wall_ahead_ms = 0;
    cluster_run(&c, 1000);
    expect_time(0, 0);
    ck_assert_str_eq(problem(0, 0), "");
}
END_TEST

START_TEST(small_differences_are_tolerated)
{
    start(3, 1000);
    c.peers[1].wall_ahead_ms = 480;
    join_all();
    expect_time(1, 480);
    ck_assert_str_eq(problem(0, 1), "");
}
END_TEST

/* After the clock is set back an hour, later writes are still newer than earlier ones. */
START_TEST(a_clock_set_back_keeps_the_order)
{
    start(3, 1000);
    join_all();
    ck_assert_int_eq(write_at(0)->code, ERROR_NONE);
    uint64_t before = core_hlc(c.peers[0].core);
    c.peers[0].wall_ahead_ms = -3600000;
    cluster_run(&c, 100);
    uint64_t request = cluster_write(&c, 0, CORE_APPLY, KEY, "{\"a\":1}", CORE_ACK_ALL, 0);
    cluster_run(&c, 1000);
    ck_assert_int_eq(cluster_response(&c, request)->code, ERROR_NONE);
    ck_assert_uint_gt(core_hlc(c.peers[0].core), before);
    struct store_object object = existing_object(c.peers[1].core, KEY);
    ck_assert_uint_eq(object.body.size_bytes, 7);
}
END_TEST

/* The nodes have been up for a year. */
START_TEST(a_year_of_uptime)
{
    start(3, UINT64_C(366) * 86400000);
    join_all();
    for (size_t i = 0; i < 3; i++)
        ck_assert_int_eq(write_at(i)->code, ERROR_NONE);
    ck_assert_uint_ge(clocks_of(0).peers_count, 2);
}
END_TEST

static void tell_version(size_t peer, uint64_t ahead_ms)
{
    struct buf payload = BUF_INIT;
    struct wire_object object = {
        .key = {(const uint8_t *)KEY, strlen(KEY)},
        .version = {.hlc = (WALL_0 + c.now_ms + ahead_ms) << 16, .node = 0x7777},
        .uid = {1},
        .generation = 1,
        .body = {(const uint8_t *)"{}", 2},
    };
    wire_put_object(&payload, &object);
    cluster_step(&c, peer,
                 &(struct event){.kind = EVENT_STREAM,
                                 .node = 0x1001,
                                 .address = {.ip = {[15] = 2}, .port = 7600},
                                 .payload = {payload.data, payload.size_bytes}});
    buf_fini(&payload);
}

START_TEST(versions_from_the_future_are_accepted_up_to_a_limit)
{
    start(1, 1000);
    cluster_start(&c, 0);
    cluster_run(&c, 100);
    tell_version(0, 150 * YEAR_MS);
    ck_assert(!cluster_has(&c, 0, KEY));
    ck_assert_uint_eq(clocks_of(0).versions_rejected, 1);
    ck_assert_uint_eq(clocks_of(0).last_writer, 0x7777);
    tell_version(0, 3000);
    ck_assert(cluster_has(&c, 0, KEY));
    ck_assert_uint_eq(clocks_of(0).versions_ahead, 1);
    ck_assert_uint_eq(clocks_of(0).last_ahead_ms, 3000);
    tell_version(0, YEAR_MS);
    ck_assert_uint_eq(clocks_of(0).versions_rejected, 1);
    ck_assert_int_eq(write_at(0)->code, ERROR_NONE); /* An identical body needs no write. */
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("core/step/clocks");
    TCase *tcase = tcase_create("clocks");
    tcase_set_timeout(tcase, 60);
    tcase_add_checked_fixture(tcase, NULL, end);
    tcase_add_loop_test(tcase, a_wrong_clock_is_overridden_and_reported_until_corrected, 0,
                        2 * ARRAY_LENGTH(errors));
    tcase_add_loop_test(tcase, clocks_that_jump_one_after_the_other_are_followed, 1, 6);
    tcase_add_loop_test(tcase, clocks_that_are_corrected_imprecisely_are_followed, 0, 8);
    tcase_add_loop_test(tcase, one_correct_clock_keeps_the_time_if_the_others_disagree, 3, 6);
    tcase_add_test(tcase, a_jump_of_days_is_followed_when_the_only_peer_is_off);
    tcase_add_test(tcase, a_lone_node_accepts_a_jump_of_years_only_if_it_persists);
    tcase_add_test(tcase, a_refuted_clock_is_not_trusted_when_the_peers_are_gone);
    tcase_add_test(tcase, a_lone_node_reports_a_clock_that_was_never_set);
    tcase_add_test(tcase, small_differences_are_tolerated);
    tcase_add_test(tcase, a_clock_set_back_keeps_the_order);
    tcase_add_test(tcase, a_year_of_uptime);
    tcase_add_test(tcase, versions_from_the_future_are_accepted_up_to_a_limit);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed_count = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed_count == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
