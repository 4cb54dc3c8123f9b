/* Tests a voter whose disk has lost votes, while it reaches too few others (proto/registers.md
 * 4.8). The simulator covers the cases in which they replace its votes. */
#include <check.h>
#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "shoal/durability.h"
#include "shoal/majority.h"
#include "shoal/problems.h"
#include "tests/unit/core/step/cluster.h"

static struct cluster c;

static void start(void)
{
    cluster_init(&c, 3, 1000);
    c.keeps_disks = true;
    for (size_t i = 0; i < 3; i++)
        cluster_start(&c, i);
    cluster_agree(&c, 10000);
    cluster_run(&c, 60000);
}

static void end(void)
{
    cluster_fini(&c);
}

/* Restarts peer 0 with the disk that a repair leaves if the register record `key` is damaged. */
static void lose_record(const char *key)
{
    struct peer *peer = &c.peers[0];
    size_t at = 0;
    cluster_kill(&c, 0);
    while (at < peer->disk_count && (peer->disk[at].table != EFFECT_TABLE_REGISTER ||
                                     !bytes_equal_string(bytes_of_buf(&peer->disk[at].key), key)))
        at++;
    ck_assert_uint_lt(at, peer->disk_count);
    buf_clear(&peer->disk[at].key);
    buf_append_text(&peer->disk[at].key, REGISTER_LOSS_KEY);
    cluster_start(&c, 0);
    cluster_run(&c, 30000);
}

static enum error_code submit(size_t peer, struct core_request request)
{
    request.id = ++c.requests;
    cluster_step(&c, peer, &(struct event){.kind = EVENT_REQUEST, .request = request});
    for (int i = 0; i < 10000 && cluster_response(&c, request.id) == NULL; i++)
        cluster_run(&c, 10);
    ck_assert_ptr_nonnull(cluster_response(&c, request.id));
    return cluster_response(&c, request.id)->code;
}

static enum error_code call(size_t peer, enum core_register_verb verb, const char *key,
                            const char *body)
{
    return submit(peer,
                  (struct core_request){.verb = CORE_REGISTER,
                                        .key = key,
                                        .body = bytes_of_string(body),
                                        .strong = &(struct core_register_request){.verb = verb}});
}

static enum error_code write_object(size_t peer)
{
    return submit(peer, (struct core_request){.verb = CORE_APPLY,
                                              .key = "configmaps/default/a",
                                              .body = bytes_of_string("{}"),
                                              .commit = CORE_COMMIT_COORDINATED});
}

static void isolate(bool is_cut)
{
    cluster_cut(&c, 0, 1, is_cut);
    cluster_cut(&c, 0, 2, is_cut);
}

START_TEST(a_node_that_has_lost_the_roster_has_no_majority)
{
    isolate(true);
    lose_record("r");
    ck_assert_int_eq(write_object(0), ERROR_UNAVAILABLE);
    if (_i == 0) {
        isolate(false);
        cluster_run(&c, 60000);
    } else {
        cluster_kill(&c, 1);
        cluster_kill(&c, 2);
        ck_assert_int_eq(call(0, CORE_ROSTER_RESET, "", "p1,p2"), ERROR_NONE);
    }
    ck_assert_int_eq(write_object(0), ERROR_NONE);
    ck_assert_int_eq(call(0, CORE_REGISTER_WRITE, "counter", "x"), ERROR_NONE);
    ck_assert_str_eq(core_problem(c.peers[0].core, "VoteSuspended").message, "");
}
END_TEST

START_TEST(the_advice_restores_a_majority_of_which_one_voter_is_gone)
{
    cluster_kill(&c, 2);
    lose_record("r");
    ck_assert_int_eq(call(1, CORE_REGISTER_WRITE, "counter", "x"), ERROR_UNAVAILABLE);
    const struct core_problem problem = core_problem(c.peers[0].core, "VoteSuspended");
    ck_assert_ptr_nonnull(strstr(problem.message, "and follow `shoal status` there"));
    cluster_kill(&c, 0);
    cluster_run(&c, 30000);
    ck_assert_int_eq(call(1, CORE_ROSTER_RESET, "", "p0,p2"), ERROR_NONE);
    cluster_start(&c, 0);
    cluster_run(&c, 60000);
    ck_assert_int_eq(call(0, CORE_REGISTER_WRITE, "counter", "x"), ERROR_NONE);
    ck_assert_str_eq(core_problem(c.peers[0].core, "VoteSuspended").message, "");
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("core/step/damage");
    TCase *tcase = tcase_create("all");
    tcase_set_timeout(tcase, 60);
    tcase_add_checked_fixture(tcase, start, end);
    tcase_add_loop_test(tcase, a_node_that_has_lost_the_roster_has_no_majority, 0, 2);
    tcase_add_test(tcase, the_advice_restores_a_majority_of_which_one_voter_is_gone);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
