/* Tests the broadcast of records in batches (proto/gossip.md 8.5), with two groups of members. */
#include <string.h>

#include "tests/unit/core/step/cluster.h"

#define KEY        "configmaps/default/a"
#define BODY_BYTES 900

static struct cluster c;

static void begin(void)
{
    cluster_init(&c, PEERS_MAX, 1000);
    for (size_t i = 0; i < PEERS_MAX; i++)
        cluster_start(&c, i);
    cluster_agree(&c, 5000);
    cluster_run(&c, 12000);
    for (size_t i = 0; i < PEERS_MAX; i++)
        c.peers[i].datagram_bytes = 0;
}

static void end(void)
{
    cluster_fini(&c);
}

static void expect_write_everywhere(uint64_t within_ms)
{
    char body[BODY_BYTES + 1] = "{}";
    memset(body + 2, ' ', BODY_BYTES - 2);
    cluster_write(&c, 0, CORE_APPLY, KEY, body, CORE_ACK_LOCAL, 0);
    cluster_run(&c, within_ms);
    for (size_t i = 0; i < PEERS_MAX; i++)
        ck_assert_msg(cluster_has(&c, i, KEY), "peer %zu lacks the write", i);
}

static uint64_t copies_per_member(void)
{
    uint64_t sent_bytes = 0;
    cluster_run(&c, 200);
    for (size_t i = 0; i < PEERS_MAX; i++)
        sent_bytes += c.peers[i].datagram_bytes;
    return sent_bytes / PEERS_MAX / BODY_BYTES;
}

/* Delivers a datagram from peer 1 to peer 0, and frees it. */
static void receive(struct buf *payload)
{
    cluster_step(&c, 0,
                 &(struct event){.kind = EVENT_DATAGRAM,
                                 .node = c.peers[1].node,
                                 .address = {.ip = {[10] = 0xff, 0xff, 10, 0, 0, 2}, .port = 7600},
                                 .payload = {payload->data, payload->size_bytes}});
    buf_fini(payload);
}

static struct core_stats receive_batch(uint32_t id, const struct buf *records)
{
    struct core_stats stats;
    struct buf payload = BUF_INIT;
    wire_put_batch(&payload,
                   &(struct wire_batch){.id = id, .records = {records->data, records->size_bytes}});
    receive(&payload);
    core_stats(c.peers[0].core, &stats);
    return stats;
}

START_TEST(a_write_reaches_every_member_once_in_two_hops)
{
    expect_write_everywhere(5);
    ck_assert_uint_eq(copies_per_member(), 1);
}
END_TEST

START_TEST(members_request_a_batch_that_no_relay_received)
{
    for (size_t i = 16; i < PEERS_MAX; i++)
        cluster_cut(&c, 0, i, true);
    expect_write_everywhere(70);
    ck_assert_uint_eq(copies_per_member(), 1);
}
END_TEST

START_TEST(a_batch_holds_only_records)
{
    struct buf records = BUF_INIT;
    wire_put_batch(&records, &(struct wire_batch){.id = 2, .records = {(const uint8_t *)"x", 1}});
    wire_put_member_query(&records, &(struct wire_member_query){.node = 1});
    buf_append_byte(&records, 0xc1);
    ck_assert_uint_eq(receive_batch(1, &records).messages_rejected, 3);
    ck_assert_uint_eq(receive_batch(1, &records).messages_rejected, 3);
    buf_fini(&records);
}
END_TEST

START_TEST(a_batch_of_an_unknown_generation_stays_missing)
{
    struct buf records = BUF_INIT;
    wire_put_node_status(&records, &(struct wire_node_status){
                                       .node = c.peers[1].node, .generation = WALL_0, .seq = 1});
    ck_assert_uint_eq(receive_batch(1, &records).records_implausible, 1);
    ck_assert_uint_eq(receive_batch(1, &records).records_implausible, 2);
    buf_fini(&records);
}
END_TEST

static size_t digests_count;

static void count_digests(const struct effects *effects)
{
    struct wire_arena arena;
    wire_arena_init(&arena, 1 << 20);
    for (size_t i = 0; i < effects->count; i++) {
        struct wire_message message;
        struct bytes rest = effects->items[i].payload;
        size_t size_bytes = 0;
        while (effects->items[i].kind == EFFECT_DATAGRAM &&
               wire_message_decode(rest, &arena, &message, &size_bytes) == WIRE_OK) {
            digests_count += message.type == WIRE_MESSAGE_DIGEST;
            rest = (struct bytes){rest.data + size_bytes, rest.size_bytes - size_bytes};
        }
    }
    wire_arena_fini(&arena);
}

/* Returns how many anti-entropy rounds peer 0 begins in 30 s, while it has to request batches. A
 * late batch arrives again after the response. */
static size_t rounds_while_batches_are_missing(bool are_late)
{
    struct buf records = BUF_INIT, hint = BUF_INIT;
    wire_put_member_query(&records, &(struct wire_member_query){.node = 1});
    digests_count = 0;
    for (int i = 0; i < 20; i++) {
        uint32_t id = (uint32_t)c.now_ms;
        wire_put_batch_hint(&hint, &(struct wire_batch_hint){.ids = &id, .ids_count = 1});
        receive(&hint);
        cluster_run(&c, 500);
        (void)receive_batch(id, &records);
        cluster_run(&c, 1000);
        if (are_late)
            (void)receive_batch(id, &records);
    }
    buf_fini(&records);
    return digests_count;
}

START_TEST(anti_entropy_backs_off_only_while_batches_are_late)
{
    c.step_ended = count_digests;
    ck_assert_uint_ge(rounds_while_batches_are_missing(false), 12);
    size_t rounds_count = rounds_while_batches_are_missing(true);
    ck_assert_msg(rounds_count >= 2 && rounds_count <= 8, "%zu rounds", rounds_count);
    ck_assert_uint_ge(rounds_while_batches_are_missing(false), 9);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("core/step/relay");
    TCase *tcase = tcase_create("relay");
    tcase_set_timeout(tcase, 120);
    tcase_add_checked_fixture(tcase, begin, end);
    tcase_add_test(tcase, a_write_reaches_every_member_once_in_two_hops);
    tcase_add_test(tcase, members_request_a_batch_that_no_relay_received);
    tcase_add_test(tcase, a_batch_holds_only_records);
    tcase_add_test(tcase, a_batch_of_an_unknown_generation_stays_missing);
    tcase_add_test(tcase, anti_entropy_backs_off_only_while_batches_are_late);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed_count = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed_count == 0 ? 0 : 1;
}
