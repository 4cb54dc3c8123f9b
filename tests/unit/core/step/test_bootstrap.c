/* Tests that a node that joins without state accepts no writes until it has received everything
 * from a synchronized peer. */
#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/text.h"
#include "shoal/problems.h"
#include "tests/unit/core/step/cluster.h"

#define KEY  "configmaps/default/a"
#define BODY "{\"data\":{}}"

static struct cluster c;

static void teardown(void)
{
    cluster_fini(&c);
}

static enum error_code write_at(size_t peer, const char *key)
{
    uint64_t request = cluster_write(&c, peer, CORE_APPLY, key, BODY, CORE_ACK_LOCAL, 0);
    cluster_run(&c, 10);
    return cluster_response(&c, request)->code;
}

static size_t problems_of(size_t peer)
{
    const struct core_member_details member =
        core_member_details(c.peers[peer].core, c.peers[peer].node);
    return member.problems_count;
}

/* Peer 0 creates the cluster. Peers 1 and 2 can reach only each other. */
static void setup(void)
{
    cluster_init(&c, 3, 1000);
    cluster_cut(&c, 0, 1, true);
    cluster_cut(&c, 0, 2, true);
    for (size_t i = 0; i < 3; i++)
        cluster_start(&c, i);
}

START_TEST(a_founder_is_synchronized)
{
    ck_assert_int_eq(write_at(0, KEY), ERROR_NONE);
}
END_TEST

START_TEST(new_nodes_wait_for_a_synchronized_peer)
{
    ck_assert_int_eq(write_at(0, KEY), ERROR_NONE);
    cluster_run(&c, 40000);
    for (size_t i = 1; i < 3; i++) {
        ck_assert_int_eq(write_at(i, KEY), ERROR_UNAVAILABLE);
        ck_assert(c.peers[i].unsynchronized && !core_synced(c.peers[i].core));
        ck_assert_uint_eq(problems_of(i), 1);
    }
    cluster_cut(&c, 0, 1, false); /* Peer 2 gets the state from peer 1. */
    cluster_run(&c, 40000);
    for (size_t i = 1; i < 3; i++) {
        ck_assert(cluster_has(&c, i, KEY) && !c.peers[i].unsynchronized);
        ck_assert_int_eq(write_at(i, KEY), ERROR_NONE);
        ck_assert_uint_eq(problems_of(i), i == 2);
    }
    ck_assert_int_ne(core_problem(c.peers[2].core, "LinkDegraded").message[0], '\0');
}
END_TEST

START_TEST(constant_writes_do_not_block_a_new_node)
{
    cluster_cut(&c, 0, 1, false);
    for (int i = 0; i < 30000 && !core_has_synchronized(c.peers[1].core); i++) {
        char body[32];
        TEXT_FORMAT(body, "{\"data\":{\"a\":\"%d\"}}", i);
        char key[64];
        TEXT_FORMAT(key, KEY "%d", i % 50);
        cluster_write(&c, 0, CORE_APPLY, key, body, CORE_ACK_LOCAL, 0);
        cluster_run(&c, 1);
    }
    ck_assert(core_has_synchronized(c.peers[1].core));
}
END_TEST

static bool says(size_t peer, const char *text)
{
    ck_assert_ptr_nonnull(core_member_record(c.peers[0].core, c.peers[peer].node));
    const struct core_member_details member =
        core_member_details(c.peers[0].core, c.peers[peer].node);
    for (size_t i = 0; i < member.problems_count; i++) {
        char message[WIRE_PROBLEM_MESSAGE_BYTES_MAX + 1];
        const struct bytes published = member.problems[i].message;
        TEXT_FORMAT(message, "%.*s", (int)published.size_bytes, (const char *)published.data);
        if (strstr(message, text) != NULL)
            return true;
    }
    return false;
}

