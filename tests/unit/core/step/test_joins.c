/* Tests transfers that fail or never catch up, and the traffic of nodes that are slow. */
#include <string.h>

#include "base/bytes.h"
#include "base/text.h"
#include "shoal/volume_moves.h"
#include "tests/unit/core/step/cluster.h"

static struct cluster c;

static void begin(void)
{
    cluster_init(&c, 4, 1000);
    cluster_start(&c, 0);
}

static void end(void)
{
    cluster_fini(&c);
}

/* Gives peer 0 new versions of these objects. It gossips all that arrive in a datagram. */
static size_t update(uint32_t count, int body_bytes, enum event_kind kind)
{
    buf_auto_t payload = BUF_INIT, body = BUF_INIT;
    buf_printf(&body, "{\"data\":{\"a\":\"%0*d\"}}", body_bytes, 0);
    for (uint32_t i = 1; i <= count; i++) {
        char key[48];
        TEXT_FORMAT(key, "configmaps/default/c%u", i);
        struct wire_object object = {.key = bytes_of_string(key),
                                     .version = {.hlc = ((WALL_0 + c.now_ms) << 16) + i, .node = 9},
                                     .generation = 1,
                                     .body = bytes_of_buf(&body)};
        memcpy(object.uid, &i, sizeof(i));
        wire_put_object(&payload, &object);
    }
    cluster_step(&c, 0,
                 &(struct event){.kind = kind,
                                 .node = 9,
                                 .address = {.ip = {[15] = 99}, .port = 1},
                                 .payload = bytes_of_buf(&payload)});
    return payload.size_bytes;
}

/* Runs the cluster while the streams from peer 2 to peers 0 and 1 fail. */
static void run_without_streams(uint64_t duration_ms)
{
    for (; duration_ms > 0; duration_ms--) {
        for (size_t i = 0; i < c.packets_count; i++) {
            struct packet *packet = &c.packets[i];
            if (!packet->stream || packet->from != 2 || packet->to > 1)
                continue;
            packet->size_bytes = 0;
            cluster_step(
                &c, 2,
                &(struct event){.kind = EVENT_STREAM_FAILED, .node = c.peers[packet->to].node});
        }
        cluster_run(&c, 1);
    }
}

/* Peer 2 returns with an old state, and gets only a part of the current one. */
static void interrupt_return(void)
{
    struct core_stats stats = {.objects = 0};
    cluster_start(&c, 1);
    (void)update(100, 10000, EVENT_STREAM);
    cluster_agree(&c, 10000);
    c.peers[2].has_object = true;
    cluster_start(&c, 2);
    for (; stats.objects < 8; core_stats(c.peers[2].core, &stats))
        cluster_run(&c, 1);
    run_without_streams(15000);
}

START_TEST(a_node_whose_transfer_has_failed_gets_no_vote)
{
    interrupt_return();
    ck_assert(!core_is_voter(c.peers[1].core) && !core_is_voter(c.peers[2].core));
    cluster_run(&c, 10000);
    ck_assert(core_is_voter(c.peers[2].core));
}
END_TEST

START_TEST(late_reports_of_failed_streams_repeat_no_pages)
{
    const struct event failure = {.kind = EVENT_STREAM_FAILED, .node = c.peers[0].node};
    struct core_stats stats = {.objects = 0};
    const size_t state_bytes = update(100, 30000, EVENT_STREAM);
    cluster_run(&c, 5000);
    cluster_start(&c, 1);
    for (; stats.objects < 8; core_stats(c.peers[1].core, &stats))
        cluster_run(&c, 1);
    for (int ms = 0; ms < 2000; ms++) {
        cluster_step(&c, 1, &failure);
        /* No page arrives meanwhile. */
        for (size_t i = 0; i < c.packets_count; i++)
            if (c.packets[i].size_bytes > 30000)
                c.packets[i].size_bytes = 0;
        cluster_run(&c, 1);
    }
    cluster_run(&c, 5000);
    ck_assert_uint_lt(c.peers[0].stream_bytes, state_bytes * 11 / 10);
    ck_assert(core_has_synchronized(c.peers[1].core));
}
END_TEST

START_TEST(a_part_of_the_state_completes_no_join_while_a_node_has_more)
{
    interrupt_return();
    cluster_cut(&c, 3, 0, true);
    cluster_cut(&c, 3, 1, true);
    cluster_start(&c, 3);
    run_without_streams(15000);
    ck_assert(!core_has_synchronized(c.peers[3].core));
    cluster_kill(&c, 0);
    cluster_kill(&c, 1);
    cluster_run(&c, 60000);
    ck_assert(core_has_synchronized(c.peers[3].core));
}
END_TEST

START_TEST(a_join_ends_although_every_transfer_is_long)
{
    c.peers[1].disk_extra_ms = 1500;
    (void)update(20, 30000, EVENT_STREAM);
    cluster_run(&c, 1000);
    cluster_start(&c, 1);
    cluster_run(&c, 1000);
    for (int i = 0; i < 120 && !core_has_synchronized(c.peers[1].core); i++) {
        (void)update(10, 30000, EVENT_STREAM);
        cluster_run(&c, 500);
    }
    ck_assert(core_has_synchronized(c.peers[1].core));
}
END_TEST

