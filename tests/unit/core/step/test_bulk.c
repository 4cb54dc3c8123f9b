/* Tests that bulk state converges quickly and is not rebroadcast as gossip (proto/state.md 6). */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "base/hash.h"
#include "shoal/majority.h"
#include "shoal/volume_moves.h"
#include "store/sync.h"
#include "tests/unit/core/step/cluster.h"

#define OBJECTS_COUNT     10000
#define ASSIGNMENTS_COUNT 100000

static struct cluster c;
static uint64_t filled_bytes;

static void flush(size_t peer, struct buf *payload)
{
    cluster_step(&c, peer,
                 &(struct event){.kind = EVENT_STREAM,
                                 .node = 0x9000,
                                 .address = {.ip = {[15] = 99}, .port = 1},
                                 .payload = {payload->data, payload->size_bytes}});
    filled_bytes += payload->size_bytes;
    buf_clear(payload);
}

/* Loads records into a peer as if they came from a node that is now gone. */
static void fill(size_t peer, uint32_t objects_count, uint32_t assignments_count)
{
    static const char body[] = "{\"spec\":{\"replicas\":3},\"metadata\":{\"name\":\"some name\"}}";
    struct buf payload = BUF_INIT;
    uint64_t hlc = (WALL_0 + c.now_ms) << 16;
    for (uint32_t i = 0; i < objects_count; i++) {
        char key[48];
        int size = snprintf(key, sizeof(key), "configmaps/default/c%u", i);
        struct wire_object object = {.key = {(const uint8_t *)key, (size_t)size},
                                     .version = {.hlc = hlc + i, .node = 0x9000},
                                     .generation = 1,
                                     .body = {(const uint8_t *)body, sizeof(body) - 1}};
        memcpy(object.uid, &i, sizeof(i));
        wire_put_object(&payload, &object);
        if (payload.size_bytes > 500000)
            flush(peer, &payload);
    }
    for (uint32_t i = 0; i < assignments_count; i++) {
        static const char workload[] = "deployments.apps/default/web";
        struct wire_assignment assignment = {
            .node = 0x9000 + i % 50,
            .node_generation = 5,
            .seq = i + 1,
            .slot = {.ordinal = i},
            .object_generation = hlc,
            .template_hash = 7,
            .state = WIRE_ASSIGNMENT_STATE_RUNNING,
            .ready = true,
            .created_wall_ms = WALL_0,
            .workload_key = {(const uint8_t *)workload, sizeof(workload) - 1},
            .pod_name = {(const uint8_t *)"web-abcdef-ghijk", 16},
        };
        memcpy(assignment.pod_uid, &i, sizeof(i));
        wire_put_assignment(&payload, &assignment);
        if (payload.size_bytes > 500000)
            flush(peer, &payload);
    }
    if (payload.size_bytes > 0)
        flush(peer, &payload);
    buf_fini(&payload);
}

static uint64_t bytes_sent(void)
{
    uint64_t bytes = 0;
    for (size_t i = 0; i < c.peers_count; i++)
        bytes += c.peers[i].datagram_bytes + c.peers[i].stream_bytes;
    return bytes;
}

static void start(size_t count)
{
    filled_bytes = 0;
    cluster_init(&c, count, 1000);
    cluster_start(&c, 0);
}

static void end(void)
{
    cluster_fini(&c);
}

/* A new node receives a large state in time, and each record is transferred once. */
START_TEST(a_new_node_synchronizes_quickly)
{
    start(2);
    fill(0, OBJECTS_COUNT, ASSIGNMENTS_COUNT);
    cluster_run(&c, 100);
    uint64_t before = bytes_sent();
    cluster_start(&c, 1);
    uint64_t took_ms = cluster_agree(&c, 10000);
    ck_assert_msg(took_ms <= 3000, "%llu ms", (unsigned long long)took_ms);
    struct core_stats stats;
    core_stats(c.peers[1].core, &stats);
    ck_assert_uint_eq(stats.objects, OBJECTS_COUNT);
    ck_assert_uint_eq(stats.assignments, ASSIGNMENTS_COUNT);
    ck_assert_msg(bytes_sent() - before < filled_bytes * 12 / 10, "%llu bytes",
                  (unsigned long long)(bytes_sent() - before));
}
END_TEST

