/* proto/registers.md 4.7: a node hands its vote over before it leaves. */
#include <check.h>
#include <stdlib.h>
#include <string.h>

#include "cluster.h"
#include "shoal/volume_moves.h"

static struct cluster c;

static void start(size_t count)
{
    cluster_init(&c, count, 1000);
    for (size_t i = 0; i < count; i++)
        cluster_start(&c, i);
    (void)cluster_agree(&c, 10000);
    cluster_run(&c, 60000);
}

static void end(void)
{
    cluster_fini(&c);
}

static uint64_t submit(size_t peer, struct brain_request request)
{
    request.id = ++c.requests;
    cluster_step(&c, peer, &(struct event){.kind = EVENT_REQUEST, .request = request});
    return request.id;
}

static const struct answer *await(uint64_t request)
{
    for (int i = 0; i < 10000 && cluster_answer(&c, request) == NULL; i++)
        cluster_run(&c, 10);
    ck_assert_ptr_nonnull(cluster_answer(&c, request));
    return cluster_answer(&c, request);
}

/* Succeeds only if the register has had exactly `sequence` writes. */
static enum error_code write_after(size_t peer, uint64_t sequence)
{
    const struct brain_register_request write = {
        .verb = BRAIN_REGISTER_WRITE, .check_sequence = true, .sequence = sequence};
    return await(submit(peer, (struct brain_request){.verb = BRAIN_REGISTER,
                                                     .key = "counter",
                                                     .body = {(const uint8_t *)"x", 1},
                                                     .strong = &write}))
        ->code;
}

static uint64_t begin_leaving(size_t peer, bool force)
{
    return submit(
        peer, (struct brain_request){.verb = BRAIN_LEAVE, .ack_timeout_ms = 10000, .force = force});
}

static void expect_gone(size_t peer, uint64_t request)
{
    const struct answer *answer = await(request);
    ck_assert_msg(answer->code == ERROR_NONE, "%s", answer->text);
    cluster_kill(&c, peer);
}

/* Every order of three nodes, with no pause in between. */
START_TEST(a_cluster_shrinks_to_one_node)
{
    size_t first = (size_t)_i / 2, second = (first + 1 + (size_t)_i % 2) % 3;
    size_t last = 3 - first - second;
    start(3);
    ck_assert_int_eq(write_after(first, 0), ERROR_NONE);
    expect_gone(first, begin_leaving(first, false));
    expect_gone(second, begin_leaving(second, false));
    ck_assert_int_eq(write_after(last, 1), ERROR_NONE);
    expect_gone(last, begin_leaving(last, false));
}
END_TEST

START_TEST(a_majority_leaves_at_once)
{
    size_t last = (size_t)_i, a = (last + 1) % 3, b = (last + 2) % 3;
    start(3);
    ck_assert_int_eq(write_after(a, 0), ERROR_NONE);
    uint64_t request = begin_leaving(a, false);
    expect_gone(b, begin_leaving(b, false));
    expect_gone(a, request);
    ck_assert_int_eq(write_after(last, 1), ERROR_NONE);
}
END_TEST

static size_t taints_of(size_t peer)
{
    struct brain_member member;
    ck_assert(brain_member(c.peers[peer].brain, c.peers[peer].node, &member));
    return member.record->taints_count;
}

/* With `_i`, the other node is known to be down; without, it has only just failed. */
START_TEST(the_only_voter_stays_if_nobody_can_take_over)
{
    start(2);
    size_t voter = brain_is_voter(c.peers[0].brain) ? 0 : 1;
    cluster_kill(&c, 1 - voter);
    cluster_run(&c, _i ? 30000 : 0);
    const struct answer *answer = await(begin_leaving(voter, false));
    ck_assert_int_eq(answer->code, ERROR_UNAVAILABLE);
    ck_assert_ptr_nonnull(strstr(answer->text, "cannot hand over its vote"));
    ck_assert_uint_eq(taints_of(voter), 0);
    cluster_run(&c, 70000);
    ck_assert_int_eq(write_after(voter, 0), ERROR_NONE);
    expect_gone(voter, begin_leaving(voter, true));
}
END_TEST

START_TEST(a_node_without_a_vote_needs_no_majority)
{
    start(2);
    size_t voter = brain_is_voter(c.peers[0].brain) ? 0 : 1;
    cluster_kill(&c, voter);
    expect_gone(1 - voter, begin_leaving(1 - voter, false));
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("brain leaving");
    TCase *tcase = tcase_create("all");
    tcase_set_timeout(tcase, 60);
    tcase_add_checked_fixture(tcase, NULL, end);
    tcase_add_loop_test(tcase, a_cluster_shrinks_to_one_node, 0, 6);
    tcase_add_loop_test(tcase, a_majority_leaves_at_once, 0, 3);
    tcase_add_loop_test(tcase, the_only_voter_stays_if_nobody_can_take_over, 0, 2);
    tcase_add_test(tcase, a_node_without_a_vote_needs_no_majority);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