START_TEST(a_node_that_cannot_hold_the_state_tells_its_peers)
{
    for (int i = 0; i < 40; i++) {
        char key[64];
        TEXT_FORMAT(key, KEY "%d", i);
        ck_assert_int_eq(write_at(0, key), ERROR_NONE);
    }
    cluster_kill(&c, 1);
    c.peers[1].objects_max = 20;
    cluster_cut(&c, 0, 1, false);
    cluster_start(&c, 1);
    cluster_run(&c, 15000);
    ck_assert(!core_has_synchronized(c.peers[1].core));
    ck_assert(says(1, "raise its --max-objects"));
}
END_TEST

static void deliver(size_t peer, uint64_t from, struct buf *payload)
{
    cluster_step(&c, peer,
                 &(struct event){.kind = EVENT_DATAGRAM,
                                 .node = from,
                                 .payload = {payload->data, payload->size_bytes}});
    buf_fini(payload);
}

/* Peer 0 has a status from a generation whose member record no node has. The others reject it. */
START_TEST(a_source_that_never_matches_is_abandoned)
{
    struct buf payload = BUF_INIT;
    struct wire_member lost;
    cluster_kill(&c, 2);
    cluster_cut(&c, 0, 1, false);
    cluster_run(&c, 15000);
    wire_member_init(&lost);
    lost.node = 0x77;
    lost.generation = 1;
    lost.status = WIRE_MEMBER_STATUS_LEFT;
    lost.name = (struct bytes){(const uint8_t *)"lost", 4};
    lost.address = (struct wire_address){.ip = {[10] = 0xff, 0xff, 10, 0, 0, 3}, .port = 7601};
    wire_put_node_status(&payload,
                         &(struct wire_node_status){.node = 0x77, .generation = 2, .seq = 1});
    deliver(0, c.peers[1].node, &payload);
    wire_put_member(&payload, &lost);
    deliver(1, c.peers[0].node, &payload);
    cluster_run(&c, 5000);
    cluster_cut(&c, 0, 2, false);
    cluster_cut(&c, 1, 2, true);
    cluster_start(&c, 2);
    cluster_run(&c, 4000);
    ck_assert(says(2, "the transfer has not finished"));
    cluster_cut(&c, 1, 2, false);
    cluster_run(&c, 60000);
    ck_assert(core_has_synchronized(c.peers[2].core));
}
END_TEST

static const struct {
    bool joins, has_object, has_mark, synchronized;
} starts[] = {
    {.synchronized = true},
    {.joins = true},
    {.joins = true, .has_object = true, .synchronized = true},
    {.joins = true, .has_object = true, .has_mark = true},
    {.has_mark = true}, /* Starting without --join does not make it a founder. */
};

START_TEST(the_disk_state_applies_after_a_restart)
{
    size_t peer = starts[_i].joins ? 1 : 0;
    for (size_t i = 0; i < 3; i++)
        cluster_kill(&c, i);
    c.peers[peer].has_object = starts[_i].has_object;
    c.peers[peer].unsynchronized = starts[_i].has_mark;
    cluster_start(&c, peer);
    cluster_run(&c, 15000);
    ck_assert_int_eq(write_at(peer, KEY), starts[_i].synchronized ? ERROR_NONE : ERROR_UNAVAILABLE);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("core/step/bootstrap");
    TCase *tcase = tcase_create("bootstrap");
    tcase_set_timeout(tcase, 60);
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_test(tcase, a_founder_is_synchronized);
    tcase_add_test(tcase, new_nodes_wait_for_a_synchronized_peer);
    tcase_add_test(tcase, constant_writes_do_not_block_a_new_node);
    tcase_add_test(tcase, a_node_that_cannot_hold_the_state_tells_its_peers);
    tcase_add_test(tcase, a_source_that_never_matches_is_abandoned);
    tcase_add_loop_test(tcase, the_disk_state_applies_after_a_restart, 0, ARRAY_LENGTH(starts));
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