/* Six peers have the state, but only one sends it. */
START_TEST(a_new_node_receives_most_records_once)
{
    start(7);
    for (size_t i = 1; i < 6; i++)
        cluster_start(&c, i);
    cluster_agree(&c, 10000);
    fill(0, 4000, 40000);
    cluster_agree(&c, 20000);
    cluster_run(&c, 3000);
    uint64_t before = bytes_sent();
    cluster_start(&c, 6);
    uint64_t took_ms = cluster_agree(&c, 10000);
    uint64_t bytes = bytes_sent() - before;
    ck_assert_msg(took_ms <= 3000, "%llu ms", (unsigned long long)took_ms);
    ck_assert_msg(bytes < filled_bytes * 12 / 10, "%llu bytes", (unsigned long long)bytes);
}
END_TEST

/* Peer 2 joins, and each of its disk writes takes `disk_ms`. */
static void join_slowly(uint64_t disk_ms)
{
    start(3);
    cluster_start(&c, 1);
    fill(0, 5000, 0);
    cluster_agree(&c, 10000);
    c.peers[2].disk_extra_ms = disk_ms;
    cluster_start(&c, 2);
}

START_TEST(a_transfer_waits_for_the_disk)
{
    struct core_stats stats;
    join_slowly(0);
    c.peers[2].disk_stuck = true;
    cluster_run(&c, 30000);
    core_stats(c.peers[2].core, &stats);
    ck_assert_uint_lt(stats.records_bytes, 3 * STORE_RESPONSE_BYTES_MAX);
    c.peers[2].disk_stuck = false;
    cluster_agree(&c, 3000);
}
END_TEST

START_TEST(a_new_node_votes_once_it_has_the_state)
{
    join_slowly(1500);
    const uint64_t start_ms = c.now_ms;
    while (!core_has_synchronized(c.peers[2].core)) {
        /* Peer 1 gets its vote together with peer 2. */
        ck_assert(!core_is_voter(c.peers[1].core) && c.now_ms < start_ms + 60000);
        cluster_run(&c, 100);
    }
    ck_assert_uint_gt(c.now_ms - start_ms, 10000);
    c.peers[2].disk_extra_ms = 0;
    cluster_run(&c, 10000);
    ck_assert(core_is_voter(c.peers[2].core));
}
END_TEST

/* Its controllers would otherwise replace the pods whose assignments have not arrived. */
START_TEST(a_returning_node_is_not_synchronized_during_a_transfer)
{
    join_slowly(1000);
    cluster_kill(&c, 2);
    c.peers[2].has_object = true;
    c.peers[2].unsynchronized = false;
    cluster_start(&c, 2);
    cluster_run(&c, 8000);
    ck_assert(core_has_synchronized(c.peers[2].core) && !core_synced(c.peers[2].core));
}
END_TEST

static bool is_reported_outdated(size_t observer, size_t peer)
{
    const struct core_member_details details =
        core_member_details(c.peers[observer].core, c.peers[peer].node);
    for (size_t i = 0; i < details.problems_count; i++)
        if (bytes_equal_string(details.problems[i].reason, "StateOutdated"))
            return true;
    return false;
}