START_TEST(a_new_node_skips_the_backlog_of_gossip)
{
    size_t received_bytes = 0;
    cluster_start(&c, 1);
    cluster_run(&c, 5000);
    const size_t state_bytes = update(2000, 600, EVENT_DATAGRAM);
    c.peers[2].disk_extra_ms = 500;
    cluster_start(&c, 2);
    while (!core_has_synchronized(c.peers[2].core)) {
        for (size_t i = 0; i < c.packets_count; i++)
            received_bytes +=
                c.packets[i].to == 2 && !c.packets[i].stream ? c.packets[i].size_bytes : 0;
        cluster_run(&c, 1);
    }
    ck_assert_uint_lt(received_bytes, state_bytes / 20);
}
END_TEST

/* Returns how many copies of a large record the nodes gossip. */
static uint64_t count_copies(void)
{
    for (size_t i = 0; i < 3; i++)
        c.peers[i].stream_bytes = 0;
    const size_t record_bytes = update(1, 100000, EVENT_STREAM);
    cluster_run(&c, 30);
    return (c.peers[0].stream_bytes + c.peers[1].stream_bytes + c.peers[2].stream_bytes) /
           record_bytes;
}

static void isolate_peer_2(bool is_isolated)
{
    cluster_cut(&c, 2, 0, is_isolated);
    cluster_cut(&c, 2, 1, is_isolated);
}

START_TEST(a_node_that_returns_skips_large_records_until_it_has_caught_up)
{
    struct core_member member;
    cluster_start(&c, 1);
    cluster_start(&c, 2);
    cluster_run(&c, 15000);
    isolate_peer_2(true);
    (void)update(3, 100000, EVENT_STREAM);
    cluster_run(&c, 20000);
    isolate_peer_2(false);
    while (core_member(c.peers[0].core, c.peers[2].node, &member) &&
           member.status != CORE_MEMBER_ALIVE)
        cluster_run(&c, 1);
    ck_assert_uint_le(count_copies(), 2);
    cluster_run(&c, 20000);
    ck_assert_uint_gt(count_copies(), 2);
}
END_TEST

START_TEST(writes_do_not_prolong_a_transfer_from_a_node_that_is_behind)
{
    cluster_start(&c, 2);
    cluster_run(&c, 15000);
    isolate_peer_2(true);
    const size_t state_bytes = update(8000, 1, EVENT_STREAM);
    cluster_run(&c, 20000);
    isolate_peer_2(false);
    c.peers[2].disk_stuck = true; /* Its own transfer stops after two pages. */
    for (c.peers[0].stream_bytes = 0; c.peers[0].stream_bytes < 5000;)
        cluster_run(&c, 1);
    cluster_run(&c, 100);
    uint64_t buckets[64] = {0};
    buf_auto_t digest = BUF_INIT;
    wire_put_digest(
        &digest,
        &(struct wire_digest){
            .root = 1, .buckets = buckets, .buckets_count = 64, .reply = true, .more = true});
    c.peers[0].stream_bytes = 0;
    cluster_step(&c, 0,
                 &(struct event){.kind = EVENT_STREAM,
                                 .node = c.peers[2].node,
                                 .payload = bytes_of_buf(&digest)});
    for (int ms = 0; ms < 100; ms++) {
        (void)update(1, 1, EVENT_DATAGRAM);
        cluster_run(&c, 1);
    }
    ck_assert_uint_gt(c.peers[0].stream_bytes, 0);
    ck_assert_uint_lt(c.peers[0].stream_bytes, state_bytes / 10);
}
END_TEST

/* Counts the polls of peer 2 in two seconds, during which it gets no response. */
static size_t count_polls(uint64_t step_ms)
{
    size_t count = 0;
    cluster_start(&c, 1);
    cluster_start(&c, 2);
    cluster_run(&c, 15000);
    c.now_ms += 3000; /* A pause starts a poll. */
    for (const uint64_t end_ms = c.now_ms + 2000; c.now_ms < end_ms; c.now_ms += step_ms)
        cluster_step(&c, 2, &(struct event){.kind = EVENT_TIMER});
    for (size_t i = 0; i < c.packets_count; i++) {
        struct wire_message message;
        struct wire_arena arena;
        size_t size_bytes = 0;
        wire_arena_init(&arena, 1);
        count += wire_message_decode((struct bytes){c.packets[i].data, c.packets[i].size_bytes},
                                     &arena, &message, &size_bytes) == WIRE_OK &&
                 message.type == WIRE_MESSAGE_COMMIT;
        wire_arena_fini(&arena);
    }
    return count;
}

START_TEST(only_a_busy_node_polls_less_often)
{
    ck_assert_uint_ge(count_polls(1), 80);
    end();
    begin();
    ck_assert_uint_le(count_polls((uint64_t)_i), 30);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("core/step/joins");
    TCase *tcase = tcase_create("joins");
    tcase_set_timeout(tcase, 120);
    tcase_add_checked_fixture(tcase, begin, end);
    tcase_add_test(tcase, a_node_whose_transfer_has_failed_gets_no_vote);
    tcase_add_test(tcase, late_reports_of_failed_streams_repeat_no_pages);
    tcase_add_test(tcase, a_part_of_the_state_completes_no_join_while_a_node_has_more);
    tcase_add_test(tcase, a_join_ends_although_every_transfer_is_long);
    tcase_add_test(tcase, a_new_node_skips_the_backlog_of_gossip);
    tcase_add_test(tcase, a_node_that_returns_skips_large_records_until_it_has_caught_up);
    tcase_add_test(tcase, writes_do_not_prolong_a_transfer_from_a_node_that_is_behind);
    tcase_add_loop_test(tcase, only_a_busy_node_polls_less_often, 9, 11);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    const int failed_count = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed_count != 0;
}
