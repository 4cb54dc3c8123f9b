/* Tests a voter whose disk has lost votes or objects, while it reaches too few others
 * (proto/registers.md 4.8). The simulator covers the cases in which they replace its votes. */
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

/* Restarts peer 0 with the disk that a repair leaves if a register record is damaged. */
static void lose_record(const char *key_prefix)
{
    struct peer *peer = &c.peers[0];
    size_t at = 0;
    cluster_kill(&c, 0);
    while (at < peer->disk_count &&
           (peer->disk[at].table != EFFECT_TABLE_REGISTER ||
            peer->disk[at].payload.size_bytes == 0 ||
            !bytes_have_prefix(bytes_of_buf(&peer->disk[at].key), key_prefix)))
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
    ck_assert_int_eq(core_problem(c.peers[0].core, "VotesLost").message[0], '\0');
}
END_TEST

/* The damaged voter keeps running. It has lost the roster, or only the record of a register. */
START_TEST(one_takeover_replaces_a_damaged_voter_and_one_that_is_gone)
{
    buf_auto_t names = BUF_INIT;
    const size_t taker = (size_t)_i % 2;
    ck_assert_int_eq(call(1, CORE_REGISTER_WRITE, "counter", "w"), ERROR_NONE);
    cluster_kill(&c, 2);
    lose_record(_i < 2 ? "r" : "k");
    ck_assert_int_eq(call(1, CORE_REGISTER_WRITE, "counter", "x"), ERROR_UNAVAILABLE);
    ck_assert_ptr_nonnull(
        strstr(core_problem(c.peers[taker].core, "NoMajority").message, "`shoal node remove p2`"));
    ck_assert(core_needs_takeover(c.peers[taker].core, &names));
    ck_assert_int_ne(call(taker, CORE_ROSTER_RESET, "", ""), ERROR_NONE);
    ck_assert_int_eq(call(taker, CORE_ROSTER_RESET, "", buf_text(&names)), ERROR_NONE);
    cluster_run(&c, 60000);
    for (size_t peer = 0; peer < 2; peer++)
        ck_assert_int_eq(call(peer, CORE_REGISTER_WRITE, "counter", "x"), ERROR_NONE);
    ck_assert_int_eq(write_object(0), ERROR_NONE);
    ck_assert_int_eq(core_problem(c.peers[0].core, "VotesLost").message[0], '\0');
}
END_TEST

static void restore_mark(struct core *core, const char *key, const char *value)
{
    ck_assert_int_eq(core_restore(core, EFFECT_TABLE_META, bytes_of_string(key),
                                  bytes_of_string(value), &ERROR_INIT),
                     0);
}

static const char *loss_mark;

static void mark_lost_objects(struct core *core)
{
    restore_mark(core, CORE_UNSYNCHRONIZED_KEY, "1");
    restore_mark(core, CORE_LOST_OBJECTS_KEY, loss_mark);
}

static void lose_objects(size_t peer, const char *mark)
{
    cluster_kill(&c, peer);
    loss_mark = mark;
    c.watched = peer;
    c.restores = mark_lost_objects;
    cluster_start(&c, peer);
    c.restores = NULL;
}

/* Only peer 2 has the object. Peer 0 hears from peer 1 at once, and from peer 2 a little later. */
START_TEST(an_outdated_peer_does_not_end_the_join)
{
    cluster_cut(&c, 0, 2, true);
    cluster_cut(&c, 1, 2, true);
    (void)cluster_write(&c, 2, CORE_APPLY, "configmaps/default/late", "{}", CORE_ACK_LOCAL, 0);
    lose_objects(0, "1");
    for (int ms = 0; core_awaits_lost_objects(c.peers[0].core); ms += 10) {
        ck_assert_int_lt(ms, 20000);
        cluster_cut(&c, 0, 2, ms < 500);
        cluster_run(&c, 10);
    }
    ck_assert(cluster_has(&c, 0, "configmaps/default/late"));
}
END_TEST

/* Removes the nodes other than peer 1, whose --join still names them. */
static void remove_other_nodes(void)
{
    char key[CORE_REMOVAL_KEY_BYTES];
    cluster_kill(&c, 0);
    cluster_kill(&c, 2);
    cluster_run(&c, 30000);
    ck_assert_int_eq(call(1, CORE_ROSTER_RESET, "", "p0,p2"), ERROR_NONE);
    for (size_t peer = 0; peer < 3; peer += 2)
        (void)cluster_write(&c, 1, CORE_APPLY, core_removal_key(c.peers[peer].node, key), "{}",
                            CORE_ACK_LOCAL, 0);
    cluster_run(&c, 30000);
}

START_TEST(the_last_node_keeps_voting_and_takes_writes)
{
    remove_other_nodes();
    lose_objects(1, CORE_LOST_ALONE);
    cluster_run(&c, 5000);
    ck_assert(core_awaits_administrator(c.peers[1].core));
    ck_assert_int_eq(call(1, CORE_REGISTER_WRITE, "counter", "x"), ERROR_NONE);
    ck_assert_int_eq(write_object(1), ERROR_NONE);
}
END_TEST

/* The repair believed that the node has peers. Accepting the loss removes the marks. */
START_TEST(the_last_node_votes_again_once_its_loss_is_accepted)
{
    remove_other_nodes();
    lose_objects(1, "1");
    cluster_run(&c, 5000);
    ck_assert_int_ne(call(1, CORE_REGISTER_WRITE, "counter", "x"), ERROR_NONE);
    cluster_kill(&c, 1);
    cluster_start(&c, 1);
    cluster_run(&c, 5000);
    ck_assert_int_eq(call(1, CORE_REGISTER_WRITE, "counter", "x"), ERROR_NONE);
    ck_assert_int_eq(write_object(1), ERROR_NONE);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("core/step/damage");
    TCase *tcase = tcase_create("all");
    tcase_set_timeout(tcase, 60);
    tcase_add_checked_fixture(tcase, start, end);
    tcase_add_loop_test(tcase, a_node_that_has_lost_the_roster_has_no_majority, 0, 2);
    tcase_add_loop_test(tcase, one_takeover_replaces_a_damaged_voter_and_one_that_is_gone, 0, 4);
    tcase_add_test(tcase, an_outdated_peer_does_not_end_the_join);
    tcase_add_test(tcase, the_last_node_keeps_voting_and_takes_writes);
    tcase_add_test(tcase, the_last_node_votes_again_once_its_loss_is_accepted);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