START_TEST(a_node_that_restarts_on_a_full_disk_says_that_it_is_behind)
{
    join_slowly(0);
    cluster_kill(&c, 2);
    c.peers[2].has_object = true;
    c.peers[2].unsynchronized = false;
    cluster_start(&c, 2);
    c.peers[2].disk_stuck = true;
    cluster_run(&c, 1000);
    bool was_reported = false;
    for (int ms = 0; ms < 60000; ms += 50) {
        struct core_stats stats;
        core_stats(c.peers[2].core, &stats);
        ck_assert_msg(core_is_behind(c.peers[2].core) || stats.objects >= 5000, "after %d ms", ms);
        ck_assert(!core_is_behind(c.peers[0].core));
        was_reported |= is_reported_outdated(0, 2);
        cluster_run(&c, 50);
    }
    ck_assert(was_reported);
    c.peers[2].disk_stuck = false;
    cluster_agree(&c, 5000);
    cluster_run(&c, 3000);
    ck_assert(!core_is_behind(c.peers[2].core) && !is_reported_outdated(0, 2));
}
END_TEST

/* One peer has 2,000 new records. As gossip, each would be sent at least four times per peer. Fails
 * if `spread_left` is unlimited for streams. */
START_TEST(bulk_records_are_not_gossiped)
{
    start(5);
    for (size_t i = 1; i < 5; i++)
        cluster_start(&c, i);
    cluster_agree(&c, 10000);
    cluster_run(&c, 3000);
    uint64_t before = bytes_sent();
    fill(0, 2000, 0);
    uint64_t took_ms = cluster_agree(&c, 10000);
    uint64_t bytes = bytes_sent() - before;
    ck_assert_msg(took_ms <= 5000, "%llu ms", (unsigned long long)took_ms);
    /* Four copies of 2,000 records of 140 bytes are 1.1 MB, plus the lists of differences. */
    ck_assert_msg(bytes < 2500000, "%llu bytes", (unsigned long long)bytes);
}
END_TEST

/* A small number of records found by anti-entropy is gossiped immediately. */
START_TEST(a_few_missed_records_are_gossiped)
{
    start(5);
    for (size_t i = 1; i < 5; i++)
        cluster_start(&c, i);
    cluster_agree(&c, 10000);
    cluster_run(&c, 3000);
    fill(0, 5, 0);
    ck_assert_uint_le(cluster_agree(&c, 1000), 200);
}
END_TEST

/* Two halves that wrote independently converge within 5 s of regaining contact. */
START_TEST(partition_halves_converge_quickly)
{
    start(6);
    for (size_t i = 1; i < 6; i++)
        cluster_start(&c, i);
    cluster_agree(&c, 10000);
    for (size_t i = 0; i < 3; i++)
        for (size_t k = 3; k < 6; k++)
            cluster_cut(&c, i, k, true);
    fill(0, 3000, 0);
    fill(5, 0, 20000);
    cluster_run(&c, 20000);
    for (size_t i = 0; i < 3; i++)
        for (size_t k = 3; k < 6; k++)
            cluster_cut(&c, i, k, false);
    /* Allow another 5 s for the first contact (proto/gossip.md 5.2). */
    ck_assert_uint_le(cluster_agree(&c, 20000), 10000);
}
END_TEST

/* ---- responses to hint requests (proto/state.md 6.9) */

#define WANTED_COUNT 8

static struct {
    size_t datagrams, streams, bytes_max, records;
} answered;

static void step_begins(void)
{
}

static void note_response(const struct effects *effects)
{
    for (size_t i = 0; i < effects->count; i++) {
        const struct effect *effect = &effects->items[i];
        bool stream = effect->kind == EFFECT_STREAM;
        struct wire_message message;
        size_t consumed_bytes = 0;
        struct wire_arena arena;
        if (!stream && effect->kind != EFFECT_DATAGRAM)
            continue;
        wire_arena_init(&arena, 0);
        answered.streams += stream;
        answered.datagrams += !stream;
        if (!stream && effect->payload.size_bytes > answered.bytes_max)
            answered.bytes_max = effect->payload.size_bytes;
        for (struct bytes rest = effect->payload; rest.size_bytes > 0;
             rest.data += consumed_bytes, rest.size_bytes -= consumed_bytes) {
            ck_assert_int_eq(wire_message_decode(rest, &arena, &message, &consumed_bytes), WIRE_OK);
            answered.records += message.type == WIRE_MESSAGE_OBJECT;
        }
        wire_arena_fini(&arena);
    }
}

static uint64_t put_and_hash(struct buf *out, uint8_t number, size_t body_bytes)
{
    char body[3000];
    uint8_t bytes[64] = {0};
    memset(body, ' ', body_bytes);
    body[0] = '{';
    body[body_bytes - 1] = '}';
    int size = snprintf((char *)bytes, sizeof(bytes), "configmaps/default/h%u", number);
    struct wire_object object = {.key = {bytes, (size_t)size},
                                 .version = {.hlc = (WALL_0 + c.now_ms) << 16, .node = 0x9000},
                                 .uid = {number},
                                 .generation = 1,
                                 .body = {(const uint8_t *)body, body_bytes}};
    wire_put_object(out, &object);
    memcpy(bytes + size + 1, object.uid, sizeof(object.uid));
    return hash64(bytes, (size_t)size + 1 + sizeof(object.uid), 18);
}

/* The response uses as many datagrams as needed, and a stream only for a record that fits in none.
 * Fails if send_hinted() has no limit, sends a single datagram, or uses streams. */
START_TEST(hinted_records_are_sent_by_datagram)
{
    struct buf bytes = BUF_INIT;
    uint64_t hashes[WANTED_COUNT + 2];
    start(2);
    cluster_start(&c, 1);
    cluster_agree(&c, 5000);
    for (uint8_t i = 0; i < WANTED_COUNT + 2; i++)
        hashes[i] = put_and_hash(&bytes, i, i == 0 ? 2500 : 400);
    flush(0, &bytes);
    cluster_run(&c, 3000);
    struct wire_want want = {
        .key_hashes = hashes, .key_hashes_count = WANTED_COUNT + 2, .hinted = true};
    wire_put_want(&bytes, &want);
    memset(&answered, 0, sizeof(answered));
    c.watched = 0;
    c.step_begins = step_begins;
    c.step_ended = note_response;
    cluster_step(&c, 0,
                 &(struct event){.kind = EVENT_DATAGRAM,
                                 .node = c.peers[1].node,
                                 .address = {.ip = {[10] = 0xff, [11] = 0xff, [12] = 10, [15] = 2},
                                             .port = 7600},
                                 .payload = {bytes.data, bytes.size_bytes}});
    c.step_begins = NULL;
    c.step_ended = NULL;
    ck_assert_uint_eq(answered.records, WANTED_COUNT); /* Requests beyond the limit are ignored. */
    ck_assert_uint_eq(answered.streams, 1);
    ck_assert_uint_ge(answered.datagrams, 3);
    ck_assert_uint_le(answered.datagrams, 4);
    ck_assert_uint_le(answered.bytes_max, DATAGRAM_BYTES_MAX);
    buf_fini(&bytes);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("core/step/bulk");
    TCase *tcase = tcase_create("bulk");
    tcase_set_timeout(tcase, 120);
    tcase_add_checked_fixture(tcase, NULL, end);
    tcase_add_test(tcase, a_transfer_waits_for_the_disk);
    tcase_add_test(tcase, a_new_node_votes_once_it_has_the_state);
    tcase_add_test(tcase, a_returning_node_is_not_synchronized_during_a_transfer);
    tcase_add_test(tcase, a_node_that_restarts_on_a_full_disk_says_that_it_is_behind);
    tcase_add_test(tcase, bulk_records_are_not_gossiped);
    tcase_add_test(tcase, a_few_missed_records_are_gossiped);
    tcase_add_test(tcase, hinted_records_are_sent_by_datagram);
    suite_add_tcase(suite, tcase);
    TCase *large = tcase_create("large");
    tcase_set_tags(large, "large");
    tcase_set_timeout(large, 120);
    tcase_add_checked_fixture(large, NULL, end);
    tcase_add_test(large, a_new_node_synchronizes_quickly);
    tcase_add_test(large, a_new_node_receives_most_records_once);
    tcase_add_test(large, partition_halves_converge_quickly);
    suite_add_tcase(suite, large);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed_count = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed_count == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
